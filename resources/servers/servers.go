// Package servers has the table of what Systole knows about common servers, such as nginx and PostgreSQL. It does no I/O.
//
// The table has only what cannot be read from a server's unit, processes or package.
package servers

import (
	"slices"
	"strings"
)

// Server is a row of the table. Its slices are shared, and must not be changed.
type Server struct {
	Title string
	// Units are the names of its unit in the usual distributions. Aliases are those of its agents, programs and forks.
	Units, Aliases []string
	Kind           Kind
	Risk           Risk
	// Programs are the places where distributions install it, as shell patterns. Only the servers of templates have them.
	Programs []string
	// Data are the directories that belong on shared storage. A machine usually has only some of them, depending on its distribution.
	Data []string
	// Config are its configuration files and directories, as shell patterns.
	Config []string
	Test   Test
	// Accounts is the command that lists the server's users, if it keeps them in a file that cannot be compared between nodes.
	Accounts Listing
	// Says503ForDeadBackend is true for a web server that does so. Others say 502, and keep 503 for limits and maintenance.
	Says503ForDeadBackend bool
	// KernelPort is a TCP port on which the kernel listens for it, or 0.
	KernelPort uint16
}

// Kind is what a server is for.
type Kind string

// The kinds.
const (
	Web      Kind = "web server" // or a reverse proxy
	Database Kind = "database"
	DNS      Kind = "DNS server"
	Other    Kind = "other"
)

// Risk is what happens if a server runs on two nodes at once.
type Risk string

// The risks.
const (
	Unstated     Risk = ""              // that depends on how it is used
	Harmless     Risk = "harmless"      // clients reach it through an address, which is exclusive
	WrongAnswers Risk = "wrong answers" // but no data is written
	Corruption   Risk = "corruption"    // of shared data
)

// Test is the option with which a server's program checks its configuration, as in "nginx -t". It is zero if there is none.
type Test struct {
	Flag string
	// Kept are the options, each with a value, that select the configuration, and so are copied from the start command.
	Kept []string
}

// Args returns the arguments for the test: Flag, and the Kept options among ofStart, the arguments of the start command.
func (t Test) Args(ofStart []string) []string {
	args := []string{t.Flag}
	for i, arg := range ofStart {
		long, _, assigns := strings.Cut(arg, "=")
		switch {
		case slices.Contains(t.Kept, arg) && i+1 < len(ofStart):
			args = append(args, arg, ofStart[i+1])
		case len(arg) > 2 && slices.Contains(t.Kept, arg[:2]), assigns && slices.Contains(t.Kept, long): // -cFILE, or --config=FILE
			args = append(args, arg)
		}
	}
	return args
}

// Listing is a command that prints lines of fields separated by colons. The Fields, counted from 0, must be alike on all nodes.
type Listing struct {
	Command []string
	Fields  []int
}

// Lookup finds a server by the name of a unit, an init script or a program. It allows for what packagers add to a name:
// "postgresql@15-main.service", "php8.2-fpm", "rh-nginx118-nginx".
func Lookup(name string) (Server, bool) { return find(Matcher(name)) }

// Matcher returns the predicate with which [Lookup] compares name to each known name. Its answers must never change, because
// nodes of different releases use it in crm/control/risk and must agree.
func Matcher(name string) func(known string) bool {
	name = strings.TrimSuffix(strings.TrimSuffix(name, ".service"), ".socket")
	name, _, _ = strings.Cut(name, "@")
	name = withoutCollection(name)
	stem := name
	for _, suffix := range []string{"-server", ".server", "-superserver", "-stack"} {
		stem = strings.TrimSuffix(stem, suffix)
	}
	return func(known string) bool { return name == known || isRelease(stem, known) }
}

// Named finds a server by exactly one of its names, as the type of an OCF agent is.
func Named(name string) (Server, bool) {
	return find(func(known string) bool { return name == known })
}

func find(matches func(name string) bool) (Server, bool) {
	for _, s := range table {
		if slices.ContainsFunc(s.Units, matches) || slices.ContainsFunc(s.Aliases, matches) {
			return *s, true
		}
	}
	return Server{}, false
}

// All returns all servers, in the order of the table.
func All() (all []Server) {
	for _, s := range table {
		all = append(all, *s)
	}
	return all
}

// Units returns the usual units of all servers of a kind.
func Units(kind Kind) (names []string) {
	for _, s := range table {
		if s.Kind == kind {
			names = append(names, s.Units...)
		}
	}
	return names
}

const digits = "0123456789"

// withoutCollection removes what snap, Podman, hosting panels and software collections put before a name.
func withoutCollection(name string) string {
	if rest, ok := strings.CutPrefix(name, "snap."); ok {
		_, app, _ := strings.Cut(rest, ".")
		return app
	}
	for _, vendor := range []string{"container-", "rh-", "ea-", "alt-", "plesk-"} {
		name = strings.TrimPrefix(name, vendor)
	}
	collection, rest, _ := strings.Cut(name, "-")
	product := strings.TrimRight(collection, digits)
	// Software collections repeat the server's name: httpd24-httpd, or mongodb36-mongod without the final b.
	if product != collection && product != "" && strings.HasPrefix(rest, strings.TrimSuffix(product, "b")) {
		return rest
	}
	return name
}

// isRelease reports whether a name is a known one, perhaps with a version at its end or after its first word.
func isRelease(name, known string) bool {
	if version, ok := strings.CutPrefix(name, known); ok {
		return version == "" || isVersion(version)
	}
	first, rest, compound := strings.Cut(known, "-")
	if !compound || !strings.HasPrefix(name, first) {
		return false
	}
	version, ok := strings.CutSuffix(name[len(first):], "-"+rest)
	return ok && isVersion(version)
}

// isVersion is true of "8.2", "-16", "_6379", and of Oracle's "-21c" and "-23ai".
func isVersion(text string) bool {
	number := strings.TrimSuffix(strings.TrimSuffix(strings.TrimLeft(text, "-_"), "c"), "ai")
	return strings.IndexAny(number, digits) == 0 && strings.Trim(number, digits+".") == ""
}
