package doctor

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"systole/agents/ipvs/table"
	"systole/agents/realserver/survey"
	"systole/crm/service/inspect"
)

func TestFirewallIsFoundByItsEffect(t *testing.T) {
	dr, masq, client := table.DirectRouting, table.Masquerade, end("192.0.2.2:61000")
	stuck := func(s Site) { s.of("dir-1").Traced.States[client] = "SYN_RECV" }
	unanswered := func(s Site) { s.of("dir-2").Trials[0].Failed = 4 }
	lost := func(s Site) { clear(s.of("dir-1").Traced.States) }
	type changes []func(Site)
	for name, row := range map[string]struct {
		forward      table.Forward
		changes      changes
		want, remedy string
	}{
		"all is well":     {forward: dr},
		"FIN dropped":     {dr, changes{stuck}, "dir-1: fin-dropped", "-d 192.0.2.10 -p tcp --dport 80 -m conntrack --ctstate INVALID"},
		"tracked NAT":     {forward: masq, changes: changes{stuck, func(s Site) { s.of("dir-1").Settings[conntrack] = "1" }}},
		"replies dropped": {masq, changes{unanswered, stuck}, "dir-1: nat-replies", "ufw route allow proto tcp from 10.0.0.12 port 80"},
		"one server's replies dropped": {masq, changes{func(s Site) { s.of("dir-2").Trials[0].Failed = 2 }},
			"dir-1: nat-replies", "ufw route allow proto tcp from 10.0.0.12 port 80"},
		"sync messages dropped by their sender": {dr, changes{func(s Site) { s.of("dir-2").Traced.Unsynced = true }},
			"dir-2: sync-blocked", "the other directors' firewalls"},
		"port limited": {dr, changes{unanswered, lost, func(s Site) { s.of("dir-1").Limited = true }}, "dir-1: path-dead", "ufw limit"},
		"port closed":  {masq, changes{unanswered, lost}, "dir-1: path-dead", "closes the port"},
		"port closed, and only a real server asks": {dr, changes{lost, func(s Site) { s.of("dir-2").Trials[0].Times = 0 }},
			"dir-1: path-dead", "open the port"},
		"sync port closed": {dr, changes{func(s Site) { s.of("dir-2").Traced.Unsynced = true }},
			"dir-2: sync-blocked", "firewall-cmd --permanent --add-port=8848/udp"},
	} {
		s := healthy(row.forward)
		active, standby := s.of("dir-1"), s.of("dir-2")
		active.Traced = &TraceResult{States: map[netip.AddrPort]string{client: "TIME_WAIT"}, Firewall: inspect.UFW}
		standby.Traced, standby.Trials[0].Client = &TraceResult{Firewall: inspect.Firewalld}, client
		standby.Sync = &table.Daemon{State: table.Backup, Port: 8848}
		standby.Routes = append(standby.Routes, survey.Route{To: addr("192.0.2.10"), Device: "front"})
		for _, change := range row.changes {
			change(s)
		}
		found := Diagnose(s)
		got := Text(found)
		if len(found) != min(1, len(row.want)) || !strings.HasPrefix(got, row.want) || !strings.Contains(got, row.remedy) {
			t.Errorf("%s: want %q with %q, got\n%s", name, row.want, row.remedy, got)
		}
	}
}

func TestOnlyDaemonsWithOneIDArePeers(t *testing.T) {
	got := traceRequest([]Facts{{Node: "a", Sync: &table.Daemon{ID: 1}}, {Node: "b", Sync: &table.Daemon{ID: 1}},
		{Node: "alone", Sync: &table.Daemon{ID: 2}}, {Node: "off"}}).SyncPeers
	if len(got) != 2 || !slices.Equal(got["a"], []string{"b"}) || !slices.Equal(got["b"], []string{"a"}) {
		t.Errorf("got %v", got)
	}
}

// Many machines limit only SSH, so a limit must not keep the doctor from testing.
func TestDirectorWithARateLimitIsTested(t *testing.T) {
	s := healthy(table.Masquerade)
	s.of("dir-1").Limited = true
	if len(FollowUpQuestions(s.Nodes).Connect) == 0 {
		t.Error("the doctor makes no connections")
	}
}
