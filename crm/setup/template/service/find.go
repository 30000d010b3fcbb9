package service

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"systole/crm/service/inspect"
	"systole/crm/setup/template"
	"systole/crm/setup/template/form"
)

// This file detects a service's variables on the machine that runs it now: its real units, data and port.

func (v *Values) Questions(c template.Cluster) inspect.Questions {
	q := inspect.Questions{Services: v.Units, Dirs: v.Mounted(), Units: v.Taken()}
	for _, dir := range slices.Sorted(maps.Keys(c.Mounts)) {
		if c.Mounts[dir] == v.DirID(dir) && !overlapsAny(dir, q.Dirs) { // it is to be copied back
			q.Dirs = append(q.Dirs, dir)
		}
	}
	q.Files = append(usualDirs(v.Units), v.activeMarker(), v.fstabMark())
	q.Files = append(q.Files, v.copyFiles(c)...)
	q.Jobs = v.jobsQuestion()
	if v.renews() {
		q.Files = append(q.Files, v.RenewalHook())
	}
	if v.Units != nil {
		q.Writes = &inspect.WritesQuestion{Except: v.Except, Source: v.dataSource(c).Node}
	}
	return q
}

// dataSource returns the machine that has the data: the active one, or else from=, or else the first.
func (v *Values) dataSource(c template.Cluster) inspect.Machine {
	if i := slices.IndexFunc(c.Machines, v.IsActive); i >= 0 {
		return c.Machines[i]
	}
	if c.IsMember(v.From) {
		return c.Machine(v.From)
	}
	return c.Machine(v.Nodes.First)
}

// servicesOn expands units= to the units that really run, such as postgresql@15-main for postgresql. A unit that the
// machine lacks is kept as it is, so that the plan refuses it.
func (v *Values) servicesOn(m inspect.Machine) (all []inspect.Service) {
	for _, unit := range v.Units {
		real, found := m.Services[unit]
		if !found {
			real = []inspect.Service{{Name: unit}}
		}
		for _, s := range real {
			if !slices.ContainsFunc(all, func(earlier inspect.Service) bool { return earlier.Name == s.Name }) {
				all = append(all, s)
			}
		}
	}
	return all
}

// finder has the Find functions of the variables.
type finder struct {
	*Values
	c template.Cluster
}

// noUnits detects units=none for a site that has NFS exports.
func (f finder) noUnits() string {
	if f.Exports != nil {
		return "none"
	}
	return ""
}

// source detects the variable from, with [likelySource].
func (f finder) source() string {
	here, peer := f.c.Machine(f.Nodes.First), f.c.Machine(f.Nodes.Second)
	if peer.Node == f.c.Here {
		here, peer = peer, here
	}
	return likelySource(here, peer, f.Mounted())
}

// likelySource returns the machine whose copy of dirs should become the service's data. That is normally here. It is the peer if
// here has no files, and the peer has files or at least more of the directories. It returns "" if the peer may have more data
// than here, because the administrator must then choose.
func likelySource(here, peer inspect.Machine, dirs []string) string {
	const noise = 256 // a difference in bytes that is ignored, such as a PID file
	ours, theirs := dataOn(here, dirs), dataOn(peer, dirs)
	switch {
	case ours.Files == 0 && (theirs.Files > 0 || countOn(here, dirs) < countOn(peer, dirs)):
		return peer.Node
	case theirs.Partial || theirs.Bytes > ours.Bytes+noise:
		return ""
	}
	return here.Node
}

// dataOn adds up the files and bytes in some directories of a machine.
func dataOn(m inspect.Machine, dirs []string) (sum inspect.Dir) {
	for _, dir := range dirs {
		sum.Files += m.Dirs[dir].Files
		sum.Bytes += m.Dirs[dir].Bytes
		sum.BusyBytes += m.Dirs[dir].BusyBytes
		sum.SurveyTime += m.Dirs[dir].SurveyTime
		sum.Partial = sum.Partial || m.Dirs[dir].Partial
	}
	return sum
}

// countOn is how many of some directories exist.
func countOn(m inspect.Machine, dirs []string) (n int) {
	for _, dir := range dirs {
		if _, exists := m.Dirs[dir]; exists {
			n++
		}
	}
	return n
}

func formatSize(d inspect.Dir) string {
	size := fmt.Sprintf("%d KiB", (d.Bytes+1023)>>10)
	if d.Bytes >= 1<<20 {
		size = fmt.Sprintf("%.1f MiB", float64(d.Bytes)/(1<<20))
	}
	switch {
	case d.Partial:
		return "more than " + size
	case d.Files == 0:
		return "no files"
	}
	return size
}

func (f finder) members() string {
	var all []Member
	for _, s := range f.servicesOn(f.dataSource(f.c)) {
		all = append(all, Member{s.Name, s.Umbrella})
	}
	return memberList.Format(all)
}

// listens returns the addresses at which the last unit listens now.
func (f finder) listens() []netip.AddrPort {
	all := f.servicesOn(f.dataSource(f.c))
	if all == nil {
		return nil
	}
	return all[len(all)-1].Listens
}

// usualPort returns the port that the check implies, unless the unit is known to listen only on other ports.
func (f finder) usualPort(answers form.Answers) string {
	usual, listens := template.UsualPort(answers), f.listens()
	isUsual := func(at netip.AddrPort) bool { return fmt.Sprint(at.Port()) == usual }
	if f.Units == nil || listens != nil && !slices.ContainsFunc(listens, isUsual) {
		return ""
	}
	return usual
}

func (f finder) port() string {
	if f.Units == nil {
		return fmt.Sprint(nfsPort)
	}
	if listens := f.listens(); listens != nil {
		return fmt.Sprint(clientPort(listens))
	}
	return ""
}

// check chooses alive for a new DNS server, and none for a proxy's port of unknown protocol. It detects nothing for a loaded
// service, whose answers must not change.
func (f finder) check() string {
	switch unit := f.CheckedUnit(); {
	case unit == "", f.c.Has(f.Names().Group()):
		return ""
	case template.IsDNSServer(unit) && f.Port == template.DNSPort:
		return string(template.AliveCheck)
	default:
		return string(f.c.CheckOfUnknownPort(unit, f.Port))
	}
}
