package systemd

import (
	"os"
	"slices"
	"strings"
	"time"

	"github.com/godbus/dbus/v5"

	"systole/agents/support/process"
)

// This file reads how systemd would start a service (systemd.service(5), systemd.exec(5)).

// launch is the settings with which systemd starts a service. It is zero for other types of unit.
type launch struct {
	before, main []commandLine // ExecStartPre, ExecStart
	later        []commandLine // ExecStartPost, ExecStop
	accounts     []account
	// extraPaths are the paths that the unit's conditions, sandbox settings, credentials and PIDFile name.
	extraPaths       []string
	environment      []string
	environmentFiles []environmentFile
	directory        string
	oneshot, forking bool // Type
	remains          bool // RemainAfterExit
	// privateFiles means that the service sees other files than the cluster daemon does: it has its own root directory, bind
	// mounts or credentials. nonRoot means that it runs as another user than root.
	privateFiles, nonRoot bool
	ownRoot               bool // it has a RootDirectory or RootImage
	// createdDirs are the directories that systemd creates at the start: RuntimeDirectory, StateDirectory and the like.
	createdDirs []string
	// state, user and started are as in [Definition].
	state   []string
	user    string
	started time.Time
}

type commandLine struct {
	path     string
	args     []string // without argv[0], and before the expansion of variables
	optional bool
}

type environmentFile struct {
	path     string
	optional bool
}

func readLaunch(p map[string]dbus.Variant) launch {
	l := launch{before: commandLines(p, "ExecStartPre"), main: commandLines(p, "ExecStart"), environment: property[[]string](p, "Environment")}
	for _, f := range property[[][]any](p, "EnvironmentFiles") {
		l.environmentFiles = append(l.environmentFiles, environmentFile{field[string](f, 0), field[bool](f, 1)})
	}
	l.oneshot = property[string](p, "Type") == "oneshot"
	l.forking = property[string](p, "Type") == "forking"
	l.remains = property[bool](p, "RemainAfterExit")
	l.directory = strings.TrimLeft(property[string](p, "WorkingDirectory"), "!-~")
	l.nonRoot = !slices.Contains([]string{"", "root", "0"}, property[string](p, "User")) || property[bool](p, "DynamicUser")
	l.ownRoot = property[string](p, "RootDirectory")+property[string](p, "RootImage") != ""
	l.privateFiles = l.ownRoot
	l.later = slices.Concat(commandLines(p, "ExecStartPost"), commandLines(p, "ExecStop"))
	l.extraPaths = readExtraPaths(p)
	if !l.ownRoot && !property[bool](p, "DynamicUser") {
		l.accounts = readAccounts(p)
	}
	for _, name := range []string{"BindPaths", "BindReadOnlyPaths", "LoadCredential", "LoadCredentialEncrypted"} {
		l.privateFiles = l.privateFiles || len(property[[][]any](p, name)) > 0
	}
	for kind, parent := range map[string]string{"Runtime": "/run/", "State": "/var/lib/", "Cache": "/var/cache/", "Logs": "/var/log/"} {
		for _, name := range property[[]string](p, kind+"Directory") {
			l.createdDirs = append(l.createdDirs, parent+name+"/")
		}
	}
	for _, name := range property[[]string](p, "StateDirectory") {
		l.state = append(l.state, "/var/lib/"+name)
	}
	l.user = property[string](p, "User")
	if micros := property[uint64](p, "InactiveExitTimestamp"); micros != 0 {
		l.started = time.UnixMicro(int64(micros))
	}
	return l
}

// account is a user or a group, with the database of getent(1) that has it.
type account struct{ kind, database, name string }

// readAccounts returns the unit's user and groups, except for numeric ids, which need no entry.
func readAccounts(p map[string]dbus.Variant) []account {
	all := []account{{"user", "passwd", property[string](p, "User")}}
	for _, name := range append(property[[]string](p, "SupplementaryGroups"), property[string](p, "Group")) {
		all = append(all, account{"group", "group", name})
	}
	return slices.DeleteFunc(all, func(a account) bool { return strings.Trim(a.name, "0123456789") == "" })
}

// readExtraPaths returns launch.extraPaths. An optional path keeps its leading "-", so callers that want absolute paths skip it.
func readExtraPaths(p map[string]dbus.Variant) []string {
	places := slices.Concat(property[[]string](p, "ReadWritePaths"), property[[]string](p, "ReadOnlyPaths"), []string{property[string](p, "PIDFile")})
	for _, c := range slices.Concat(property[[][]any](p, "Conditions"), property[[][]any](p, "Asserts")) {
		triggering, negated, argument := field[bool](c, 1), field[bool](c, 2), field[string](c, 3)
		if !triggering && !negated {
			places = append(places, argument)
		}
	}
	// The number is the field of each entry that holds the path on the host.
	for name, source := range map[string]int{"BindPaths": 0, "BindReadOnlyPaths": 0, "LoadCredential": 1, "LoadCredentialEncrypted": 1} {
		for _, entry := range property[[][]any](p, name) {
			places = append(places, field[string](entry, source))
		}
	}
	return places
}

func commandLines(p map[string]dbus.Variant, name string) (all []commandLine) {
	for _, c := range property[[][]any](p, name) {
		argv := field[[]string](c, 1)
		all = append(all, commandLine{field[string](c, 0), argv[min(1, len(argv)):], field[bool](c, 2)})
	}
	return all
}

// field returns field i of a D-Bus structure, or the zero value if there is none of that type.
func field[T any](structure []any, i int) (value T) {
	if i < len(structure) {
		value, _ = structure[i].(T)
	}
	return value
}

// variables returns the service's environment. It fails if a required EnvironmentFile cannot be read.
func (l launch) variables() (map[string]string, error) {
	all := map[string]string{"PATH": "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"}
	for _, assignment := range l.environment {
		name, value, _ := strings.Cut(assignment, "=")
		all[name] = value
	}
	for _, f := range l.environmentFiles {
		text, err := os.ReadFile(f.path)
		required := !f.optional && !strings.ContainsAny(f.path, "*?[")
		if err != nil && required {
			return nil, err
		}
		parseEnvironment(string(text), all)
	}
	return all, nil
}

func parseEnvironment(text string, into map[string]string) {
	for line := range strings.Lines(strings.ReplaceAll(text, "\\\n", "")) {
		name, value, assigns := strings.Cut(line, "=")
		name = strings.TrimSpace(name)
		if !assigns || name == "" || strings.ContainsAny(name, "#; \t") {
			continue
		}
		value = strings.TrimSpace(value)
		quoted := len(value) >= 2 && value[0] == value[len(value)-1] && strings.Contains(`"'`, value[:1])
		if quoted {
			value = value[1 : len(value)-1]
		}
		into[name] = value
	}
}

// expanded returns the arguments as the program gets them: $NAME is split into words, and ${NAME} is not.
func (c commandLine) expanded(variables map[string]string) (args []string) {
	for _, arg := range c.args {
		if name, ok := strings.CutPrefix(arg, "$"); ok && !strings.HasPrefix(name, "{") {
			words, _ := process.Words(variables[name]) // the server's test reports what is missing
			args = append(args, words...)
			continue
		}
		for name, value := range variables {
			arg = strings.ReplaceAll(arg, "${"+name+"}", value)
		}
		args = append(args, arg)
	}
	return args
}
