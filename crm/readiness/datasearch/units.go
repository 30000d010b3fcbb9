package datasearch

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"systole/agents/footprint"
	"systole/agents/systemd"
	"systole/crm/readiness"
	"systole/crm/readiness/leftbehind"
	"systole/crm/readiness/samefiles"
	"systole/crm/view/lists"
)

// This file collects facts about systemd units from systemd, their processes and their configuration. A neighbour is a running
// unit of another service; its facts serve to rule out files that the neighbour has written.

const (
	// How many processes to inspect for a searched unit, and for a neighbour. A server's workers are much alike.
	ownProcesses, neighbourProcesses = 64, 3
	// settleTime is how long a unit may run as root alone before it starts the workers that have its own account.
	settleTime = 10 * time.Second
	// journalTimeout bounds all journal queries of one search together, because a large journal is slow.
	journalTimeout = 3 * time.Second
	// clockTick is how far the time of a file may lag behind systemd's clock.
	clockTick = 10 * time.Millisecond
)

var (
	stateParents = []string{"/var/lib", "/var/spool"}
	placeParents = []string{"/opt", "/srv", "/var", "/var/opt", "/var/local", "/usr/local"}
)

// targets gathers the facts about the units of each requested service, and about the other units that run here.
func (m *machine) targets(ctx context.Context) (all []*target, _ error) {
	processes := footprint.UnitProcesses()
	var running []leftbehind.Unit
	for name, pids := range processes {
		isLogin := strings.HasPrefix(name, "session-") || strings.HasPrefix(name, "user@")
		if !isLogin && name != "init.scope" {
			running = append(running, m.describeNeighbour(name, pids))
		}
	}
	journal, cancel := context.WithTimeout(ctx, journalTimeout)
	defer cancel()
	declared := m.declaredState()
	for _, v := range m.Services {
		definitions, err := defineUnits(ctx, v.Units)
		if err != nil {
			return nil, err
		}
		neighbours := slices.DeleteFunc(slices.Clone(running), func(u leftbehind.Unit) bool {
			return slices.ContainsFunc(definitions, func(d systemd.Definition) bool { return d.Unit == u.Name })
		})
		s := &target{Service: v}
		for i, d := range definitions {
			w := leftbehind.Writer{Neighbours: neighbours, Account: m.accounts.of}
			w.Declared = slices.DeleteFunc(slices.Clone(declared), func(dir string) bool {
				return slices.Contains(m.stateDirectories(d), dir)
			})
			w.Unit = m.describeUnit(v, d, footprint.ActivityOf(processes[d.Unit], ownProcesses))
			w.Name = v.Units[i]
			w.Serves = slices.DeleteFunc(w.Serves, w.NeighbourUses)
			w.Earlier = systemd.RunsSince(journal, d.Unit)
			s.writers = append(s.writers, w)
			s.report.Config = lists.SortedSet(append(s.report.Config, m.configDirs(m.namesOf(d.Unit, w.Unit))...))
			for _, dir := range m.stateDirectories(d) {
				s.declared = append(s.declared, leftbehind.Trace{Unit: w.Name, Node: m.Node, Dir: dir, File: dir})
			}
		}
		all = append(all, s)
	}
	return all, nil
}

// defineUnits reads the definitions of units from systemd. It returns none on a machine without systemd.
func defineUnits(ctx context.Context, units []string) (all []systemd.Definition, _ error) {
	for _, unit := range units {
		d, err := systemd.Config{}.Define(ctx, unit)
		if errors.Is(err, systemd.ErrNoSystemd) {
			return nil, nil
		}
		if err != nil {
			return nil, err
		}
		all = append(all, d)
	}
	return all, nil
}

// describeNeighbour describes a running unit from its processes alone, which is enough to rule out its files.
func (m *machine) describeNeighbour(name string, pids []int) leftbehind.Unit {
	activity := footprint.ActivityOf(pids, neighbourProcesses)
	paths := append(mentionsOf(activity).Paths, leftbehind.PathsNamedAfter(name, slices.Concat(stateParents, placeParents)...)...)
	for _, file := range activity.Writing {
		paths = append(paths, filepath.Dir(file))
	}
	return leftbehind.Unit{Name: name, RunsAs: usersOf(activity), Open: activity.Writing, Places: m.places(paths)}
}

// describeUnit describes a unit of service v: its accounts, its open files, and the places that its configuration names.
func (m *machine) describeUnit(v Service, d systemd.Definition, activity footprint.Activity) leftbehind.Unit {
	u := leftbehind.Unit{RunsAs: usersOf(activity), Open: activity.Writing}
	if id, known := m.accounts.lookUp(cmp.Or(d.User, "0")); known && u.RunsAs == nil {
		u.RunsAs = []leftbehind.UID{id}
	}
	if !d.Started.IsZero() {
		u.Started = d.Started.Add(-clockTick)
	}
	names := m.namesOf(d.Unit, u)
	mentions := mentionsOf(activity)
	mentions.Add(d.Commands)
	m.readConfiguration(&mentions, v, slices.Concat(mentions.Paths, d.Settings), names)
	settled := activity.Users != nil && time.Since(d.Started) > settleTime
	if !settled && u.Privileged() { // it may yet start workers under the account that has its name
		u.RunsAs = lists.SortedSet(append(u.RunsAs, m.accounts.namedAfter(d.Unit)...))
	}
	var state []string
	for _, name := range names {
		state = append(state, leftbehind.PathsNamedAfter(name, stateParents...)...)
		mentions.Add(leftbehind.PathsNamedAfter(name, placeParents...))
	}
	u.State = m.places(state)
	u.Places = m.places(slices.Concat(mentions.Paths, d.Places))
	u.HomePlaces = lists.SortedSet(mentions.HomePaths)
	if u.Privileged() {
		u.Serves = m.servedAccounts(v, mentions.Accounts)
		u.LogsIn = m.hasPAMFile(d.Unit)
	}
	return u
}

// namesOf returns the names that the unit's directories may have: the unit's own, and those of the system accounts it runs as.
func (m *machine) namesOf(unit string, u leftbehind.Unit) []string {
	names := []string{unit}
	for _, id := range u.RunsAs {
		if u.Uses(id) && m.accounts.of(id).Role == leftbehind.Daemon {
			names = append(names, m.accounts.entries[id].name)
		}
	}
	return names
}

func usersOf(activity footprint.Activity) (ids []leftbehind.UID) {
	for _, id := range activity.Users {
		ids = append(ids, leftbehind.UID(id))
	}
	return ids
}

func mentionsOf(activity footprint.Activity) (mentions leftbehind.Mentions) {
	mentions.Add(activity.Dirs)
	for _, command := range activity.Commands {
		mentions.Add(samefiles.Words([]byte(command)))
	}
	return mentions
}

// stateDirectories are those of StateDirectory=, whether or not they exist yet.
func (m *machine) stateDirectories(d systemd.Definition) (dirs []string) {
	for _, dir := range d.State {
		if real, isLocal := m.resolve(dir); isLocal {
			dirs = append(dirs, real)
		}
	}
	return dirs
}

// places resolves paths, and keeps those that exist on a local disk, may hold data, and are not shared by all programs.
func (m *machine) places(paths []string) (places []string) {
	for _, name := range lists.SortedSet(paths) {
		real, isLocal := m.resolve(name)
		if !isLocal || leftbehind.IsCommon(real) || !leftbehind.MayHoldData(real) {
			continue
		}
		if f, exists := m.stat(real); exists && !m.accounts.isAdministratorsHome(f) {
			places = append(places, real)
		}
	}
	return lists.SortedSet(places)
}

// servedAccounts returns the accounts that a server may act for: the named ones, and human users who own files in v.Listed.
func (m *machine) servedAccounts(v Service, named []string) (ids []leftbehind.UID) {
	const maxSampled = 2000
	for _, name := range named {
		if id, known := m.accounts.lookUp(name); known {
			ids = append(ids, id)
		}
	}
	for _, top := range v.Listed {
		if readiness.Within(top, "/etc") {
			continue
		}
		for _, name := range m.pathsIn(top, maxSampled) {
			if f, _ := m.stat(name); m.accounts.of(f.Owner).Role == leftbehind.Person {
				ids = append(ids, f.Owner)
			}
		}
	}
	return lists.SortedSet(ids)
}
