// Package usage finds out what a server uses on its active node (files, certificates, programs), and what a standby lacks.
//
// It works from the server's unit, processes, packages and configuration files, whatever the product is. It only reads,
// and leaves it to a child process to open a file that is on the cluster's storage.
// crm/service/standby calls it. See crm/readiness/DESIGN.md.
package usage

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"systole/agents/support/footprint"
	"systole/agents/systemd"
	"systole/crm/readiness"
	"systole/crm/service/standby/samefiles"
	"systole/crm/view/lists"
)

// Usage is what a server uses on one machine.
type Usage struct {
	// Paths are the existing files and directories that its unit or its configuration names.
	Paths []string
	// Moved are those Paths that a configuration on shared storage names, which a standby cannot read.
	Moved []string `json:",omitempty"`
	// Flags are the existing files whose presence Apache's configuration tests, as for a maintenance page, or the servers that are
	// disabled in HAProxy.
	Flags []string `json:",omitempty"`
	// Mounts are those Paths that are mount points and are not empty.
	Mounts   []string
	Programs []Program
	// Access has the permissions of the directories among the paths. Groups has the groups of the server's users.
	Access map[string]Access
	Groups map[string][]string
	// Accounts is a checksum of the users and passwords that the server keeps in a database of its own.
	Accounts string
	// Edited is when the server's configuration last changed. Loaded is the last time that the server may have read it.
	Edited, Loaded time.Time
}

// Machine describes the local machine. Fill it in, and call [Machine.Open] for each workload.
type Machine struct {
	Systemd systemd.Config
	Cache   *Cache
	// MountPoints are where the cluster mounts file systems. Except has the patterns of the files that may differ between nodes.
	MountPoints, Except []string
}

// In returns a Machine with the mount points and the same-files exceptions of cluster c.
func In(c *readiness.Cluster, cache *Cache) Machine {
	m := Machine{Cache: cache, Except: c.Exceptions()}
	dirs := c.MountPoints()
	for _, dir := range dirs {
		m.MountPoints = append(m.MountPoints, dir)
		if parent, outside := samefiles.ResolveOutside(filepath.Dir(dir), dirs); outside { // also add the path with links resolved
			m.MountPoints = append(m.MountPoints, filepath.Join(parent, filepath.Base(dir)))
		}
	}
	return m
}

// Shared reports whether a path leads into a file system that the cluster mounts.
func (m Machine) Shared(path string) bool {
	_, local := samefiles.ResolveOutside(path, m.MountPoints)
	return !local
}

// volatile are the directories that are filled while a machine or a service runs.
var volatile = []string{"/run", "/var/run", "/var/lock", "/tmp", "/var/tmp", "/var/cache", "/proc", "/sys", "/dev", "/snap", "/etc/systemd/system.control"}

// Server is a workload on this machine, from [Machine.Open]. Call [Server.Usage] on the active node, and pass the result to
// [Server.Lacks] and [Server.Skew] on the standby. It never changes the machine.
type Server struct {
	Machine
	readiness.Workload
	unit systemd.Definition // zero for another agent
}

// Open reads the unit of a workload, if it has one.
func (m Machine) Open(ctx context.Context, w readiness.Workload) (s Server, err error) {
	s = Server{Machine: m, Workload: w}
	if readiness.IsUnit(w.Agent) {
		s.unit, err = m.Systemd.Define(systemd.WithShared(ctx, m.Shared), w.Agent.Type)
	}
	if errors.Is(err, systemd.ErrNoSystemd) {
		return s, nil
	}
	return s, err
}

// isPrerequisite reports whether a path has to exist before the server starts, so that a standby must have it too. That is false
// for paths that the start creates, that may differ between nodes, or that are on temporary or shared storage.
func (s Server) isPrerequisite(path string) bool {
	switch {
	case !filepath.IsAbs(path), readiness.Within(path, s.unit.Made...), readiness.Covers(s.Except, path):
		return false
	case strings.Contains(path, "/.well-known"): // an ACME client makes it when it needs it
		return false
	case s.ForeignStorage && !readiness.Within(path, "/etc", "/usr"): // a third-party agent may mount this path
		return false
	}
	_, lasting := samefiles.ResolveOutside(path, volatile, s.MountPoints)
	return lasting
}

// statPrerequisite is os.Stat. It returns nil if the path is absent, or if isPrerequisite is false for it.
func (s Server) statPrerequisite(path string) fs.FileInfo {
	if !s.isPrerequisite(path) {
		return nil
	}
	info, _ := os.Stat(path)
	return info
}

func (s Server) isMissing(path string) bool {
	if !s.isPrerequisite(path) {
		return false
	}
	_, err := os.Stat(path)
	return errors.Is(err, fs.ErrNotExist)
}

// isOutput reports whether a file is likely to be written by the server.
func isOutput(path string) bool {
	inVar := readiness.Within(path, "/var") && !readiness.Within(path, "/var/www")
	amongLogs := slices.Contains([]string{"log", "logs"}, filepath.Base(filepath.Dir(path))) || strings.HasSuffix(path, "_log")
	return inVar || amongLogs || slices.Contains([]string{".log", ".out", ".err", ".pid", ".lock", ".state", ".db", ".sqlite", ".sqlite3"}, filepath.Ext(path))
}

// Usage collects what a server that runs here uses.
func (s Server) Usage(ctx context.Context) (u Usage, err error) {
	c, err := s.configuration(ctx)
	if err != nil {
		return u, err
	}
	code := s.runningCode()
	u = Usage{Accounts: s.accountsChecksum(ctx), Edited: c.edited, Loaded: later(s.unit.Changed, code.Newest)}
	for _, path := range c.paths {
		switch info := s.statPrerequisite(path); {
		case info == nil: // absent, or not needed for a start
		case info.IsDir(), info.Mode().IsRegular() && !isOutput(path):
			u.Paths = append(u.Paths, path)
		default: // the server creates this file or socket, so only its directory must exist
			u.Paths = append(u.Paths, filepath.Dir(path))
		}
	}
	u.Paths = lists.SortedSet(u.Paths)
	u.Moved = lists.Filter(u.Paths, func(path string) bool { return namesPath(c.moved, path) })
	u.Flags = s.flags(ctx)
	u.Groups = memberships(code.Users)
	u.Access = map[string]Access{}
	for _, path := range u.Paths {
		if info := s.statPrerequisite(path); info != nil && info.IsDir() {
			u.Access[path] = accessTo(info)
			if isMountPoint(path) && !isEmpty(path) {
				u.Mounts = append(u.Mounts, path)
			}
		}
	}
	u.Programs, err = s.programs(ctx, code)
	return u, err
}

// namesPath reports whether a path is among those of a configuration, or is the directory of one.
func namesPath(named []string, path string) bool {
	return slices.ContainsFunc(named, func(one string) bool { return one == path || filepath.Dir(one) == path })
}

// runningCode returns the programs and users of the server's running processes.
func (s Server) runningCode() footprint.Code {
	agent := s.Agent
	if s.unit.Unit != "" { // the resource may name an alias
		agent.Type = s.unit.Unit
	}
	return footprint.CodeOf(s.Resource, agent)
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
