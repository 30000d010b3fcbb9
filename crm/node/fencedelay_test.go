package node

import (
	"testing"
	"testing/synctest"
	"time"

	"systole/resources"
)

// shot is how many nodes were fenced.
func (c *testCluster) shot() (n int) {
	for name := range c.nodes {
		n += c.world.count("fence " + name)
	}
	return n
}

// others are the nodes that are not DC, in order.
func (c *testCluster) others(dc *testNode) (out []*testNode) {
	for _, name := range []string{"a", "b", "c", "d", "e"} {
		if n := c.nodes[name]; n != nil && n != dc {
			out = append(out, n)
		}
	}
	return out
}

// Two of five nodes fall silent at once for a little longer than detect-within. That is probably a fault of the
// network, so neither is fenced.
func TestNodesSilentAtOnceAreAskedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 5, 1)
		c.until("settled", c.settled)
		time.Sleep(5 * time.Second)
		dc := c.dc()
		o := c.others(dc)
		c.net.Partition([]string{dc.addr()}, []string{o[0].addr(), o[1].addr()})
		time.Sleep(halfSecond().DetectWithin + 300*time.Millisecond)
		c.net.HealAll()
		time.Sleep(5 * time.Second)
		if c.shot() > 0 {
			t.Errorf("fenced %d nodes that answer", c.shot())
		}
	})
}

// A DC whose own lease had ended must not fence a node because of the silence since then.
func TestLapsedDCAsksAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 5, 1)
		c.until("settled", c.settled)
		time.Sleep(5 * time.Second)
		dc := c.dc()
		term := dc.Store().DC().Term
		o := c.others(dc)
		for _, n := range o {
			c.net.Partition([]string{dc.addr()}, []string{n.addr()})
		}
		c.until("the DC lease ends", func() bool { return !dc.Store().DC().Active })
		for _, n := range o[1:] {
			c.net.Heal(dc.addr(), n.addr())
			c.net.Heal(n.addr(), dc.addr())
		}
		c.until("it is DC again", func() bool { return dc.Store().DC().Active })
		if dc.Store().DC().Term != term {
			t.Fatal("another term began: nothing is tested")
		}
		time.Sleep(halfSecond().DetectWithin + 200*time.Millisecond)
		c.net.HealAll()
		time.Sleep(5 * time.Second)
		if c.shot() > 0 {
			t.Errorf("fenced %d nodes that answer", c.shot())
		}
	})
}

// One node is fenced as fast as ever, two that died at once a time of detection later.
func TestFencingDelayIsBounded(t *testing.T) {
	for dead, times := range []time.Duration{0, 1, 2} {
		synctest.Test(t, func(t *testing.T) {
			c := grow(t, 5, 1)
			c.until("settled", c.settled)
			time.Sleep(5 * time.Second)
			for _, n := range c.others(c.dc())[:dead] {
				n.powerOff()
			}
			took := c.until("the dead are fenced", func() bool { return c.shot() == dead })
			timing := halfSecond()
			if most := times*timing.DetectWithin + 2*timing.Beat + 20*time.Millisecond; took > most {
				t.Errorf("%d dead: fenced after %v, want at most %v", dead, took, most)
			}
		})
	}
}

// A node that answers is fenced as well, when it could not stop something: its silence is not the reason.
func TestNodeThatAnswersIsFenced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3, 1)
		c.until("settled", c.settled)
		if dc := c.dc(); c.holder("r1") == dc {
			c.ban("r1", dc.name)
		}
		c.until("r1 is not on the DC", func() bool { return c.settled() && c.holder("r1") != nil && c.holder("r1") != c.dc() })
		time.Sleep(5 * time.Second)
		n := c.holder("r1")
		c.world.change(func() { c.world.failOn["stop r1 "+n.name] = resources.ErrGeneric })
		c.ban("r1", n.name)
		if took := c.until("the node is fenced", func() bool { return c.world.count("fence "+n.name) > 0 }); took > time.Second {
			t.Errorf("fenced after %v", took)
		}
	})
}
