package doctor

import (
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"

	"systole/agents/ipvs/control"
	"systole/agents/ipvs/director"
	"systole/agents/ipvs/fullnat"
	"systole/agents/ipvs/table"
)

// This file collects and checks the facts for forward=fullnat, which also translates the client's source address.

// FullNAT describes a service's source NAT. In the kernel's IPVS table, its servers appear as ordinary NAT (masqueraded) servers.
type FullNAT struct {
	Servers []netip.AddrPort `json:"servers"`           // whose connections are to be translated
	Missing []netip.AddrPort `json:"missing,omitempty"` // those of them for which the kernel has no rule
	Local   []netip.Addr     `json:"local,omitempty"`   // the source addresses to translate to
}

// Settings of a director that fullnat depends on.
const (
	conntrack      = "net.ipv4.vs.conntrack"
	conntrackCount = "net.netfilter.nf_conntrack_count"
	conntrackMax   = "net.netfilter.nf_conntrack_max"
)

// collectFullNAT compares the FULLNAT servers of the local directors with the kernel's SNAT rules, which it only reads.
func (f *Facts) collectFullNAT(running []control.Status) error {
	rulesOf := map[fullnat.Firewall][]string{}
	for _, st := range running {
		for _, v := range st.Services {
			i := slices.IndexFunc(f.Services, func(s Service) bool { return s.Service == v.Service })
			if i < 0 || v.FullNAT == nil {
				continue
			}
			firewall := fullnat.Firewall{Resource: st.Resource, Family: f.Services[i].family(), Backend: fullnat.Backend(v.FullNAT.Backend)}
			if _, known := rulesOf[firewall]; !known {
				rules, err := firewall.Read()
				if err != nil {
					return err
				}
				rulesOf[firewall] = rules
			}
			f.Services[i].FullNAT = translationOf(f.Services[i], v, rulesOf[firewall])
		}
	}
	for _, key := range []string{conntrack, conntrackCount, conntrackMax} {
		if value, err := os.ReadFile("/proc/sys/" + strings.ReplaceAll(key, ".", "/")); err == nil && f.Settings != nil {
			f.Settings[key] = strings.TrimSpace(string(value))
		}
	}
	return nil
}

// translationOf describes a service's source NAT. It lists the servers that are configured for FULLNAT, and also those that only
// have a rule in the kernel, such as a fallback ("sorry") server or a removed server that is still draining.
func translationOf(s Service, reported director.Virtual, rules []string) *FullNAT {
	n := &FullNAT{Local: reported.FullNAT.Local}
	for _, r := range s.Servers {
		hasRule := fullnat.Has(rules, s.Service, r.Addr)
		isConfigured := slices.ContainsFunc(reported.Servers, func(o director.Server) bool {
			return o.Server == r.Addr.String() && o.Forward == table.FullNAT.String()
		})
		if hasRule || isConfigured {
			n.Servers = append(n.Servers, r.Addr)
		}
		if isConfigured && !hasRule {
			n.Missing = append(n.Missing, r.Addr)
		}
	}
	return n
}

// family returns the address family of the clients' packets. A firewall mark service has it only in its name.
func (s Service) family() table.Family {
	if s.Addr.IsValid() {
		return table.FamilyOf(s.Addr.Addr())
	}
	if strings.HasSuffix(s.Service, table.IPv6.String()) {
		return table.IPv6
	}
	return table.IPv4
}

func (s Service) translates(r RealServer) bool {
	return s.FullNAT != nil && slices.Contains(s.FullNAT.Servers, r.Addr)
}

// checkFullNAT checks a FULLNAT service: the director's rules, conntrack and source addresses, and the routes back.
func (d *diagnosis) checkFullNAT(director *Facts, s Service) {
	const repairs = "the director repairs this within seconds; if the problem persists, look for the cause in crm lvs status, and check whether another program keeps undoing the repair"
	d.checkForwarding(director, s, s.family() == table.IPv4)
	for _, server := range s.FullNAT.Missing {
		d.report(FullNATRules, director.Node, fmt.Sprintf("the firewall has no source NAT rule for connections that the service %s forwards to the real server %v", s.Service, server), repairs)
	}
	if director.Settings[conntrack] == "0" {
		d.report(FullNATRules, director.Node, conntrack+" is 0, so the firewall does not translate the source address of packets that IPVS forwards", repairs)
	}
	count, _ := strconv.Atoi(director.Settings[conntrackCount])
	if limit, _ := strconv.Atoi(director.Settings[conntrackMax]); limit > 0 && count >= limit/10*9 {
		d.report(ConntrackFull, director.Node, fmt.Sprintf("connection tracking is using %d of %d entries; when its table is full, new connections will be dropped", count, limit),
			fmt.Sprintf("add this line to the director's services parameter or config file: sysctl %s=%d", conntrackMax, 2*limit))
	}
	for _, local := range s.FullNAT.Local {
		if len(director.devicesWith(local)) == 0 {
			d.report(FullNATLocal, director.Node, fmt.Sprintf("this node forwards connections for %s using the source address %v, but does not have that address, so the replies cannot reach this node", s.Service, local),
				"give each director an address from the local= pool, or add an ocf:systole:IPaddr2 resource for this source address to the group that contains the virtual IP")
			continue
		}
		for _, server := range s.FullNAT.Servers {
			if n := d.nodeWithIP(server.Addr()); n != nil {
				if way, asked := n.route(local); asked && way.Device == "" {
					d.report(FullNATLocal, n.Node, fmt.Sprintf("connections for %s arrive with the source address %v, but this node has no route back to that address", s.Service, local),
						"add a route to that address, or choose addresses for local= from a network that the real servers can reach")
				}
			}
		}
	}
}
