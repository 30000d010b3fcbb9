package verify

import (
	"time"
)

// rideOut warns of a value that was probably meant in another unit.
func (c *checker) rideOut() {
	span := c.view.Options().RideOut()
	if span > 5*time.Minute {
		c.addFailoverWarning(false, "ride-out delays the failover after a crash by %v; a number without a unit means seconds", span)
	}
}
