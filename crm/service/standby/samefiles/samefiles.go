// Package samefiles compares configuration files between nodes, and copies them when root asks for it.
//
// [Server] runs in the daemon. It never follows a symbolic link that it compares, never logs a file's contents, and
// never replaces a file without keeping the old version. See crm/readiness/DESIGN.md.
package samefiles

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"systole/crm/view/lists"
)

// Kind is the type of a file. Sockets, pipes and devices are not compared.
type Kind string

const (
	Absent    Kind = ""
	File      Kind = "file"
	Directory Kind = "directory"
	Link      Kind = "symbolic link"
)

// State is what must be equal about a path on all nodes. The zero value describes an absent file.
type State struct {
	Kind Kind
	Mode uint32 // as chmod takes it
	// User and Group are names, because the numbers differ between machines. An ID without a name is in decimal.
	User, Group string
	Checksum    string // of a file
	Target      string // of a link
}

// Entry is a path on one node.
type Entry struct {
	State
	Modified time.Time
	// Unused marks a saved copy, such as site.conf.orig, that nothing refers to.
	Unused bool `json:",omitempty"`
	// Unlisted marks a directory of a document root whose contents are beyond the limits.
	Unlisted bool `json:",omitempty"`
}

func (e Entry) isInUse() bool { return e.Kind != Absent && !e.Unused }

// Listing has the entries of a node by their paths.
type Listing map[string]Entry

// Difference is a path that is not alike on two nodes.
type Difference struct {
	Path     string
	From, To Entry
	// Lines are the lines that differ, as they may be printed. They are filled in only on request.
	Lines []string
}

// differences compares two listings. A directory comes before its contents.
func differences(from, to Listing) (all []Difference) {
	for _, path := range lists.SortedSet(slices.AppendSeq(slices.Collect(maps.Keys(from)), maps.Keys(to))) {
		d := Difference{Path: path, From: from[path], To: to[path]}
		matters := d.From.isInUse() || d.To.isInUse()
		if d.From.State != d.To.State && matters && !from.hides(path) && !to.hides(path) {
			all = append(all, d)
		}
	}
	return all
}

func (d Difference) contentsDiffer() bool {
	return d.From.Kind == File && d.To.Kind == File && d.From.Checksum != d.To.Checksum
}

// Comparison is how the files of the node To differ from those of the node From.
type Comparison struct {
	From, To    string
	Differences []Difference
	Accounts    []Accounts `json:",omitempty"`
	// DocumentRoots are those that were compared. Only the node that has made the comparison has them.
	DocumentRoots []string `json:"-"`
	// Error describes why the nodes could not be compared.
	Error string
}

// Describe says in a few words how a path differs: "missing on b".
func (c Comparison) Describe(d Difference) string {
	each := func(from, to any) string { return fmt.Sprintf("%v on %s, %v on %s", from, c.From, to, c.To) }
	switch {
	case d.To.Kind == Absent:
		return "missing on " + c.To
	case d.From.Kind == Absent:
		return "only on " + c.To
	case d.From.Kind != d.To.Kind:
		return each(d.From.Kind, d.To.Kind)
	}
	var parts []string
	if d.contentsDiffer() {
		parts = append(parts, "contents differ"+c.newer(d))
	}
	if d.From.Target != d.To.Target {
		parts = append(parts, "points to "+each(d.From.Target, d.To.Target))
	}
	if d.From.Mode != d.To.Mode {
		parts = append(parts, "mode "+each(fmt.Sprintf("%04o", d.From.Mode), fmt.Sprintf("%04o", d.To.Mode)))
	}
	if d.From.owner() != d.To.owner() {
		parts = append(parts, "owner "+each(d.From.owner(), d.To.owner()))
	}
	return strings.Join(parts, "; ")
}

func (c Comparison) newer(d Difference) string {
	switch d.From.Modified.Compare(d.To.Modified) {
	case 1:
		return ", newer on " + c.From
	case -1:
		return ", newer on " + c.To
	}
	return ""
}

func (s State) owner() string { return s.User + ":" + s.Group }
