package leaseholder

import (
	"testing"
	"time"

	"systole/crm/consensus/lease"
	"systole/resources/executor"
)

type savedNote struct{ value time.Duration }

func (n *savedNote) Load() time.Duration      { return n.value }
func (n *savedNote) Save(value time.Duration) { n.value = value }

func TestForceFollowsWhatThePeerKnows(t *testing.T) {
	const s = time.Second
	cfg := Config{Timing: halfSecond(), Note: &savedNote{}}
	newRun := func() *Enforcer {
		return NewEnforcer(New(cfg, 1, lease.PolicyIgnore, Saved{}), executor.New(executor.Config{}))
	}
	k := newRun()
	for _, step := range []struct {
		what  string
		facts Facts
		want  time.Duration
	}{
		{"set", Facts{Fixed: 8 * s, Recorded: 200 * s, RecordedByThisRun: true}, 4 * s},
		{"lowered", Facts{Fixed: 4 * s, Recorded: 8 * s, RecordedByThisRun: true}, 2 * s},
		{"raised", Facts{Fixed: 20 * s, Recorded: 4 * s, RecordedByThisRun: true}, 2 * s},
		{"recorded on a branch",
			Facts{Fixed: 20 * s, Recorded: 20 * s, RecordedByThisRun: true, CopyIsPrivate: true}, 2 * s},
		{"an old record", Facts{Fixed: 20 * s, Recorded: 20 * s}, 2 * s},
		{"recorded in the log", Facts{Fixed: 20 * s, Recorded: 20 * s, RecordedByThisRun: true}, 10 * s},
		{"removed", Facts{Recorded: 20 * s, RecordedByThisRun: true}, 10 * s},
		{"recorded again", Facts{Recorded: cfg.Timing.GiveUp, RecordedByThisRun: true}, 0},
	} {
		k.GiveUp(func() Facts { return step.facts })
		if own, deputy := k.ForceAfter(), newRun().ForceAfter(); own != step.want || deputy != step.want {
			t.Errorf("%s: force after %v, and after %v for the deputy; want %v", step.what, own, deputy, step.want)
		}
	}
}
