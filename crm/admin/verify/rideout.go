package verify

import (
	"time"
)

// rideOut warns if the option ride-out, which delays a failover, is so long that its unit is probably wrong.
func (c *checker) rideOut() {
	span := c.view.Options().RideOut()
	if span > 5*time.Minute {
		c.addFailoverWarning(false, "ride-out delays the failover after a crash by %v; a number without a unit means seconds", span)
	}
}
