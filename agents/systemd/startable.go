package systemd

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"

	"systole/agents/support/process"
	"systole/resources/servers"
)

// This file finds what would make a unit's next start fail. It starts nothing, and runs no command of the unit except a known test.

func (a *Agent) startable(ctx context.Context, bus Bus) error {
	st, err := bus.State(ctx, a.unit)
	switch {
	case err != nil:
		return err
	case st.Load == notFound:
		return a.notInstalled()
	case st.Load == "masked":
		return fmt.Errorf("unit %[1]s is masked; run \"systemctl unmask %[1]s\"", a.unit)
	case st.Load != "loaded":
		return fmt.Errorf("unit %[1]s cannot be loaded (%[2]s); see \"systemctl status %[1]s\"", a.unit, st.Load)
	}
	if err := cmp.Or(st.deps.blocker(ctx, bus), st.launch.missingAccount(ctx), st.launch.blocker(ctx, st.phase() == running)); err != nil {
		return fmt.Errorf("unit %s: %w", a.unit, err)
	}
	return nil
}

// blocker returns an error for a required service or socket that cannot start. Mounts and devices may be cluster resources.
func (t dependencies) blocker(ctx context.Context, bus Bus) error {
	for _, unit := range t.requires {
		if kind := filepath.Ext(unit); kind != ".service" && kind != ".socket" {
			continue
		}
		st, err := bus.State(ctx, unit)
		switch {
		case err != nil:
			return err
		case st.Load == notFound:
			return fmt.Errorf("it requires %s, which is not installed", unit)
		case st.Load == "masked" && st.phase() != running:
			return fmt.Errorf("it requires %s, which is masked", unit)
		}
	}
	return nil
}

// missingAccount fails if the unit's user or a group does not exist. getent(1) also knows those of a directory service.
func (l launch) missingAccount(ctx context.Context) error {
	const noSuchKey = 2
	for _, a := range l.accounts {
		exit, err := process.Run(ctx, process.Command{Path: "/usr/bin/getent", Args: []string{"--", a.database, a.name}})
		if err == nil && exit.Code == noSuchKey {
			return fmt.Errorf("the %s %s does not exist", a.kind, a.name)
		}
	}
	return nil
}

// blocker checks the unit's programs and environment files, and runs the server's configuration test if that is known
// and safe. runs means that the unit is active.
func (l launch) blocker(ctx context.Context, runs bool) error {
	if l.privateFiles || len(l.main) == 0 {
		return nil
	}
	for _, c := range slices.Concat(l.before, l.main) {
		if anyShared(ctx, c.path) {
			continue
		}
		if _, err := exec.LookPath(c.path); err != nil && !c.optional {
			return fmt.Errorf("the program %s is missing or not executable", c.path)
		}
	}
	server := l.main[0]
	mayWriteFiles := func(c commandLine) bool { return c.path != server.path && filepath.Base(c.path) != "rm" }
	if !runs && slices.ContainsFunc(l.before, mayWriteFiles) { // ExecStartPre may generate files that the test needs
		return nil
	}
	local := l.unshared(ctx)
	variables, err := local.variables()
	if err != nil {
		return fmt.Errorf("its EnvironmentFile cannot be read: %w", err)
	}
	known, _ := servers.Lookup(filepath.Base(server.path))
	test := known.Test
	if test.Flag == "" || l.nonRoot { // root must not load another user's configuration, nor create that user's logs
		return nil
	}
	command := process.Command{Path: server.path, Args: test.Args(server.expanded(variables)), Dir: l.directory}
	needsShared := anyShared(ctx, slices.Concat(known.Config, command.Args, []string{command.Path, command.Dir})...)
	environmentIncomplete := len(local.environmentFiles) < len(l.environmentFiles)
	if needsShared && !runs || environmentIncomplete { // the test could fail only because shared storage is not mounted here
		return nil
	}
	for name, value := range variables {
		command.Env = append(command.Env, name+"="+value)
	}
	exit, err := process.Run(ctx, command)
	if err != nil || exit.Code == 0 {
		return err
	}
	output := testComplaint(exit)
	lacksSharedFile := !runs && anyShared(ctx, pathInText().FindAllString(output, -1)...) // such as a log below the document root
	if lacksSharedFile || l.awaitsDirectory(output) {
		return nil
	}
	return fmt.Errorf("%s %s: %s", filepath.Base(server.path), test.Flag, output)
}

var pathInText = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`/[^\s"'():,;]+`) })

// testComplaint returns the reason why a test has failed. HAProxy begins its lines with a level and its process ID.
func testComplaint(exit process.Exit) string {
	for line := range strings.Lines(string(exit.Stderr)) {
		if _, text, ok := strings.Cut(line, ") : "); ok && strings.HasPrefix(line, "[ALERT]") {
			return strings.TrimSpace(text)
		}
	}
	return exit.Complaint()
}

// awaitsDirectory reports whether a test's error message names a missing directory that systemd will create at the start.
func (l launch) awaitsDirectory(checkErr string) bool {
	return slices.ContainsFunc(l.createdDirs, func(dir string) bool {
		_, err := os.Stat(dir)
		return err != nil && strings.Contains(checkErr, dir)
	})
}
