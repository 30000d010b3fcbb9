package leftbehind

import (
	"fmt"
	"path"
	"strings"
	"testing"

	"systole/crm/control/catalog"
	"systole/crm/readiness"
)

const configuration = "mbox ~/mail INBOX /var/mail/%u home_mailbox Maildir/ mail_uid vmail /srv/orders/day-$n %h/"

func TestMentions(t *testing.T) {
	var m Mentions
	m.Add(strings.Fields(configuration))
	if got, want := fmt.Sprint(m), "{[/var/mail /srv/orders] [mail Maildir] [vmail]}"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func FuzzMentions(f *testing.F) {
	f.Add(configuration)
	f.Fuzz(func(t *testing.T, text string) {
		var m Mentions
		m.Add(strings.Fields(text))
		for _, relative := range m.HomePaths {
			m.Paths = append(m.Paths, "/"+relative)
		}
		for _, p := range m.Paths {
			if !path.IsAbs(p) || path.Clean(p) != p {
				t.Errorf("%q is no clean path", p)
			}
		}
	})
}

func TestNamedAfter(t *testing.T) {
	for name, want := range map[string]string{
		"rabbit@db1": "rabbit@X", "db1": "X", "db1.example.org-data": "X-data", "node_db1_2": "node_X_2",
		"NODE_DB1": "NODE_X", "db1_example_org": "X", "db10": "", "mydb1": "",
	} {
		got := ""
		if named, ok := NamedAfter(name, Spellings("db1.example.org")); ok {
			got = named.On("X")
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}

func TestAdvice(t *testing.T) {
	mail := readiness.DataService{
		Name: "mail", Site: catalog.Site{Template: catalog.ServiceTemplate, Name: "mail"},
		Listed: []string{"/var/mail"}, Except: []string{"/srv/old"},
	}
	for _, c := range []struct{ files, want, unwanted string }{
		{"/var/lib/x/db", `--update name=mail dirs=/var/mail,/var/lib/x" on a`, "/home"},
		{"/var/lib/x/db", "except=/srv/old,/var/lib/x", "/home"},
		{"/home/a/m/1 /home/b/m/1 /home/c/m/1 /home/d/m/1", `dirs=/var/mail,/home"`, ",/home/"},
		{"/srv/x;reboot/1", "except=/srv/old,/srv/x?reboot", "dirs="},
		{"/srv/sessions/sess_0123456789abcdef", "/srv/sessions on a", "0123"},
	} {
		var r Report
		for file := range strings.FieldsSeq(c.files) {
			r.Traces = append(r.Traces, Trace{Node: "a", Dir: path.Dir(file), File: file})
		}
		p, faulty := Judge(mail, "a", r).Problem()
		if got := p.Cause + p.Remedy; !faulty || !strings.Contains(got, c.want) || strings.Contains(got, c.unwanted) {
			t.Errorf("%s: want %q without %q in %s", c.files, c.want, c.unwanted, got)
		}
	}
}

func TestGuessIsNoProblem(t *testing.T) {
	db := readiness.DataService{Name: "db", Site: catalog.Site{Template: catalog.ServiceTemplate, Name: "db"}}
	f := Judge(db, "a", Report{Guesses: []Trace{{Node: "a", Dir: "/dumps", File: "/dumps/all"}}})
	if _, faulty := f.Problem(); faulty || f.Verdict != readiness.Noted || !strings.Contains(f.Detail, "dirs=/dumps") || !strings.Contains(f.Detail, "except=/dumps") {
		t.Errorf("got %+v", f)
	}
}

// After a failover, each twin has writes that the other lacks.
func TestNoTwinIsToBeDeleted(t *testing.T) {
	twin := Twin{"/var/lib/rabbitmq/rabbit@a", "/var/lib/rabbitmq/rabbit@b"}
	remedy := Judge(readiness.DataService{Name: "queue"}, "b", Report{Twins: []Twin{twin}}).Remedy
	if strings.Contains(remedy, "delete") || !strings.Contains(remedy, "keep") {
		t.Errorf("the remedy is: %s", remedy)
	}
}
