package readiness

import (
	"cmp"
	"fmt"
	"net/netip"
	"path"
	"slices"
	"strings"
	"unicode"

	"systole/crm/planning/status"
	"systole/resources"
)

// This file decides whether a failed validate-all is the standby's fault. It is no fault if the standby only lacks something that
// a failover would bring along, such as a file system or an address that is now on the active node.

// Machine is what the node that has validated knows about itself.
type Machine struct {
	// Native reports whether an agent is Systole's own, so that it is known what it checks and what it provides.
	Native func(resources.AgentID) bool
	// Resolve follows the symbolic links in a path that need not exist.
	Resolve func(path string) string
	Exists  func(path string) bool
}

// programDirs are where packages put programs and modules. No resource provides those.
var programDirs = []string{
	"/bin", "/sbin", "/lib", "/lib64", "/usr/bin", "/usr/sbin", "/usr/lib", "/usr/lib64", "/usr/libexec", "/usr/local/bin", "/usr/local/sbin",
}

// Judge turns the result of a task's validate-all into a finding.
func (c *Cluster) Judge(task Task, res resources.Result, m Machine) Finding {
	f := Finding{Key: task.Key, Node: task.Op.Node, Runs: task.Runs}
	fault := Faulty
	message := cmp.Or(res.Reason, fmt.Sprintf("validate-all exited with status %d", res.Code))
	switch {
	case res.Status == resources.StatusTimeout:
		fault = Hung
		message = fmt.Sprintf("the validation did not finish within %v", task.Op.Timeout)
	case res.Code == resources.ErrUnimplemented:
		return f.With(NotChecked, "its agent cannot validate")
	case !res.Failed(task.Op):
		return f.With(Passed, "")
	}
	failed := failure{Cluster: c, task: task, result: res, machine: m}
	prerequisites := c.prerequisites(task.Resource)
	for _, r := range c.absentOn(task.node) {
		if r.BaseID == task.Resource {
			continue
		}
		if failed.mentions(r) || prerequisites[r.BaseID] && failed.mayLack(r) {
			return f.With(NotChecked, "it may need "+r.BaseID+" first ("+message+")")
		}
	}
	return f.With(fault, message)
}

// Ran reports whether the agent was really executed. It was not if the agent, or a secret that it needs, is missing.
func Ran(res resources.Result) bool {
	return res.Status == resources.StatusDone || res.Status == resources.StatusTimeout
}

// failure is a validation that has failed.
type failure struct {
	*Cluster
	task    Task
	result  resources.Result
	machine Machine
}

// mentions reports whether the agent's error message contains the other resource's IP address, or a path on its file system.
func (f failure) mentions(other *status.Resource) bool {
	if isAddress(agentOf(other)) {
		ip, _ := netip.ParseAddr(f.ev.Params(other.Index, f.task.node)["ip"])
		return slices.Contains(addressesIn(f.result.Reason), ip)
	}
	dir := f.mountPoint(other, f.task.node)
	return dir != "" && slices.ContainsFunc(f.paths(), func(path string) bool { return Within(path, f.machine.Resolve(dir)) })
}

// mayLack reports whether an absent prerequisite can explain the failure, although the message does not name it.
func (f failure) mayLack(prerequisite *status.Resource) bool {
	agent := f.task.Op.Agent
	provider := agentOf(prerequisite)
	switch {
	case !Ran(f.result):
		return false
	case !f.machine.Native(agent) && f.result.Code == resources.ErrInstalled: // a third-party agent misses a file
		return !isNetwork(provider) && !slices.ContainsFunc(f.missingPaths(), isProgram)
	case !f.machine.Native(agent): // we cannot know what a third-party agent needs
		return true
	case agent.Type == "Filesystem": // any non-network resource may provide the block device
		return !isNetwork(provider)
	case isAddress(provider) && f.task.Op.Params["nic"] != "": // adding an address never creates the missing interface
		return false
	case isNetwork(agent): // its interface or route may come from another resource
		return isNetwork(provider) || IsUnit(provider) || !f.machine.Native(provider)
	case f.machine.Native(provider) && !IsUnit(provider): // what our own agents provide is known; see mentions
		return false
	}
	// The prerequisite is a unit or a third-party agent, which may create any data file or add any address.
	lacksData := slices.ContainsFunc(f.missingPaths(), func(path string) bool { return !isProgram(path) })
	return lacksData || len(addressesIn(f.result.Reason)) > 0
}

// paths returns the paths in the agent's error message, with symbolic links resolved.
func (f failure) paths() (all []string) {
	for _, path := range pathsIn(f.result.Reason) {
		all = append(all, f.machine.Resolve(path))
	}
	return all
}

func (f failure) missingPaths() []string { return slices.DeleteFunc(f.paths(), f.machine.Exists) }

func isProgram(path string) bool { return Within(path, programDirs...) }

func isAddress(agent resources.AgentID) bool {
	return agent.Type == "IPaddr2" || agent.Type == "IPaddr"
}

func isNetwork(agent resources.AgentID) bool {
	return isAddress(agent) || slices.Contains([]string{"IPv6addr", "IPsrcaddr", "Route"}, agent.Type)
}

// words splits an agent's message at spaces, quotes, brackets and further separators.
func words(message, separators string) []string {
	return strings.FieldsFunc(message, func(r rune) bool {
		return unicode.IsSpace(r) || strings.ContainsRune("\"'`‘’“”()[]<>,;="+separators, r)
	})
}

func pathsIn(message string) (paths []string) {
	for _, word := range words(message, ":") {
		if path.IsAbs(word) {
			paths = append(paths, path.Clean(strings.TrimRight(word, ".!?")))
		}
	}
	return paths
}

func addressesIn(message string) (all []netip.Addr) {
	for _, word := range words(message, "/") {
		word = strings.TrimRight(word, ".:")
		if withPort, err := netip.ParseAddrPort(word); err == nil {
			all = append(all, withPort.Addr())
		} else if addr, err := netip.ParseAddr(word); err == nil {
			all = append(all, addr)
		}
	}
	return all
}
