package sim

import (
	"context"
	"math/rand/v2"
	"net/netip"
	"time"

	"systole/crm/control/pair"
)

// This file has the pairs with addresses on two networks. The second one, the LAN, also carries all links.
// The tie-breaker is on the first.

const (
	mainDevice = "eth0"
	lanDevice  = "eth1"
)

// lanPort is a machine's part in that. The world's lock guards it.
type lanPort struct {
	pulled  bool
	blocked bool       // its switch port forwards nothing, but keeps the carrier
	frames  chan frame // from either network; nil until a daemon listens
}

type frame struct {
	from    string
	payload []byte
}

// drawLAN gives a LAN to half of the seeds. It has its own generator, so that the other draws stay as they are.
func (o Options) drawLAN() bool {
	drawn := o.mode == nil && rand.New(rand.NewPCG(o.Seed, 0x1a4)).IntN(2) == 0
	return o.lan || drawn
}

// deviceOf puts the even addresses on the LAN.
func (w *world) deviceOf(ip string) string {
	if addr, err := netip.ParseAddr(ip); w.hasLAN && err == nil && addr.As16()[15]%2 == 0 {
		return lanDevice
	}
	return mainDevice
}

// passesFrames says whether frames could reach the peer on a device. The caller holds the world's lock.
func (m *machine) passesFrames(device string) bool {
	pulled := device == lanDevice && (m.lan.pulled || m.lan.blocked)
	return !m.offside && !m.c.world.divided && !pulled
}

func (m *machine) pullLAN() {
	m.c.net.Isolate(m.addr())
	m.c.world.mu.Lock()
	defer m.c.world.mu.Unlock()
	m.lan.pulled = true
}

// lostLAN is the story of one pulled cable. The other machine must serve, and keep serving.
func lostLAN(dc, unplugged role) story {
	return func(c *cluster, ctx context.Context) {
		m, healthy := unplugged.of(c.cast(ctx, dc))
		defer c.unstopped(m.name+" has no LAN", healthy.name)()
		m.pullLAN()
		if c.fencing {
			defer c.fencedTimes(1)()
			c.mustReach(healthy, pair.Alone)
		}
		c.mustServe(healthy, c.reach())
		time.Sleep(10 * time.Second)
		if !c.served() && !c.failed() {
			c.fail("%s has no LAN, and not every service runs exactly once: %s", m.name, c.describe())
		}
	}
}

// lanSwitchFails is the story of two machines that lose the LAN together. The idle one gets its carrier back first.
func lanSwitchFails(dc role) story {
	return func(c *cluster, ctx context.Context) {
		active, idle := c.cast(ctx, dc)
		defer c.untouched("the LAN's switch has failed", c.names()...)()
		active.pullLAN()
		idle.pullLAN()
		time.Sleep(15 * time.Second)
		c.world.mu.Lock()
		idle.lan.pulled = false
		c.world.mu.Unlock()
		time.Sleep(3 * time.Second)
		c.plugAll()
		c.net.HealAll()
		c.reunite()
	}
}

// crossoverLAN is the story of a LAN that is only a cable between the two, and so loses its carrier when one dies.
func crossoverLAN(dc, dead role) story {
	return func(c *cluster, ctx context.Context) {
		m, last := dead.of(c.cast(ctx, dc))
		defer c.unstopped(m.name+" has died at the end of a crossover cable", last.name)()
		m.hold(true)
		defer m.hold(false)
		m.powerOff()
		last.pullLAN()
		c.mustServe(last, c.reach())
		time.Sleep(10 * time.Second)
	}
}
