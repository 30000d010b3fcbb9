package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"systole/crm/control/audit"
	"systole/crm/planning/scheduler"
	"systole/crm/planning/status"
)

// A view is one way to look at what a program has decided. Each is finer than the one before it.
type view int

const (
	planView    view = iota // the transition summary, without reasons
	stateView               // the state of the cluster before it
	actionsView             // what agents and fence devices are asked to do
	orderView               // which of those wait for one another, directly or not
)

var viewNames = [...]string{planView: "plan", stateView: "state", actionsView: "actions", orderView: "order"}

// answer has the lines of each view, without the numbers of instances.
type answer [len(viewNames)][]string

// program is a crm_simulate.
type program struct{ words, env []string }

// referenceAt is the program at a path. That of a Debian root runs with the libraries and schemas of that root.
func referenceAt(path string) program {
	loaders, _ := filepath.Glob(filepath.Join(path, "usr/lib/*-linux-gnu/ld-linux*.so.*"))
	if len(loaders) == 0 {
		return program{words: []string{path}}
	}
	return program{
		words: []string{loaders[0], "--library-path", filepath.Dir(loaders[0]), filepath.Join(path, "usr/sbin/crm_simulate")},
		env:   []string{"PCMK_schema_directory=" + filepath.Join(path, "usr/share/pacemaker")},
	}
}

// waitTimeout is how long one plan may take; the largest recorded cluster needs a few seconds.
const waitTimeout = time.Minute

func (p program) run(file string, at time.Time, options ...string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, p.words[0], slices.Concat(p.words[1:], []string{"-x", file, "-t", at.Format("2006-01-02 15:04:05Z")}, options)...)
	cmd.Env = slices.Concat(os.Environ(), p.env, []string{"LC_ALL=C", "TZ=UTC", "CIB_shadow_dir=" + filepath.Dir(file)})
	return cmd.Output()
}

// stalls tells whether a program cannot carry out its own plan for a file.
func (p program) stalls(file string, at time.Time) bool {
	_, err := p.run(file, at, "-S")
	failed, ok := errors.AsType[*exec.ExitError](err)
	return ok && strings.Contains(string(failed.Stderr), "invalid transition")
}

// ask has a program plan for a file. Without a plan there is no answer, and the text says what it has printed instead.
func (p program) ask(file string, at time.Time) (*answer, string, error) {
	dot := file + ".dot"
	out, err := p.run(file, at, "-R", "-D", dot)
	if failed, ok := errors.AsType[*exec.ExitError](err); ok {
		first, _, _ := strings.Cut(string(failed.Stderr), "\n")
		return nil, failed.Error() + ": " + first, nil
	} else if err != nil {
		return nil, "", err
	}
	drawing, err := os.ReadFile(dot)
	return read(string(out), string(drawing)), "", err
}

var (
	reason        = regexp.MustCompile(` due to .*?( \(blocked\))?$| '.*'$`)
	instance      = regexp.MustCompile(`:\d+`)
	dotEdge       = regexp.MustCompile(`(?m)^"(.+)" -> "(.+)" \[ ?style ?= ?bold`)
	dotRealAction = regexp.MustCompile(`(?m)^"([^"]+)" \[ ?style=bold color="green" fontcolor="black"`)
)

// read takes a program's output and its drawing of the graph apart.
func read(out, drawing string) *answer {
	var a answer
	add := func(v view, line string) { a[v] = append(a[v], instance.ReplaceAllString(line, "")) }
	in := stateView
	for line := range strings.Lines(out) {
		switch line = strings.Join(strings.Fields(line), " "); {
		case line == "Transition Summary:":
			in = planView
		case !strings.HasPrefix(line, "* "):
		case in == planView:
			add(in, strings.ReplaceAll(reason.ReplaceAllString(line[2:], "$1"), "(blocked)", "blocked"))
		default:
			add(in, line[2:])
		}
	}
	realActions, next := map[string]bool{}, map[string][]string{}
	for _, m := range dotRealAction.FindAllStringSubmatch(drawing, -1) {
		realActions[m[1]] = true
	}
	for _, m := range dotEdge.FindAllStringSubmatch(drawing, -1) {
		next[m[1]] = append(next[m[1]], m[2])
	}
	for first := range realActions {
		add(actionsView, first)
		for later := range reached(next, first, map[string]bool{}) {
			if realActions[later] {
				add(orderView, first+" -> "+later)
			}
		}
	}
	return &a
}

// reached adds all that comes after an action to a set.
func reached(next map[string][]string, from string, set map[string]bool) map[string]bool {
	for _, to := range next[from] {
		if !set[to] {
			set[to] = true
			reached(next, to, set)
		}
	}
	return set
}

type outcome uint8

const (
	alike outcome = iota
	different
	faulty     // ours gave no plan, or one that crm/control/audit objects to
	unanswered // Pacemaker gave none
)

// difference is the result of a comparison: the first view that differs, with "-" before Pacemaker's lines and "+" before ours.
type difference struct {
	outcome outcome
	view    view
	lines   []string
}

// linesShown is enough to recognize a difference; the kept CIB shows the rest.
const linesShown = 8

func (d difference) String() string {
	var b strings.Builder
	for _, line := range d.lines[:min(len(d.lines), linesShown)] {
		fmt.Fprintf(&b, "    %s: %s\n", viewNames[d.view], line)
	}
	return b.String()
}

// judge compares two programs.
type judge struct {
	ours, reference program
	depth           view
	scratch         string // a directory
}

// asInPacemaker asks for what Pacemaker 3.0.0, which is older than that option, does without being asked: it needs no quorum to
// fence a remote node, unless that is offline.
func asInPacemaker(s story) story {
	options, st := s.root.Path("configuration", "crm_config"), status.Unpack(s.root, s.now)
	if options != nil && st.HaveRemotes && !slices.ContainsFunc(st.Nodes, func(n status.Node) bool { return n.Kind == status.Remote && n.Unclean && !n.Online }) {
		s.root = replaced(s.root, options, withValue(options, "cluster_property_set", "fence-remote-without-quorum", "true"))
	}
	return s
}

// file holds the cluster that was compared last.
func (j *judge) file() string { return filepath.Join(j.scratch, "cib.xml") }

func (j *judge) compare(s story) (difference, error) {
	s = asInPacemaker(s)
	file := j.file()
	if err := os.WriteFile(file, s.document(), 0o600); err != nil {
		return difference{}, err
	}
	got, instead, err := j.ours.ask(file, s.now)
	if got == nil || err != nil {
		return difference{outcome: faulty, lines: []string{"none: " + instead}}, err
	}
	r := scheduler.Schedule(s.root, s.now, scheduler.Options{})
	if objections := audit.Faults(r.Status, r.Graph); len(objections) > 0 {
		return difference{outcome: faulty, lines: []string{"unsafe: " + objections[0].Text}}, nil
	}
	want, _, err := j.reference.ask(file, s.now)
	if want == nil || err != nil {
		return difference{outcome: unanswered}, err
	}
	return differ(want, got, j.depth), nil
}

func differ(want, got *answer, depth view) difference {
	for v := range depth + 1 {
		if lines := append(surplus("- ", want[v], got[v]), surplus("+ ", got[v], want[v])...); len(lines) > 0 {
			return difference{outcome: different, view: v, lines: lines}
		}
	}
	return difference{}
}

// surplus are the lines that one list has more often than another.
func surplus(mark string, these, those []string) (out []string) {
	count := map[string]int{}
	for _, line := range those {
		count[line]++
	}
	for _, line := range slices.Sorted(slices.Values(these)) {
		if count[line]--; count[line] < 0 {
			out = append(out, mark+line)
		}
	}
	return out
}
