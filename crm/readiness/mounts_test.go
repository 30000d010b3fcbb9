package readiness

import (
	"fmt"
	"path"
	"strings"
	"testing"

	"systole/resources"
)

func TestServices(t *testing.T) {
	const site = `primitive fs ocf:heartbeat:Filesystem params directory=/srv/
primitive vip ocf:systole:IPaddr2
primitive db service:db
`
	const stacked = "db:/srv:stacked"
	for text, want := range map[string]string{
		"group g fs vip db":                                            stacked,
		"group g db fs":                                                "",
		"group g fs db\nclone c g":                                     stacked,
		"group g fs db meta ordered=false":                             "db:/srv:colocated",
		"group g fs db\nlocation l g -inf: b":                          stacked,
		"group g fs db\nlocation l g resource-discovery=never -inf: b": "",
		"order o Mandatory: fs vip db\ncolocation c inf: db fs":        stacked,
		"order o Mandatory: fs db":                                     "db:/srv:ordered",
		"order o Mandatory: fs db\nlocation l fs -inf: b":              "",
		"order o Mandatory: vip ( fs db )":                             "",
		"order o Mandatory: fs:stop db:start":                          "",
		"order o Optional: fs db\ncolocation c 100: db fs":             "",
		"order o Optional: db fs\ncolocation c inf: db fs":             "",
		"primitive m systemd:srv-a.mount\ngroup g fs m db":             stacked + " db:/srv/a:stacked",
		"primitive my ocf:systole:mysql\ngroup g fs my":                "my:/srv:stacked",
	} {
		var got []string
		for _, s := range running(t, "", site+text).Services("b") {
			for _, m := range s.Mounts {
				got = append(got, fmt.Sprintf("%s:%s:%s", s.Probe.Resource, m.Dir, m.Tie))
			}
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
}

func TestAbsences(t *testing.T) {
	for change, want := range map[string]int{"": 1, "rsc_defaults is-managed=false": 0, "node 2: b attributes maintenance=true": 0} {
		c := running(t, "primitive db systemd:db\nlocation l db 100: a", change)
		if onA, onB := c.StrayTasks("a"), c.StrayTasks("b"); onA != nil || len(onB) != want {
			t.Errorf("%q: got %v on a and %v on b, want %d on b", change, onA, onB, want)
		}
	}
}

func FuzzMountPoint(f *testing.F) {
	f.Add("my-data")
	f.Fuzz(func(t *testing.T, name string) {
		unit := "srv-"
		for _, b := range []byte(name) {
			unit += fmt.Sprintf(`\x%02x`, b)
		}
		if got := MountPoint(resources.AgentID{Class: resources.ClassSystemd, Type: unit + ".mount"}, nil); got != path.Join("/srv", name) {
			t.Errorf("%s: got %q", unit, got)
		}
	})
}
