package inspect

import (
	"context"
	"net/netip"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"systole/agents/support/footprint"
	"systole/agents/systemd"
)

// This file expands a unit name to the units that really run, such as postgresql to postgresql@15-main.

// Service is a unit that runs processes or listens on a socket, as opposed to an umbrella that only starts others.
type Service struct {
	Name     string           `json:"name"`
	Umbrella string           `json:"umbrella,omitempty"` // the unit that was expanded to this one
	Users    []string         `json:"users"`
	Groups   []string         `json:"groups"`
	Listens  []netip.AddrPort `json:"listens"` // the main process's sockets first
	// FollowsAddresses is true if the server watches for new addresses of the machine.
	FollowsAddresses bool `json:"follows_addresses,omitempty"`
	// Programs are the file names of what the unit starts, and of its main process. Releases up to 1.4.0 report none.
	Programs []string `json:"programs,omitempty"`
	// HTTPPorts are the ports at which a web server has a site. It may lack 80 and 443. Releases up to 1.5.0 report none.
	HTTPPorts []uint16 `json:"http_ports,omitempty"`
	// StartTime is how long its last start took; zero if that is not known.
	StartTime time.Duration `json:"start_time,omitempty"`
	// DocumentRoots are the directories with a web server's pages, without symbolic links. Releases up to 1.5.0 report none.
	DocumentRoots []string `json:"document_roots,omitempty"`

	after []string // the units that must start before this one
}

// services returns the real units for each name, in the order in which they start. A socket and its service come together.
func services(ctx context.Context, names []string) (map[string][]Service, error) {
	known, err := units(ctx, names)
	if err != nil {
		return nil, err
	}
	all := map[string][]Service{}
	for name, named := range known {
		real, err := systemd.Config{}.RealUnits(ctx, name)
		if err != nil {
			return nil, err
		}
		umbrella := named.Name
		if len(real) == 0 {
			real, umbrella = []string{named.Name}, ""
		}
		for _, unit := range real {
			found, err := describe(ctx, Service{Name: strings.TrimSuffix(unit, ".service"), Umbrella: umbrella})
			if err != nil {
				return nil, err
			}
			all[name] = append(all[name], found...)
		}
		all[name] = inStartOrder(all[name])
	}
	return all, nil
}

// inStartOrder sorts services so that each comes after those in its After= property.
func inStartOrder(remaining []Service) (ordered []Service) {
	isNext := func(s Service) bool {
		return !slices.ContainsFunc(remaining, func(other Service) bool {
			return slices.Contains(s.after, other.Name) || slices.Contains(s.after, other.Name+".service")
		})
	}
	for len(remaining) > 0 {
		i := max(0, slices.IndexFunc(remaining, isNext)) // -1 in a dependency cycle
		ordered = append(ordered, remaining[i])
		remaining = slices.Delete(remaining, i, i+1)
	}
	return ordered
}

// describe completes s from systemctl show. It also returns the sockets that activate s, or the service of a socket.
func describe(ctx context.Context, s Service) (withSockets []Service, err error) {
	const properties = "Id,User,Group,SupplementaryGroups,MainPID,TriggeredBy,Triggers,After,ExecStart," +
		"InactiveExitTimestampMonotonic,ActiveEnterTimestampMonotonic"
	shown, err := output(ctx, "/bin/systemctl", "show", "--property="+properties, "--", s.Name)
	if err != nil {
		return nil, err
	}
	list := func(property string) []string { return strings.Fields(lastValue(shown, property)) }
	// A socket brings along the service that it activates, unless that is a template ("@") with an instance per connection.
	if activated := list("Triggers"); path.Ext(s.Name) == ".socket" && len(activated) == 1 && !strings.Contains(activated[0], "@") {
		rest, err := describe(ctx, Service{Name: strings.TrimSuffix(activated[0], ".service")})
		return append([]Service{s}, rest...), err
	}
	s.after = list("After")
	moment := func(property string) time.Duration {
		sinceBoot, _ := time.ParseDuration(lastValue(shown, property+"TimestampMonotonic") + "us") // a socket may have none
		return sinceBoot
	}
	s.StartTime = max(0, moment("ActiveEnter")-moment("InactiveExit"))
	s.Users = list("User")
	s.Groups = append(list("Group"), list("SupplementaryGroups")...)
	pid, _ := strconv.Atoi(lastValue(shown, "MainPID"))
	sockets := footprint.SocketsOfUnit(lastValue(shown, "Id"), pid)
	s.Listens, s.FollowsAddresses = sockets.Listens, sockets.FollowsAddresses
	running, _ := os.Readlink("/proc/" + strconv.Itoa(pid) + "/exe") // a stopped unit has no process
	s.Programs = programNames(shown, running)

	triggers, err := units(ctx, list("TriggeredBy"))
	for _, name := range list("TriggeredBy") {
		if u := triggers[name]; path.Ext(name) == ".socket" && (u.Active || u.Enabled) {
			withSockets = append(withSockets, Service{Name: name})
		}
	}
	return append(withSockets, s), err
}

// programNames returns the file names of the programs in the ExecStart lines of systemctl show, and of the running program,
// which differs if a script has started it. It returns no arguments, because they may be secret.
func programNames(shown, running string) (names []string) {
	for line := range strings.Lines(shown) {
		if command, isStart := strings.CutPrefix(line, "ExecStart={ path="); isStart {
			program, _, _ := strings.Cut(command, " ; ")
			names = append(names, path.Base(program))
		}
	}
	if running != "" {
		names = append(names, path.Base(strings.TrimSuffix(running, " (deleted)"))) // as after an upgrade of its package
	}
	return slices.Compact(names)
}
