package builtin

import (
	"strings"
	"testing"

	"systole/crm/service/inspect"
)

func TestFirewallAdvice(t *testing.T) {
	c := debianPair()
	c.Machines[0].Firewall, c.Machines[1].Firewall = inspect.UFW, inspect.Firewalld
	for command, wanted := range map[string][]string{
		usualLamp: {
			"clients on 80/tcp and 443/tcp, and the other machine on 7788/tcp",
			"On a, ufw is active",
			"ufw allow 80/tcp && ufw allow 443/tcp && ufw allow proto tcp from 192.0.2.12 to any port 7788\n",
			"--add-port=443/tcp --add-rich-rule='rule family=ipv4 source address=192.0.2.11 port port=7788 protocol=tcp accept'",
		},
		"vip address=192.0.2.10 service=none check=dns:example.org": {
			"ufw allow 53/tcp && ufw allow 53/udp\n",
			"firewall-cmd --permanent --add-port=53/tcp --add-port=53/udp && firewall-cmd --reload\n",
		},
		"vip address=192.0.2.10 service=none check=none":           {"on the server's ports.\n"},
		"lvs-pair address=192.0.2.10 servers=192.0.2.21":           {"other director on 8848/udp.\n", "tests them.\nOn a"},
		"vip address=192.0.2.10 service=none check=/":              {"For HTTPS, open 443/tcp"},
		"lvs-pair address=192.0.2.10 servers=192.0.2.21 port=8443": {"ufw allow 8443/tcp && ufw allow 8848/udp\n    sed "},
		"lvs-pair address=192.0.2.10 servers=192.0.2.21 forward=masq gateway=192.0.2.254": {
			"-A ufw-before-input -d 192.0.2.10 -p tcp --dport 80 -m conntrack --ctstate INVALID -j ACCEPT' /etc/ufw/before.rules\n",
			"ufw route allow proto tcp from 192.0.2.21 port 80\n    ufw reload\n",
			"ipv4 raw PREROUTING 0 -p tcp -d 192.0.2.10 --dport 80 -j CT --notrack\n",
			"source address=192.0.2.21 source-port port=80 protocol=tcp accept'\n    firewall-cmd --reload\n",
		},
	} {
		site, _, err := planned(c, command)
		if err != nil {
			t.Fatal(err)
		}
		for _, want := range wanted {
			if got := site.FirewallAdvice(*c); !strings.Contains(got, want) {
				t.Errorf("%s: want %q in\n%s", command, want, got)
			}
		}
	}
}

func TestClusterWithoutAlertIsNamed(t *testing.T) {
	for _, c := range []struct {
		configured, answer string
		named              bool
	}{
		{"", "", true},
		{"", " notify=ops@example.org", false},
		{"alert diary file to /var/log/events", "", false},
	} {
		w := newWorld(t)
		w.configure(c.configured)
		cluster := w.snapshot("a", inspect.Questions{})
		site, _, err := planned(&cluster, "vip address=192.0.2.10 service=none check=none"+c.answer)
		if advice := site.AlertAdvice(cluster); err != nil || (advice != "") != c.named {
			t.Errorf("%+v: got %q, %v", c, advice, err)
		}
	}
}

func TestDirectorsBalanceDNSOverBothProtocols(t *testing.T) {
	site, _, err := planned(debianPair(), "lvs-pair address=192.0.2.10 servers=192.0.2.21 port=53 check=dns:example.org")
	if err != nil {
		t.Fatal(err)
	}
	wantInOrder(t, site.Script(), `"virtual tcp 192.0.2.10:53 `, "real 192.0.2.21:53;", " virtual udp 192.0.2.10:53 ", "check dns", `real 192.0.2.21:53"`)
}

// WordPress requests its own site, and the replies of the other web machines must pass the active machine's firewall.
func TestFarmAdmitsRepliesToItsOwnRequests(t *testing.T) {
	c := grownPair(t)
	c.Machines[0].Firewall, c.Machines[1].Firewall = inspect.UFW, inspect.Firewalld
	grown, _, err := farmUpdate(c, "webs=a,b")
	if err != nil {
		t.Fatal(err)
	}
	wantInOrder(t, grown.To.FirewallAdvice(*c),
		"-A ufw-before-input -s 192.0.2.10 -p tcp --sport 443 ! --syn -j ACCEPT'",
		"PREROUTING 0 -p tcp -s 192.0.2.10 --sport 443 -j CT --notrack\n",
		"--permanent --add-rich-rule='rule family=ipv4 source address=192.0.2.10 source-port port=443 protocol=tcp accept'")
}

func TestFarmAdmitsItsMachinesToTheFilesAndTheDatabase(t *testing.T) {
	c := grownPair(t)
	c.Machines[0].Firewall = inspect.UFW
	grown, _, err := farmUpdate(c, "webs=a,b,c")
	if err != nil {
		t.Fatal(err)
	}
	advice := grown.To.FirewallAdvice(*c)
	for _, port := range []string{"2049", "3307", "3308"} {
		for _, from := range []string{"192.0.2.12", "192.0.2.13"} {
			wantInOrder(t, advice, "from "+from+" to any port "+port)
		}
		if strings.Contains(advice, "allow "+port) {
			t.Errorf("port %s is open to all:\n%s", port, advice)
		}
	}
}
