package footprint

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/internal/proc"
	"systole/resources"
)

// Code describes the programs that a resource's processes run.
type Code struct {
	// Programs are their executables. Modules are the plug-ins from /usr/lib that the main processes have loaded.
	Programs, Modules []string
	// Users are the UIDs of the main processes.
	Users []uint32
	// Oldest and Newest are the start times of the resource's first and last process.
	Oldest, Newest time.Time
}

// CodeOf returns the code that a resource runs now. It reads only /proc.
func CodeOf(resource string, agent resources.AgentID) (c Code) {
	all := processesOf(resource, agent)
	for _, p := range all {
		if program, err := os.Readlink(fmt.Sprintf("/proc/%d/exe", p.PID)); err == nil {
			c.Programs = append(c.Programs, strings.TrimSuffix(program, " (deleted)"))
		}
		isMain := !slices.ContainsFunc(all, func(parent proc.Process) bool { return parent.PID == p.Parent })
		if isMain {
			c.Modules = append(c.Modules, modulesOf(p.PID)...)
			var st unix.Stat_t
			if unix.Stat(fmt.Sprint("/proc/", p.PID), &st) == nil {
				c.Users = append(c.Users, st.Uid)
			}
		}
		birth, alive := proc.BirthOf(p.PID)
		began := time.Now().Add(-birth.Age())
		if alive && began.After(c.Newest) {
			c.Newest = began
		}
		if alive && (c.Oldest.IsZero() || began.Before(c.Oldest)) {
			c.Oldest = began
		}
	}
	c.Programs = slices.Compact(slices.Sorted(slices.Values(c.Programs)))
	c.Modules = slices.Compact(slices.Sorted(slices.Values(c.Modules)))
	return c
}

// origins caches each process's Origin. It may be stale for a sleeping process that was moved to another control group.
var origins proc.Memo[Origin]

// processesOf returns a resource's processes. It scans all of /proc only if the resource's unit or scope has none.
func processesOf(resource string, agent resources.AgentID) []proc.Process {
	units, _ := proc.Systemd()
	members := units.MembersOfAny(func(unit string) bool {
		return Origin{unit: unit}.Is(resource, agent) || strings.HasPrefix(unit, "systole-"+resource)
	})
	members = slices.DeleteFunc(members, func(pid int) bool { return !OriginOf(pid).Is(resource, agent) })
	if len(members) > 0 {
		return proc.Living(members)
	}
	return proc.Select(func(pid int) bool {
		origin, _ := origins.Of(pid, func() (Origin, bool) { return OriginOf(pid), true })
		return origin.Is(resource, agent)
	})
}

// modulesOf returns the plug-ins that a process has loaded from /usr/lib, without ordinary libraries and their plug-ins.
func modulesOf(pid int) (files []string) {
	mapped, _ := os.ReadFile(fmt.Sprintf("/proc/%d/maps", pid))
	for word := range strings.FieldsSeq(string(mapped)) {
		isLibrary := strings.Contains(word, "-linux-gnu") || filepath.Dir(filepath.Dir(word)) == "/usr"
		if strings.HasPrefix(word, "/usr/lib") && strings.HasSuffix(word, ".so") && !isLibrary {
			files = append(files, word)
		}
	}
	return files
}
