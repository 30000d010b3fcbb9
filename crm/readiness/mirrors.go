package readiness

import (
	"fmt"
	"slices"
	"time"

	"systole/crm/config/model"
	"systole/crm/config/score"
	"systole/crm/control/pair"
	"systole/crm/planning/status"
	"systole/resources"
)

// This file reads the state of each mirror (a disk that DRBD replicates between nodes) from the node attributes that
// the agent drbd sets. From that it derives which moves must be refused, and what a takeover would lose.

// Mirror is a DRBD resource of the cluster.
type Mirror struct {
	Name             string // in DRBD's configuration
	Primitive, Clone string
	Holder           string // the only node on which a DRBD constraint allows a promotion; "" without one
	Disks            []Disk // of the nodes on which it runs
}

// Disk is one node's side of a mirror.
type Disk struct {
	Node     string
	Promoted bool
	HasScore bool // the agent has set a promotion score
	// InSync is true if the disk is up to date and connected. Syncing is true if only its peer has all the data.
	InSync, Syncing bool
	// Unverified is true if the disk has returned without a clean stop, and has not been compared with its peer since.
	Unverified bool
	// Apart is the time since which the disk may lack its peer's writes; zero if there is none.
	Apart time.Time
}

// Mirrors returns the mirrors that run on some node.
func (c *Cluster) Mirrors() (all []Mirror) {
	for i := range c.s.Resources {
		r := &c.s.Resources[i]
		if !isRunningMirror(r) {
			continue
		}
		at := slices.IndexFunc(all, func(m Mirror) bool { return m.Primitive == r.BaseID })
		if at < 0 {
			at = len(all)
			m := Mirror{Name: c.ev.Params(r.Index, status.NoNode)["drbd_resource"], Primitive: r.BaseID, Clone: c.s.Resources[c.s.Top(r.Index)].BaseID}
			m.Holder = pair.Holder(c.s.Source.Child("configuration"), m.Name, m.Clone)
			all = append(all, m)
		}
		all[at].addDisk(&c.s.Nodes[r.Active[0]], r.Role == status.RolePromoted, c.ev.Params(r.Index, r.Active[0]))
	}
	return all
}

func (m *Mirror) addDisk(n *status.Node, promoted bool, params map[string]string) {
	text := n.Attributes[m.ScoreAttribute()]
	points, _ := score.Parse(text)
	syncing, inSync := scoresOf(params)
	m.Disks = append(m.Disks, Disk{
		Node: n.Name, Promoted: promoted, HasScore: text != "",
		InSync: points >= inSync, Syncing: text != "" && points == syncing && syncing < inSync,
		Unverified: n.Attributes[resources.MirrorUnverified.Attribute(m.Name)] != "", Apart: timeOf(n, m.Name, resources.MirrorApart),
	})
}

// scoresOf returns two of the four promotion scores by which the agent grades a disk.
func scoresOf(params map[string]string) (syncing, inSync score.Score) {
	var consistent, withoutPeer score.Score
	if _, err := fmt.Sscan(params["adjust_master_score"], &consistent, &syncing, &withoutPeer, &inSync); err != nil {
		return 10, 10000 // the agent's defaults
	}
	return syncing, inSync
}

func timeOf(n *status.Node, mirror string, fact resources.MirrorFact) time.Time {
	t, _ := time.Parse(time.RFC3339, n.Attributes[fact.Attribute(mirror)])
	return t
}

// DisksEqual returns when the disks of each mirror were last found equal. It leaves out those that were never compared.
func DisksEqual(s *status.Status) map[string]time.Time {
	latest, ev := map[string]time.Time{}, s.Evaluator()
	for i := range s.Resources {
		if r := &s.Resources[i]; isRunningMirror(r) {
			name := ev.Params(r.Index, status.NoNode)["drbd_resource"]
			if equal := timeOf(&s.Nodes[r.Active[0]], name, resources.MirrorEqual); equal.After(latest[name]) {
				latest[name] = equal
			}
		}
	}
	return latest
}

func isRunningMirror(r *status.Resource) bool {
	return r.Kind == model.Primitive && agentOf(r).Type == "drbd" && r.IsActive()
}

// ScoreAttribute returns the name of the node attribute that has the promotion score.
func (m Mirror) ScoreAttribute() string { return "master-" + m.Primitive }

// AwaitsComparison reports whether the disks are in sync as far as DRBD knows, but one of them is unverified.
func (m Mirror) AwaitsComparison() bool {
	return len(m.Disks) > 1 && slices.ContainsFunc(m.Disks, func(d Disk) bool { return d.Unverified && d.Apart.IsZero() })
}

// MayPromote reports whether the cluster could promote a disk without an administrator.
func (m Mirror) MayPromote(d Disk) bool { return d.HasScore && (m.Holder == "" || m.Holder == d.Node) }

// Moment formats a time of a mirror for people.
func Moment(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05 MST") }

// TakeoverNotes says for each mirror what it costs to go on without a node that has been confirmed off.
func (c *Cluster) TakeoverNotes(gone string) (notes []string) {
	for _, m := range c.Mirrors() {
		hasDiskThere := slices.ContainsFunc(m.Disks, func(d Disk) bool { return d.Node == gone })
		if isUnaffected := !hasDiskThere && slices.ContainsFunc(m.Disks, isPromoted); isUnaffected {
			continue
		}
		for _, d := range m.Disks {
			if d.Node != gone {
				notes = append(notes, m.takeoverNote(d, gone))
			}
		}
	}
	return notes
}

func isPromoted(d Disk) bool { return d.Promoted }

func (m Mirror) takeoverNote(d Disk, gone string) string {
	apart := fmt.Sprintf("the mirror %s on %s has been apart from its peer since %s", m.Name, d.Node, Moment(d.Apart))
	incomplete := fmt.Sprintf(`the mirror %s has no complete copy on %s; see "crm health".`, m.Name, d.Node)
	switch isApart := !d.Apart.IsZero(); {
	case d.Syncing && d.Promoted: // it has been reading from the node that is gone
		return "The service cannot go on: " + incomplete
	case d.Promoted:
		return fmt.Sprintf("Nothing is lost: the mirror %s is active on %s.", m.Name, d.Node)
	case isApart && m.MayPromote(d):
		return fmt.Sprintf("The takeover goes on, and %s. If %s was running after that, what it wrote is lost.", apart, gone)
	case isApart:
		return fmt.Sprintf(`The data is not taken over: %s, and may lack later writes. Bring %s back, `+
			`or give those writes up with "crm cluster mirror accept-loss %s".`, apart, gone, m.Name)
	case m.MayPromote(d) && !d.Syncing:
		return fmt.Sprintf("The takeover goes on, and the mirror %s on %s was still connected a moment ago.", m.Name, d.Node)
	}
	return "The data is not taken over: " + incomplete
}

// MirrorBlockers refuses to move a service onto a disk that has yet to be compared with its peer, or that would lose
// the peer from which it is being copied. The destinations count too, because the scheduler would postpone such a
// move, and so it is not part of m.
func (c *Cluster) MirrorBlockers(m Move, destinations []Destination) (all []Blocker) {
	for _, mirror := range c.Mirrors() {
		for _, d := range mirror.Disks {
			isSentHere := slices.ContainsFunc(destinations, func(to Destination) bool {
				return to.Node == d.Node && c.needs(to.Resource, mirror.Primitive)
			})
			isTarget := isSentHere || slices.Contains(m.Starts[d.Node], mirror.Primitive)
			keepsSource := slices.ContainsFunc(mirror.Disks, func(other Disk) bool {
				return !other.Syncing && !slices.Contains(m.Stops[other.Node], mirror.Primitive)
			})
			flaw := ""
			switch {
			case !isTarget, d.Promoted: // the move does not promote this disk
			case d.Unverified:
				flaw = "may be stale, and has yet to be compared with its peer"
			case d.Syncing && !keepsSource:
				flaw = "has not caught up yet"
			}
			if flaw != "" {
				text := fmt.Sprintf(`the disk of the mirror %s on %s %s (see "crm health")`, mirror.Name, d.Node, flaw)
				all = append(all, Blocker{Weight: Fatal, Text: text})
			}
		}
	}
	return all
}

// needs reports whether a resource of any kind contains a primitive, or depends on it.
func (c *Cluster) needs(resource, primitive string) bool {
	for i := range c.s.Resources {
		if r := &c.s.Resources[i]; r.BaseID == resource && r.Config != nil {
			return c.withPrerequisitesAndParents(primitivesIn(r.Config))[primitive]
		}
	}
	return false
}
