package systemd

import (
	"strings"
	"testing"

	"systole/resources"
)

func TestRealUnits(t *testing.T) {
	f, cfg := rig(t)
	oneshot := func(program, wants, parts string) *State {
		return &State{Load: "loaded", launch: launch{oneshot: true, main: []commandLine{{path: program}}},
			deps: dependencies{wants: strings.Fields(wants), consistsOf: strings.Fields(parts), requires: []string{"sysinit.target"}}}
	}
	f.units["db@main.service"], f.units["db@old.service"] = &State{Load: "loaded"}, &State{Load: "loaded"}
	f.units["db.service"] = oneshot("/bin/true", "web.service db@main.service", "db@main.service db@old.service")
	f.units["manual.service"] = oneshot("/usr/bin/true", "", "db@old.service")
	f.units["nfs.service"] = oneshot("/usr/sbin/rpc.nfsd", "web.service", "web.service")
	f.units["all.target"] = &State{Load: "loaded", deps: dependencies{wants: []string{"web.service", "db.service", "gone.service"}}}
	for name, want := range map[string]string{"db": "db@main", "manual": "db@old", "all.target": "db@main web", "nfs": "", "web": "", "gone": ""} {
		if got, err := cfg.RealUnits(t.Context(), name); err != nil || strings.Join(got, " ") != want {
			t.Errorf("%s: got %q, %v; want %q", name, got, err, want)
		}
	}
	db, _ := cfg.New("db")
	if res := db.Execute(t.Context(), resources.Op{Action: resources.ActionValidateAll}); !strings.Contains(res.Reason, "systemd:db@main") {
		t.Errorf("a commit would say %q", res.Reason)
	}
}
