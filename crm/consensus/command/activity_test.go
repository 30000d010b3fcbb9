package command

import (
	"strconv"
	"strings"
	"testing"

	"systole/crm/config/cib"
	"systole/resources"
)

// historyOf records operations of the form "ACTION CODE, ...". The action "recurring" is a monitor, and "presumed" a
// stop without a call. A "!" after the code marks a failure, and "!!" one with [AttrUnpromoted].
func historyOf(operations string) History {
	history := cib.New("lrm_resource", "id", "r")
	for call, text := range strings.Split(operations, ", ") {
		action, outcome, _ := strings.Cut(text, " ")
		r := Result{Node: "a", Resource: "r", Operation: action, Call: call + 1}
		r.RC, _ = strconv.Atoi(strings.TrimRight(outcome, "!"))
		switch action {
		case "":
			continue
		case "recurring":
			r.Operation, r.IntervalMS = "monitor", int64(1000+r.RC)
		case "presumed":
			r.Operation, r.Call = "stop", -1
		}
		switch outcome {
		case "pending":
			r.Call, r.Status, r.RC = -1, int(resources.StatusPending), 193
		case "timeout!":
			r.Status, r.RC = int(resources.StatusTimeout), 1
		case "missing!":
			r.Status, r.RC = int(resources.StatusNotInstalled), 5
		}
		if strings.HasSuffix(outcome, "!") {
			r.Failure = Counted
		}
		if strings.HasSuffix(outcome, "!!") {
			r.Extra = map[string]string{AttrUnpromoted: "true"}
		}
		history = r.write(history)
	}
	return History{history}
}

func TestActivity(t *testing.T) {
	const unknown = MayBePromoted + 1
	for want, histories := range map[Activity][]string{
		Stopped: {
			"monitor 7", "monitor 5!", "monitor missing!", "monitor 2!",
			"promote 0, demote 1!, stop 0", "promote 0, recurring 9!, presumed 0", "stop 0, recurring 7",
		},
		MayRun: {
			"start 0", "start pending", "monitor 0", "monitor 190", "recurring 0", "start 1!!", "monitor 1!!",
			"start 0, recurring 7!", "start 0, recurring 5!", "stop 0, recurring 0", "stop 0, recurring 1!",
			"promote 0, recurring 8, demote 0", "promote 0, demote 7!", "promote 0, demote 0, stop 1!!",
			"promote 0, recurring 9!, demote 0, stop 0, start pending",
			"promote 0, recurring 8, demote 0, start 0, recurring 0", // a reload, beside a monitor that was not cancelled
		},
		MayBePromoted: {
			"promote 0", "promote pending", "promote 1!", "monitor 8", "monitor 191", "monitor 9!", "recurring 8",
			"promote 0, demote 1!", "promote 0, demote timeout!", "promote 0, demote 5!", "promote 0, recurring 7!",
			"start 0, recurring 8!", "demote 0, recurring 9!",
			"promote 0, recurring 8, start 0", // a reload
		},
		unknown: {"", "promote 0, demote 1!, stop 1!", "stop 5!", "monitor 1!", "monitor timeout!", "recurring 1!", "start 1!"},
	} {
		for _, text := range histories {
			for _, promotable := range []bool{false, true} {
				want := want
				if want == unknown {
					want = Unknown(promotable)
				}
				if got := historyOf(text).Activity(promotable); got != want {
					t.Errorf("%q, promotable %v: activity %d, want %d", text, promotable, got, want)
				}
			}
		}
	}
}
