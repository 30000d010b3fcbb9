package leftbehind

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"systole/crm/readiness"
	"systole/crm/view/lists"
)

// This file defines the result of a search for data that would stay behind, and formats it for messages.

// Report is what was found for one service.
type Report struct {
	// Traces are the local places in which the service keeps data.
	Traces []Trace `json:"traces,omitempty"`
	// Guesses are like Traces, but the only evidence is the file's owner ([OnlyOwner]). They are never stored.
	Guesses []Trace `json:"guesses,omitempty"`
	// HostNamed are the directories on the shared storage whose names contain this machine's host name.
	HostNamed []string `json:"host_named,omitempty"`
	Twins     []Twin   `json:"twins,omitempty"`
	// Config are the directories in /etc that have the name of a unit or of its account, unless it is a well-known server.
	Config []string `json:"config,omitempty"`
	// Partial reports that the search has reached its limit.
	Partial bool `json:"partial,omitempty"`
}

// Trace is one file that proves that a unit keeps data in a local directory, which would not fail over.
type Trace struct {
	Unit string `json:"unit"`
	Node string `json:"node"`
	// Dir is "" for a file in a directory that all programs share.
	Dir string `json:"dir"`
	// File is the Dir itself if the unit declares that as its state directory.
	File string `json:"file"`
}

// Twin is a pair of directories whose names differ only in the host name, in sorted order.
type Twin [2]string

// Outside returns the traces whose files are not in or below any of the given directories or patterns.
func Outside(traces []Trace, patterns ...[]string) []Trace {
	all := slices.Concat(patterns...)
	return slices.DeleteFunc(slices.Clone(traces), func(t Trace) bool { return readiness.Covers(all, t.File) })
}

// Dirs returns the fewest directories that contain the traces and the listed directories. For several users' homes it
// returns /home, which also covers future users.
func Dirs(traces []Trace, listed ...string) []string {
	const homes = "/home"
	dirs := slices.Clone(listed) // the traces' directories are appended after the listed ones
	for _, t := range traces {
		if t.Dir != "" && !slices.Contains(dirs, t.Dir) {
			dirs = append(dirs, t.Dir)
		}
	}
	slices.Sort(dirs[len(listed):])
	users := map[string]bool{}
	for _, dir := range dirs {
		if rest, isHome := strings.CutPrefix(dir, homes+"/"); isHome {
			user, _, _ := strings.Cut(rest, "/")
			users[user] = true
		}
	}
	if len(users) > 1 && Contains(homes, dirs[len(listed):]) {
		dirs = append(dirs, homes)
	}
	return lists.Filter(dirs, func(dir string) bool { return !readiness.Within(path.Dir(dir), dirs...) })
}

// Paths returns the [Dirs] of the traces, plus the files of the traces that have no Dir.
func Paths(traces []Trace) []string {
	paths := Dirs(traces)
	for _, t := range traces {
		if !readiness.Within(t.File, paths...) {
			paths = append(paths, t.File)
		}
	}
	return paths
}

// Describe names the paths of some traces, each with its machine and one file: "/var/lib/bind on a (db.example)".
func Describe(traces []Trace) string {
	var parts []string
	for _, p := range Paths(traces) {
		t := traces[slices.IndexFunc(traces, func(t Trace) bool { return readiness.Within(t.File, p) })]
		part := printable(p) + " on " + t.Node
		if file, inside := strings.CutPrefix(t.File, p+"/"); inside && !mayBeToken(file) {
			part += " (" + printable(file) + ")"
		}
		parts = append(parts, part)
	}
	return strings.Join(parts, ", ")
}

// mayBeToken reports whether a file name could be a secret, such as a session ID. Such a name is left out of messages.
func mayBeToken(file string) bool {
	const shortestToken = 16
	parts := strings.FieldsFunc(file, func(r rune) bool { return r == '/' || r == '.' })
	return slices.ContainsFunc(parts, func(part string) bool { return len(part) >= shortestToken })
}

// printable quotes a name that a user of the service may have chosen to confuse a terminal.
func printable(name string) string {
	if IsPlain(name) {
		return name
	}
	return fmt.Sprintf("%q", name)
}

// String names both directories.
func (t Twin) String() string { return printable(t[0]) + " and " + printable(t[1]) }
