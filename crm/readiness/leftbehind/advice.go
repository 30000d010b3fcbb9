package leftbehind

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"systole/crm/control/catalog"
	"systole/crm/readiness"
)

// This file writes the messages about data that would not fail over, and the commands that fix that. The users of a service
// choose the file names, and root pastes these commands into a shell, so the commands must have no special characters.

var (
	shellSpecial = regexp.MustCompile(`[^\w/.+@-]`)
	unlistable   = regexp.MustCompile(`[^\w/.+-]`)
)

// IsPlain reports whether a path has no character that is special to a shell.
func IsPlain(name string) bool { return !shellSpecial.MatchString(name) }

// FixName is the remedy for data under the host name.
const FixName = `configure a name that is the same on all machines ("Data under the host name" in docs/service.md)`

// Listable returns the traces (files found on a local disk) whose directories can be put in the template's dirs= variable.
func Listable(traces []Trace) []Trace {
	return slices.DeleteFunc(slices.Clone(traces), func(t Trace) bool { return t.Dir == "" || unlistable.MatchString(t.Dir) })
}

// DirsAnswer returns the template argument "dirs=…" with the directories of the traces added; "" if none is listable.
func DirsAnswer(listed []string, traces []Trace) string {
	if traces = Listable(traces); len(traces) == 0 {
		return ""
	}
	return "dirs=" + strings.Join(Dirs(traces, listed...), ",")
}

// ExceptAnswer returns the template argument "except=…" with some paths added.
func ExceptAnswer(excepted, paths []string) string {
	return "except=" + strings.Join(withPatterns(excepted, paths), ",")
}

// withPatterns appends paths to patterns, with "?" in place of each special character.
func withPatterns(patterns, paths []string) []string {
	patterns = slices.Clone(patterns)
	for _, p := range paths {
		patterns = append(patterns, shellSpecial.ReplaceAllString(p, "?"))
	}
	return patterns
}

// Judge turns the report of a search into the finding for a service that runs on a node.
func Judge(service readiness.DataService, node string, r Report) readiness.Finding {
	f := readiness.Finding{Key: service.Key(), Node: node}
	switch {
	case len(r.Twins) > 0: // the service has a separate data directory for each host name
		var dirs []string
		for _, twin := range r.Twins {
			dirs = append(dirs, twin[:]...)
		}
		f.Remedy = fmt.Sprintf("Move the service to the machine on which it has its data, %s, and move the other "+
			"directories elsewhere; keep them, because they have what the service has written on the other machines. "+
			"If each machine needs its own, %s.", FixName, exceptRemedy(service, dirs))
		return f.With(readiness.Twinned, r.Twins[0].String())
	case len(r.Traces) > 0: // the service has certainly written to a local disk
		f.Remedy, f.Command = addRemedy(service, node, r.Traces)
		f.Remedy += fmt.Sprintf(" If the other machine does not need that data, %s.", exceptRemedy(service, Paths(r.Traces)))
		return f.With(readiness.Faulty, Describe(r.Traces))
	case len(r.Guesses) > 0:
		remedy, _ := addRemedy(service, node, r.Guesses)
		return f.With(readiness.Noted, fmt.Sprintf("%s. If so: %s If not, you can %s.",
			Guessed(service.Name, r.Guesses), remedy, exceptRemedy(service, Paths(r.Guesses))))
	case r.Partial:
		return f.With(readiness.NotChecked, "the machine has too many files, so only the likeliest directories "+
			"were searched for data that would not move")
	}
	return f.With(readiness.Passed, "")
}

// Guessed returns the note about files whose only link to the service is that its user owns them.
func Guessed(service string, guesses []Trace) string {
	return fmt.Sprintf("the user of %s owns new files in %s, which would not fail over; that matters only if %[1]s needs them",
		service, Describe(guesses))
}

// addRemedy describes how to make the data fail over. The command must run on the node that has the data, with the service active
// there, because the template copies from the active node.
func addRemedy(service readiness.DataService, node string, traces []Trace) (remedy, command string) {
	source := traces[0].Node
	traces = slices.DeleteFunc(slices.Clone(traces), func(t Trace) bool { return t.Node != source })
	dirs := DirsAnswer(service.Listed, traces)
	if dirs == "" || service.Site == (catalog.Site{}) {
		return "Move that data into a directory that fails over, and configure the service to use it there.", ""
	}
	command = service.Site.Command("--update") + " " + dirs
	remedy = fmt.Sprintf("Run %q on %s.", command, source)
	if source != node {
		remedy = fmt.Sprintf("Move %s to %s, and run %q there.", service.Name, source, command)
	}
	if len(Listable(traces)) < len(traces) {
		remedy += " The rest cannot be listed, so move it into one of those directories."
	}
	return remedy, command
}

func exceptRemedy(service readiness.DataService, paths []string) string {
	if service.Site != (catalog.Site{}) {
		return fmt.Sprintf("run %q", service.Site.Command("--update")+" "+ExceptAnswer(service.Except, paths))
	}
	words := "except " + strings.Join(withPatterns(nil, paths), " ")
	return fmt.Sprintf("add %q to the meta attribute %s of %s", words, readiness.SameFiles, service.Name)
}
