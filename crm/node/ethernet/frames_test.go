package ethernet

import (
	"bytes"
	"context"
	"errors"
	"net"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
)

// isolated runs the test again in a network namespace of its own. It is true in that run.
func isolated(t *testing.T) bool {
	const mark = "SYSTOLE_ETHERNET_TEST"
	if os.Getenv(mark) != "" {
		return true
	}
	again := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	again.Env = append(os.Environ(), mark+"=1")
	again.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags:  syscall.CLONE_NEWUSER | syscall.CLONE_NEWNET,
		UidMappings: []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}},
	}
	out, err := again.CombinedOutput()
	if errors.Is(err, os.ErrPermission) {
		t.Skip("this machine allows no user namespaces")
	}
	if err != nil {
		t.Fatalf("%v:\n%s", err, out)
	}
	return false
}

func TestFrameCrossesACable(t *testing.T) {
	if !isolated(t) {
		return
	}
	mac := net.HardwareAddr{2, 0, 0, 0, 0, 7}
	near := &netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: "near", HardwareAddr: mac}, PeerName: "far"}
	far := &netlink.Device{LinkAttrs: netlink.LinkAttrs{Name: "far"}}
	if err := errors.Join(netlink.LinkAdd(near), netlink.LinkSetUp(near), netlink.LinkSetUp(far)); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	go func() {
		for tick := time.Tick(10 * time.Millisecond); ctx.Err() == nil; <-tick { // until the listener is there
			_ = Broadcast("near", []byte("hello")) // then nothing is heard
		}
	}()
	var sender string
	err := Listen(ctx, func(mac string, payload []byte) {
		if bytes.HasPrefix(payload, []byte("hello")) {
			sender = mac
			cancel()
		}
	})
	if err != nil || sender != mac.String() {
		t.Errorf("heard from %q, %v", sender, err)
	}
	if Private("near") || !Private("lo") || Cable("near") != "near" {
		t.Error("a plain device is misjudged")
	}
}
