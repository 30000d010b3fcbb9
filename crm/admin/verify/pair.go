package verify

import (
	"net/netip"
	"slices"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/config/model"
	"systole/crm/config/options"
	"systole/crm/consensus/command"
	"systole/crm/consensus/lease"
	"systole/crm/control/fencing"
	"systole/crm/control/pair"
	"systole/crm/control/risk"
)

// This file checks the options of a two-node cluster (a pair), where neither node has a majority when the other fails.

// pair warns of what happens, with these options, when one of the two nodes fails.
func (c *checker) pair() {
	o := options.Read(c.conf, time.Now())
	s := pair.Read(o)
	for _, host := range s.TieBreakers {
		c.tieBreaker(host)
	}
	c.sharedData()
	nodes := c.pairNodes()
	if nodes == nil || !slices.ContainsFunc(c.view.Resources(), isService) {
		return
	}
	c.takeoverDeadline(o)
	wait := pair.DescribeWait(c.view)
	const choices = "configure a fence device and set stonith-enabled=true. Alternatively, set two-node-takeover=addresses (addresses move as with VRRP) or two-node-takeover=everything (shared data is at risk)"
	switch {
	case wait != "":
		c.addFailoverWarning(false, "two-node-takeover=%s: %s. %s", s.Takeover, s.Takeover.Price(), wait)
	case s.Takeover != pair.Nothing:
		c.addFailoverWarning(false, "two-node-takeover=%s: %s", s.Takeover, s.Takeover.Price())
	case !s.Fencing && o.Text("no-quorum-policy") == "ignore":
		c.addFailoverWarning(true, "in a two-node cluster, no-quorum-policy=ignore does not make one node take over from the other, so remove it; "+
			"for automatic failover, %s", choices)
	case !s.Fencing:
		c.addFailoverWarning(true, `if one of the two nodes fails, the other takes over only after "stonith_admin --confirm"; for automatic failover, %s`, choices)
	}
	if s.Fencing && slices.ContainsFunc(nodes, c.lacksPowerDevice) {
		c.addFailoverWarning(true, "in a two-node cluster, watchdog fencing and storage-only fence devices cannot prove that a node is down, "+
			"so every failover needs manual confirmation: add a witness, or a fence device that cuts the power")
	}
}

// takeoverDeadline warns if the option takeover-deadline has no effect, or is shorter than the time that the survivor must wait.
func (c *checker) takeoverDeadline(o options.Options) {
	configured, actualWait := o.TakeoverDeadline(), pair.ReadBudget(lease.Default(), o).Wait
	switch {
	case configured == 0:
	case actualWait == 0:
		c.addFailoverWarning(false, "takeover-deadline has no effect without two-node-takeover=everything; remove it")
	case actualWait > configured:
		c.addFailoverWarning(false, "takeover-deadline=%v leaves an isolated node no time to stop its resources, so the pair waits longer; set at least %v",
			configured, pair.WholeSeconds(actualWait))
	}
}

// sharedData warns of each resource whose meta attribute shared-data is invalid, or is overruled by what is known of its agent.
func (c *checker) sharedData() {
	for _, r := range c.view.Resources() {
		text, given := c.view.Meta(r)["shared-data"]
		shares, valid := cib.ParseBool(text)
		kind := risk.Of(r.Agent())
		switch {
		case r.Kind != model.Primitive || !given:
		case !valid:
			c.add(cib.Warning, r.ID, "shared-data=%q is not valid, so it is ignored; use true or false", text)
		case shares && (kind == risk.None || kind == risk.Clients):
			c.add(cib.Warning, r.ID, "shared-data=true has no effect, because the agent %s counts as holding no data; "+
				"to keep it from running twice, use fencing and two-node-takeover=fenced", r.Agent().Type)
		case risk.DeclaredUnshared(c.view, r) && risk.MayShareData(c.view, r):
			c.add(cib.Warning, r.ID, "shared-data=false has no effect, because the agent %s is known to write data; set it only on your own services", r.Agent().Type)
		}
	}
}

func (c *checker) members() []string {
	doc, err := cib.FromRoot(c.root)
	if err != nil {
		return nil
	}
	return command.NodeNames(doc)
}

// pairNodes returns the two nodes of the pair, or nil if the cluster is not a pair.
func (c *checker) pairNodes() []string { return pair.MachinesIn(c.root, time.Now()) }

// lacksPowerDevice reports whether a node of a pair has fencing configured, but no device that cuts its power.
func (c *checker) lacksPowerDevice(node string) bool {
	o := c.view.Options()
	nodes := c.pairNodes()
	methods := fencing.Read(c.view, node, nodes)
	isConfigured := len(methods.Devices) > 0 || o.Truth("have-watchdog") && o.ReliesOnWatchdog() // if not, checker.fencing warns
	return slices.Contains(nodes, node) && isConfigured && !methods.CutsPower()
}

// tieBreaker checks a host that the nodes ping to test their network. An invalid address is an error, because the pair
// would never fence. A loopback or virtual IP is a warning, because its answer proves nothing.
func (c *checker) tieBreaker(host string) {
	addr, err := netip.ParseAddr(host)
	isThisVirtualIP := func(r effective.Resource) bool {
		if r.Kind != model.Primitive || risk.Of(r.Agent()) != risk.Address {
			return false
		}
		ip, _ := netip.ParseAddr(c.view.Params(r, nil)["ip"]) // an invalid address matches nothing
		return ip == addr
	}
	switch {
	case err != nil || addr.IsUnspecified() || addr.IsMulticast():
		c.addFinding(Finding{Severity: cib.Error, Object: "property", Rank: AboutFailover},
			"two-node-tiebreaker: %q is not the IP address of a host; specify a space-separated list of addresses (for example, the gateway's address)", host)
	case addr.IsLoopback() || slices.ContainsFunc(c.view.Resources(), isThisVirtualIP):
		c.addFailoverWarning(false, "two-node-tiebreaker: %s is a loopback address or one of the cluster's virtual IPs, so pinging it does not test the network; use the gateway's address", host)
	}
}
