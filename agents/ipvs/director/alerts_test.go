package director

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"systole/agents/support/check"
)

// after lets time pass and returns what people are notified then.
func (s *site) after(d time.Duration) string {
	s.in.Now = s.in.Now.Add(d)
	_, dec := s.decide()
	var all []string
	for _, c := range dec.Changes {
		what := c.Server
		if what == "" {
			what = "quorum"
		}
		all = append(all, fmt.Sprintf("%s %v", what, c.Up))
	}
	return strings.Join(all, ", ")
}

func (s *site) reported(d time.Duration, want string) {
	s.Helper()
	if got := s.after(d); got != want {
		s.Errorf("after %v people are told %q, want %q", s.in.Now.Sub(epoch), got, want)
	}
}

// People hear of each change once, of a planned one not at all.
func TestAlerts(t *testing.T) {
	s := newSite(t, "virtual tcp 192.0.2.10:80 panic=off; real 10.0.0.1 node=web; real 10.0.0.2")
	s.reported(0, "")
	s.say(check.Up, ".1", ".2")
	s.reported(time.Minute, "")
	s.say(check.Down, ".2")
	s.reported(time.Second, "10.0.0.2:80 false")
	s.reported(time.Second, "")
	s.in.Nodes["web"] = Weight{Drain: true}
	s.reported(time.Second, "quorum false") // nobody serves, planned or not
	s.say(check.Down, ".1")
	s.reported(time.Minute, "")
	s.in.Nodes["web"] = Weight{}
	s.reported(time.Second, "") // it is about to come up
	s.say(check.Up, ".1", ".2")
	s.reported(time.Second, "10.0.0.2:80 true, quorum true")
	s.in.Nodes["web"] = Weight{Drain: true}
	s.say(check.Down, ".1")
	s.reported(time.Second, "")
	s.in.Nodes["web"] = Weight{}
	s.reported(time.Second, "")
	s.reported(settling, "10.0.0.1:80 false") // it did not
}

// A director that takes over tells what it finds down, when that had time to come up. A standby tells nothing.
func TestAlertsAfterATakeover(t *testing.T) {
	s := newSite(t, "virtual tcp 192.0.2.10:80 panic=off; real 10.0.0.1; real 10.0.0.2")
	s.in.Active = false
	s.say(check.Up, ".1")
	s.say(check.Down, ".2")
	s.reported(time.Minute, "")
	s.in.Active = true
	s.reported(time.Minute, "")
	s.reported(settling, "10.0.0.2:80 false")
	s.in.Active = false
	s.say(check.Up, ".2")
	s.reported(time.Minute, "")
}

func TestSuppressedAlerts(t *testing.T) {
	s := newSite(t, "virtual tcp 192.0.2.10:80 panic=off alerts=no; real 10.0.0.1 alerts; real 10.0.0.2")
	s.say(check.Up, ".1", ".2")
	s.reported(0, "")
	s.say(check.Down, ".1", ".2")
	s.reported(time.Minute, "10.0.0.1:80 false")
}
