package clustercmd

import (
	"strings"
	"testing"

	"systole/crm/api/exit"
	"systole/integration/scheduler/world"
)

func TestStandaloneOps(t *testing.T) {
	root, err := world.Parse(`@node a
primitive ip ocf:systole:IPaddr2 params ip=192.0.2.10
primitive db ocf:systole:mysql params test_passwd=hidden
primitive fs ocf:systole:Filesystem params device=/dev/drbd0 directory=/srv
group shop fs db ip
primitive disk ocf:systole:drbd
clone disks disk meta promotable=true
colocation c inf: shop disks:Promoted
order o Mandatory: disks:promote shop:start
primitive web systemd:nginx
clone webs web
primitive four ocf:systole:IPaddr2 params ip=192.0.2.11
primitive six ocf:systole:IPaddr2 params ip=2001:db8::11
colocation four-with-web inf: four webs
colocation six-with-web inf: six webs
primitive retired systemd:retired meta target-role=Stopped
primitive banned systemd:banned
location never banned -inf: a
primitive abroad systemd:abroad
rsc_ticket needs-it main-site: abroad
primitive after-abroad systemd:later
order later Mandatory: abroad after-abroad
primitive power stonith:fence_ipmilan
`)
	if err != nil {
		t.Fatal(err)
	}
	for command, want := range map[string]string{
		"start shop":   "start disk, promote disk, start fs, start db, start ip",
		"start":        "start disk, promote disk, start web, start fs, start four, start six, start db, start ip",
		"start four":   "start web, start four",
		"start six":    "start web, start six",
		"stop four":    "stop four",
		"stop six":     "stop six",
		"stop shop":    "stop ip, stop db, stop fs, stop disk",
		"stop retired": "stop retired",
		"start banned": "start banned",
		"start typo":   "",
	} {
		words := strings.Fields(command)
		ops, err := standaloneOps(root, world.Now, "a", words[0], words[1:])
		var steps []string
		for _, op := range ops {
			steps = append(steps, string(op.Action)+" "+op.Resource)
			shown := stepOf(op).String()
			if strings.Contains(shown, "hidden") || op.Resource == "fs" && !strings.Contains(shown, "directory=/srv") {
				t.Errorf("%s shows %q", command, shown)
			}
		}
		if got := strings.Join(steps, ", "); got != want || (want == "") != (exit.Of(err) == exit.NoSuch) {
			t.Errorf("%s: %q, %v; want %q", command, got, err, want)
		}
	}
}
