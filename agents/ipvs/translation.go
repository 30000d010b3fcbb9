package ipvs

import (
	"errors"
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"time"

	"systole/agents/ipvs/config"
	"systole/agents/ipvs/director"
	"systole/agents/ipvs/fullnat"
	"systole/agents/ipvs/table"
	"systole/agents/support/netquery"
)

// This file maintains the SNAT rules of forward=fullnat for the reconciler. It must never touch the firewall of a
// machine whose configuration has no such server.

// firewall is what the reconciler uses of package fullnat and of the machine's addresses. Tests replace it.
type firewall interface {
	Choose(resource string, family table.Family) (fullnat.Backend, error)
	Read(fullnat.Firewall) ([]string, error)
	Write(fullnat.Firewall, []fullnat.Rule) error
	// Assigned returns those of some addresses that the machine has.
	Assigned([]netip.Addr) ([]netip.Addr, error)
}

// translation is what this process has written for one family.
type translation struct {
	rules     []fullnat.Rule
	checkedAt time.Time // when the rules were last found in the kernel
}

// syncTranslation writes the SNAT rules. It runs before the servers that need them are added to the IPVS table. A standby writes
// them too, so that a promotion is quick, and a machine without NAT support fails before it is needed.
func (k *reconciler) syncTranslation(entries []table.Entry, now time.Time) error {
	var pools []netip.Addr
	for _, v := range k.cfg.Virtuals {
		pools = append(pools, v.Local...)
	}
	slices.SortFunc(pools, netip.Addr.Compare)
	own, err := k.firewall.Assigned(slices.Compact(pools))
	if err != nil {
		return err
	}
	var errs []error
	for _, f := range []table.Family{table.IPv4, table.IPv6} {
		rules := append(wantedRules(k.cfg, f, own), leavingRules(k.translated[f].rules, k.cfg, entries)...)
		errs = append(errs, k.syncRules(f, rules, now))
	}
	return errors.Join(errs...)
}

// wantedRules returns the rules for the configured fullnat servers of one family.
func wantedRules(c config.Config, f table.Family, own []netip.Addr) (rules []fullnat.Rule) {
	for _, v := range c.Virtuals {
		for _, s := range v.Servers() {
			if s.Forward == table.FullNAT && v.Family == f {
				rules = append(rules, fullnat.Rule{Service: v.Key, Server: s.Addr, Local: usable(v.Local, own)})
			}
		}
	}
	return rules
}

// usable returns the addresses of a pool that this machine has; the others belong to another director. If it has none,
// it returns all: they are then virtual IPs, which arrive after the promotion.
func usable(pool, own []netip.Addr) []netip.Addr {
	here := slices.DeleteFunc(slices.Clone(pool), func(a netip.Addr) bool { return !slices.Contains(own, a) })
	if len(here) > 0 {
		return here
	}
	return pool
}

// leavingRules returns the rules of servers that are no longer configured, but still in the IPVS table. Such a server
// gets connections until its weight is 0, and removing the last rule would break the established ones.
func leavingRules(written []fullnat.Rule, c config.Config, entries []table.Entry) []fullnat.Rule {
	if len(written) == 0 {
		return nil
	}
	leaving := map[director.ServerID]bool{}
	for _, e := range entries {
		for _, s := range e.Servers {
			leaving[director.ServerID{Virtual: e.Key, Addr: s.Addr}] = true
		}
	}
	for _, v := range c.Virtuals {
		for _, s := range v.Servers() {
			delete(leaving, director.ServerID{Virtual: v.Key, Addr: s.Addr})
		}
	}
	return slices.DeleteFunc(slices.Clone(written), func(r fullnat.Rule) bool { return !leaving[director.ServerID{Virtual: r.Service, Addr: r.Server}] })
}

// syncRules writes the rules of one family if they are new, or if somebody has changed them.
func (k *reconciler) syncRules(f table.Family, rules []fullnat.Rule, now time.Time) error {
	if len(rules) == 0 {
		return k.removeRules(f)
	}
	if k.record.FullNAT[f] == "" {
		backend, err := k.firewall.Choose(k.resource, f)
		if err != nil {
			return err
		}
		if err := k.updateRecord(func(r *record) { r.FullNAT = with(r.FullNAT, f, backend) }); err != nil {
			return err
		}
	}
	if last := k.translated[f]; reflect.DeepEqual(last.rules, rules) {
		if now.Sub(last.checkedAt) < maxPollInterval { // verify rarely, because reading iptables starts a process
			return nil
		}
		names, err := k.firewall.Read(k.firewallFor(f))
		if err != nil {
			return err
		}
		if slices.Equal(names, fullnat.Names(rules)) {
			k.translated[f] = translation{rules, now}
			return nil
		}
		k.status.Repairs++
		k.events.add("the fullnat firewall rules were changed externally and have been restored")
	}
	if err := k.firewall.Write(k.firewallFor(f), rules); err != nil {
		return err
	}
	k.translated[f] = translation{rules, now}
	return nil
}

// removeRules removes the rules of one family, if the state file says that some may have been written.
func (k *reconciler) removeRules(f table.Family) error {
	if k.record.FullNAT[f] == "" {
		return nil
	}
	if err := k.firewall.Write(k.firewallFor(f), nil); err != nil {
		return err
	}
	delete(k.translated, f)
	return k.updateRecord(func(r *record) { r.FullNAT = without(r.FullNAT, f) })
}

// endTranslation removes the rules of all families.
func (k *reconciler) endTranslation() error {
	var errs []error
	for _, f := range slices.Sorted(maps.Keys(k.record.FullNAT)) {
		errs = append(errs, k.removeRules(f))
	}
	return errors.Join(errs...)
}

func (k *reconciler) firewallFor(f table.Family) fullnat.Firewall {
	return fullnat.Firewall{Resource: k.resource, Family: f, Backend: k.record.FullNAT[f]}
}

// reportTranslation fills in the FullNAT field of each service's report. report is in the same order as k.cfg.Virtuals.
func (k *reconciler) reportTranslation(report []director.Virtual) {
	for i, v := range k.cfg.Virtuals {
		rules := k.translated[v.Family].rules
		if j := slices.IndexFunc(rules, func(r fullnat.Rule) bool { return r.Service == v.Key }); j >= 0 {
			report[i].FullNAT = &director.FullNAT{Backend: string(k.record.FullNAT[v.Family]), Local: rules[j].Local}
		}
	}
}

// hostFirewall is the real firewall.
type hostFirewall struct{}

func (hostFirewall) Choose(resource string, f table.Family) (fullnat.Backend, error) {
	return fullnat.Choose(resource, f)
}
func (hostFirewall) Read(f fullnat.Firewall) ([]string, error)            { return f.Read() }
func (hostFirewall) Write(f fullnat.Firewall, rules []fullnat.Rule) error { return f.Write(rules) }

func (hostFirewall) Assigned(all []netip.Addr) (own []netip.Addr, err error) {
	for _, ip := range all {
		there, err := netquery.IsAssigned(ip)
		if err != nil {
			return nil, err
		}
		if there {
			own = append(own, ip)
		}
	}
	return own, nil
}
