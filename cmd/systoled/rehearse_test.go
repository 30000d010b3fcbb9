package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"systole/conf"
	"systole/crm/api/exit"
)

// Whatever would end the next program, or cut its node off, is found while this one still runs.
func TestRehearsal(t *testing.T) {
	d := startWitness(t)
	other, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	busy, absent := netip.MustParseAddrPort(other.Addr().String()), netip.MustParseAddrPort("192.0.2.77:9664")
	free := netip.MustParseAddrPort("127.0.0.2:0")
	spoil := func(t *testing.T, name string) {
		path := filepath.Join(d.conf.ClusterDir, name)
		good, missing := os.ReadFile(path)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte("spoilt"), 0o600)); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			if os.Remove(path); missing == nil {
				os.WriteFile(path, good, 0o600)
			}
		})
	}
	for _, c := range []struct {
		name   string
		change func(*testing.T, *conf.Config)
		want   string
	}{
		{"nothing", func(*testing.T, *conf.Config) {}, ""},
		{"metrics on a free port", func(_ *testing.T, c *conf.Config) { c.Metrics = free }, ""},
		{"metrics on a port in use", func(_ *testing.T, c *conf.Config) { c.Metrics = busy }, "metrics = " + busy.String()},
		{"metrics on an absent address", func(_ *testing.T, c *conf.Config) { c.Metrics = absent }, "metrics = " + absent.String()},
		{"metrics on the port of bind", func(_ *testing.T, c *conf.Config) { c.Metrics = c.Bind }, "the same port"},
		{"console on a port in use", func(_ *testing.T, c *conf.Config) { c.Console = busy }, "console = " + busy.String()},
		{"console without its program", func(_ *testing.T, c *conf.Config) { c.Console = free }, "cannot run crm"},
		{"console with a bad certificate", func(t *testing.T, c *conf.Config) { c.Console = free; spoil(t, "console/key.pem") }, "console certificate"},
		{"bind to a port in use", func(_ *testing.T, c *conf.Config) { c.Bind = busy }, "address already in use"},
		{"bind to an absent address", func(_ *testing.T, c *conf.Config) { c.Bind = absent }, "does not have this address"},
		{"bind where nobody dials", func(_ *testing.T, c *conf.Config) { c.Bind = free }, "change the bind or advertise setting"},
		{"advertise an absent address", func(_ *testing.T, c *conf.Config) { c.Advertise = absent }, "not on any interface"},
		{"no watchdog device", func(_ *testing.T, c *conf.Config) { c.Watchdog = c.RunDir + "/none" }, "modprobe softdog"},
		{"a device that is no watchdog", func(_ *testing.T, c *conf.Config) { c.Witness, c.Watchdog = false, os.DevNull }, "cannot read the timeout"},
		{"another cluster-dir", func(t *testing.T, c *conf.Config) { c.ClusterDir = t.TempDir() }, "cluster-dir cannot change"},
		{"another run-dir", func(t *testing.T, c *conf.Config) { c.RunDir = t.TempDir() }, "run-dir cannot change"},
		{"a bad certificate", func(t *testing.T, _ *conf.Config) { spoil(t, "node.pem") }, "node.pem is damaged"},
	} {
		t.Run(c.name, func(t *testing.T) {
			next := d.conf
			c.change(t, &next)
			if err := d.describe().checkSuccessor(next); (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
				t.Errorf("got %v, want %q", err, c.want)
			}
		})
	}
}

func TestReloadFromAnOldReleaseIsRefused(t *testing.T) {
	d := startWitness(t)
	for _, old := range []string{"1.4.0", ""} { // the daemon of 1.4.0 does not name its release
		before := d.describe()
		before.Release = old
		description, _ := json.Marshal(before)
		var stderr strings.Builder
		status := rehearse(d.conf, bytes.NewReader(description), io.Discard, &stderr)
		if status != int(exit.Config) || !strings.Contains(stderr.String(), "1.4.0") {
			t.Errorf("from the release %q: status %d, %s", old, status, &stderr)
		}
	}
}

func TestAddressOnNoInterfaceIsReported(t *testing.T) {
	d := &daemon{conf: conf.Default()}
	d.id.Addr = "192.0.2.77:7737"
	if got := strings.Join(d.warnings(t.Context()), " "); !strings.Contains(got, "192.0.2.77 is not on any interface") || !strings.Contains(got, "crm cluster address") {
		t.Errorf("warnings: %q", got)
	}
	if got := d.lostAddress(); !strings.Contains(got, "crm cluster address") {
		t.Errorf("the advice for health: %q", got)
	}
}
