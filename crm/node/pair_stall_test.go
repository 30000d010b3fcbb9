package node

import (
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/consensus/command"
	"systole/crm/control/pair"
)

// After a stall the heartbeater's goroutines wake in any order, and the one that beats may be the last by far.
func TestWaitingNodeDoesNotLoseItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, a, b := couple(t, takeover("fenced")...)
		b.powerOff()
		a.reaches(pair.Waiting)
		time.Sleep(5 * time.Second)
		const stall = 10 * time.Second
		a.heartbeater.update(func() { a.heartbeater.beatAlarm.Set(stall) })
		for end := time.Now().Add(2 * stall); time.Now().Before(end); time.Sleep(a.heartbeater.timing.Beat) {
			a.heartbeater.update(func() {}) // as for a datagram
			if r := command.RecordOf(a.CIB(), "a"); !r.Online || !r.History("db").Last().Running() {
				t.Fatalf("a counts itself as lost, or has forgotten db\n%s", c.dump())
			}
		}
		c.stays("db", "a")
		b.start(nil)
		c.together()
		c.stays("db", "a")
	})
}
