package systemd

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"systole/agents/support/process"
)

// This file lists the files and directories that a unit refers to.

// Definition is the paths and settings that a unit declares. The paths are not checked, and need not exist.
type Definition struct {
	// Unit is the unit's canonical name (not an alias), and File is the path of its unit file.
	Unit, File string
	// Script is the init script that the unit runs or was generated from; "" if there is none.
	Script string
	// Settings are the configuration files that take effect at a start: the unit file, its drop-ins and environment files, and
	// the init script with the script's files in /etc/default or /etc/sysconfig.
	Settings []string
	// Commands are the programs that the unit runs, and the arguments of those programs that may be paths.
	Commands []string
	// Start is its ExecStart, with the variables expanded. It is zero if the unit has none, or a root directory of its own.
	Start process.Command
	// IsUnprivileged is true if it runs as another user than root. Root must not load that user's configuration into a program.
	IsUnprivileged bool
	// Main is the part of Commands that comes from ExecStart, followed by the working directory.
	Main []string
	// Places are all other paths that the unit refers to: the working directory, and the paths in conditions, environment
	// variables and sandbox settings.
	Places []string
	// Made are the paths that starting the unit may create, such as a RuntimeDirectory or the target of "ExecStartPre=mkdir".
	Made []string
	// State lists the unit's StateDirectory paths. User is its User= setting, "" if it has none.
	State []string
	User  string
	// Started is when its last start began; zero if it has had none.
	Started time.Time
	// Changed is when it was last started or reloaded, if it runs.
	Changed  time.Time
	Disabled bool // it would not start at boot: disabled, masked, or enabled only at runtime
}

// Define returns the [Definition] of a unit. It opens no file on shared storage (see [WithShared]).
func (c Config) Define(ctx context.Context, name string) (Definition, error) {
	agent := Agent{c, unitName(name)}
	st, err := agent.state(ctx)
	if err != nil {
		return Definition{}, err
	}
	d := st.launch.unshared(ctx).definition()
	d.Unit, d.File, d.Changed = st.ID, st.fragment, st.activation.since
	d.Settings = append(d.Settings, absolute(append([]string{st.fragment}, st.DropIns...))...)
	if script := st.initScript(); script != "" && !anyOnSharedStorage(ctx, script) {
		text, _ := os.ReadFile(script) // the validation reports a missing program
		d.Script = script
		d.Settings = slices.Concat(d.Settings, []string{script}, scriptSettings(script, text))
	}
	d.Disabled = slices.Contains([]string{"disabled", "masked", "enabled-runtime"}, st.File)
	return d, nil
}

// definition returns the fields of a Definition that follow from the service's start settings.
func (l launch) definition() (d Definition) {
	d.State, d.User, d.Started = l.state, l.user, l.started
	for _, f := range l.environmentFiles {
		d.Settings = append(d.Settings, f.path)
	}
	if l.ownRoot { // the remaining paths are inside the service's own root directory
		return d
	}
	variables, _ := l.variables() // the validation reports a missing file
	for _, c := range slices.Concat(l.before, l.main, l.later) {
		d.Commands = append(d.Commands, c.paths(variables, l.directory)...)
	}
	if len(l.main) > 0 {
		d.Start, d.IsUnprivileged = l.startCommand(variables), l.nonRoot
	}
	for _, c := range l.main {
		d.Main = append(d.Main, c.paths(variables, l.directory)...)
	}
	d.Main = append(d.Main, absolute([]string{l.directory})...)
	d.Made = absolute(l.createdDirs)
	for _, c := range l.before {
		if c.creates() {
			d.Made = append(d.Made, c.paths(variables, l.directory)[1:]...)
		}
	}
	d.Places = absolute(append([]string{l.directory}, l.extraPaths...))
	for name, value := range variables {
		if name != "PATH" {
			d.Places = append(d.Places, absolute([]string{value})...)
		}
	}
	return d
}

// startCommand returns the first ExecStart as systemd would run it.
func (l launch) startCommand(variables map[string]string) process.Command {
	command := process.Command{Path: l.main[0].path, Args: l.main[0].expanded(variables), Dir: l.directory}
	for name, value := range variables {
		command.Env = append(command.Env, name+"="+value)
	}
	return command
}

// paths returns the program, and each word that may be a path. Those within "sh -c" and "--option=" count too.
func (c commandLine) paths(variables map[string]string, directory string) []string {
	paths := []string{c.path}
	arguments := strings.Join(c.expanded(variables), " ")
	isSeparator := func(r rune) bool { return strings.ContainsRune(" \t\n=:,;'\"<>|&()", r) }
	for word := range strings.FieldsFuncSeq(arguments, isSeparator) {
		switch {
		case word[0] == '-':
			paths = append(paths, absolute([]string{word[min(2, len(word)):]})...) // a path attached to a short option: -c/etc/app.conf
		case filepath.IsAbs(word):
			paths = append(paths, filepath.Clean(word))
		case directory != "":
			paths = append(paths, filepath.Join(directory, word))
		}
	}
	return paths
}

// creates reports whether a command may make the files that it names.
func (c commandLine) creates() bool {
	program := filepath.Base(c.path)
	isInline := strings.HasSuffix(program, "sh") && slices.Contains(c.args, "-c")
	return isInline || slices.Contains([]string{"mkdir", "install", "touch", "cp", "ln", "mount"}, program)
}

func absolute(words []string) (paths []string) {
	for _, word := range words {
		if filepath.IsAbs(word) {
			paths = append(paths, filepath.Clean(word))
		}
	}
	return paths
}

type sharedKey struct{}

// WithShared returns the context for a check of a unit. shared reports whether a path is on a file system that the
// cluster mounts. Such files are not checked, because a standby node does not have them.
func WithShared(ctx context.Context, shared func(path string) bool) context.Context {
	return context.WithValue(ctx, sharedKey{}, shared)
}

func anyOnSharedStorage(ctx context.Context, paths ...string) bool {
	shared, ok := ctx.Value(sharedKey{}).(func(string) bool)
	return ok && slices.ContainsFunc(absolute(paths), shared)
}

// unshared returns a copy of l without the environment files that are on shared storage.
func (l launch) unshared(ctx context.Context) launch {
	l.environmentFiles = slices.DeleteFunc(slices.Clone(l.environmentFiles), func(f environmentFile) bool { return anyOnSharedStorage(ctx, f.path) })
	return l
}
