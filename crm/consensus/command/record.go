package command

import (
	"cmp"
	"fmt"
	"iter"
	"strconv"
	"strings"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/model"
	"systole/crm/consensus/lease"
)

// This file reads a node_state element of the CIB into a NodeRecord, and builds the log entries that update it.

// The attributes of a node_state that Pacemaker does not have.
const (
	attrUnproven    = "unproven"
	attrBehind      = "left-behind"
	attrProofBy     = "proof-by" // Unix seconds
	attrIncarnation = "incarnation"
	attrPolicy      = "no-quorum-policy"
	attrGiveUp      = "give-up"
	attrRestart     = "restart-grant"
	attrLease       = "node-lease"
	attrWatchdog    = "watchdog"
	attrFenced      = "fenced" // Unix seconds, a space, the cause
	attrFencedBy    = "fenced-by"
)

// AttrTerminateBy is the transient attribute that has the name of the user who set the attribute terminate.
const AttrTerminateBy = "#terminate-by"

// AttrTerminateFor has the reason for which a node has set its own attribute terminate.
const AttrTerminateFor = "#terminate-for"

// NodeRecord is what the cluster has recorded about one node. A node without a record has the zero value, with its name.
type NodeRecord struct {
	Name, ID string
	// Seen says that a DC has written the node's state. Until then the record has attributes at most.
	Seen bool
	Standing
	// Incarnation names the run of the node's daemon; 0 if none has joined yet.
	Incarnation uint64
	// Promise is what the node has promised to do if it loses contact with the DC: its no-quorum-policy, and its time limits.
	Promise lease.Record
	// Watchdog is the timeout of the node's watchdog, 0 if it has none. The node writes it itself.
	Watchdog time.Duration
	// WatchdogRideOut is the most by which the node may extend that timeout to survive a short loss of contact.
	WatchdogRideOut time.Duration
	Fenced          Fencing

	state *cib.Element
}

// Standing is a node's membership state, as the DC has recorded it.
type Standing struct {
	// Online says that the node takes orders.
	Online bool
	// Expected says that the node should be online. If it is not, it is unclean.
	Expected bool
	// Unproven marks a lost node that may still run something, in a cluster without fencing.
	Unproven bool
	// Behind marks a node that left while an unmanaged resource ran there.
	Behind bool
	// ProofBy is when an unproven node will be known to have stopped everything, in whole seconds by the DC's clock. It is only
	// for display, and is zero if only fencing or an administrator can prove that.
	ProofBy time.Time
}

// ConfirmedByHand is the cause of a [Fencing] that no device has done. It is stored, so it never changes.
const ConfirmedByHand = "confirmed by hand"

// Fencing is the last successful fencing of a node; the zero value if there was none.
type Fencing struct {
	At    time.Time // in whole seconds
	Cause string
	// By has the action, the program that asked for it and that program's node, separated by spaces.
	By string
}

// RecordOf returns the record of a node.
func RecordOf(c *cib.CIB, node string) NodeRecord {
	for state := range c.Status().Each("node_state") {
		if state.Get("uname") == node {
			return ReadRecord(state)
		}
	}
	return NodeRecord{Name: node}
}

// Records yields the records of all nodes that have one, in document order.
func Records(c *cib.CIB) iter.Seq[NodeRecord] { return RecordsIn(c.Root()) }

// RecordsIn is [Records] for a cib element.
func RecordsIn(root *cib.Element) iter.Seq[NodeRecord] {
	return func(yield func(NodeRecord) bool) {
		for state := range root.Child("status").Each("node_state") {
			if !yield(ReadRecord(state)) {
				return
			}
		}
	}
}

// ChangedRecords yields each record that differs between two CIBs, as it was and as it is. One of the two may not exist.
func ChangedRecords(before, after *cib.CIB) iter.Seq2[NodeRecord, NodeRecord] {
	return func(yield func(was, is NodeRecord) bool) {
		for old, state := range cib.Changes(before.Status(), after.Status()) {
			if was, is := ReadRecord(old), ReadRecord(state); (was.Exists() || is.Exists()) && !yield(was, is) {
				return
			}
		}
	}
}

// ReadRecord reads a node_state. Any other element, and nil, gives the zero value. So does each attribute that cannot be read.
func ReadRecord(state *cib.Element) NodeRecord {
	if state == nil || state.Name() != "node_state" {
		return NodeRecord{}
	}
	p := model.ReadPresence(state)
	r := NodeRecord{state: state, Seen: p.OnlineKnown, Standing: Standing{Online: p.Online, Expected: p.Expected}}
	for _, a := range state.AttrList() {
		switch a.Name {
		case "id":
			r.ID = a.Value
		case "uname":
			r.Name = a.Value
		case attrUnproven:
			r.Unproven = cib.True(a.Value)
		case attrBehind:
			r.Behind = cib.True(a.Value)
		case attrProofBy:
			r.ProofBy = readSecond(a.Value)
		case attrIncarnation:
			r.Incarnation, _ = strconv.ParseUint(a.Value, 10, 64)
		case attrPolicy:
			r.Promise.Policy, _ = lease.ParsePolicy(a.Value)
		case attrGiveUp:
			r.Promise.GiveUp = readSpan(a.Value)
		case attrRestart:
			r.Promise.Restart = readSpan(a.Value)
		case attrLease:
			r.Promise.Lease = readSpan(a.Value)
		case attrWatchdog:
			r.Watchdog = readSpan(a.Value)
		case attrFenced:
			at, cause, _ := strings.Cut(a.Value, " ")
			r.Fenced.At, r.Fenced.Cause = readSecond(at), cause
		case attrFencedBy:
			r.Fenced.By = a.Value
		}
	}
	r.Promise = withRideOut(r.Promise, state.Get(attrRideOut))
	r.Watchdog, r.WatchdogRideOut = splitWatchdog(r.Watchdog, state.Get(attrWatchdogRideOut))
	return r
}

// Exists reports whether the CIB has a record of the node.
func (r NodeRecord) Exists() bool { return r.state != nil }

// Element is the record as the CIB stores it, for those who show, filter or edit the document.
func (r NodeRecord) Element() *cib.Element { return r.state }

// Dismissed reports whether the node was ordered to leave after everything had stopped there, or has left.
func (r NodeRecord) Dismissed() bool { return r.Exists() && r.state.Get("expected") == "down" }

// Silent reports whether nothing runs on the node: it was never seen, it has left, or its loss is proven. Such a node has had no
// orders since, because a DC records a node as online before it orders anything there.
func (r NodeRecord) Silent() bool {
	if !r.Exists() {
		return true
	}
	mayRunResources := model.ReadPresence(r.state).Member || r.Online || r.Expected || r.Unproven || r.Behind
	return !mayRunResources
}

// Gone reports whether the node runs nothing that the cluster manages: it is [NodeRecord.Silent], or it has shut down and left
// only unmanaged resources running.
func (r NodeRecord) Gone() bool { return r.Silent() || r.Behind && !r.Expected }

// Attribute returns the value of one transient attribute, "" if it is not set.
func (r NodeRecord) Attribute(name string) string {
	return cib.Written(r.state.Child("transient_attributes"), "instance_attributes", name)
}

// FenceRequest says why the node is to be fenced on request, "" if nobody has asked for that.
func (r NodeRecord) FenceRequest() string {
	if !cib.True(r.Attribute("terminate")) {
		return ""
	}
	return cmp.Or(r.Attribute(AttrTerminateFor), "an administrator asked for it")
}

// Attributes yields the names and values of the transient attributes.
func (r NodeRecord) Attributes() iter.Seq2[string, string] {
	return func(yield func(name, value string) bool) {
		for pair := range cib.Pairs(r.state.Child("transient_attributes"), "instance_attributes") {
			if !yield(pair.Get("name"), pair.Get("value")) {
				return
			}
		}
	}
}

// SameAttributes says, without comparing them one by one, that the transient attributes were not touched between two versions of a record.
func (r NodeRecord) SameAttributes(other NodeRecord) bool {
	return r.state.Child("transient_attributes") == other.state.Child("transient_attributes")
}

// NodeUpdate is what the DC writes into the record of a node.
type NodeUpdate struct {
	Node, NodeID string
	Standing
	// Incarnation, Promise and Fenced leave the recorded value as it is if they are zero.
	Incarnation uint64
	Promise     lease.Record
	Fenced      Fencing
	// Forget deletes the operation history: the node must be probed again.
	Forget bool
	// Clear deletes the operation history and the transient attributes: nothing that ran there runs any more.
	Clear bool
	// Restarted says that the daemon was started again. If the earlier run had asked to leave, that request is deleted.
	Restarted bool
}

// Entries returns the log entries of the update, in the order in which to commit them. Time, user and origin are copied from
// base.
func (u NodeUpdate) Entries(base Entry) (entries []Entry) {
	if u.Forget {
		entries = append(entries, ForgetAll(u.NodeID, base)...)
	}
	if u.Restarted {
		e := base
		e.Kind, e.Attrs = KindAttrs, &Attrs{Node: u.Node, ID: u.NodeID, Changes: []AttrChange{{Name: "shutdown", Delete: true}}}
		entries = append(entries, e)
	}
	n := &Node{Name: u.Node, ID: u.NodeID, Clear: u.Clear, Set: map[string]string{
		"in_ccm": strconv.FormatBool(u.Online), "crmd": choose(u.Online, "online", "offline"),
		"join": choose(u.Online, "member", "down"), "expected": choose(u.Expected, "member", "down"),
		"crm-debug-origin": "systoled",
		attrUnproven:       choose(u.Unproven, "true", ""), attrBehind: choose(u.Behind, "true", ""), attrProofBy: secondText(u.ProofBy),
	}}
	if p := u.Promise; p.Policy != lease.NoPolicy {
		n.Set[attrPolicy], n.Set[attrGiveUp] = p.Policy.String(), spanText(p.GiveUp)
		n.Set[attrRestart], n.Set[attrLease] = spanText(p.Restart), leaseText(p)
		n.Set[attrRideOut] = rideOutText(p)
	}
	if f := u.Fenced; !f.At.IsZero() {
		n.Set[attrFenced], n.Set[attrFencedBy] = secondText(f.At)+" "+f.Cause, f.By
	}
	if u.Incarnation != 0 {
		n.Incarnation = strconv.FormatUint(u.Incarnation, 10)
		n.Set[attrIncarnation] = n.Incarnation
	}
	base.Kind, base.Node = KindNode, n
	return append(entries, base)
}

// Shows reports whether the record already reflects the update, so that the update need not be written.
func (r NodeRecord) Shows(u NodeUpdate) bool {
	fenced := !u.Fenced.At.IsZero()
	switch {
	case !r.Exists():
		return !u.Online && u.Clear && !fenced
	case r.Online != u.Online || model.ReadPresence(r.state).Member != u.Online,
		r.Expected != u.Expected || r.Unproven != u.Unproven || r.Behind != u.Behind,
		fenced && (r.Fenced.At.Unix() != u.Fenced.At.Unix() || r.Fenced.Cause != cib.Clean(u.Fenced.Cause)):
		return false
	case u.Clear && !u.Online:
		return !r.HasHistory() && r.state.Child("transient_attributes") == nil
	}
	sameIncarnation := u.Incarnation == 0 || r.Incarnation == u.Incarnation
	samePromise := u.Promise.Policy == lease.NoPolicy || r.Promise == u.Promise
	return !u.Clear && !u.Forget && r.ProofBy.Unix() == u.ProofBy.Unix() && sameIncarnation && samePromise
}

// SetWatchdog returns the content of the entry with which a node records the timeout of its watchdog, 0 for none.
func SetWatchdog(node string, timeout time.Duration) *Node {
	return &Node{Name: node, Set: map[string]string{attrWatchdog: spanText(timeout)}}
}

// ForgetAll returns the entries that delete the whole operation history of a node, and its fail counts. A count without its
// history would be a ban that no failure-retry lifts.
func ForgetAll(nodeID string, base Entry) []Entry {
	counts := base
	counts.Kind, counts.Cleanup = KindCleanup, &Cleanup{Node: nodeID, FailuresOnly: true}
	return []Entry{counts, deletion(fmt.Sprintf("//node_state[@id='%s']/lrm", nodeID), base)}
}

func deletion(xpath string, base Entry) Entry {
	base.Kind, base.Change = KindCIB, &Change{Ops: []Op{{Kind: cib.OpDelete, XPath: xpath}}}
	return base
}

func choose(b bool, yes, no string) string {
	if b {
		return yes
	}
	return no
}

func spanText(d time.Duration) string { return choose(d == 0, "", d.String()) }

func readSpan(text string) time.Duration {
	d, _ := time.ParseDuration(text)
	return max(d, 0)
}

func secondText(t time.Time) string { return choose(t.IsZero(), "", strconv.FormatInt(t.Unix(), 10)) }

func readSecond(text string) time.Time {
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return time.Time{}
	}
	return time.Unix(n, 0).UTC()
}

// Restarting reports whether the node has a restart grant: an extended lease that lets its daemon restart while resources run.
func (r NodeRecord) Restarting() bool { return r.Promise.Restart > 0 && !r.Gone() }
