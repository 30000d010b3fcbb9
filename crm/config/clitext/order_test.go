package clitext

import (
	"strings"
	"testing"
)

func TestOrderAfterReplace(t *testing.T) {
	const before = "primitive m Dummy\ngroup g m\nprimitive z Dummy\nprimitive a Dummy\nlocation y a 1: n\nlocation x z 1: n\n"
	sorted := shown(t, load(t, before))
	for _, tt := range []struct{ name, text, want string }{
		{"the output of show", sorted, "g z a y x"},
		{"with a new resource", "primitive new Dummy\n" + sorted, "g z a new y x"},
		{"a text in an order of its own", "primitive z Dummy\nprimitive a Dummy\nprimitive m Dummy\ngroup g m\n", "z a g"},
	} {
		for _, mode := range []LoadMode{LoadReplace, LoadPush} {
			d := load(t, before)
			if err := d.Load(tt.text, mode); err != nil {
				t.Fatal(err)
			}
			var ids []string
			for _, section := range []string{"resources", "constraints"} {
				for _, e := range d.section(section) {
					ids = append(ids, e.ID())
				}
			}
			if got := strings.Join(ids, " "); got != tt.want {
				t.Errorf("%s, mode %d: %s, want %s", tt.name, mode, got, tt.want)
			}
		}
	}
}
