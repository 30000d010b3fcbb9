package chaos

import (
	"testing"
	"time"

	"systole/integration/lab"
)

// selfFencing uses no fence device: the machine's own watchdog resets it. The cluster waits for
// twice the watchdog's time-out before it considers the machine off.
const selfFencing = "property stonith-enabled=true stonith-watchdog-timeout=-1 no-quorum-policy=stop\n"

// TestOwnWatchdog: the daemon is killed and does not come back, while the database goes on running. There
// is no power switch. The machine's watchdog must reset it, and only then may the other one mount the disk.
func TestOwnWatchdog(t *testing.T) {
	l := lab.New(t)
	if !l.TimeFor(t, "watchdogs", siteTime) {
		return
	}
	s := newSite(t, l, shared, selfFencing, "watchdog = /dev/watchdog1")
	for _, f := range []fault{
		{name: "daemon dead", moves: true, waits: 20 * time.Second, strike: func(s site, n *lab.Node) {
			s.run(n, "pkill -KILL -x systoled")
			s.must(n.AwaitOff(s.Context()))
		}},
		{name: "cable pulled", moves: true, waits: 20 * time.Second, strike: func(s site, n *lab.Node) {
			n.PullCable()
			time.Sleep(2 * s.longer())
			n.Reconnect()
		}},
	} {
		if !l.Act(t, f.name, func(t *testing.T) {
			s := s
			s.T = t
			t.Log(s.play(f))
		}) {
			return
		}
	}
	s.sound()
}
