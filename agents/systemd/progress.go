package systemd

import (
	"context"
	"time"

	"systole/agents/internal/proc"
	"systole/resources"
)

// This file detects that a starting unit is making progress, for which the executor extends its timeout.

// activation is what systemd knows about a start.
type activation struct {
	since   time.Time // when its current phase began
	timeout uint64    // TimeoutStartSec, in microseconds
}

// isExtended reports whether the unit is still starting after its own TimeoutStartSec. systemd allows that only while the unit
// keeps asking for more time (EXTEND_TIMEOUT_USEC in sd_notify(3)).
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
	units, _ := proc.Systemd()
	return units.Members(st.ID)
}
