package drbd

import (
	"strings"
	"testing"
	"time"

	"systole/resources"
)

// twoVolumes is DRBD 8.4 with the minors 7 and 8, whose roles are in files. The resource is shown as primary if any device is. A
// device refuses a change while there is a file busyMINOR, and pretends to make it while there is a file deafMINOR.
const twoVolumes = `#!/bin/sh
cd DIR
case $1 in
primary|secondary) [ -e busy$2 ] && exit 11; [ -e deaf$2 ] || echo $1 | sed 's/^p/P/; s/^s/S/' > role$2 ;;
role) echo "$(cat role$2)/Secondary" ;;
events2) if grep -q Primary role7 role8; then sed 1s/Secondary/Primary/ state; else cat state; fi ;;
esac
`

func second(disk, theirs string) string {
	return with("exists -", "exists device name:r0 volume:1 minor:8 disk:"+disk+"\nexists peer-device name:r0 volume:1 replication:Established peer-disk:"+theirs+"\nexists -")
}

func TestEveryVolumeChangesItsRole(t *testing.T) {
	for _, c := range []struct {
		roles, file string
		action      resources.Action
		code        resources.Code
		monitor     resources.Code
	}{
		{"Secondary Secondary", "none", "promote", resources.OK, resources.RunningPromoted},
		{"Primary Secondary", "none", "promote", resources.OK, resources.RunningPromoted},
		{"Secondary Secondary", "busy8", "promote", resources.ErrGeneric, resources.FailedPromoted},
		{"Secondary Secondary", "deaf8", "promote", resources.ErrGeneric, resources.FailedPromoted},
		{"Primary Primary", "none", "demote", resources.OK, resources.OK},
		{"Secondary Primary", "none", "demote", resources.OK, resources.OK},
		{"Primary Primary", "deaf8", "demote", resources.ErrGeneric, resources.FailedPromoted},
		{"Primary Primary", "deaf8", "stop", resources.ErrGeneric, resources.FailedPromoted},
	} {
		t.Run(c.roles+" "+c.file+" "+string(c.action), func(t *testing.T) {
			f := newFake(t, second(upToDate, upToDate))
			f.write("drbdsetup", strings.ReplaceAll(twoVolumes, "DIR", f.dir))
			f.write("role7", strings.Fields(c.roles)[0])
			f.write("role8", strings.Fields(c.roles)[1])
			f.write(c.file, "")
			if c.file == "busy8" { // the refusal lasts, and is retried until the timeout
				f.timeout = 3 * time.Second
			}
			f.does(c.action, c.code)
			f.does("monitor", c.monitor)
		})
	}
}

// nine is DRBD 9 with a second disk and a diskless tie-breaker.
const nine = `exists resource name:r0 role:Primary suspended:no force-io-failures:no may_promote:no promotion_score:10102
exists connection name:r0 peer-node-id:1 conn-name:b connection:Connected role:Secondary
exists connection name:r0 peer-node-id:2 conn-name:c connection:Connected role:Secondary
exists device name:r0 volume:0 minor:0 backing_dev:/dev/sdb disk:UpToDate client:no quorum:yes
exists peer-device name:r0 peer-node-id:1 conn-name:b volume:0 replication:Established peer-disk:UpToDate peer-client:no resync-suspended:no
exists peer-device name:r0 peer-node-id:2 conn-name:c volume:0 replication:Established peer-disk:Diskless peer-client:yes resync-suspended:no
exists -
`

func TestStates(t *testing.T) {
	but := func(oldNew ...string) string { return strings.NewReplacer(oldNew...).Replace(nine) }
	for name, c := range map[string]struct {
		state   string
		monitor resources.Code
		score   int
		whole   bool
	}{
		"tie-breaker":           {nine, resources.RunningPromoted, 10000, true},
		"tie-breaker lost":      {but("Established peer-disk:Diskless", "Off peer-disk:DUnknown"), resources.RunningPromoted, 10000, true},
		"tie-breaker only":      {but("Established peer-disk:UpToDate", "Off peer-disk:DUnknown"), resources.DegradedPromoted, 10000, false},
		"peer has lost a disk":  {but("peer-client:yes", "peer-client:no"), resources.DegradedPromoted, 10000, false},
		"no quorum":             {but("quorum:yes", "quorum:no"), resources.FailedPromoted, -1, true},
		"secondary, no quorum":  {but("Primary", "Secondary", "quorum:yes", "quorum:no", "Established peer-disk:UpToDate", "Off peer-disk:DUnknown"), resources.Degraded, -1, false},
		"waits for fence-peer":  {but(" suspended:no", " suspended:fencing"), resources.RunningPromoted, 10000, true},
		"suspended by hand":     {but(" suspended:no", " suspended:user"), resources.DegradedPromoted, 10000, true},
		"secondary, suspended":  {but("Primary", "Secondary", " suspended:no", " suspended:user"), resources.Degraded, 10000, true},
		"suspended, two causes": {but(" suspended:no", " suspended:fencing,quorum"), resources.FailedPromoted, -1, true},
		"suspended, new cause":  {but(" suspended:no", " suspended:weather"), resources.FailedPromoted, -1, true},
		"I/O fails":             {but("failures:no", "failures:yes"), resources.FailedPromoted, -1, true},
		"new state of a disk":   {but(" disk:UpToDate", " disk:Splendid"), resources.FailedPromoted, -1, false},
		"new role":              {but("Primary", "Tertiary"), resources.ErrGeneric, 0, true},
		"one volume behind":     {second("Inconsistent", upToDate), resources.Degraded, 10, false},
		"one volume is nowhere": {second("Inconsistent", "Diskless"), resources.Degraded, -1, false},
		"one copy behind":       {second(upToDate, "Outdated"), resources.Degraded, 10000, false},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFake(t, c.state)
			f.write("version", "version: 9.2.12 (api:2/proto:118-122)\n")
			f.does("monitor", c.monitor)
			if s, _ := parse(c.state); f.score != c.score || f.delay != 0 || s.Whole() != c.whole {
				t.Errorf("score %d after %v, whole %v", f.score, f.delay, s.Whole())
			}
			if c.score < 0 {
				f.does("promote", resources.ErrGeneric)
			}
		})
	}
}

func FuzzParse(f *testing.F) {
	f.Add(nine)
	f.Add(together)
	f.Fuzz(func(t *testing.T, text string) {
		if s, err := parse(text); err == nil && s.primaryFault() == nil && len(s.Volumes) == 0 {
			t.Errorf("a resource without volumes works: %q", text)
		}
	})
}
