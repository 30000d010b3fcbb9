package display

import (
	"cmp"
	"time"

	"systole/crm/planning/status"
)

// Dialect is the Pacemaker version whose output is reproduced.
type Dialect uint8

// These are the dialects. crm_simulate follows 3.0.2, and the other tools 2.1.5.
const (
	Dialect215 Dialect = iota
	Dialect302
)

// Show is a set of sections.
type Show uint32

// These are the sections, in the order in which they are printed. The names are those of crm_mon --include.
const (
	ShowTimes Show = 1 << iota
	ShowStack
	ShowDC
	ShowCounts
	ShowOptions
	ShowMaintMode
	ShowNodes
	ShowResources
	ShowAttributes
	ShowFailCounts
	ShowOperations
	ShowFailures
	ShowFencingFailed
	ShowFencingPending
	ShowFencingSucceeded
	ShowTickets
	ShowBans

	ShowSummary = ShowStack | ShowDC | ShowTimes | ShowCounts | ShowOptions
	ShowFencing = ShowFencingFailed | ShowFencingPending | ShowFencingSucceeded
	ShowAll     = ShowBans<<1 - 1
)

// SectionNames are the words of crm_mon's --include and --exclude, other than all, none and default.
var SectionNames = map[string]Show{
	"attributes": ShowAttributes, "bans": ShowBans, "counts": ShowCounts, "dc": ShowDC,
	"failcounts": ShowFailCounts, "failures": ShowFailures, "fencing": ShowFencing,
	"fencing-failed": ShowFencingFailed, "fencing-pending": ShowFencingPending,
	"fencing-succeeded": ShowFencingSucceeded, "maint-mode": ShowMaintMode, "nodes": ShowNodes,
	"operations": ShowOperations, "options": ShowOptions, "resources": ShowResources,
	"stack": ShowStack, "summary": ShowSummary, "tickets": ShowTickets, "times": ShowTimes,
}

// DefaultText and DefaultXML are the sections that are shown without --include and --exclude.
const (
	DefaultText = ShowStack | ShowDC | ShowTimes | ShowCounts | ShowMaintMode | ShowNodes | ShowResources | ShowFailures | ShowFencingFailed
	DefaultXML  = ShowAll
)

// Options mirror the command-line options of crm_mon. The zero value shows nothing; see DefaultText.
type Options struct {
	Dialect     Dialect
	Show        Show
	Inactive    bool   // -r: also what is not active
	GroupByNode bool   // -n
	Brief       bool   // -b
	Detail      bool   // -R
	NoPending   bool   // hide operations in progress (crm_simulate's final state)
	Timing      bool   // -t: times of operations
	BansPrefix  string // -L=PREFIX: only bans whose id begins so
	Node        string // --node: only this node, or the nodes with this tag
	Resource    string // --resource: only this resource, or the resources with this tag
	// FencingFull shows every fencing event of a target instead of the last (-m2, -m3).
	FencingFull bool
	// Location is the zone of the times shown; nil is UTC.
	Location *time.Location
}

// View is a cluster's status with the options for rendering it. The caller fills in the facts that are not in the CIB.
type View struct {
	Status  *status.Status
	Options Options
	// Updated is the moment of the view ("Last updated").
	Updated time.Time
	// Fencing are the events of the fencing history, newest first.
	Fencing []FenceEvent
	// FencingUnknown is true if the fencing history could not be read.
	FencingUnknown bool
	// Daemon is the daemon's state, such as "Pacemaker is running", or "" if there is no daemon.
	Daemon string
	// Heading, if set, begins the text, in place of the line about pacemakerd.
	Heading string
	// Danger is a warning that no fencing protects the data of some services, or "".
	Danger string
	// Failover says in one line what would happen if a node were lost. It is not part of the XML.
	Failover string
	// Lags says how far each database replica is behind its primary. It is not part of the XML.
	Lags []Lag
	// Pair describes the state of a two-node cluster, and is "" for any other. It is not part of the XML.
	Pair string
	// Services says where the virtual IPs and the systemd units run. It is not part of the XML.
	Services string
	// Farm lists the roles of the nodes in a web farm. If it is set, clones are not shown as stopped on nodes that do not need
	// them.
	Farm string
	// Drill is the outcome of the last failover drill, or "" if there has been none.
	Drill string
	// Operation is the planned work that is running, such as a move or a template, or "".
	Operation string
	// Version is the DC's version, for a CIB without dc-version.
	Version string
}

// FenceState is how a fencing event ended.
type FenceState uint8

const (
	FencePending FenceState = iota
	FenceDone
	FenceFailed
	FenceCancelled // called off before a device had answered
)

// fenceStates are the values in XML and JSON. Scripts know only three, and a cancelled fencing has not succeeded.
var fenceStates = [...]string{FencePending: "pending", FenceDone: "success", FenceFailed: "failed", FenceCancelled: "failed"}

// FenceEvent is one entry of the fencing history.
type FenceEvent struct {
	Action, Target   string
	Client, Origin   string
	Delegate, Reason string
	State            FenceState
	Completed        time.Time
}

func (v *View) location() *time.Location { return cmp.Or(v.Options.Location, time.UTC) }

// asctime is C's asctime without its newline, as the tools print times.
func (v *View) asctime(t time.Time) string { return t.In(v.location()).Format(time.ANSIC) }

// isotime formats a time as ISO 8601 with a space before the time, as Pacemaker's newer outputs do.
func (v *View) isotime(t time.Time) string {
	t = t.In(v.location())
	if _, offset := t.Zone(); offset == 0 {
		return t.Format("2006-01-02 15:04:05Z")
	}
	return t.Format("2006-01-02 15:04:05 -07:00")
}

func (v *View) shows(s Show) bool { return v.Options.Show&s != 0 }
