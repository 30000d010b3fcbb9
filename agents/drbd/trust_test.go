package drbd

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"systole/resources"
)

// Generation identifiers, as DRBD 8.4 prints them.
const (
	giConnected  = "029D02695A77B2BE:0000000000000000:0000000000000000:0000000000000000:1:1:0:1:0:0:0"
	giStopped    = "029D02695A77B2BE:0000000000000000:0000000000000000:0000000000000000:1:0:0:0:0:0:0"
	giResynced   = "99761B42C25863A8:0000000000000000:029E02695A77B2BE:029D02695A77B2BF:1:1:0:1:0:0:0"
	giPrimary    = "029D02695A77B2BF:0000000000000000:0000000000000000:0000000000000000:1:1:1:1:0:0:0"
	giWroteAlone = "99761B42C25863A9:029D02695A77B2BF:0000000000000000:0000000000000000:1:1:1:0:0:1:0"
	giBlank      = "0000000000000004:0000000000000000:0000000000000000:0000000000000000:0:0:0:0:0:0:0"
)

var (
	// standby is a secondary of 1.5 GiB beside its primary.
	standby = with("Connected role:Secondary", "Connected role:Primary", "minor:7 disk:UpToDate", "minor:7 disk:UpToDate size:1572864", "suspended:no\nexists -", "suspended:no out-of-sync:0\nexists -")
	lost    = with("disk:UpToDate resync", "disk:DUnknown resync", "connection:Connected role:Secondary", "connection:Connecting role:Unknown", "Established", "Off")
)

// newStandby returns a node that the agent has seen running beside its primary.
func newStandby(t *testing.T) *fake {
	f := newFake(t, standby)
	f.write("up", standby)
	f.write("gi", giConnected)
	f.write("shown", "net { verify-alg crc32c; ping-int 1; } disk { fencing resource-only; }")
	f.attributes["b"]["master-disk"] = "10000"
	f.does("monitor", resources.OK)
	return f
}

// These derive other states from standby.
func demoted(s string) string { return strings.Replace(s, "role:Primary", "role:Secondary", 1) }
func promoted(s string) string {
	return strings.Replace(demoted(s), "role:Secondary", "role:Primary", 1)
}
func verifying(s string) string { return strings.Replace(s, "Established", "VerifyS", 1) }
func differing(kib int, s string) string {
	return strings.Replace(s, "out-of-sync:0", fmt.Sprint("out-of-sync:", kib), 1)
}

// unverifiedPeer has the attributes of a primary whose disk has yet to be compared.
var unverifiedPeer = map[string]string{"master-disk": "1000000", "drbd-r0-unverified": "true"}

// newUnverifiedStandby returns a node that has crashed, and has started the first slice of its comparison.
func newUnverifiedStandby(t *testing.T) *fake {
	f := newStandby(t)
	f.crashTo(giConnected)
	f.attributes["b"]["master-disk"] = "1000000"
	f.does("monitor", resources.Degraded)
	f.expectCall(firstSlice)
	return f
}

const (
	firstSlice  = "--start=0 --stop=2097152 verify r0"
	secondSlice = "--start=2097152 --stop=4194304 verify r0"
)

// expectNoCopy fails the test if a command since the last look makes DRBD overwrite either disk.
func (f *fake) expectNoCopy(when string) {
	f.Helper()
	if calls := f.calls(); strings.Contains(calls, "invalidate") || strings.Contains(calls, "disconnect") {
		f.Errorf("%s: a disk is overwritten:\n%s", when, calls)
	}
}

// crashTo has the node come back with a disk that has these generation identifiers.
func (f *fake) crashTo(gi string) {
	f.write("state", down)
	f.write("gi", gi)
	f.write("calls", "")
	f.attributes["a"] = map[string]string{}
	f.does("start", resources.OK)
}

// called reports whether a command has run since the last look.
func (f *fake) called(command string) bool {
	defer f.write("calls", "")
	return strings.Contains(f.calls(), command)
}

func (f *fake) expectCall(command string) {
	f.Helper()
	if calls := f.calls(); !f.called(command) {
		f.Fatalf("no %q in:\n%s", command, calls)
	}
}

func (f *fake) unverified() bool { return f.attributes["a"]["drbd-r0-unverified"] != "" }

func TestCleanStopNeedsNoComparison(t *testing.T) {
	f := newStandby(t)
	f.write("gi", giStopped)
	f.does("stop", resources.OK)
	f.crashTo(giStopped)
	f.does("monitor", resources.OK)
	if f.unverified() || f.called("verify") {
		t.Error("the disk is compared")
	}
}

func TestCrashedDiskIsComparedAndRepaired(t *testing.T) {
	f := newStandby(t)
	f.crashTo(giConnected)
	if !f.unverified() || f.score != -1 {
		t.Errorf("before its peer holds off moves: unverified %t, score %d", f.unverified(), f.score)
	}
	f.attributes["b"]["master-disk"] = "1000000"
	f.does("monitor", resources.Degraded)
	f.expectCall("--start=0 --stop=2097152 verify r0")
	if f.score != 10000 {
		t.Errorf("a failover must go on, but the score is %d", f.score)
	}

	f.write("gi", giResynced) // the connection broke, and has ended the slice early
	f.does("monitor", resources.Degraded)
	f.expectCall("--start=0 --stop=2097152 verify r0")
	f.write("state", strings.Replace(standby, "Established", "VerifyS", 1))
	if f.does("monitor", resources.Degraded); f.called("verify") {
		t.Error("a second slice was started during the first")
	}
	f.write("state", strings.Replace(standby, "out-of-sync:0", "out-of-sync:8", 1))
	f.does("monitor", resources.Degraded)
	f.expectCall("--start=2097152 --stop=4194304 verify r0")
	f.does("monitor", resources.Degraded)
	f.expectCall("drbdadm disconnect r0\ndrbdadm connect r0")
	f.write("state", standby)
	f.does("monitor", resources.OK)
	if f.unverified() || f.attributes["a"]["drbd-r0-equal"] == "" {
		t.Errorf("after the repair: %v", f.attributes["a"])
	}
}

func TestLargeDifferencesEndTheComparison(t *testing.T) {
	f := newStandby(t)
	f.crashTo(giConnected)
	f.does("monitor", resources.Degraded)
	f.write("state", differing(80000, standby))
	f.runs("monitor", resources.OK)
	f.expectCall("invalidate r0")
}

func TestComparisonNeedsAChecksum(t *testing.T) {
	f := newStandby(t)
	f.write("shown", `net { verify-alg ""; }`)
	f.crashTo(giConnected)
	if r := f.does("monitor", resources.Degraded); !r.NeedsPerson || !strings.Contains(r.Reason, "crm cluster mirror protect r0") {
		t.Errorf("%+v", r)
	}
}

func TestOtherWaysToLoseTrust(t *testing.T) {
	for name, meddle := range map[string]func(*fake){
		"detached": func(f *fake) {
			f.write("state", strings.Replace(standby, " disk:UpToDate", " disk:Diskless", 1))
			f.does("monitor", resources.Degraded)
		},
		"taken down by hand": func(f *fake) {
			f.write("state", down)
			f.does("monitor", resources.NotRunning)
		},
		"record damaged": func(f *fake) { f.write("var/lib/drbd/systole-r0.json", "{") },
	} {
		f := newStandby(t)
		meddle(f)
		f.write("state", standby)
		if f.does("monitor", resources.Degraded); !f.unverified() {
			t.Errorf("%s: the disk is trusted", name)
		}
	}
}

func TestRolledBackDiskIsCopied(t *testing.T) {
	for name, rollBack := range map[string]func(*fake){
		"the data disk": func(f *fake) {
			f.write("gi", giResynced)
			f.does("stop", resources.OK)
		},
		"the machine": func(f *fake) { f.rollback = 7 },
	} {
		t.Run(name, func(t *testing.T) {
			f := newStandby(t)
			rollBack(f)
			f.write("up", lost)
			f.crashTo(giConnected)
			f.expectCall("drbdadm outdate r0\ndrbdadm adjust r0")
			f.does("monitor", resources.Degraded)
			f.does("promote", resources.ErrGeneric)
			if f.score != -1 || f.called("invalidate") {
				t.Errorf("without its peer, it must neither be offered (score %d) nor destroyed", f.score)
			}
			f.write("state", standby)
			f.runs("monitor", resources.OK)
			f.expectCall("invalidate r0")
			if f.does("monitor", resources.OK); f.called("invalidate") {
				t.Error("it is copied again")
			}
		})
	}
}

func TestCrashedPrimaryYieldsOnlyToAPeerThatHasEverything(t *testing.T) {
	for name, c := range map[string]struct {
		gi     string
		peer   map[string]string
		yields bool
	}{
		"the peer stayed up":     {giPrimary, map[string]string{"master-disk": "1000"}, true},
		"it wrote alone":         {giWroteAlone, map[string]string{"master-disk": "1000"}, false},
		"the peer crashed too":   {giPrimary, nil, false},
		"the peer is unverified": {giPrimary, map[string]string{"master-disk": "1000", "drbd-r0-unverified": "true"}, false},
		"it was the standby":     {giConnected, map[string]string{"master-disk": "10000"}, false},
	} {
		f := newStandby(t)
		f.attributes["b"] = c.peer
		f.crashTo(c.gi)
		if yields := f.called("::::0 set-gi minor-7\ndrbdadm adjust r0"); yields != c.yields {
			t.Errorf("%s: yields %t", name, yields)
		}
	}
}

func TestEveryVolumeOfACrashedPrimaryYields(t *testing.T) {
	f := newStandby(t)
	f.write("up", second(upToDate, upToDate))
	f.crashTo(giPrimary + "\n" + giPrimary)
	f.expectCall("::::0 set-gi minor-7\ndrbdadm -- --force ::::0 set-gi minor-8\ndrbdadm adjust r0")
}

// The owner may have restored this disk because the peer is gone, so it must stay complete.
func TestRolledBackPrimaryIsKeptWithoutASuccessor(t *testing.T) {
	for name, peer := range map[string]map[string]string{"gone": nil, "unverified": unverifiedPeer} {
		f := newStandby(t)
		f.attributes["b"], f.rollback = peer, 7
		f.write("up", lost)
		f.crashTo(giPrimary)
		if calls := f.calls(); !strings.Contains(calls, "--force :::::0:0 set-gi") || strings.Contains(calls, "--force ::::0 ") {
			t.Errorf("the peer is %s: the disk must be outdated, and no source, but stay consistent:\n%s", name, calls)
		}
	}
}

func TestUnverifiedDiskIsPromotedAsItIs(t *testing.T) {
	for name, state := range map[string]string{
		"between two slices":  demoted(standby),
		"during a slice":      verifying(demoted(standby)),
		"after a few blocks":  differing(8, verifying(demoted(standby))),
		"while it catches up": with(" disk:UpToDate", " disk:Inconsistent", "Established", "SyncTarget"),
		"alone":               lost,
	} {
		f := newUnverifiedStandby(t)
		f.timeout = 5 * time.Second
		f.write("state", state)
		f.does("promote", resources.OK)
		f.expectNoCopy(name)
		if f.runs("monitor", resources.RunningPromoted); !f.unverified() {
			t.Errorf("%s: the promotion has made the disk trusted", name)
		}
	}
}

// A snapshot of the active machine looks like a crash, and no comparison runs until some node is primary.
func TestCrashedPrimaryResumesWithItsPeersData(t *testing.T) {
	for name, c := range map[string]struct {
		meanwhile   string
		peer        map[string]string
		invalidates bool
	}{
		"nobody has taken over":   {demoted(standby), map[string]string{"master-disk": "1000000"}, true},
		"the peer has taken over": {standby, map[string]string{"master-disk": "1000000"}, false},
		"the peer is unverified":  {demoted(standby), unverifiedPeer, false},
	} {
		f := newStandby(t)
		f.write("up", c.meanwhile)
		f.crashTo(giPrimary)
		f.attributes["b"] = c.peer
		f.write("state", demoted(standby))
		if f.does("promote", resources.OK); f.called("invalidate r0") != c.invalidates {
			t.Errorf("%s: want invalidation %t", name, c.invalidates)
		}
	}
}

// If the peer may not run the service, the cluster still promotes it for a moment, until the returning disk has a score.
func TestBriefPromotionOfThePeerIsNoTakeover(t *testing.T) {
	for lasted, invalidates := range map[time.Duration]bool{0: true, takeoverAfter + time.Second: false} {
		f := newStandby(t)
		f.write("up", demoted(standby))
		f.crashTo(giPrimary)
		f.attributes["b"] = map[string]string{"master-disk": "1000000"}
		f.write("var/lib/drbd/systole-r0.json",
			`{"trust":"unverified","boot":"unknown","yielded":"`+time.Now().Add(-lasted).Format(time.RFC3339)+`"}`)
		f.write("state", standby)
		if f.does("monitor", resources.Degraded); f.called("verify") == invalidates {
			t.Errorf("after %v: a comparison has begun: %t", lasted, invalidates)
		}
		f.write("state", demoted(standby))
		if f.does("promote", resources.OK); f.called("invalidate r0") != invalidates {
			t.Errorf("after %v: want invalidation %t", lasted, invalidates)
		}
	}
}

// The evidence counts as soon as DRBD has it, although the slice has not ended.
func TestDiskThatIsFoundRolledBackIsNotPromoted(t *testing.T) {
	f := newUnverifiedStandby(t)
	f.write("state", differing(80000, verifying(demoted(standby))))
	f.does("promote", resources.ErrGeneric)
	if f.does("monitor", resources.Degraded); f.score != noScore || f.called("primary") {
		t.Errorf("it was promoted, or has the score %d", f.score)
	}
}

func TestPrimaryHoldsOffMoves(t *testing.T) {
	f := newFake(t, with("name:r0 role:Secondary", "name:r0 role:Primary"))
	for value, want := range map[string]int{"true": infinity, "": 10000} {
		f.attributes["b"]["drbd-r0-unverified"] = value
		if f.does("monitor", resources.RunningPromoted); f.score != want {
			t.Errorf("score %d, want %d", f.score, want)
		}
	}
}

func TestMonthlyComparisonIsSlowAndSilent(t *testing.T) {
	f := newStandby(t)
	f.write("var/lib/drbd/systole-r0.json", `{"trust":"trusted","boot":"unknown","due":"2001-01-01T00:00:00Z"}`)
	f.attributes["b"]["drbd-r0-equal"] = timeText(time.Now().Add(-time.Hour))
	if f.does("monitor", resources.OK); f.called("verify") {
		t.Error("the peer has just compared the disks")
	}
	f.attributes["b"]["drbd-r0-equal"] = timeText(time.Now().Add(-comparisonEvery - time.Hour))
	f.does("monitor", resources.OK)
	f.expectCall("--start=0 --stop=524288 verify r0")
	if f.does("monitor", resources.OK); f.called("verify") || f.unverified() {
		t.Error("the next slice follows at once, or the disk is distrusted")
	}
}

func TestStandbyThatIsLeftBehind(t *testing.T) {
	for name, c := range map[string]struct {
		before, fencing string
		servedAgo       time.Duration
		outdating       bool
	}{
		"cut off":                    {standby, "resource-only", 0, true},
		"served until its power cut": {standby, "resource-only", time.Minute, false},
		"the peer's I/O waits":       {standby, "resource-and-stonith", 0, false},
		"nobody was primary":         {together, "resource-only", 0, false},
	} {
		f := newFake(t, c.before)
		f.write("shown", "disk { fencing "+c.fencing+"; }")
		f.runs("monitor", resources.OK)
		f.write("state", lost)
		f.does("monitor", resources.Degraded)
		f.peerServed = time.Now().Add(-c.servedAgo)
		f.does("monitor", resources.Degraded)
		if f.called("outdate r0") != c.outdating || (f.score == -1) != c.outdating || f.attributes["a"]["drbd-r0-apart"] == "" {
			t.Errorf("%s: want outdating %t; score %d, attributes %v", name, c.outdating, f.score, f.attributes["a"])
		}
	}
}

// The pair may find itself cut off only after DRBD has, and the confirmation may come before the next monitor.
func TestLateEvidenceStopsThePromotion(t *testing.T) {
	f := newStandby(t)
	f.write("state", lost)
	f.does("monitor", resources.Degraded)
	f.peerServed = time.Now()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	if !f.agent.Watch(ctx, resources.Op{Resource: "disk", Node: "a", Params: map[string]string{"drbd_resource": "r0"}}) {
		t.Error("no monitor is triggered")
	}
	f.does("promote", resources.ErrGeneric)
	f.expectCall("outdate r0")
}

// With a long detect-within, the mirror breaks while the cluster has no DC that could note it. The confirmation needs it.
func TestLostNoteOfTheBreakIsRepeated(t *testing.T) {
	f := newStandby(t)
	f.write("state", strings.Replace(lost, " disk:UpToDate", " disk:Outdated", 1))
	f.does("monitor", resources.Degraded)
	delete(f.attributes["a"], "drbd-r0-apart")
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	if !f.agent.Watch(ctx, resources.Op{Resource: "disk", Node: "a", Params: map[string]string{"drbd_resource": "r0"}}) {
		t.Error("no monitor is triggered")
	}
	if f.does("monitor", resources.Degraded); f.attributes["a"]["drbd-r0-apart"] == "" {
		t.Errorf("attributes: %v", f.attributes["a"])
	}
}

func TestAcceptedLoss(t *testing.T) {
	f := newStandby(t)
	lastSeen := time.Date(2030, 1, 2, 3, 4, 5, 0, time.UTC)
	if err := os.Chtimes(filepath.Join(f.dir, "var/lib/drbd/systole-r0.json"), lastSeen, lastSeen); err != nil {
		t.Fatal(err)
	}
	f.write("state", strings.Replace(lost, " disk:UpToDate", " disk:Outdated", 1))
	if r := f.does("monitor", resources.Degraded); !strings.Contains(r.Reason, "since 2030-01-02 03:04:03 UTC") {
		t.Errorf("the warning must allow for DRBD's pings: %s", r.Reason)
	}
	f.attributes["a"]["drbd-r0-loss-accepted"] = "2029-01-01T00:00:00Z" // of an earlier break
	f.does("promote", resources.ErrGeneric)
	f.attributes["a"]["drbd-r0-loss-accepted"] = f.attributes["a"]["drbd-r0-apart"]
	f.does("promote", resources.OK)
	f.expectCall("drbdsetup primary 7 --force")
}

func TestSecretStaysOutOfErrors(t *testing.T) {
	f := newFake(t, down)
	f.write("drbdadm", "#!/bin/sh\necho \"Command 'drbdsetup connect r0 --shared-secret=hush hush' terminated with exit code 10\" >&2; exit 1")
	if r := f.does("start", resources.ErrGeneric); strings.Contains(r.Reason+r.Output, "hush") || !strings.Contains(r.Reason, "connect r0") {
		t.Errorf("%+v", r)
	}
}

func FuzzGenerations(f *testing.F) {
	f.Add(giConnected, giResynced)
	f.Add(giBlank, giStopped)
	f.Fuzz(func(t *testing.T, one, other string) {
		g := generations(one)
		g.precedes(generations(other))
		if g.precedes(g) || generations(giBlank).precedes(generations(other)) {
			t.Error("a disk precedes itself, or a blank one passes for a snapshot")
		}
		if strings.Count(one, ":") < wasPrimaryField && (g.neverWroteAlone() || g.crashedAsPrimary()) {
			t.Errorf("%q passes for evidence", one)
		}
	})
}
