package proc

import (
	"strings"
	"testing"
)

func TestUnits(t *testing.T) {
	for _, c := range []struct{ name, first, process, want string }{
		{"version 2", "0::/init.scope\n", "0::/system.slice/nginx.service\n", "nginx.service"},
		{"version 1", "2:cpu:/\n1:name=systemd:/init.scope\n0::/\n", "2:cpu:/\n1:name=systemd:/system.slice/a:1.scope\n0::/\n", "a:1.scope"},
		{"a group below the unit", "0::/init.scope\n", "0::/a.slice/a-b.slice/c.scope/d\n", "c.scope"},
		{"in a container", "0::/init.scope\n", "0::/machine.slice/m.scope/system.slice/systole-web.scope\n", "m.scope"},
		{"the host's names", "0::/lxc/a/init.scope\n", "0::/lxc/a/system.slice/b.service\n", "b.service"},
		{"another container", "0::/lxc/a/init.scope\n", "0::/lxc/ab/system.slice/b.service\n", ""},
		{"entered from outside", "0::/init.scope\n", "0::/../../a.scope\n", ""},
		{"a kernel thread", "0::/init.scope\n", "0::/\n", ""},
	} {
		if u, ok := parseUnits(c.first); !ok || u.in(c.process) != c.want {
			t.Errorf("%s: unit %q (systemd: %t), want %q", c.name, u.in(c.process), ok, c.want)
		}
	}
	if _, ok := parseUnits("0::/\n"); ok {
		t.Error("another process 1 is taken for systemd")
	}
}

func FuzzUnits(f *testing.F) {
	f.Add("0::/init.scope\n", "0::/system.slice/nginx.service\n")
	f.Fuzz(func(t *testing.T, first, process string) {
		u, _ := parseUnits(first)
		if unit := u.in(process); strings.ContainsAny(unit, "/\n") {
			t.Errorf("unit %q", unit)
		}
	})
}
