package mysql

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"systole/agents/internal/nstest"
	"systole/agents/mysql/internal/dbserver"
	"systole/agents/mysql/internal/dialect"
	"systole/resources"
)

// What somebody who records the network can read of the replication.

// onOwnNetwork runs a story with each kind of server, in a network namespace that has only its traffic.
func onOwnNetwork(t *testing.T, story func(*testing.T)) {
	both(t, func(t *testing.T) {
		if productOf(t); !nstest.IsolatedRoot(t) {
			return
		}
		if err := netlink.LinkSetUp(&netlink.Device{LinkAttrs: netlink.LinkAttrs{Name: "lo"}}); err != nil {
			t.Fatal(err)
		}
		story(t)
	})
}

// rowIsReadable inserts a row through the primary's local socket, and looks for it in all packets until the replica has it.
func (c *clone) rowIsReadable(primary, replica *machine) bool {
	c.t.Helper()
	lo, err := net.InterfaceByName("lo")
	if err != nil {
		c.t.Fatal(err)
	}
	allProtocols := binary.NativeEndian.Uint16([]byte{0, unix.ETH_P_ALL}) // in network order
	capture, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err == nil {
		defer unix.Close(capture)
		err = unix.Bind(capture, &unix.SockaddrLinklayer{Protocol: allProtocols, Ifindex: lo.Index})
	}
	if err != nil {
		c.t.Fatal(err)
	}
	row := rand.Text()
	primary.exec("CREATE DATABASE IF NOT EXISTS shop")
	primary.exec("CREATE TABLE IF NOT EXISTS shop.cards (number CHAR(26) PRIMARY KEY)")
	primary.exec(fmt.Sprintf("INSERT INTO shop.cards VALUES ('%s')", row))
	c.settle("the row is replicated", func() bool {
		return replica.has("shop.cards") && replica.word("SELECT COUNT(*) FROM shop.cards WHERE number = '"+row+"'") == "1"
	})
	var captured []byte
	packet := make([]byte, 1<<16)
	for n, err := unix.Read(capture, packet); err == nil; n, err = unix.Read(capture, packet) {
		captured = append(captured, packet[:n]...)
	}
	if len(captured) == 0 {
		c.t.Fatal("nothing was captured")
	}
	return bytes.Contains(captured, []byte(row))
}

// awaitHealthy waits until the monitors of a pair have no warning.
func (c *clone) awaitHealthy(primary, replica *machine) {
	c.t.Helper()
	c.settle("both are healthy", func() bool {
		return replica.try(resources.ActionMonitor).Code == resources.OK &&
			primary.try(resources.ActionMonitor).Code == resources.RunningPromoted
	}, primary.op.Node, replica.op.Node)
}

func TestReplicationIsEncrypted(t *testing.T) {
	onOwnNetwork(t, func(t *testing.T) {
		c, a, b := newPair(t)
		if c.rowIsReadable(a, b) {
			t.Error("a row from the first primary is readable")
		}
		a.do(resources.ActionDemote, resources.OK)
		b.do(resources.ActionPromote, resources.OK)
		c.awaitHealthy(b, a)
		if c.rowIsReadable(b, a) {
			t.Error("a row is readable after a switch")
		}
	})
}

// Releases up to 1.4.0 have set replicas up without TLS.
func TestPlainReplicaTurnsToTLS(t *testing.T) {
	onOwnNetwork(t, func(t *testing.T) {
		c, a, b := newPair(t)
		b.stopReplica("")
		b.exec(dialect.Phrase{"CHANGE MASTER TO MASTER_SSL=0", "CHANGE REPLICATION SOURCE TO SOURCE_SSL=0"}[b.dialect])
		b.exec(dialect.StartReplica[b.dialect])
		if !c.rowIsReadable(a, b) {
			t.Fatal("the capture does not show a row even without TLS")
		}
		c.awaitHealthy(a, b)
		if c.rowIsReadable(a, b) {
			t.Error("a row is still readable")
		}
	})
}

func TestPrimaryWithoutTLSIsFollowed(t *testing.T) {
	onOwnNetwork(t, func(t *testing.T) {
		c, a, b := newPair(t)
		a.do(resources.ActionDemote, resources.OK)
		a.do(resources.ActionStop, resources.OK)
		a.params["additional_parameters"] += dialect.Phrase{" --skip-ssl", " --tls-version="}[a.dialect]
		a.do(resources.ActionStart, resources.OK)
		a.do(resources.ActionPromote, resources.OK)
		c.settle("b follows", func() bool { return b.try(resources.ActionMonitor).Code == resources.OK }, "a", "b")
		a.says(resources.ActionMonitor, resources.DegradedPromoted, "replication is not encrypted")

		a.do(resources.ActionDemote, resources.OK)
		b.do(resources.ActionPromote, resources.OK)
		c.awaitHealthy(b, a)
		if c.rowIsReadable(b, a) {
			t.Error("a row is readable, although the new primary offers TLS")
		}
	})
}

// MariaDB does not start with a certificate that it cannot load.
func TestDamagedCertificateIsReplaced(t *testing.T) {
	c := newClone(t, "a")
	a := c.machines["a"]
	c.running("a")
	if err := os.WriteFile(filepath.Join(a.params["datadir"], dbserver.CertificateFile), []byte("-----BEGIN"), 0o600); err != nil {
		t.Fatal(err)
	}
	a.do(resources.ActionStart, resources.OK)
	if got := a.word("SELECT @@have_ssl"); !strings.EqualFold(got, "YES") {
		t.Errorf("have_ssl is %s", got)
	}
}

func TestSitesOwnTLSSettings(t *testing.T) {
	longBoth(t, func(t *testing.T) {
		p, _ := productOf(t)
		cipher := dialect.Phrase{"AES256-GCM-SHA384", "DHE-RSA-AES256-GCM-SHA384"}[p.dialect]
		for name, options := range map[string]string{
			"TLS is required":        " --require-secure-transport=ON",
			"a cipher that Go lacks": " --tls-version=TLSv1.2 --ssl-cipher=" + cipher,
		} {
			t.Run(name, func(t *testing.T) {
				c := newClone(t, "a", "b")
				a, b := c.machines["a"], c.machines["b"]
				c.running("a", "b")
				for _, m := range c.machines {
					m.params["additional_parameters"] += options
					m.do(resources.ActionStart, resources.OK)
				}
				a.do(resources.ActionPromote, resources.OK)
				c.awaitHealthy(a, b)
			})
		}
	})
}
