package systemd

import (
	"os"
	"slices"
	"strings"
	"testing"
)

func TestGuards(t *testing.T) {
	f, cfg := rig(t)
	cfg.GuardDir = cfg.RunDir
	set := func(owner string, points ...string) error {
		return (&Guards{Config: cfg, Owner: owner}).Set(t.Context(), map[string][]string{"web.service": points})
	}
	for _, err := range []error{set("real", "/srv/100%", "/a b"), set("real", "/a b", "/srv/100%"), set("demo")} {
		if err != nil {
			t.Fatal(err)
		}
	}
	text, _ := os.ReadFile(cfg.GuardDir + "/web.service.d/" + guardName)
	if !strings.HasSuffix(string(text), "[Unit]\nConditionPathIsMountPoint=/a b\nConditionPathIsMountPoint=/srv/100%%\n") {
		t.Errorf("the guard is %q", text)
	}
	if err := set("real"); err != nil {
		t.Error(err)
	}
	if set("real", "/two\nlines") == nil {
		t.Error("a mount point of two lines was accepted")
	}
	if want := []string{"reload with 1 drop-ins", "reload with 0 drop-ins"}; !slices.Equal(f.calls, want) {
		t.Errorf("systemd was asked %q, want %q", f.calls, want)
	}
}

func TestFamily(t *testing.T) {
	f, cfg := rig(t)
	f.units["alias.service"] = &State{ID: "db.service", Active: "inactive", Parts: []string{"db@a.service", "db@own.service"}}
	f.units["db@a.service"] = &State{Active: "deactivating"}
	got, err := cfg.Family(t.Context(), "alias", []string{"alias", "db@own"})
	if want := []Member{{"db.service", true}, {"db@a.service", false}}; !slices.Equal(got, want) {
		t.Errorf("got %v, %v; want %v", got, err, want)
	}
}
