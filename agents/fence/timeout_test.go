package fence

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestOwnTimeouts(t *testing.T) {
	const script = `#!/bin/sh
input=$(cat)
[ "$input" = action=metadata ] || { echo "$input" | grep timeout; exit 0; }
echo '<resource-agent name="fence_x"><parameters><parameter name="OFFERED"/><parameter name="login_timeout"/></parameters></resource-agent>'
`
	for _, c := range []struct{ offered, set, want string }{
		{"disable_timeout", "ip", "disable_timeout=true\n"},
		{"disable_timeout", "disable_timeout", "disable_timeout=9\n"},
		{"disable_timeout", "power_timeout", "login_timeout=0\npower_timeout=9\n"},
		{"ip", "ip", ""},
	} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "fence_x"), []byte(strings.Replace(script, "OFFERED", c.offered, 1)), 0o700); err != nil {
			t.Fatal(err)
		}
		a, err := Config{SbinDir: dir}.Find("fence_x")
		if err != nil {
			t.Fatal(err)
		}
		for _, action := range []string{"monitor", "list", "status", "on", "off", "reboot"} {
			res := a.Use(t.Context(), Call{Action: action, Params: map[string]string{c.set: "9"}})
			if string(res.Stdout) != c.want {
				t.Errorf("%s with %+v: %q %s", action, c, res.Stdout, res.Reason)
			}
		}
	}
}
