package process

import (
	"context"
	"fmt"
	"hash/fnv"
	"iter"
	"os"
	"slices"
	"strings"

	"systole/agents/internal/proc"
	"systole/resources"
)

// daemonUnit is the unit of the packaged daemon.
const daemonUnit = "systoled.service"

// Scope is the transient systemd unit for the service of one resource; see [Command.Service]. systemd is asked only to create
// it. Its processes are read from the control group, so no other method waits for systemd.
//
// The zero value has no processes. A service may run outside of its scope: an older release started it, or somebody by
// hand. So an empty scope never proves that a service is stopped.
type Scope struct {
	units proc.Units
	name  string
	owner string // the systemd unit in which this program runs
}

// ScopeOf returns the scope of the resource whose operation ctx belongs to. It is the zero value outside of an operation of a daemon,
// without systemd, and for anyone but root.
func ScopeOf(ctx context.Context) Scope {
	mark := resources.Mark(ctx)
	if mark == "" || os.Geteuid() != 0 {
		return Scope{}
	}
	units, booted := proc.Systemd()
	if !booted {
		return Scope{}
	}
	owner := units.Of(os.Getpid())
	return Scope{units, scopeName(mark, owner == daemonUnit), owner}
}

// maxScopeStem leaves room for the rest of a unit's name, which has 255 bytes at most.
const maxScopeStem = 200

// scopeName returns systole-RESOURCE.scope for the machine's own daemon. Others (a demonstration, tests) may have resources of the
// same name, so their scopes are distinguished by a hash of the mark.
func scopeName(mark string, packaged bool) string {
	var stem strings.Builder
	for _, c := range []byte(mark[strings.LastIndexByte(mark, '/')+1:]) {
		alphanumeric := 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9'
		if alphanumeric || strings.IndexByte(":_.-", c) >= 0 {
			stem.WriteByte(c)
		} else {
			fmt.Fprintf(&stem, `\x%02x`, c)
		}
	}
	if packaged && stem.Len() <= maxScopeStem {
		return "systole-" + stem.String() + ".scope"
	}
	hash := fnv.New64a()
	hash.Write([]byte(mark))
	return fmt.Sprintf("systole-%.*s-%016x.scope", maxScopeStem, stem.String(), hash.Sum64())
}

// Has reports whether a process is in the scope.
func (s Scope) Has(pid int) bool { return s.name != "" && s.units.Of(pid) == s.name }

// Rival returns the unit of a process if that is another system service or another resource's scope, and otherwise "".
func (s Scope) Rival(pid int) string {
	unit := s.units.Of(pid)
	if unit != s.name && unit != s.owner && (strings.HasSuffix(unit, ".service") || strings.HasPrefix(unit, "systole-")) {
		return unit
	}
	return ""
}

// Processes returns the living processes of the scope.
func (s Scope) Processes() []proc.Process { return proc.Living(s.members()) }

func (s Scope) members() []int { return s.units.Members(s.name) }

// Commands returns a set of pids that includes all that the resource's operations have left running, also under an earlier
// daemon. For the packaged daemon, that is its unit and the scope. For any other, it is all processes of the machine.
func (s Scope) Commands() iter.Seq[int] {
	if s.owner != daemonUnit {
		return proc.All()
	}
	return slices.Values(s.units.Members(s.name, s.owner))
}

// End ends what is left in the scope, with TERM and then KILL; systemd removes the empty scope. An agent calls it at the end
// of a stop, and before it restarts a service. Its error is [ErrStuck].
func (s Scope) End(ctx context.Context) error { return endAll(ctx, s.name, targets{s.members, s.Has}) }

// EndExcept is like [Scope.End], but leaves some processes running.
func (s Scope) EndExcept(ctx context.Context, spared func(pid int) bool) error {
	return endAll(ctx, s.name, targets{s.members, func(pid int) bool { return s.Has(pid) && !spared(pid) }})
}
