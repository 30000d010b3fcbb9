package drbd

import (
	"fmt"
	"strings"
	"testing"

	"systole/resources"
)

// monitors runs enough monitors to take a comparison of the whole disk to its end.
func (f *fake) monitors() (last resources.Result) {
	for range 4 {
		last = f.execute("monitor", nil)
	}
	return last
}

// recordIs replaces the record of a mirror that is up.
func (f *fake) recordIs(fields string) {
	f.write("var/lib/drbd/systole-r0.json", `{"boot":"unknown",`+fields+`}`)
}

// The record of a comparison that has reached the end of the disk. Release 1.5.0 wrote "reconnected" too.
const comparedToTheEnd = `"comparison":{"done":2097152,"until":2097152,"reconnected":true}`

func TestStandbyIsOverwrittenOnlyFromATrustedPeer(t *testing.T) {
	for name, c := range map[string]struct {
		record       string
		differingKiB int
	}{
		"unverified, with large differences": {`"trust":"unverified"`, 80000},
		"unverified, with small differences": {`"trust":"unverified",` + comparedToTheEnd, 8},
		"rolled back":                        {`"trust":"rolled back"`, 0},
		"at the end of the monthly check":    {`"trust":"trusted",` + comparedToTheEnd, 8},
	} {
		f := newStandby(t)
		f.recordIs(c.record)
		f.write("state", differing(c.differingKiB, standby))
		for kind, peer := range map[string]map[string]string{"unverified": unverifiedPeer, "unknown": nil} {
			f.attributes["b"] = peer
			f.monitors()
			f.expectNoCopy(name + ", beside a peer that is " + kind)
		}
		f.attributes["b"] = map[string]string{"master-disk": "1000000"}
		f.execute("monitor", nil)
		if calls := f.calls(); !strings.Contains(calls, "invalidate r0") && !strings.Contains(calls, "disconnect r0") {
			t.Errorf("%s: it is not repaired from a trusted peer:\n%s", name, calls)
		}
	}
}

func TestUnverifiedPrimaryKeepsAPeerThatDiffersWidely(t *testing.T) {
	for name, peer := range map[string]map[string]string{
		"trusted": {"master-disk": "1000000"}, "unverified": unverifiedPeer, "unknown": nil,
	} {
		f := newUnverifiedStandby(t)
		f.attributes["b"] = peer
		f.write("state", differing(80000, promoted(standby)))
		if r := f.monitors(); !r.NeedsPerson || !strings.Contains(r.Reason, "If the disks differ") {
			t.Errorf("the peer is %s: %+v", name, r)
		}
		f.expectNoCopy("the peer is " + name)
		if f.called("verify r0") { // DRBD would copy whatever it finds at the next reconnection
			t.Errorf("the peer is %s: the comparison goes on", name)
		}
		f.write("state", promoted(standby)) // the owner has had the standby overwritten
		if r := f.monitors(); r.Code != resources.RunningPromoted || f.unverified() {
			t.Errorf("the peer is %s: after the owner's choice: %+v", name, r)
		}
	}
}

func TestUnverifiedPrimaryRepairsItsPeerOnlyAtTheEnd(t *testing.T) {
	rolledBackPeer := newStandby(t)
	rolledBackPeer.recordIs(`"trust":"rolled back"`)
	rolledBackPeer.attributes["b"] = unverifiedPeer
	rolledBackPeer.does("monitor", resources.Degraded)

	for kib, peer := range map[int]map[string]string{8: {"master-disk": "1000000"}, 80000: rolledBackPeer.attributes["a"]} {
		f := newUnverifiedStandby(t)
		f.attributes["b"] = peer
		f.write("state", differing(kib, promoted(standby)))
		f.does("monitor", resources.DegradedPromoted)
		f.expectNoCopy(fmt.Sprint(kib, " KiB differ in the first slice"))
		f.expectCall(secondSlice)
		f.does("monitor", resources.DegradedPromoted)
		f.expectCall("drbdadm disconnect r0\ndrbdadm connect r0")
	}
}

// A few blocks that differ are no reason to make the whole standby inconsistent.
func TestRepairCopiesOnlyWhatDiffers(t *testing.T) {
	for _, c := range []struct{ version, state, repair string }{
		{"8.4.11", standby, "drbdadm disconnect r0\ndrbdadm connect r0"},
		{"8.4.11", promoted(standby), "drbdadm disconnect r0\ndrbdadm connect r0"},
		{"9.2.0", standby, "--reset-bitmap=no invalidate r0"},
		{"9.2.0", promoted(standby), "--reset-bitmap=no invalidate-remote r0"},
	} {
		f := newStandby(t)
		f.write("version", "version: "+c.version+"\n")
		f.recordIs(`"trust":"unverified",` + comparedToTheEnd)
		f.write("state", differing(8, c.state))
		f.monitors()
		if strings.Contains(f.calls(), "drbdadm invalidate") || !f.unverified() {
			t.Errorf("DRBD %s: the disk is copied in full, or trusted before its repair:\n%s", c.version, f.calls())
		}
		f.expectCall(c.repair)
	}
}

// None of these changes the generation identifiers.
func TestInterruptedSliceIsComparedAgain(t *testing.T) {
	for name, interrupt := range map[string]func(*fake){
		"a clean stop": func(f *fake) {
			f.does("stop", resources.OK)
			f.does("start", resources.OK)
		},
		"a disconnection": func(f *fake) {
			f.write("state", lost)
			f.does("monitor", resources.Degraded)
		},
		"a time without a primary": func(f *fake) {
			f.write("state", verifying(demoted(standby)))
			f.does("monitor", resources.Degraded)
		},
		"a demotion": func(f *fake) {
			f.write("state", verifying(promoted(standby)))
			f.does("demote", resources.OK)
		},
	} {
		f := newUnverifiedStandby(t)
		interrupt(f)
		f.write("state", standby)
		if f.does("monitor", resources.Degraded); !f.called(firstSlice) {
			t.Errorf("the slice counts after %s", name)
		}
	}
}

// The connection may break and return while no monitor runs, as during a restart of the daemon.
func TestSliceCountsOnlyIfDRBDHasReadIt(t *testing.T) {
	// The second volume is smaller than a slice.
	havingRead := func(firstKiB, secondKiB int) string {
		return strings.Replace(standby, "size:1572864", fmt.Sprintf("size:1572864 read:%d\n"+
			"exists device name:r0 volume:1 minor:8 disk:UpToDate size:500000 read:%d\n"+
			"exists peer-device name:r0 volume:1 replication:Established peer-disk:UpToDate", firstKiB, secondKiB), 1)
	}
	f := newStandby(t)
	f.crashTo(giConnected)
	for _, step := range []struct {
		firstKiB, secondKiB int
		next                string
	}{
		{9000000, 9000000, firstSlice},
		{9600000, 9500000, firstSlice},
		{9600000 + urgentSliceKiB, 10000000, secondSlice},
		{9700000 + urgentSliceKiB, 10000000, secondSlice},
	} {
		f.write("state", havingRead(step.firstKiB, step.secondKiB))
		f.does("monitor", resources.Degraded)
		f.expectCall(step.next)
	}
	f.write("state", havingRead(9700000+1572864, 10000000)) // the last slice ends with the disk
	f.does("monitor", resources.OK)
}
