package systemd

import (
	"fmt"
	"time"
)

// State is the properties of a unit, as systemd reports them.
type State struct {
	Load        string // "loaded", "not-found", "masked"…
	Active      string // "active", "reloading", "activating", "deactivating", "inactive", "failed"…
	File        string // "enabled", "disabled", "static"…
	Result      string // of its last run: "success", "exit-code", "timeout", "oom-kill"…
	Invocation  string // the journal's name for its last run
	Job         uint32 // 0 if it has none
	MainPID     int
	Abandoned   int // processes that were still there when systemd gave up waiting for them (SendSIGKILL=no)
	DropIns     []string
	Before      []string // the units that start after it
	After       []string
	Description string
	Since       time.Time // when it last became active

	ID string // its own name, if it was asked for by an alias
	// Parts are the units that this unit activates, as a socket does its service. For a oneshot, they are the units PartOf it.
	Parts []string
	// Unmet is the condition because of which its last start was skipped; "" if there is none.
	Unmet string

	CanReload    bool
	ReloadResult string // of a service's last reload, with the values of Result

	fragment   string // the unit file
	source     string // the file from which that was generated
	launch     launch
	mainExit   mainExit
	deps       dependencies
	activation activation
}

const notFound = "not-found"

// phase is what a state means for the resource.
type phase int

const (
	changing phase = iota // also every state that a later systemd may add
	running
	stopped
)

func (st State) phase() phase {
	switch {
	case st.Active == "active", st.Active == "reloading", st.Active == "refreshing":
		return running
	case st.down() && st.Job == 0:
		return stopped
	}
	return changing
}

// down reports whether nothing of the unit runs at this moment, as also in the middle of a restart.
func (st State) down() bool {
	return st.Active == "inactive" || st.Active == "failed" && st.Abandoned == 0
}

// missing reports whether there is no such unit. One whose file was removed while it runs is not missing.
func (st State) missing() bool { return st.Load == notFound && st.phase() == stopped }

// String describes the state, to follow "unit X is".
func (st State) String() string {
	switch {
	case st.Abandoned > 0:
		return fmt.Sprintf("not fully stopped (systemd stopped waiting and left %d of the unit's processes running)", st.Abandoned)
	case st.down() && st.Job != 0:
		return "waiting for its job (see systemctl list-jobs)"
	case st.Active == "failed" && st.Result != "":
		return "failed (" + st.Result + ")" + st.howItEnded()
	}
	return st.Active
}
