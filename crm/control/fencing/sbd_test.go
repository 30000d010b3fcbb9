package fencing

import (
	"context"
	"strings"
	"testing"
	"time"

	"systole/resources"
)

var sharedDisk = Device{ID: "disk", Agent: "fence_sbd", Nodes: []string{"a"}, Params: map[string]string{"devices": "/dev/sdb"}}

// watchedDisk answers as a disk with a msgwait of a minute does, whose target runs sbd.
func watchedDisk(_ context.Context, c Call) (resources.Result, string) {
	if c.Action == actionMetadata {
		return resources.Result{Stdout: []byte(`<resource-agent name="fence_sbd"><actions><action name="status"/><action name="list"/></actions></resource-agent>`)}, "a"
	}
	return resources.Result{Stdout: []byte("1m0s")}, "a"
}

// Rule B7.
func TestSBDSaysNothingAboutPower(t *testing.T) {
	s := Setup{Devices: []Device{sharedDisk}}
	if SeenOn(t.Context(), s, "b", watchedDisk) {
		t.Error("a slot counts as a sign of power")
	}
	if _, err := Fence(t.Context(), s, Request{Target: "b", Action: "off"}, watchedDisk); err != nil {
		t.Error(err)
	}
}

func TestVerifyComparesTimeoutWithMsgwait(t *testing.T) {
	verify := func(timeout time.Duration) error {
		return Verify(t.Context(), Setup{Devices: []Device{sharedDisk}, timeout: timeout}, sharedDisk, "b", time.Second, watchedDisk)
	}
	if err := verify(64 * time.Second); err == nil || !strings.Contains(err.Error(), "at least 65s") {
		t.Errorf("a short timeout: %v", err)
	}
	if err := verify(65 * time.Second); err != nil {
		t.Error(err)
	}
}

func TestBootIsOfOneCall(t *testing.T) {
	plain := Call{Device: sharedDisk, Target: "b"}
	withBoot := plain.WithBoot(func(string) uint64 { return 7 })
	if withBoot.Boot() != 7 || plain.Boot() != 0 {
		t.Errorf("boots %d and %d, want 7 and 0", withBoot.Boot(), plain.Boot())
	}
}
