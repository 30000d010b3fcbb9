package pair

import (
	"fmt"
	"os"
	"testing"
	"time"

	"systole/integration/lab"
	"systole/integration/lab/labcluster"
)

// These tests migrate a LAMP pair without STONITH by docs/migrating.md, and cut the active machine's power.

const (
	deadtime    = 10 * time.Second // as in ha.cf
	takeoverAim = deadtime + 5*time.Second
)

func TestHeartbeatHaresources(t *testing.T) {
	m := heartbeatPair(t, "/usr/sbin/drbd-fence-peer", "/usr/sbin/drbd-unfence-peer")
	m.typeBlocks(m.heartbeatSteps()[0])
	m.changeOverAndCrash()
}

func TestHeartbeatCIB(t *testing.T) {
	m := heartbeatPair(t, "/usr/lib/drbd/crm-fence-peer.sh", "/usr/lib/drbd/crm-unfence-peer.sh")
	cib, err := m.Lab.Put("testdata/heartbeat/cib.xml")
	m.must(err)
	m.run(m.a, "echo crm yes >> /etc/ha.d/ha.cf; install -D "+cib+" /var/lib/heartbeat/crm/cib.xml")
	m.typeBlocks(m.heartbeatSteps()[1])
	m.changeOverAndCrash()
}

// heartbeatPair returns a new cluster beside the old site, which runs on a with these handlers of DRBD.
func heartbeatPair(t *testing.T, fence, unfence string) *machines {
	m := newMachines(t, "apache2", "mariadb")
	for _, n := range m.Nodes {
		m.blankDisk(n, 128)
	}
	machine, err := m.Lab.Put("testdata/heartbeat/machine.sh")
	m.must(err)
	data, err := m.Lab.Put("testdata/heartbeat/data.sh")
	m.must(err)
	m.boot(fmt.Sprintf("A=%s B=%s FENCE=%s UNFENCE=%s sh -ex %s", m.a.Addr, m.b.Addr, fence, unfence, machine))
	m.run(m.a, "sh -ex "+data)
	m.run(m.a, blog+" -d article=old")
	m.form()
	return m
}

// blog prints the articles.
var blog = "curl -fsS -m 20 http://" + address.String() + "/blog.php"

// heartbeatSteps returns the blocks of commands in the manual: the two imports, and then those that change over.
func (m *machines) heartbeatSteps() []string {
	page, err := os.ReadFile("../../../docs/migrating.md")
	m.must(err)
	blocks, err := labcluster.Steps(string(page), "From Heartbeat")
	m.must(err)
	return blocks
}

func (m *machines) typeBlocks(blocks ...string) {
	for _, block := range blocks {
		for _, c := range labcluster.Commands(block) {
			m.run(m.node(c.On), c.Command)
		}
	}
}

func (m *machines) changeOverAndCrash() {
	defer func() {
		if m.Failed() {
			output, _ := m.try(m.b, "set +e; crm status; cibadmin --query --scope constraints; cat /proc/drbd; journalctl -n 120")
			m.Log(output)
		}
	}()
	m.typeBlocks(m.heartbeatSteps()[2:]...)
	m.until(m.a, "mountpoint /srv/site; "+blog+" | grep -x old")
	m.run(m.a, "crm_resource --wait; crm status; sync")
	m.must(m.redundant(m.Context()))

	m.run(m.a, blog+" -d article=last")
	cut := time.Now()
	m.a.PowerCut()
	m.until(m.b, "pgrep -f 'linbit/drb[d] promote' || grep ro:Primary /proc/drbd")
	began := time.Since(cut)
	m.Logf("the takeover began %.1f s after the power cut, with detect-within %v; the aim is %v", began.Seconds(), m.DetectWithin, takeoverAim)
	if began > m.Lab.Long(takeoverAim) {
		m.Lab.Missed(cut, "the takeover began late")
	}
	m.until(m.b, blog)
	m.Logf("the site answered %.1f s after the power cut", time.Since(cut).Seconds())
	m.run(m.b, blog+" -d article=new > articles; crm status")
	m.kept(m.b, "cat articles; xargs < articles | grep -x 'old last new'")
	m.rejoins(m.a)
}

// rejoins boots a machine, which must catch up and leave the site where it is.
func (m *machines) rejoins(n *lab.Node) {
	m.must(n.Boot(m.Context()))
	m.until(n, "sleep 2; grep 'ro:Secondary/Primary ds:UpToDate/UpToDate' /proc/drbd; crm status | grep 'Failover: ready'")
	m.must(m.redundant(m.Context()))
	m.run(n, blog+" | grep -x new")
}
