package node

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/consensus/command"
)

func TestStartThatMakesProgress(t *testing.T) {
	timeout := `<operations><op id="t" name="start" interval="0" timeout="20s"/></operations>`
	limit := `<meta_attributes id="m"><nvpair id="l" name="max-start-time" value="5min"/></meta_attributes>`
	for settings, finishes := range map[string]bool{"": true, timeout: false, timeout + limit: true} {
		synctest.Test(t, func(t *testing.T) {
			c := grow(t, 1, 0)
			c.world.change(func() { c.world.works = map[string]time.Duration{"start db a": 100 * time.Second} })
			c.configure("resources", `<primitive id="db" class="ocf" provider="t" type="T">`+settings+`</primitive>`)
			time.Sleep(90 * time.Second) // more than the timeout and cluster-delay
			last := command.RecordOf(c.nodes["a"].CIB(), "a").History("db").Last()
			if shown := last.Pending() && strings.Contains(last.Reason(), "making progress: recovering"); shown != finishes {
				t.Errorf("%s: the status has %s: %q", settings, last.Action(), last.Reason())
			}
			time.Sleep(15 * time.Second)
			if runs := slices.Contains(c.world.where("db"), "a"); runs != finishes || !c.settled() {
				t.Errorf("%s: calls %v\n%s", settings, c.world.calls, c.dump())
			}
		})
	}
}

// The peer takes over after the stop timeouts, however long a start may take.
func TestIsolatedMachineEndsALongStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, a, _ := naming{"a", "b"}.coupleWithRideOut(t, takesAll...)
		c.world.change(func() {
			c.world.works = map[string]time.Duration{"start db a": 2 * time.Minute}
			delete(c.world.active["db"], "a")
		})
		c.until("db starts", func() bool { return command.RecordOf(a.CIB(), "a").History("db").Last().Pending() })
		time.Sleep(time.Second)
		a.blink(125 * time.Second)
		c.stays("db", "b")
		c.stays("vip", "b")
		if n := c.world.count("start db a"); n != 1 {
			t.Errorf("db has finished %d starts on a: %v", n, c.world.calls)
		}
	})
}
