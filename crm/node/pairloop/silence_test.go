package pairloop

import (
	"testing"
	"time"

	"systole/crm/consensus/lease"
	"systole/crm/consensus/transport"
)

func TestLinkThatWorksInOneDirectionIsSilent(t *testing.T) {
	p := &Loop{cfg: Config{Timing: lease.Timing{Beat: time.Minute}}}
	now, longAgo := time.Now(), time.Now().Add(-time.Hour)
	for name, c := range map[string]struct {
		link   transport.Link
		silent bool
	}{
		"it works":          {transport.Link{State: transport.LinkUp, Heard: now}, false},
		"only TCP is shut":  {transport.Link{State: transport.LinkNoTCP, Heard: now}, false},
		"it cannot receive": {transport.Link{State: transport.LinkUp, Heard: longAgo}, true},
		"it cannot send":    {transport.Link{State: transport.LinkDown, Heard: now}, true},
	} {
		if got := p.isSilent(c.link); got != c.silent {
			t.Errorf("%s: silent is %v", name, got)
		}
	}
}
