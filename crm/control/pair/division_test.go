package pair

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"systole/crm/config/cib"
	"systole/crm/config/effective"
)

// These are the examples in the comments of division.go.
func TestDivisionExamples(t *testing.T) {
	const site = `node a
node b
primitive db-disk Filesystem params fstype=ext4
primitive db-ip IPaddr2
primitive postgres pgsql
primitive uploads Filesystem params fstype=nfs
primitive web-ip IPaddr2
primitive nginx systemd:nginx
primitive ping ocf:pacemaker:ping
group db db-disk db-ip postgres
group web uploads web-ip nginx
clone pings ping
`
	read := func(text string) dependencies {
		return readDependencies(effective.Read(reconfigured(t, cib.Empty().Root(), text).Root(), paperTime))
	}
	d := read(site)
	unmanaged := read(strings.Replace(site, "pgsql", "pgsql meta is-managed=false", 1))
	for name, c := range map[string]struct {
		got  ids
		want string
	}{
		"covered":             {d.withinReach(Addresses), "db-ip nginx ping uploads web-ip"},
		"busy data":           {unmanaged.busyData(), "db-disk"},
		"movable":             {d.movable(Addresses, "b"), "nginx ping uploads web-ip"},
		"movable after a ban": {read(site+"location l web-ip -inf: b").movable(Addresses, "b"), "ping uploads"},
		"ceded":               {d.toStopFor(Addresses, "b"), "nginx uploads web-ip"},
		"ceded while mounted": {read(site+"order o Mandatory: uploads postgres").toStopFor(Addresses, "b"), "nginx web-ip"},
		"users":               {UsersOf(d.View, []string{"db-disk"}), "db-ip postgres"},
	} {
		if got := strings.Join(slices.Sorted(maps.Keys(c.got)), " "); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
