package guard

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"systole/agents/internal/frame"
	"systole/agents/internal/nstest"
	"systole/agents/support/guard/ruleset"
)

func mustOpen(t *testing.T) *nft {
	t.Helper()
	n, err := openNftables()
	if err != nil {
		t.Skip("needs the netdev family of nf_tables: ", err)
	}
	n.writerID = newWriterID("")
	return n
}

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func runNft(t *testing.T, script string) string {
	t.Helper()
	if _, err := exec.LookPath("nft"); err != nil {
		t.Skip("needs the package nftables")
	}
	cmd := exec.Command("nft", "-f", "-")
	cmd.Stdin = strings.NewReader(script)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("nft: %v\n%s", err, out)
	}
	return string(out)
}

func TestSavedFirewall(t *testing.T) {
	if !nstest.Isolated(t) {
		return
	}
	w := nstest.NewWire(t)
	n := mustOpen(t)
	must(t, netlink.LinkAdd(&netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: "lan+1"}, PeerName: "lan2"}))
	released := Address{w.Near, netipMust(vip4)}
	kept := Address{"lan+1", netipMust(vip6)}
	must(t, n.protect(released), n.protect(kept), n.renew(365*24*time.Hour))
	saved := runNft(t, "list ruleset")
	must(t, n.release(released))
	silent := map[Address]bool{released: false, kept: true}
	for i := range rulesAtOnce + 2 {
		later := Address{w.Near, netipMust(fmt.Sprint("2001:db8::1:", i))}
		must(t, n.protect(later))
		silent[later] = true
	}
	var v View
	for _, script := range []string{"flush ruleset\n" + saved, saved, "add table netdev " + table(w.Near).Name + " { flags dormant; }"} {
		runNft(t, script)
		for _, want := range []bool{true, false} {
			if repaired, err := n.repair(); err != nil || repaired != want {
				t.Errorf("%.20q: mended %t, want %t: %v", script, repaired, want, err)
			}
		}
		must(t, n.renew(0)) // as Run does, because the saved lease has come back too
		for a, want := range silent {
			if v.Silenced(a) != want {
				t.Errorf("%.20q: silence of %v should be %t", script, a, want)
			}
		}
	}
}

// At boot, the firewall is loaded before a VLAN or a bond exists.
func TestSavedFirewallLoadsWithoutOurDevice(t *testing.T) {
	if !nstest.Isolated(t) {
		return
	}
	n := mustOpen(t)
	runNft(t, `table inet filter { chain input { type filter hook input priority 0; tcp dport { 23, 25 } drop comment "}"; }; }`)
	own := runNft(t, "list ruleset")
	late := &netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: "lan+1"}, PeerName: "lan2"}
	must(t, netlink.LinkAdd(late))
	must(t, n.protect(Address{"lan+1", netipMust(vip4)}), n.protect(Address{"lan+1", netipMust(vip6)}), n.renew(time.Hour))
	file := filepath.Join(t.TempDir(), "nftables.conf")
	must(t, os.WriteFile(file, []byte("flush ruleset\n"+runNft(t, "list ruleset")), 0o600))

	copies, err := ruleset.CleanSaved(filepath.Dir(file))
	if err != nil || len(copies) != 1 {
		t.Fatalf("kept %q: %v", copies, err)
	}
	runNft(t, "flush ruleset")
	must(t, netlink.LinkDel(late))
	t.Logf("loading the file as it was saved: %v", exec.Command("nft", "-f", copies[0]).Run()) // it depends on the kernel
	runNft(t, `include "`+file+`";`)
	if got := runNft(t, "list ruleset"); got != own {
		t.Errorf("the firewall is\n%s\nwant\n%s", got, own)
	}
}

func TestAdvertisementFromAnotherSource(t *testing.T) {
	if !nstest.Isolated(t) {
		return
	}
	w := nstest.NewWire(t)
	n := mustOpen(t)
	must(t, n.protect(Address{w.Near, netipMust(vip6)}))
	link, err := netlink.LinkByName(w.Near)
	must(t, err)
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW, 0)
	must(t, err)
	defer unix.Close(fd)
	advertisement := frame.DuplicateProbe(w.NearHW, netipMust(vip6))
	advertisement.Advertise = true
	advertisement.From = netipMust("2001:db8::1")
	check := func() {
		t.Helper()
		for _, remaining := range []time.Duration{time.Hour, 0} {
			must(t, n.renew(remaining))
			err := unix.Sendto(fd, advertisement.Marshal(), 0, &unix.SockaddrLinklayer{Ifindex: link.Attrs().Index})
			if (err == nil) != (remaining > 0) {
				t.Errorf("sending with a lease of %v: %v", remaining, err)
			}
		}
	}
	check()
	runNft(t, "flush ruleset\n"+runNft(t, "list ruleset"))
	check()
}

func TestWhatANewDaemonKeeps(t *testing.T) {
	if !nstest.Isolated(t) {
		return
	}
	w := nstest.NewWire(t)
	addVIP(t, w, vip4)
	var v View
	for _, c := range []struct {
		name, addr string
		writerID   writerID
		kept       bool
	}{
		{"this boot", vip4, newWriterID(""), true},
		{"release 1.0.0", vip4, writerID{}, true},
		{"an earlier boot", vip4, writerID{"0", "0"}, false},
		{"an address that is gone", vip6, newWriterID(""), false},
		{"another daemon", vip6, newWriterID("/run/other"), true},
	} {
		a := Address{w.Near, netipMust(c.addr)}
		previous := mustOpen(t)
		previous.writerID = c.writerID
		must(t, previous.protect(a))
		n := mustOpen(t)
		_, err := n.protected()
		must(t, err)
		for a := range n.unconfirmed {
			n.unconfirmed[a] = 0
		}
		if _, err := n.repair(); err != nil || v.Silenced(a) != c.kept {
			t.Errorf("%s: guarded should be %t: %v", c.name, c.kept, err)
		}
	}
}

func TestOnlyForeignCommitsAreSignalled(t *testing.T) {
	if !nstest.Isolated(t) {
		return
	}
	n := mustOpen(t)
	must(t, n.protect(Address{anyDevice, netipMust(vip4)}))
	committed := make(chan struct{}, 10)
	stop, err := n.watchCommits(committed)
	must(t, err, n.renew(time.Hour), n.renew(time.Hour), n.deleteTable(table(anyDevice)))
	select {
	case <-committed:
	case <-time.After(testTimeout):
		t.Error("the deletion was not signalled")
	}
	stop()
	if len(committed) > 0 {
		t.Error("a renewal was signalled")
	}
}
