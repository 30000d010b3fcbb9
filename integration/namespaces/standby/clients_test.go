package standby

import (
	"os"
	"strings"
	"testing"
	"time"

	"systole/integration/namespaces/nscluster"
)

// wall replaces the rules of a node's firewall.
func (p pair) wall(node, rules string) {
	p.Helper()
	p.sh(node, "nft 'table inet wall; delete table inet wall; table inet wall { chain in { type filter hook input priority 0; iif lo accept; "+rules+"; }; }'")
}

func TestClientsAreAsked(t *testing.T) {
	p := begin(t, nscluster.Bin())
	p.within(time.Minute, "b", "health --check -o json", `"state": "OK"`, "b reaches 10.77.0.100 port 80", "b has passed its checks")

	p.wall("a", "tcp dport 80 drop")
	p.says("b", "health --check", "CRITICAL: site (10.77.0.100) does not answer clients on a", "ufw allow 80/tcp", "    crm resource move vip b\n")
	p.says("a", "-w resource meta vip set client-ports none")
	p.within(time.Minute, "a", "health --check", healthy, "client-ports=none")
	p.says("a", "-w resource meta vip set client-ports 80")
	p.within(time.Minute, "a", "health --check", "WARNING: site (10.77.0.100) may not serve clients on a", "port 80")
	p.wall("a", "accept")

	p.wall("b", "tcp dport 80 reject") // nothing listens there, so the port refuses connections anyway
	p.within(time.Minute, "a", "health --check", "WARNING: site (10.77.0.100) may serve no clients after a failover to b", "at risk")
	p.wall("b", "accept")

	p.sh("b", "ip address add 10.77.0.100/24 dev eth0")
	p.says("a", "health --check", "Another machine than a answers", "also on b")
	p.sh("b", "ip address delete 10.77.0.100/24 dev eth0")
	p.within(time.Minute, "a", "health --check", healthy, "manual, to b")
}

func TestDrillDecidesASuspicion(t *testing.T) {
	if os.Getenv("SYSTOLE_LONG") == "" {
		t.Skip("a long test: make long runs it")
	}
	p := begin(t, nscluster.Bin())
	for _, node := range []string{"a", "b"} {
		p.wall(node, "ip daddr != 10.77.0.100 tcp dport 80 drop")
	}
	p.within(time.Minute, "a", "health --check", "the firewall on b closes port 80")
	p.says("a", "cluster drill --yes", "a reaches 10.77.0.100 port 80", "The drill passed")
	p.says("a", "health --check", healthy)
	if record := p.says("a", "configure show systole-drill"); !strings.Contains(record, "the firewall on a closes") {
		t.Error("the suspicion about the first node was not cleared")
	}

	p.wall("b", "tcp dport 80 drop")
	p.says("a", "cluster drill --yes", "port 80 on b does not answer a")
	p.endsAs("failed")
}
