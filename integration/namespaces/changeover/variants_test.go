package changeover

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"systole/integration/namespaces/netlab"
)

// variant is one instance. In its lines SELF4, SELF6, PEER4 and PEER6 are the addresses of the machines.
type variant struct{ name, lines, addresses, excluded string }

const auth = "authentication {\nauth_type PASS\nauth_pass " + password + "\n}\n"

var variants = []variant{
	{name: "v2", addresses: vip},
	{name: "v2-password", lines: auth, addresses: "10.77.0.101 10.77.0.102", excluded: "10.77.0.103 2001:db8::103"},
	{name: "v2-unicast", lines: auth + "unicast_src_ip SELF4\ncheck_unicast_src\nunicast_peer {\nPEER4\n}", addresses: "10.77.0.104"},
	{name: "v2-vmac", lines: "use_vmac", addresses: "10.77.0.105"},
	{name: "v2-strict", lines: auth + "strict_mode\naccept", addresses: "10.77.0.106"},
	{name: "v2-group", lines: "mcast_dst_ip 224.0.0.81", addresses: "10.77.0.107"},
	{name: "v3", lines: auth + "version 3\nadvert_int 0.75", addresses: "10.77.0.108"},
	{name: "v3-unicast", lines: "version 3\nunicast_ttl 64\nunicast_peer {\nPEER4\n}", addresses: "10.77.0.109"},
	{name: "ipv6", addresses: "fe80::110 2001:db8::110"},
	{name: "ipv6-unicast", lines: "unicast_src_ip SELF6\ncheck_unicast_src\nunicast_peer {\nPEER6\n}", addresses: "2001:db8::111"},
	{name: "synced-1", addresses: "10.77.0.112"},
	{name: "synced-2", addresses: "2001:db8::113"},
}

func allVariants(n, peer *netlab.Node, priority int) string {
	text := "vrrp_sync_group synced {\ngroup {\nsynced-1\nsynced-2\n}\n}\n"
	block := func(keyword, addresses string) string {
		if addresses == "" {
			return ""
		}
		return keyword + " {\n" + strings.ReplaceAll(addresses, " ", "\n") + "\n}\n"
	}
	for i, v := range variants {
		text += fmt.Sprintf("vrrp_instance %s {\ninterface eth0\nvirtual_router_id %d\npriority %d\n%s\n%s%s}\n",
			v.name, i+1, priority, v.lines, block("virtual_ipaddress", v.addresses), block("virtual_ipaddress_excluded", v.excluded))
	}
	return strings.NewReplacer("SELF4", n.Addr.String(), "PEER4", peer.Addr.String(), "SELF6", global(n), "PEER6", global(peer)).Replace(text)
}

// variantSite has loaded the result of an import of all variants.
func variantSite(t *testing.T, files string) (s *site, addresses []string) {
	s = newSite(t, allVariants)
	for _, v := range variants {
		addresses = append(addresses, strings.Fields(v.addresses+" "+v.excluded)...)
	}
	s.await("a", addresses...)
	report := s.sh(s.a, "crm import keepalived --beside "+files+" -o site.crm && crm -f site.crm")
	entered := map[string]bool{}
	for _, asked := range regexp.MustCompile(`crm resource secret set (\S+)-vrrp password`).FindAllStringSubmatch(report, -1) {
		if !entered[asked[1]] {
			entered[asked[1]] = true
			s.enterPassword(asked[1], password)
		}
	}
	return s, addresses
}

// keepalived hears the cluster: it gives way, stays back, and takes over when it is told to.
func TestEachVariantIsHeard(t *testing.T) {
	s, addresses := variantSite(t, "a=a/keepalived.conf b=b/keepalived.conf")
	s.neverTwice(addresses...)
	before := len(s.file(s.a, "keepalived.log"))
	s.follow(s.b, "The first machine", 0)
	s.await("b", addresses...)
	time.Sleep(quiet)
	s.await("b", addresses...)
	s.well()
	if log := s.file(s.a, "keepalived.log")[before:]; strings.Count(log, "Entering BACKUP STATE") != len(variants) || strings.Contains(log, "MASTER STATE") {
		t.Errorf("each instance of keepalived should have become a backup once:\n%s", log)
	}
	s.sh(s.b, "crm -w node attribute b set keepalived on")
	left := time.Now()
	s.await("a", addresses...)
	if took := time.Since(left); took > longestMove {
		t.Errorf("keepalived has not heard priority 0: it took over after %v", took)
	}
}

// The cluster hears keepalived, which stands in for a router of higher priority.
func TestEachVariantIsObeyed(t *testing.T) {
	s, addresses := variantSite(t, "b=b/keepalived.conf")
	end := s.neverTwice(addresses...)
	all := func(value string) {
		for _, v := range variants {
			s.says(s.b, "vrrp-"+v.name, value)
		}
	}
	s.follow(s.b, "The first machine", 0)
	all("backup")
	time.Sleep(quiet)
	s.await("a", addresses...)
	s.sh(s.a, "systemctl disable --now keepalived")
	s.await("b", addresses...)
	s.well()

	end() // a router that preempts has the addresses before it says so
	s.sh(s.a, "systemctl enable --now keepalived")
	s.await("a", addresses...)
	s.served("a")
	all("backup")
	s.neverTwice(addresses...)
	s.a.PowerCut() // the cluster loses a node with it
	s.await("b", addresses...)
}
