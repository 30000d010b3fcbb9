package node

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestPairAttemptsDoNotPileUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _, _ := couple(t)
		c.world.saysOn.Store(true)
		c.world.mute.Store(true)
		c.sever()
		var most int32
		for range 400 {
			time.Sleep(100 * time.Millisecond)
			most = max(most, c.world.unanswered.Load())
		}
		if most != 1 {
			t.Errorf("%d agents have waited for their devices at once, want 1", most)
		}
	})
}

func TestPairFailsOverWithASlowDevice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, a, _ := couple(t)
		c.world.saysOn.Store(true)
		c.world.answersAfter = 12 * time.Second
		a.powerOff()
		c.runsOn("db", "b")
	})
}
