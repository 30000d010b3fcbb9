package alerts

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"systole/crm/service/alerts/alerttest"
	"systole/integration/namespaces/netlab"
	"systole/integration/namespaces/nscluster"
	"systole/integration/waittest"
)

func TestMain(m *testing.M) { nscluster.Main(m) }

const (
	// waitTimeout is how long to wait for something on a busy machine.
	waitTimeout = 3 * time.Minute
	// calm is a long detect-within, so that healthy nodes do not count as lost on a busy machine.
	calm = 3 * time.Second
	// prompt is how long after the loss was noticed a mail may come, in addition to the time that this machine needs
	// for a mail.
	prompt = time.Second

	samples  = "/usr/share/pacemaker/alerts/"
	snmptrap = "/usr/bin/snmptrap"
)

// needed are the programs from other packages that the test uses.
var needed = []string{samples + "alert_file.sh.sample", snmptrap, "/usr/sbin/fence_dummy"}

// wantedAlerts is what Debian's alert agents write about each kind of event, by the file that they write to.
var wantedAlerts = map[string]map[string]string{
	"resource":  {"lines": "Resource operation 'start' for 'ping' on 'c': ok", "letters": "CRM_alert_kind=resource\n", "traps": "Resource s ping "},
	"attribute": {"lines": "Attribute 'rack' on node 'b' was updated to 'r1'", "letters": "CRM_alert_kind=attribute\n", "traps": "AttributeName s rack "},
	"node":      {"lines": "Node 'c' is now 'lost'", "letters": "CRM_alert_kind=node\n", "traps": "Description s lost "},
	"fencing":   {"lines": "Fencing off of c", "letters": "CRM_alert_kind=fencing\n", "traps": "Description s off of c "},
}

// site is a cluster whose alerts go to the test.
type site struct {
	*testing.T
	*nscluster.Cluster
	dir   string // where the alert agents write
	mails <-chan alerttest.Mail
	noted <-chan alerttest.Notification
}

func TestAlertsArrive(t *testing.T) {
	if testing.Short() {
		t.Skip("a cluster takes seconds")
	}
	for _, program := range needed {
		if _, err := os.Stat(program); err != nil {
			t.Skipf("%v; apt-get install pacemaker-common snmp fence-agents", err)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	s := build(ctx, t)
	s.await(ctx, "resource")
	s.must(s.Crm(ctx, s.Nodes[0], "node", "status-attr", "b", "set", "rack", "r1"))
	s.await(ctx, "attribute")

	most := prompt + 3*s.oneMail(ctx)

	s.Node("c").PowerCut()
	select {
	case m := <-s.mails:
		if !strings.Contains(m.Transcript, "Node c is lost") {
			t.Errorf("the mail says\n%s", m.Transcript)
		}
		after := m.Taken.Sub(s.noticed("c"))
		t.Logf("the mail came %v after the loss was noticed", after.Round(time.Millisecond))
		if after > most {
			t.Errorf("that is more than %v", most)
		}
	case <-ctx.Done():
		t.Fatal("no mail came")
	}
	select {
	case n := <-s.noted:
		if !slices.Contains(slices.Collect(maps.Values(n.Values)), "Node c is lost") {
			t.Errorf("the notification says %v", n.Values)
		}
	case <-ctx.Done():
		t.Fatal("no notification came")
	}
	s.await(ctx, "node")
	s.await(ctx, "fencing")
}

// oneMail measures how long a test mail takes on this machine.
func (s *site) oneMail(ctx context.Context) time.Duration {
	s.Helper()
	began := time.Now()
	s.must(s.Crm(ctx, s.Nodes[0], "alert", "test", "people"))
	select {
	case <-s.mails:
	case <-ctx.Done():
		s.Fatal("no test mail came")
	}
	return time.Since(began)
}

// build starts three nodes, of which c has the resource.
func build(ctx context.Context, t *testing.T) *site {
	t.Helper()
	top, err := os.MkdirTemp("/tmp", "t") // the path must be short, because it has sockets
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(top) })
	c, err := nscluster.Start(ctx, nscluster.Options{Dir: top, Bin: nscluster.Bin(), DetectWithin: calm})
	if c != nil {
		t.Cleanup(c.Lab.Close)
	}
	if err != nil {
		t.Fatal(err)
	}
	s := &site{T: t, Cluster: c, dir: filepath.Join(top, "told")}
	s.open(ctx, top)
	here := netlab.ClientPrefix.Addr().String()
	server, mails := alerttest.Mails(t, here+":0")
	s.mails, s.noted = mails, alerttest.Notifications(t, here+":162")
	if err := c.Configure(ctx, s.text(server, here)); err != nil {
		t.Fatal(err)
	}
	return s
}

// open lets the alert agents write, which run as hacluster. It also replaces sendmail and snmptrap with programs that
// write what they get to a file.
func (s *site) open(ctx context.Context, top string) {
	s.Helper()
	for _, err := range []error{
		os.Mkdir(s.dir, 0o755), os.Chmod(s.dir, 0o777), os.Chmod(top, 0o711), os.Chmod(nscluster.Bin(), 0o755),
		os.WriteFile(s.file("sendmail"), []byte("#!/bin/sh\ncat >>"+s.file("letters")+"\n"), 0o755),
		os.WriteFile(s.file("snmptrap"), []byte("#!/bin/sh\necho \"$*\" >>"+s.file("traps")+"\n"), 0o755),
	} {
		if err != nil {
			s.Fatal(err)
		}
	}
	for _, n := range s.Nodes {
		s.must(n.Run(ctx, nil, "mount", "--bind", s.file("snmptrap"), snmptrap)) // the agent calls it by this path
	}
}

func (s *site) file(name string) string { return filepath.Join(s.dir, name) }

// text is the configuration. All agents get all events, except the one for mail and the one for SNMP: they get only
// events about nodes.
func (s *site) text(server, receiver string) string {
	return fmt.Sprintf(`primitive ping ocf:systole:Dummy op monitor interval=10s
location there ping 100: c
primitive power stonith:fence_dummy params pcmk_host_list="a b c" status_file=%[2]s/power
property stonith-enabled=true stonith-action=off
alert lines %[1]salert_file.sh.sample select nodes fencing resources attributes to %[2]s/lines
alert letters %[1]salert_smtp.sh.sample attributes PATH=%[2]s:%[3]s:/usr/sbin:/usr/bin:/sbin:/bin select nodes fencing resources attributes to root@example.org
alert traps %[1]salert_snmp.sh.sample select nodes fencing resources attributes to %[5]s
alert noc snmp select nodes to %[5]s
alert people mail attributes server=%[4]s select nodes to root@example.org
`, samples, s.dir, nscluster.Bin(), server, receiver)
}

// must ends the test if a command has failed.
func (s *site) must(out string, err error) {
	s.Helper()
	if err != nil {
		s.Fatalf("%v\n%s", err, out)
	}
}

// await waits until all three alert agents have written about an event of this kind.
func (s *site) await(ctx context.Context, kind string) {
	s.Helper()
	for name, want := range wantedAlerts[kind] {
		var text []byte
		arrived := func() bool {
			text, _ = os.ReadFile(s.file(name))
			return strings.Contains(string(text), want)
		}
		if !waittest.Until(ctx, 20*time.Millisecond, arrived) {
			s.Fatalf("%s: no %q in\n%s", name, want, text)
		}
	}
}

// noticed returns when the first other node has logged that a node is lost.
func (s *site) noticed(node string) (first time.Time) {
	s.Helper()
	for _, n := range s.Nodes {
		log, err := os.Open(filepath.Join(n.Dir, "systoled.log"))
		if err != nil {
			s.Fatal(err)
		}
		defer log.Close()
		for lines := bufio.NewScanner(log); lines.Scan(); {
			var message struct {
				Time      time.Time
				Msg, Node string
			}
			if json.Unmarshal(lines.Bytes(), &message) == nil && message.Msg == "node lost" && message.Node == node && (first.IsZero() || message.Time.Before(first)) {
				first = message.Time
			}
		}
	}
	if first.IsZero() {
		s.Fatalf("no log says that node %s is lost", node)
	}
	return first
}
