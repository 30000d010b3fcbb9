package sim

import (
	"context"
	"fmt"
	"slices"
	"time"

	"systole/crm/consensus/transport"
	"systole/integration/sim/fabric"
)

// Clusters with two links. Machine a has the addresses a:1 and a:2, and the product's Mesh chooses between them. The Mesh
// also tells a member from its copy, so only these clusters get copies.

// connect returns the network as the machine's next daemon sees it.
func (m *machine) connect(f *fabric.Node) transport.Fabric {
	c := m.c
	if c.links == 1 {
		return f
	}
	o := transport.MeshOptions{Name: m.member, Own: []string{m.name + ":1", m.name + ":2"}, Peers: map[string][]string{}}
	for _, n := range c.names() {
		o.Peers[n] = []string{n + ":1", n + ":2"}
	}
	if c.opts.mesh != nil {
		c.opts.mesh(&o)
	}
	return transport.OpenMesh(fabric.Wire{Node: f}, o)
}

// brokenLink is the story of a machine with a defect on one of its two links. No node may lose its lease.
func brokenLink(defect fabric.Defect, withDC bool, on fabric.Link) story {
	return func(c *cluster, ctx context.Context) {
		m := c.minority(withDC)[0]
		m.impair(defect, on)
		despite := fmt.Sprintf("%s has the defect %q on link %d", m.name, defect, on)
		c.undisturbed(despite, func() { c.mustWork(ctx, despite) })
	}
}

// spare is the name of the machine that is off unless it runs a copy of a member. It is not in cluster.names.
const spare = "x"

// switchOnCopy boots the spare machine with a copy of a member's disk.
func (c *cluster) switchOnCopy(of *machine) *machine {
	m := c.machines[spare]
	c.trace.add(spare, "boots as a copy of %s", of.name)
	disk := of.drive().Copy()
	m.mu.Lock()
	m.member, m.disk = of.name, disk
	m.mu.Unlock()
	m.powerOn(nil)
	return m
}

// briefCopy runs a copy of a member for some seconds. A copy takes the place of a member that is silent, which is against the
// assumptions of docs/safety.md. So it runs only while all daemons do, and in a network without cuts, and never of a machine that is alone.
func (c *cluster) briefCopy(of *machine) bool {
	c.hiccups.Wait()
	down := func() bool { return len(c.upNames()) < len(c.names()) }
	if d := of.up(); down() || d == nil || d.Store().OnlyVoter() {
		return false
	}
	c.net.HealAll()
	c.repair()
	defer c.switchOnCopy(of).powerOff()
	c.until(time.Duration(500+c.rng.IntN(4000))*time.Millisecond, down)
	return true
}

// lastingCopy is the story of a copy that runs beside its member. No node may lose its lease, and the others must name the copy.
func lastingCopy(withDC bool) story {
	return func(c *cluster, ctx context.Context) {
		of := c.minority(withDC)[0]
		defer c.switchOnCopy(of).powerOff()
		unaware := func(n string) bool {
			d := c.machines[n].up()
			return n != of.name && (d == nil || d.config.Fabric.Peer(of.name).Copy == "")
		}
		despite := "a copy of " + of.name + " runs"
		c.undisturbed(despite, func() {
			c.mustWork(ctx, despite)
			if !c.until(10*time.Second, func() bool { return !slices.ContainsFunc(c.names(), unaware) }) {
				c.fail("%s, and not all nodes have noticed it", despite)
			}
		})
	}
}
