package oracle

import (
	"sync"
	"testing"
	"time"
)

// ufw returns the script that switches ufw on, with the cluster's port and one more rule.
func ufw(rule string) string {
	return "ufw allow 7737; ufw " + rule + " port 80,443 proto tcp; ufw --force enable"
}

// TestQuiet requires healthy sites to stay OK.
func TestQuiet(t *testing.T) {
	t.Parallel()
	dir := built(t)
	var sites sync.WaitGroup
	for name, story := range map[string]func(*testing.T){
		"chores": chores, "moves": movesAndRestarts, "limit": rateLimit, "clients-only": clientsOnly,
	} {
		if name != "chores" && !isLong() {
			t.Run(name, func(t *testing.T) { t.Skip("a long test: make long runs it") })
			continue
		}
		sites.Go(func() { isolate(t, name, dir, vip, story) })
	}
	sites.Wait()
}

// chores does what administrators and their cron jobs do.
func chores(t *testing.T) {
	s := newSite(t, service, ufw("allow to any"))
	const asServer = "setpriv --reuid www-data --regid www-data --clear-groups "
	for _, chore := range []string{
		"mkdir /backup; cp -a /srv/uploads /etc/nginx /backup",
		"install -d -o www-data /srv/dumps; " + asServer + "tar -C /srv/uploads -cf /srv/dumps/monday.tar .",
		"echo '@daily true' | install -D -o www-data -m 600 /dev/stdin /var/spool/cron/crontabs/www-data",
		"echo 'From root' | install -D -o www-data -g mail -m 660 /dev/stdin /var/mail/www-data",
		"logrotate --force --state /run/rotated /etc/logrotate.d/nginx",
		"systemctl try-reload-or-restart nginx; systemctl daemon-reload",
		"ufw reload; sleep 3", // it drops the cluster's packets for a moment, which health rightly shows
	} {
		for _, m := range s.pair {
			m.run(chore)
		}
		must(t, s.visit())
		s.requireOK(chore, plain)
	}
	s.requireOK("the chores", check, plain)
	s.staysOK("a night without visitors", func() {})
}

// movesAndRestarts asks right after each command, when the evidence is about another machine or has ended with its daemon.
func movesAndRestarts(t *testing.T) {
	s := newSite(t, vip, ufw("allow to any"))
	holder, other := s.roles()
	holder.run("crm -w resource move vip " + other.Name + "; crm -w resource clear vip")
	s.requireOK("a move", plain, check)
	for _, m := range s.pair {
		m.run("systemctl reload systoled")
		s.awaitPair()
		s.requireOK("a reload on "+m.Name, plain)
	}
	holder.run("systemctl restart systoled")
	s.awaitPair()
	holder.until("crm resource locate services | grep " + holder.Name + "$")
	s.requireOK("a restart on "+holder.Name, plain)
	s.staysOK("a night without visitors", func() {})
}

// rateLimit has ufw refuse a host that opens six connections within 30 s. The cluster must lock out neither itself nor a client.
func rateLimit(t *testing.T) {
	s := newSite(t, vip, ufw("limit to any"))
	last := time.Now()
	s.staysOK("ufw limit", func() {
		if time.Since(last) > 20*time.Second { // a visit opens two connections
			last = time.Now()
			must(t, s.visit())
		}
	})
}

// clientsOnly has a firewall that admits the client, but not the peer. One printed command must end any warning for good.
func clientsOnly(t *testing.T) {
	s := newSite(t, vip, "")
	for _, m := range s.pair {
		m.run(ufw("allow from " + clientAddress + " to any"))
	}
	must(t, s.visit())
	if a := s.pair[0].health(check); !a.ok {
		t.Log(a.text)
		s.pair[0].run(a.printed("crm resource "))
		time.Sleep(reactionTime) // the other machine hears of the end of a problem a few seconds late
	}
	s.requireOK("the printed command", check)
	s.staysOK("a night without visitors", func() {})
	must(t, s.visit())
}

// requireOK fails the test unless both machines say OK now.
func (s *site) requireOK(after string, commands ...string) {
	s.t.Helper()
	for _, command := range commands {
		for _, m := range s.pair {
			if a := m.health(command); !a.ok {
				s.t.Fatalf("not OK after %s:\n%s", after, a.text)
			}
		}
	}
}

// staysOK watches the site while its address is asked twice, and in a long test for more than a round of the standby checks.
func (s *site) staysOK(during string, meanwhile func()) {
	s.t.Helper()
	length := 20 * time.Second
	if isLong() {
		length = 5 * time.Minute
	}
	for began := time.Now(); time.Since(began) < length; time.Sleep(3 * time.Second) {
		meanwhile()
		s.requireOK(time.Since(began).Round(time.Second).String()+" of "+during, plain)
	}
	s.requireOK(during, check)
}
