package database

import (
	"crypto/rand"
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"systole/integration/namespaces/netlab"
	"systole/integration/namespaces/nscluster"
)

// Release 1.4.0 replicates in plain text. These tests upgrade it under load, by way of the last release, and record the
// network between its nodes.

// MySQL has a certificate already, so the upgrade of the replica's node is enough.
func TestUpgradeEncryptsMySQL(t *testing.T) {
	needs(t)
	s, stop := beginInPlainText(t, needsMySQL(t))
	defer stop()
	s.upgrade(s.b, lastRelease(t))
	s.await("the replication is encrypted", func() bool { return !s.rowIsReadable(s.a, s.b) })
	s.upgrade(s.a, lastRelease(t))
	s.upgrade(s.b, nscluster.Bin())
	s.switchTo(s.b) // the old release follows the new one
	s.upgrade(s.a, nscluster.Bin())
	s.await("the replication is encrypted again", func() bool { return !s.rowIsReadable(s.b, s.a) })
	stop()
	s.agree("shop.t")
}

// Before 11.4, MariaDB has no certificate until this release launches it.
func TestUpgradeEncryptsMariaDB(t *testing.T) {
	needs(t)
	s, stop := beginInPlainText(t, mariadbd)
	defer stop()
	const warning = "replication is not encrypted"
	s.upgrade(s.b, lastRelease(t)) // that restarts no server, so both stay without a certificate
	s.upgrade(s.a, lastRelease(t))
	s.upgrade(s.b, nscluster.Bin())
	s.costs("a restart of the replica", replicaAim, func() {
		s.crm("-w node standby b")
		s.crm("-w node online b")
		s.protected(s.b)
	})
	s.switchTo(s.b) // the old release follows the new one
	s.Log("a row that the last release replicates is readable:", s.rowIsReadable(s.b, s.a))
	s.switchTo(s.a)
	s.upgrade(s.a, nscluster.Bin())
	if s.sql(s.a, "SELECT @@have_ssl") != "YES" {
		s.await("health warns", func() bool { return s.says("health", warning) })
	}
	s.switchTo(s.b)
	if s.rowIsReadable(s.b, s.a) {
		t.Error("a row is readable after the steps that health names")
	}
	s.await("the warning is gone", func() bool { return !s.says("health", warning) })
	stop()
	s.agree("shop.t")
}

// beginInPlainText sets up a pair of release 1.4.0, whose primary is a, with a client that writes until stop is called.
func beginInPlainText(t *testing.T, binary string) (s *site, stop func()) {
	if _, err := exec.LookPath("tcpdump"); err != nil {
		t.Skip("needs tcpdump")
	}
	released, err := nscluster.Released(nscluster.Release140)
	if err != nil {
		t.Fatal(err)
	}
	s = begin(t, released)
	s.must(s.Configure(t.Context(), fmt.Sprintf(server, binary)+"location cli-prefer-dbs dbs role=Promoted inf: a\n"))
	s.protected(s.b)
	s.crm("resource clear dbs")
	s.sql(s.a, schema+"CREATE TABLE shop.cards (number CHAR(26) PRIMARY KEY)")
	hasCertificate := binary == mariadbd && s.sql(s.a, "SELECT @@have_ssl") == "YES" // from 11.4 on
	if !hasCertificate && !s.rowIsReadable(s.a, s.b) {
		t.Fatal("the capture does not show a row even without TLS")
	}
	return s, s.write()
}

func lastRelease(t *testing.T) (bin string) {
	bin, err := nscluster.Released(nscluster.LastRelease)
	if err != nil {
		t.Fatal(err)
	}
	return bin
}

// upgrade takes a node to the programs in bin, and waits until its monitors have run and the replica can take over.
func (s *site) upgrade(n *netlab.Node, bin string) {
	s.Helper()
	s.costs("the upgrade of "+n.Name, time.Second, func() {
		s.must(s.Upgrade(s.Context(), n, bin), s.AwaitOnline(s.Context()))
		time.Sleep(8 * time.Second) // longer than the interval of each monitor
		s.await("the replica can take over", func() bool { return s.says("configure show", `state=in"`) && !s.says("health", "degraded") })
	})
}

// rowIsReadable inserts a row through the primary's local socket, and looks for it in the packets that the replica receives.
func (s *site) rowIsReadable(primary, replica *netlab.Node) bool {
	s.Helper()
	row := rand.Text()
	s.sh(replica, `rm -f /srv/capture*; tcpdump -Z root -i any -nA -l --immediate-mode tcp src port 3306 >/srv/capture 2>/srv/capture.log &
		echo $! >/srv/capture.pid; until grep -q listening /srv/capture.log; do kill -0 $!; sleep 0.1; done`)
	s.sql(primary, "INSERT INTO shop.cards VALUES ('"+row+"')")
	s.await("the row is replicated", func() bool {
		return s.sql(replica, "SHOW DATABASES LIKE 'shop'") != "" && s.sql(replica, "SHOW TABLES IN shop LIKE 'cards'") != "" &&
			strings.Contains(s.sql(replica, "SELECT number FROM shop.cards"), row)
	})
	captured := s.sh(replica, "sleep 1; kill $(cat /srv/capture.pid); cat /srv/capture")
	if !strings.Contains(captured, primary.Addr.String()+".3306") {
		s.Fatalf("the capture has no packet of the primary:\n%s", captured)
	}
	return strings.Contains(captured, row)
}
