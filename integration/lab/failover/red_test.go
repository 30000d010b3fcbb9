package failover

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"systole/integration/lab"
)

// These tests make the cluster misbehave on purpose. They pass if the story goes red.

func TestRedWhenLate(t *testing.T) {
	s := begin(t, lab.New(expectRed(t, "times the target")))
	delay := int(lab.Tolerance*s.Target(takeover).Seconds()) + 1
	s.must(s.Configure(t.Context(), s.Nodes[0], fmt.Sprintf(`primitive brake ocf:systole:Delay params startdelay=%d stopdelay=0 mondelay=0 op start timeout=%ds
group web vip brake www
`, delay, 2*delay)))
	powerCut(s)
}

func TestRedWhenFencedNeedlessly(t *testing.T) {
	s := begin(t, lab.New(expectRed(t, "needless fencing")))
	owner := s.owner()
	idle := s.Others(owner)[0]
	_, err := owner.Spawn(t.Context(), "", "stonith_admin", "--fence", idle.Name)
	s.must(err)
	s.must(idle.AwaitOff(t.Context()))
}

// red stands between the lab and a test, and takes the one failure that the test expects.
type red struct {
	*testing.T
	want string
	seen atomic.Bool
}

func expectRed(t *testing.T, want string) *red {
	r := &red{T: t, want: want}
	t.Cleanup(func() {
		if !r.seen.Load() && !t.Skipped() {
			t.Errorf("the story has stayed green; want a failure with %q", want)
		}
	})
	return r
}

func (r *red) Errorf(format string, args ...any) {
	message := fmt.Sprintf(format, args...)
	if !strings.Contains(message, r.want) {
		r.Error(message)
		return
	}
	r.seen.Store(true)
	r.Log("red, as it must be:", message)
}
