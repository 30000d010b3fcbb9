package systemd

import (
	"path/filepath"
	"slices"
	"testing"
)

const scriptText = "# See /etc/default/web.\n. /etc/default/rcS\n. /etc/default/$NAME\nX=\"${X:-/etc/default/httpd}\"\n"

func TestSettingsOfInitScript(t *testing.T) {
	f, cfg := rig(t)
	f.units["web.service"].source = "/etc/init.d/web"
	want := []string{"/etc/init.d/web", "/etc/default/web", "/etc/sysconfig/web"}
	if d, err := cfg.Define(t.Context(), "web"); err != nil || d.Script != want[0] || !slices.Equal(d.Settings, want) {
		t.Errorf("%+v, %v", d, err)
	}
	if got := scriptSettings(want[0], []byte(scriptText)); !slices.Equal(got, append(want[1:], "/etc/default/httpd")) {
		t.Errorf("the script names %q", got)
	}
}

func FuzzScriptSettings(f *testing.F) {
	f.Add([]byte(scriptText + "/etc/default/../shadow /etc/default/.."))
	f.Fuzz(func(t *testing.T, text []byte) {
		for _, file := range scriptSettings("/etc/init.d/web", text) {
			if dir := filepath.Dir(filepath.Clean(file)); dir != "/etc/default" && dir != "/etc/sysconfig" {
				t.Errorf("%q is no settings file", file)
			}
		}
	})
}
