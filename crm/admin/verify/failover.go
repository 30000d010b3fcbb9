package verify

import (
	"slices"
	"strings"

	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/config/model"
	"systole/crm/control/fencing"
	"systole/crm/control/forecast"
	"systole/crm/control/pair"
)

// This file warns of services that would not fail over with this configuration.

// Failover runs only the failover checks of [Check].
func Failover(root *cib.Element) []Finding {
	c := newChecker(root)
	c.failover()
	return c.found
}

// addFailoverWarning adds a warning about the cluster options. foreign is true if the same options would fail over under
// Pacemaker.
func (c *checker) addFailoverWarning(foreign bool, format string, args ...any) {
	c.addFinding(Finding{Severity: cib.Warning, Object: "property", Foreign: foreign, Rank: AboutFailover}, format, args...)
}

// failover warns of the quorum policy and the missing fence devices that would block a failover.
func (c *checker) failover() {
	services := c.services()
	o := c.view.Options()
	if len(services) == 0 || len(c.members()) < 2 {
		return
	}
	for _, cause := range forecast.Blockers(c.view, fencing.Ways) {
		switch {
		case cause.Reason == forecast.Policy && cause.Subject == o.NoQuorumPolicy(): // no-quorum-policy is the cause, not maintenance mode
			c.addFailoverWarning(true, "%s would not fail over: %v. %s", forecast.Some(services), cause, cause.Remedy())
		case cause.Reason == forecast.NoDevice && cause.Node != "" && !o.Maintenance() && !c.lacksPowerDevice(cause.Node):
			c.addFailoverWarning(false, `%v, so a failover from that node waits for "stonith_admin --confirm". %s`, cause, cause.Remedy())
		}
	}
	if c.takesOnlyAddresses() {
		c.warnOfUnmoved()
	}
}

// services lists the top-level resources, except for fence devices.
func (c *checker) services() (names []string) {
	for _, r := range c.view.Resources() {
		if isService(r) {
			names = append(names, r.Outermost().ID)
		}
	}
	return slices.Compact(names)
}

func isService(r effective.Resource) bool { return r.Kind == model.Primitive && r.Class != "stonith" }

// takesOnlyAddresses reports whether this is a two-node cluster without fencing, whose survivor takes over only IP addresses.
func (c *checker) takesOnlyAddresses() bool {
	s := pair.Read(c.view.Options())
	return c.pairNodes() != nil && s.Takeover == pair.Addresses && !s.Fencing
}

// warnOfUnmoved warns of the services that two-node-takeover=addresses does not move without a confirmation.
func (c *checker) warnOfUnmoved() {
	for _, g := range forecast.ByCause(forecast.Configured(c.view, fencing.Ways).Services) {
		if g.Cause.Reason != forecast.UnknownService && g.Cause.Reason != forecast.Unconfirmed {
			continue
		}
		why := strings.TrimSuffix(g.Cause.String()+". "+g.Cause.Remedy(), ". ")
		f := Finding{Severity: cib.Warning, Object: g.Names[0], Rank: AboutFailover}
		c.addFinding(f, `%s would fail over only after "stonith_admin --confirm": %s`, forecast.Some(g.Stuck), why)
	}
}
