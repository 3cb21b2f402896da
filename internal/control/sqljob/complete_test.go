package sqljob

import (
	"strings"
	"testing"
)

func TestComplete(t *testing.T) {
	v := Vocabulary{Keywords: []string{"ORDER", "VALUE"}, Functions: []string{"OVERLAY"}, Tables: []Table{
		{Name: "orders", Columns: []Column{{Name: "order id"}, {Name: "value"}}},
		{Name: "users", Columns: []Column{{Name: "origin"}}}, {Name: "shop.paid-orders"},
	}}
	for text, want := range map[string]string{
		"SELECT o": "SELECT |orders,`order id`,origin,ORDER,OVERLAY", "SELECT * from o": "SELECT * from |orders",
		"users.": "users.|origin", "x.or": "x.|`order id`,origin", "(`order i": "(|`order id`",
		"é va": "é |`value`,VALUE", "zz": "|", "JOIN shop.paid-": "JOIN |`shop.paid-orders`",
		"EXTRACT(DAY FROM users.": "EXTRACT(DAY FROM users.|origin",
	} {
		if from, words := v.Complete(text); text[:from]+"|"+strings.Join(words, ",") != want {
			t.Errorf("%q: from %d, %q", text, from, words)
		}
	}
}
