package node

import (
	"testing"
	"testing/synctest"

	"systole/resources"
)

func TestPairShutdownWithAFailedStop(t *testing.T) {
	for _, reach := range []string{"fenced", "addresses"} {
		synctest.Test(t, func(t *testing.T) {
			c, active, _ := couple(t, takeover(reach, "shutdown-escalation", "5s")...)
			c.world.change(func() { c.world.failOn["stop db "+active.name] = resources.ErrGeneric })
			if active.Leave(t.Context()) == nil {
				t.Fatal("it has left although a stop has failed")
			}
			active.killBoth()
			c.stays("db", active.name)
		})
	}
}
