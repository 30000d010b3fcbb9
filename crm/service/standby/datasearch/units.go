package datasearch

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"systole/agents/support/footprint"
	"systole/agents/systemd"
	"systole/crm/readiness"
	"systole/crm/readiness/leftbehind"
	"systole/crm/service/standby/samefiles"
	"systole/crm/view/lists"
	"systole/resources/servers"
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
	stateParents   = []string{"/var/lib", "/var/spool"}
	installParents = []string{"/opt", "/srv", "/var", "/var/opt", "/var/local", "/usr/local"}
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
			return slices.ContainsFunc(definitions, func(def systemd.Definition) bool { return def.Unit == u.Name })
		})
		svc := &target{Service: v}
		for i, def := range definitions {
			w := leftbehind.Writer{Neighbours: neighbours, Account: m.accounts.of}
			w.AllStateDirs = slices.DeleteFunc(slices.Clone(declared), func(dir string) bool {
				return slices.Contains(m.stateDirectories(def), dir)
			})
			w.Unit = m.describeUnit(v, def, footprint.ActivityOf(processes[def.Unit], ownProcesses))
			w.Name = v.Units[i]
			w.ServedUsers = slices.DeleteFunc(w.ServedUsers, w.NeighbourUses)
			w.RecentRunsStart = systemd.RunsSince(journal, def.Unit)
			svc.writers = append(svc.writers, w)
			if known, _ := servers.Lookup(def.Unit); known.Config == nil { // otherwise its files are compared, and need not move
				svc.report.Config = lists.SortedSet(append(svc.report.Config, m.configDirs(m.namesOf(def.Unit, w.Unit))...))
			}
			for _, dir := range m.stateDirectories(def) {
				svc.declared = append(svc.declared, leftbehind.Trace{Unit: w.Name, Node: m.Node, Dir: dir, File: dir})
			}
		}
		all = append(all, svc)
	}
	return all, nil
}

// defineUnits reads the definitions of units from systemd. It returns none on a machine without systemd.
func defineUnits(ctx context.Context, units []string) (all []systemd.Definition, _ error) {
	for _, unit := range units {
		def, err := systemd.Config{}.Define(ctx, unit)
		if errors.Is(err, systemd.ErrNoSystemd) {
			return nil, nil
		}
		if err != nil {
			return nil, err
		}
		all = append(all, def)
	}
	return all, nil
}

// describeNeighbour describes a running unit from its processes alone, which is enough to rule out its files.
func (m *machine) describeNeighbour(name string, pids []int) leftbehind.Unit {
	activity := footprint.ActivityOf(pids, neighbourProcesses)
	paths := append(mentionsOf(activity).Paths, leftbehind.PathsNamedAfter(name, slices.Concat(stateParents, installParents)...)...)
	for _, file := range activity.Writing {
		paths = append(paths, filepath.Dir(file))
	}
	return leftbehind.Unit{Name: name, RunsAs: usersOf(activity), OpenFiles: activity.Writing, NamedPaths: m.dataPaths(paths)}
}

// describeUnit describes a unit of service v: its accounts, its open files, and the paths that its configuration names.
func (m *machine) describeUnit(v Service, def systemd.Definition, activity footprint.Activity) leftbehind.Unit {
	u := leftbehind.Unit{RunsAs: usersOf(activity), OpenFiles: activity.Writing}
	if id, known := m.accounts.lookUp(cmp.Or(def.User, "0")); known && u.RunsAs == nil {
		u.RunsAs = []leftbehind.UID{id}
	}
	if !def.Started.IsZero() {
		u.Started = def.Started.Add(-clockTick)
	}
	names := m.namesOf(def.Unit, u)
	mentions := mentionsOf(activity)
	mentions.Add(def.Commands)
	m.readConfiguration(&mentions, v, slices.Concat(mentions.Paths, def.Settings), names)
	settled := activity.Users != nil && time.Since(def.Started) > settleTime
	if !settled && u.Privileged() { // it may yet start workers under the account that has its name
		u.RunsAs = lists.SortedSet(append(u.RunsAs, m.accounts.namedAfter(def.Unit)...))
	}
	var state []string
	for _, name := range names {
		state = append(state, leftbehind.PathsNamedAfter(name, stateParents...)...)
		mentions.Add(leftbehind.PathsNamedAfter(name, installParents...))
	}
	u.StateDirs = m.dataPaths(state)
	u.NamedPaths = m.dataPaths(slices.Concat(mentions.Paths, def.Places))
	u.HomePaths = lists.SortedSet(mentions.HomePaths)
	if u.Privileged() {
		u.ServedUsers = m.servedAccounts(v, mentions.Accounts)
		u.HasPAMFile = m.hasPAMFile(def.Unit)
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
func (m *machine) stateDirectories(def systemd.Definition) (dirs []string) {
	for _, dir := range def.State {
		if real, isLocal := m.resolve(dir); isLocal {
			dirs = append(dirs, real)
		}
	}
	return dirs
}

// dataPaths resolves paths, and keeps those that exist on a local disk, may hold data, and are not shared by all programs.
func (m *machine) dataPaths(paths []string) (places []string) {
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
