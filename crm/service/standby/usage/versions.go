package usage

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"systole/crm/readiness"
	"systole/crm/view/lists"
	"systole/resources/servers"
)

// This file compares the software that is installed on two nodes, which is what the next start would run.

// Skew is how the software of this node differs from that of another.
type Skew struct {
	// Packages, Binaries and Scripts describe the differences; "" where there are none.
	Packages, Binaries, Scripts string
	// Relation is that of this node's release to the other's. Why explains it, unless the releases are the same.
	Relation readiness.Relation
	Why      string
	// HasCaughtUp is true if it is shown that none of the server's own programs is older, different or missing here.
	HasCaughtUp bool
	// Lag names a package of the server that has an older release here, and both releases; "" if there is none.
	// NewerRuns is true if the other node is running its newer release.
	Lag       string
	NewerRuns bool

	changed map[string]time.Time // of the files on this node that were compared
}

// IsOutdated reports whether one of the files on this node has changed since the comparison, or a link leads elsewhere.
func (k Skew) IsOutdated() bool {
	for path, then := range k.changed {
		if !changeTime(path).Equal(then) {
			return true
		}
	}
	return false
}

// Skew compares this node's programs with theirs, which are those of the node named other.
func (s Server) Skew(ctx context.Context, other string, theirs []Program) (Skew, error) {
	own, hasSameCommand, err := s.counterparts(ctx, theirs)
	if err != nil {
		return Skew{}, err
	}
	c := comparison{Server: s, other: other, reasons: map[readiness.Relation]string{}}
	for i := range own {
		if !theirs[i].IsWrapper {
			c.compare(own[i], theirs[i])
		}
	}
	if why := s.whyNoEvidence(other, theirs); why != "" {
		c.note(readiness.UnknownRelease, why)
	} else if !hasSameCommand {
		c.note(readiness.UnknownRelease, fmt.Sprintf("%s and %s start it with different commands", s.Node, other))
	}
	skew := c.result()
	hasProcess := slices.ContainsFunc(theirs, func(p Program) bool { return p.IsProcess })
	skew.HasCaughtUp = !c.differs && hasSameCommand && len(theirs) > 0 && (hasProcess || s.Server.Title == "") &&
		!slices.ContainsFunc(theirs, func(p Program) bool { return p.Target == "" })
	skew.changed = s.changeTimes(own)
	return skew, nil
}

// changeTimes returns the [changeTime] of some programs, and of the unit's files.
func (s Server) changeTimes(programs []Program) map[string]time.Time {
	all := map[string]time.Time{}
	for _, path := range lists.Filter(s.unit.Settings, s.isPrerequisite) {
		all[path] = changeTime(path)
	}
	for _, p := range programs {
		switch {
		case !p.Changed.IsZero():
			all[p.Path] = p.Changed
		case s.isPrerequisite(p.Path) && (!p.IsDirectory || p.Target != p.Path):
			all[p.Path] = changeTime(p.Path)
		}
	}
	return all
}

// Installed returns what this machine would run in the place of some programs, which the server has run here or elsewhere.
func (s Server) Installed(ctx context.Context, seen []Program) ([]Program, error) {
	own, _, err := s.counterparts(ctx, seen)
	for i := range own {
		own[i].Use = seen[i].Use
		own[i].IsLoaded = false
	}
	return own, err
}

// counterparts returns what this machine would run in the place of each of another machine's programs.
func (s Server) counterparts(ctx context.Context, theirs []Program) (own []Program, hasSameCommand bool, err error) {
	if readiness.IsSite(s.Agent) {
		installed := s.sitePrograms()
		for _, p := range theirs {
			match := Program{Path: p.Path}
			if i := slices.IndexFunc(installed, func(q Program) bool { return q.Path == p.Path }); i >= 0 {
				match = installed[i]
			}
			own = append(own, match)
		}
		return own, true, nil
	}
	var paths []string
	for _, p := range theirs {
		paths = append(paths, p.Path)
	}
	commands, _ := s.commands()
	hasSameCommand = len(commands) == len(lists.Filter(theirs, func(p Program) bool { return p.IsCommand }))
	if hasSameCommand { // the unit may name another path here
		copy(paths, commands)
	}
	own, err = s.identify(ctx, paths)
	return own, hasSameCommand, err
}

// whyNoEvidence returns why a list of programs does not show which release a server has; "" if it does.
func (s Server) whyNoEvidence(node string, all []Program) string {
	has := func(is func(Program) bool) bool { return slices.ContainsFunc(all, is) }
	hasOwnRoot := s.unit.File != "" && s.unit.Main == nil
	switch {
	case has(func(p Program) bool { return p.Target == "" }):
		return node + " has an older release of Systole, which does not report enough"
	case has(Program.runsContainers), hasOwnRoot && s.Server.KernelPort == 0:
		return "it runs in a container or an image, which is not compared"
	case len(all) == 0, !has(func(p Program) bool { return p.IsProcess }) && s.Server.KernelPort == 0:
		return "its running program was not found on " + node
	case has(Program.isInterpreter) && !has(Program.isOwnCode):
		return "only its interpreter is known, and not its own code"
	}
	return ""
}

// comparison collects the differences between the programs of two nodes.
type comparison struct {
	Server
	other                       string
	packages, binaries, scripts []string
	reasons                     map[readiness.Relation]string // the first of each kind
	differs                     bool                          // a program of the server is older, different or missing here
	lag                         string
	newerRuns                   bool
}

func (c *comparison) note(r readiness.Relation, why string) { c.reasons[r] = cmp.Or(c.reasons[r], why) }

func (c *comparison) compare(own, theirs Program) {
	switch {
	case !own.isIdentified() && c.isMissing(own.Path):
		c.differs = true
		c.note(readiness.UnknownRelease, c.Node+" has no "+own.Path)
	case own.IsDirectory && theirs.IsDirectory:
		c.compareModules(own, theirs)
		if own.Target != theirs.Target {
			c.note(readiness.UnknownRelease, fmt.Sprintf("%s uses %s, but %s uses %s", c.Node, own.Target, c.other, theirs.Target))
		}
	case own.Package != "" && theirs.Package != "":
		c.comparePackages(own, theirs)
	case own.Checksum == "" || theirs.Checksum == "":
		c.note(readiness.UnknownRelease, own.Path+" cannot be compared")
	case own.Checksum == theirs.Checksum:
		if own.Target != theirs.Target { // the rest of the release may differ
			c.note(readiness.UnknownRelease, fmt.Sprintf("%s runs %s, but %s runs %s", c.Node, own.Target, c.other, theirs.Target))
		}
	case own.Architecture != theirs.Architecture:
		c.note(readiness.UnknownRelease, own.Path+" cannot be compared between two architectures")
	default:
		clause := own.Path + " is not the same program"
		if theirs.IsCommand && !theirs.IsProcess && c.readText(own.Path) != nil {
			c.scripts = append(c.scripts, clause)
		} else {
			c.binaries = append(c.binaries, clause)
		}
		c.differs = c.differs || own.isOwnCode()
		relation := readiness.UnknownRelease
		if own.isOwnCode() && own.Changed.After(theirs.Changed) {
			relation = readiness.ChangedRelease
		}
		c.note(relation, fmt.Sprintf("%s on %s as on %s", clause, c.Node, c.other))
	}
}

func (c *comparison) comparePackages(own, theirs Program) {
	if c.significantVersion(own) == c.significantVersion(theirs) {
		return
	}
	clause := fmt.Sprintf("%s has %s %s, but %s has %s", c.Node, own.Package, upstream(own.Version), c.other, upstream(theirs.Version))
	if !slices.Contains(c.packages, clause) {
		c.packages = append(c.packages, clause)
	}
	isOtherRelease := own.isOwnCode() && c.release(own) != c.release(theirs)
	switch {
	case isOlder(own.Version, theirs.Version):
		c.note(readiness.OlderRelease, clause)
		if isOtherRelease && !c.newerRuns {
			c.lag = fmt.Sprintf("%s has %s %s, but %s has %s", c.Node, own.Package, c.release(own), c.other, c.release(theirs))
			c.differs, c.newerRuns = true, theirs.IsLoaded
		}
	case isOtherRelease:
		c.note(readiness.NewerRelease, clause)
	default: // an interpreter, or what may be a security update
		c.note(readiness.UnknownRelease, clause)
	}
}

func (c *comparison) result() Skew {
	skew := Skew{
		Packages: joinFirst(c.packages, "; "), Binaries: joinFirst(c.binaries, "; "), Scripts: joinFirst(c.scripts, "; "),
		Relation: readiness.SameRelease, Lag: c.lag, NewerRuns: c.newerRuns,
	}
	for _, r := range []readiness.Relation{
		readiness.OlderRelease, readiness.UnknownRelease, readiness.ChangedRelease, readiness.NewerRelease,
	} {
		if why := c.reasons[r]; why != "" { // a later kind outweighs the earlier ones
			skew.Relation, skew.Why = r, why
		}
	}
	return skew
}

// isOlder compares the upstream parts of two package versions.
func isOlder(version, than string) bool {
	numbers := func(version string) (all []int) {
		for part := range strings.SplitSeq(upstream(version), ".") {
			n, _ := strconv.Atoi(part)
			all = append(all, n)
		}
		return all
	}
	return slices.Compare(numbers(version), numbers(than)) < 0
}

// upstream returns the upstream part of a package version: 10.11.6 for 1:10.11.6-0+deb12u1.
func upstream(version string) string {
	version = version[strings.Index(version, ":")+1:]
	return strings.TrimSuffix(version, strings.TrimLeft(version, "0123456789."))
}

// significantVersion returns the part of a version that must be alike. For the package of an unknown unit it is the whole
// upstream version.
func (s Server) significantVersion(p Program) string {
	if p.Path == s.unit.File {
		return upstream(p.Version)
	}
	return s.release(p)
}

// release returns the part of a version that a security update leaves alone, usually major.minor. Such updates reach two
// machines hours apart, and must not raise an alarm.
func (s Server) release(p Program) string {
	numbers := strings.Split(upstream(p.Version), ".")
	if len(numbers) == 2 && s.Server.Kind == servers.Database { // 15.4 is an update of PostgreSQL 15
		return numbers[0]
	}
	return strings.Join(numbers[:min(2, len(numbers))], ".")
}
