package pair

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"systole/integration/lab"
	"systole/integration/lab/drive"
	"systole/integration/lab/labcluster"
	releases "systole/integration/namespaces/nscluster"
)

func TestMain(m *testing.M) {
	if os.Getenv("SYSTOLE_ROOT") != "" {
		_, _ = releases.Released(firstRelease) // it must be built outside the lab; the test that needs it reports a failure
		_, _ = releases.Released(secondRelease)
		_, _ = releases.Released(releases.Release120)
		_, _ = releases.Released(releases.Release140)
		_, _ = releases.Released(releases.LastRelease)
	}
	lab.MainWithNftables(m)
}

var address = netip.MustParseAddr("10.77.0.100")

// commandTime is how long one command may take. The last one installs WordPress.
const commandTime = 4 * time.Minute

// machines are a and b, and what else a test needs.
type machines struct {
	*testing.T
	*labcluster.Cluster
	a, b *lab.Node
	deb  string // the package, as the nodes see it
}

// newMachines defines a and b. Of the servers that this Debian has installed and enabled, they start only those named.
func newMachines(t *testing.T, servers ...string) *machines {
	needDebian(t)
	l := lab.New(t)
	m := &machines{T: t, Cluster: &labcluster.Cluster{Lab: l, DetectWithin: l.DetectWithin(time.Second)}}
	var err error
	m.deb, err = l.Put(os.Getenv("SYSTOLE_PACKAGE"))
	m.must(err)
	m.a, m.b = m.add("a", servers...), m.add("b", servers...)
	return m
}

func needDebian(t *testing.T) {
	if os.Getenv("SYSTOLE_ROOT") == "" {
		t.Skip("the pair needs a Debian of its own: make lab RUN=pair")
	}
}

// add defines a machine with systemd.
func (m *machines) add(name string, servers ...string) *lab.Node {
	n := m.Lab.Node(name)
	n.Root, n.Memory = os.Getenv("SYSTOLE_ROOT"), 768
	php, _ := filepath.Glob(n.Root + "/lib/systemd/system/php*-fpm.service")
	for _, unit := range append(php, "apache2.service", "mariadb.service", "nginx.service", "nfs-server.service") {
		if !slices.Contains(servers, strings.TrimSuffix(unit, ".service")) {
			n.Kernel = append(n.Kernel, "systemd.mask="+filepath.Base(unit))
		}
	}
	m.must(n.WithDisk(768))
	m.Nodes = append(m.Nodes, n)
	return n
}

func (m *machines) driver() drive.Driver {
	return drive.Driver{T: m.T, Judge: m.Lab.Judge, Timeout: m.Lab.Long(commandTime)}
}

func (m *machines) must(err error) { m.Helper(); m.driver().Must(err) }

func (m *machines) try(n *lab.Node, script string) (string, error) { return m.driver().Try(n, script) }

func (m *machines) run(n *lab.Node, script string) string {
	m.Helper()
	return m.driver().Run(n, script)
}

func (m *machines) until(n *lab.Node, script string) { m.Helper(); m.driver().Until(n, script) }

func (m *machines) refused(n *lab.Node, script string, words ...string) {
	m.Helper()
	m.driver().Refused(n, script, words...)
}

// kept runs a script that fails only if data was lost.
func (m *machines) kept(n *lab.Node, script string) {
	m.Helper()
	_, err := m.try(n, script)
	m.must(lab.Damage(err))
}

// boot gives the machines what a site's network would: a gateway, names, and the package. It also sets what these slow machines
// need, and has the daemons log where the story reads.
func (m *machines) boot(more string) {
	m.must(m.Lab.Boot(m.Context()))
	m.must(m.Each(m.Nodes, func(n *lab.Node) error { return m.install(n, more) }))
}

func (m *machines) install(n *lab.Node, more string) error {
	_, err := m.try(n, fmt.Sprintf(`systemctl is-system-running --wait || true
			echo '%[2]s' >/etc/lab-boot; sh -e /etc/lab-boot
			cp %[3]s .
			mkdir -p /etc/systemd/system/systoled.service.d
			printf '[Service]\nStandardError=append:/lab/%[1]s/systoled.log\n' > /etc/systemd/system/systoled.service.d/log.conf
			# A backup that begins by chance would spoil a measurement, so a test that wants one starts it.
			mkdir -p /etc/systemd/system/systole-site-backup.timer.d
			printf '[Timer]\nOnCalendar=\nOnCalendar=yearly\n' > /etc/systemd/system/systole-site-backup.timer.d/lab.conf
			dpkg -i ./systole_*.deb
			echo 'detect-within = %[4]v' >> /etc/systole/systole.conf
			%[5]s
			sync`, n.Name, m.network(n), m.deb, m.DetectWithin, more))
	return err
}

// network returns the script that gives a machine its gateway and the name of a, at each boot.
func (m *machines) network(n *lab.Node) string {
	return fmt.Sprintf("ip route add default via 10.77.0.1; [ %s = a ] || echo %s a >> /etc/hosts", n.Name, m.a.Addr)
}

// form types the README's commands for WordPress up to the template, and returns the rest. Its packages must be installed.
// The machines also have the distribution's WordPress, which the template takes unless it is given an archive.
func (m *machines) form() []labcluster.Typed {
	readme, err := os.ReadFile("../../../README.md")
	m.must(err)
	blocks, err := labcluster.Steps(strings.ReplaceAll(string(readme), "192.0.2.11", m.a.Addr.String()), "Two machines")
	m.must(err)
	commands, token := labcluster.Commands(labcluster.WithoutMail(blocks[1])), ""
	for i, c := range commands {
		if strings.HasPrefix(c.Command, "crm template") {
			return commands[i:]
		}
		if packages, ok := strings.CutPrefix(c.Command, "apt install ./systole_*.deb"); ok {
			c.Command = "dpkg --status systole" + packages + " >/dev/null"
		}
		token = labcluster.Token(m.run(m.node(c.On), "echo '"+token+"' | "+c.Command))
	}
	m.Fatal("the README has no template")
	return nil
}

func (m *machines) node(name string) *lab.Node {
	return m.Nodes[slices.IndexFunc(m.Nodes, func(n *lab.Node) bool { return n.Name == name })]
}

// apply types a template's command with some answers, and then on the other machine, as the first releases need it. Typing
// it again must change nothing.
func (m *machines) apply(commands []labcluster.Typed, answers string) {
	m.run(m.node(commands[0].On), commands[0].Command+" --yes "+answers)
	m.run(m.b, commands[0].Command+" --yes")
	const state = "cibadmin --query --scope resources; find /etc -newer /etc/systole/systole.conf -type f -printf '%p %T@\n' | sort"
	for _, n := range []*lab.Node{m.a, m.b} {
		before, _ := m.try(n, state)
		output := m.run(n, commands[0].Command)
		if after, err := m.try(n, state); err != nil || after != before || !strings.Contains(output, "nothing left to do") {
			m.Fatalf("a second run on %s has changed something (%v):\n%s\nbecame\n%s", n.Name, err, before, after)
		}
	}
}

// reloadOnto takes machines to an earlier release, one after the other. Release 1.4.0 follows any release before it, but
// each later one follows only its predecessor.
func (m *machines) reloadOnto(release string, nodes ...*lab.Node) {
	programs, err := releases.Released(release)
	m.must(err)
	for _, n := range nodes {
		m.run(n, "install -t /usr/sbin /outside"+programs+"/*; systemctl reload systoled")
	}
}
