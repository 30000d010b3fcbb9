package proc

import (
	"fmt"
	"os"
	"strings"
)

// Units maps processes to their systemd units, by their control groups (cgroups(7)). The zero value knows no unit.
type Units struct {
	hierarchy string // systemd's hierarchy in /proc/PID/cgroup: "" for cgroup v2, "name=systemd" for v1
	root      string // the cgroup path below which the units are; not "/" in a container that sees the host's paths
}

// Systemd returns the units of the running systemd; false if process 1 is not systemd, or /proc is of another pid namespace.
func Systemd() (Units, bool) {
	if _, err := os.Stat("/run/systemd/system"); err != nil { // sd_booted(3)
		return Units{}, false
	}
	if !samePIDs() {
		return Units{}, false
	}
	groups, _ := os.ReadFile("/proc/1/cgroup")
	return parseUnits(string(groups))
}

// parseUnits reads the control groups of process 1, which systemd keeps in init.scope.
func parseUnits(groups string) (Units, bool) {
	for _, hierarchy := range []string{"", "name=systemd"} {
		if root, ok := strings.CutSuffix(groupIn(groups, hierarchy), "/init.scope"); ok {
			return Units{hierarchy, root + "/"}, true
		}
	}
	return Units{}, false
}

// groupIn returns the path of a hierarchy in the text of /proc/PID/cgroup.
func groupIn(groups, hierarchy string) string {
	for line := range strings.Lines(groups) {
		if f := strings.SplitN(strings.TrimSuffix(line, "\n"), ":", 3); len(f) == 3 && f[1] == hierarchy {
			return f[2]
		}
	}
	return ""
}

// Of returns the unit of a process; "" if it has none. All of a container is in the container's unit.
func (u Units) Of(pid int) string {
	if u.root == "" {
		return ""
	}
	groups, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cgroup", pid))
	return u.in(string(groups))
}

func (u Units) in(groups string) string {
	path, ok := strings.CutPrefix(groupIn(groups, u.hierarchy), u.root)
	if !ok {
		return ""
	}
	for name := range strings.SplitSeq(path, "/") {
		if isUnit(name) {
			return name
		}
		if !strings.HasSuffix(name, ".slice") {
			break
		}
	}
	return ""
}

func isUnit(name string) bool {
	return strings.HasSuffix(name, ".service") || strings.HasSuffix(name, ".scope")
}
