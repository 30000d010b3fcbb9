package systemd

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"
)

// resolver is a client that asks the address over UDP which machine it is.
type resolver struct {
	mu      sync.Mutex
	machine string        // that has answered last
	last    time.Time     // when it did
	gap     time.Duration // the longest time between two answers
}

func startResolver(t *testing.T) *resolver {
	r := &resolver{last: time.Now()}
	client := dns.Client{Timeout: 250 * time.Millisecond}
	var asking sync.WaitGroup
	t.Cleanup(asking.Wait)
	asking.Go(func() {
		for ; t.Context().Err() == nil; time.Sleep(20 * time.Millisecond) {
			reply, _, err := client.Exchange(new(dns.Msg).SetQuestion("machine.test.", dns.TypeTXT), vip.String()+":53")
			if err == nil && len(reply.Answer) == 1 {
				r.note(reply.Answer[0].(*dns.TXT).Txt[0])
			}
		}
	})
	return r
}

func (r *resolver) note(machine string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.machine, r.last, r.gap = machine, time.Now(), max(r.gap, time.Since(r.last))
}

// await waits for a new answer from a machine, and returns the longest gap since the last call.
func (r *resolver) await(t *testing.T, from *machine) (gap time.Duration) {
	t.Helper()
	since := time.Now()
	await(t, "an answer from "+from.name, func() error {
		r.mu.Lock()
		defer r.mu.Unlock()
		if r.machine != from.name || r.last.Before(since) {
			return fmt.Errorf("the last one came from %q at %v", r.machine, r.last)
		}
		gap, r.gap = r.gap, 0
		return nil
	})
	return gap
}

func TestDNSRecipe(t *testing.T) {
	const conf = "/etc/unbound/unbound.conf.d/pair.conf"
	p := newRoutedPair(t, "A DNS pair")
	for _, m := range p.machines {
		must(t, m.write(conf, p.blocks[0]+"\n    local-zone: . static\n    local-data: 'machine.test. TXT "+m.name+"'\n"))
	}
	p.typeCommands(t, "")
	first, second := p.a, p.b
	if _, err := try(t, p.b, "ip address | grep -cw "+vip.String()); err == nil {
		first, second = p.b, p.a
	}
	client := startResolver(t)
	client.await(t, first)
	until(t, first, "crm health --check")
	servedBy := func(m *machine, limit time.Duration, what string, change func()) {
		began := time.Now()
		change()
		gap := client.await(t, m)
		t.Logf("%s: clients waited %.1f s", what, gap.Seconds())
		p.judge.Outage(what, began, gap, limit)
	}

	servedBy(second, time.Second, "a move", func() { moveResource(t, "vip", second) })
	servedBy(first, 6*time.Second, "a frozen server", func() { run(t, second, "pkill -STOP unbound") })
	until(t, first, "crm resource cleanup; crm health --check")

	t.Log("a server that answers from its own address")
	run(t, first, "sed -i 's/interface-automatic: yes/interface: 0.0.0.0/' "+conf+"; systemctl restart unbound")
	comesToSay(t, first, "crm health --check", "answers UDP from the wrong address")
	run(t, first, "sed -i 's/interface: 0.0.0.0/interface-automatic: yes/' "+conf+"; systemctl restart unbound")
	until(t, first, "crm health --check")

	t.Log("a firewall that drops the queries")
	const wall = "nft 'table ip wall { chain in { type filter hook input priority 0; %s udp dport 53 drop; }; }'"
	run(t, first, fmt.Sprintf(wall, "iif eth0"))
	comesToSay(t, first, "crm health --check", "may not serve clients") // only a warning, as TCP still answers
	run(t, first, "nft delete table ip wall; "+fmt.Sprintf(wall, "ip saddr "+second.node.Addr.String()))
	comesToSay(t, first, "crm health --check", "takes other clients")
	run(t, first, "crm health --check; nft delete table ip wall")
	client.await(t, first)

	servedBy(second, failover, "a power cut", first.switchOff)
}
