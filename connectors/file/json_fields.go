package file

import (
	"cmp"
	stdjson "encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"github.com/flink-go/flink-go/internal/engine/drops"
	"github.com/flink-go/flink-go/internal/format/jsonfields"
	"github.com/flink-go/flink-go/internal/sys/clip"
)

// unsetField is a field that no record of a file has set so far, while the first had a key that may be meant for it.
type unsetField struct {
	reflect.StructField
	key string
}

// unsetFields pairs the fields that have no key in an object with the keys that have no field, by their types.
func unsetFields(record reflect.Type, object string) (unset []unsetField) {
	var members map[string]stdjson.RawMessage
	if record.Kind() != reflect.Struct || stdjson.Unmarshal([]byte(object), &members) != nil {
		return nil
	}
	s := jsonfields.Of(record)
	isSet := make([]bool, len(s.Fields)+len(s.Lost))
	for key := range members {
		i := s.Find(key)
		if i >= 0 {
			isSet[i] = true
			delete(members, key)
		}
	}
	var lacking []reflect.StructField
	for i, f := range slices.Concat(s.Fields, s.Lost) {
		isShadowed := i >= len(s.Fields) && f.IsExported() // An outer field has taken its place on purpose.
		if !isSet[i] && !isShadowed && f.Type.Kind() != reflect.Pointer && !f.Has("omitempty") && !f.Has("omitzero") {
			lacking = append(lacking, f.StructField)
		}
	}
	for _, f := range lacking {
		fitting := slices.DeleteFunc(slices.Sorted(maps.Keys(members)), func(key string) bool {
			return stdjson.Unmarshal(members[key], reflect.New(f.Type).Interface()) != nil
		})
		if len(fitting) > 0 {
			unset = append(unset, unsetField{f, cmp.Or(clip.Nearest(f.Name, fitting), fitting[0])})
		}
	}
	return unset
}

// noteFields follows the unset fields through the records of a part. v points to the decoded value.
func (f *jsonFormat) noteFields(value string, v any) {
	record := reflect.Indirect(reflect.ValueOf(v).Elem())
	if !record.IsValid() {
		return
	}
	if !f.begun {
		f.begun, f.unset = true, unsetFields(record.Type(), value)
	}
	f.unset = slices.DeleteFunc(f.unset, func(u unsetField) bool {
		field, err := record.FieldByIndexErr(u.Index)
		return err != nil || !field.IsZero()
	})
}

func (f *jsonFormat) warnOfUnsetFields() {
	for _, u := range f.unset {
		drops.Notice(f.ctx.Log(), fmt.Sprintf("no record of a file sets the field %s, and a key matches no field: export "+
			"the field and name the key in its json tag, or add omitempty if it is optional", u.Name),
			"key", clip.Name(u.key), "path", shown(f.Path))
	}
}
