package sim

import (
	"context"
	"time"
)

// deadWitness is the story of a machine that becomes a witness and then dies, maybe in a power cut of all. The others must
// recover crashed services without fencing it.
func deadWitness(withDC, coldStart bool) story {
	return func(c *cluster, ctx context.Context) {
		m := c.minority(false)[0]
		m.witness.Store(true)
		defer m.witness.Store(false)
		c.reboot(m.name)
		c.calm(ctx)
		for try := 0; withDC && try < 2*len(c.names()) && !c.failed(); try++ {
			if dc := c.dc(); dc != nil && dc != m {
				c.hush(ctx, noNetwork, c.timing.DetectWithin, dc)
				c.calm(ctx)
			}
		}
		if c.dc() == m {
			c.world.note("a witness died as DC")
		}
		c.world.setDevices(deviceFaults{fails: 1})
		m.powerOff()
		if coldStart {
			c.reboot(c.upNames()...)
		}
		time.Sleep(c.rideOut + 2*time.Second)
		c.mustWork(ctx, "the witness "+m.name+" is dead")
	}
}
