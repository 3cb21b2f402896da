package state

import "testing"

func TestOnlyListsNeedTheSecondVersion(t *testing.T) {
	others := partLayout{Meta: Meta{States: []State{{Kind: KindValue}, {Kind: KindMap}, {Kind: KindTimers}}}}
	lists := partLayout{Meta: Meta{States: []State{{Kind: KindValue}, {Kind: KindList}}}}
	without, with := leastVersion([]partLayout{others}), leastVersion([]partLayout{others, lists})
	if without != 1 || with != 2 {
		t.Errorf("the version is %d without lists and %d with them, want 1 and 2", without, with)
	}
}
