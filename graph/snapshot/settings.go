package snapshot

import "encoding/json"

// settings is the Meta of a section that can be restored only with unchanged operator settings.
type settings struct {
	Settings string `json:"settings"`
}

// SettingsMeta returns the Meta of a section whose state is valid only for certain operator settings. words describes
// them, such as "windows of 60000ms every 60000ms". A restore fails unless the operator gives the same text again.
func SettingsMeta(words string) []byte {
	b, err := json.Marshal(settings{words})
	if err != nil {
		panic(err) // marshaling a string cannot fail
	}
	return b
}

// SettingsOf reads the settings that a section depends on, "" if it depends on none.
func SettingsOf(s Section) string {
	var m settings
	if s.Kind != Raw || len(s.Meta) == 0 || s.Meta[0] != '{' || json.Unmarshal(s.Meta, &m) != nil {
		return ""
	}
	return m.Settings
}
