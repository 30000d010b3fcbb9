package systemd

import (
	"context"
	"time"

	"systole/agents/internal/procfs"
	"systole/resources"
)

// This file detects that a starting unit is making progress, for which the executor extends its timeout.

// activation is what systemd knows about a start.
type activation struct {
	since   time.Time // when its present phase began
	timeout uint64    // TimeoutStartSec, in microseconds
}

// isExtended reports whether the unit has outlasted its own timeout. It can only do so by asking for more time again and again (sd_notify(3)).
func (st State) isExtended(now time.Time) bool {
	lasted := now.Sub(st.activation.since).Microseconds()
	return st.Active == "activating" && st.activation.timeout > 0 && lasted > 0 && uint64(lasted) > st.activation.timeout
}

func (st State) reportExtension(ctx context.Context) {
	if st.isExtended(time.Now()) {
		resources.Progress(ctx, "the unit has asked systemd for more time")
	}
}

// members returns the processes that are in the unit now.
func (st State) members() []int {
	units, _ := procfs.Systemd()
	return units.Members(st.ID)
}
