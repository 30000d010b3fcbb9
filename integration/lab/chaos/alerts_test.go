package chaos

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"systole/crm/service/alerts/alerttest"
	"systole/integration/namespaces/netlab"
)

// agent is Debian's alert agent that writes into a file (package pacemaker-common).
const agent = "/usr/share/pacemaker/alerts/alert_file.sh.sample"

// letterWithin is how long after the first use of the power switch the first mail may come. It should come earlier. Only
// later mails are delayed, by ten seconds.
const letterWithin = 5 * time.Second

// audience receives the cluster's alerts: a file on each machine, and a mail server.
type audience struct {
	server string
	mails  <-chan alerttest.Mail
}

func newAudience(t *testing.T) audience {
	t.Helper()
	if _, err := os.Stat(agent); err != nil {
		t.Fatalf("%v: install the package pacemaker-common", err)
	}
	server, mails := alerttest.Mails(t, netlab.ClientPrefix.Addr().String()+":0")
	return audience{server, mails}
}

// diary is the path of the file on each machine. It is a link to a file that survives a power cut, and that agents can
// write although they are not root.
const diary = "/var/told"

// crm returns the configuration of the two alerts.
func (a audience) crm() string {
	return fmt.Sprintf(`alert lines %s select nodes fencing resources attributes { rack } to %s
alert people mail attributes server=%s select nodes to root@example.org
`, agent, diary, a.server)
}

// checkAlerts checks that both alerts reported the first lost machine, and that the file has the events that followed.
func (s site) checkAlerts(a audience) {
	s.Helper()
	first := s.Lab.Switch.Calls("off")[0]
	heir := s.Nodes[0]
	if heir.Name == first.Plug {
		heir = s.Nodes[1]
	}
	for _, want := range []string{
		fmt.Sprintf("Node '%s' is now 'lost'", first.Plug),
		"Fencing off of " + first.Plug,
		fmt.Sprintf("Resource operation 'start' for 'db' on '%s': ok", heir.Name),
		"Attribute 'rack' on node 'w' was updated to 'r1'",
	} {
		s.eventually("the agent is told: "+want, func() bool {
			for _, n := range s.Nodes {
				if strings.Contains(n.Log("told"), want) {
					return true
				}
			}
			return false
		})
	}
	select {
	case m := <-a.mails:
		const clock = "15:04:05.000"
		s.Logf("the mail about the loss came at %s, the power switch was used at %s", m.Taken.Format(clock), first.At.Format(clock))
		if !strings.Contains(m.Transcript, fmt.Sprintf("Node %s is lost", first.Plug)) || m.Taken.Sub(first.At) > s.Lab.Long(letterWithin) {
			s.Errorf("the first mail must come at once and say that %s is lost, but it says\n%s", first.Plug, m.Transcript)
		}
	default:
		s.Error("no mail came")
	}
}
