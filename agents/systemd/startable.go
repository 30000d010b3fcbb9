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

// This file finds what would make a unit's next start fail, so that the owner hears of it before a failover. It starts
// nothing, and runs no command of the unit, except for the configuration test of a known server, such as "nginx -t".
//
// Shared storage is mounted only where the service is active. A file that is missing there is no fault on a standby.

// startable returns the first reason why the unit could not start, or nil.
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
	isActive := st.phase() == running
	err = cmp.Or( // all checks run, and the first error counts
		st.deps.checkRequires(ctx, bus),
		st.launch.checkAccounts(ctx),
		st.launch.checkProgramsAndConfig(ctx, isActive),
	)
	if err != nil {
		return fmt.Errorf("unit %s: %w", a.unit, err)
	}
	return nil
}

// checkRequires returns an error for a required service or socket that cannot start.
// Mounts and devices may be cluster resources.
func (t dependencies) checkRequires(ctx context.Context, bus Bus) error {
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

// checkAccounts fails if the unit's user or a group does not exist. getent(1) also knows those of a directory service.
func (l launch) checkAccounts(ctx context.Context) error {
	const noSuchKey = 2
	for _, a := range l.accounts {
		getent := process.Command{Path: "/usr/bin/getent", Args: []string{"--", a.database, a.name}}
		exit, err := process.Run(ctx, getent)
		if err == nil && exit.Code == noSuchKey {
			return fmt.Errorf("the %s %s does not exist", a.kind, a.name)
		}
	}
	return nil
}

// checkProgramsAndConfig checks what the unit runs. isActive is true if the unit is running on this machine.
func (l launch) checkProgramsAndConfig(ctx context.Context, isActive bool) error {
	if l.privateFiles || len(l.main) == 0 { // with private files, the unit sees other paths than this process
		return nil
	}
	if err := l.checkPrograms(ctx); err != nil {
		return err
	}
	if !isActive && l.mayGenerateFiles() { // the files that are checked below may not exist yet
		return nil
	}
	variables, err := l.unshared(ctx).variables()
	if err != nil {
		return fmt.Errorf("its EnvironmentFile cannot be read: %w", err)
	}
	return l.runConfigTest(ctx, variables, isActive)
}

// checkPrograms fails if a program of ExecStartPre or ExecStart is missing.
func (l launch) checkPrograms(ctx context.Context) error {
	for _, c := range slices.Concat(l.before, l.main) {
		if anyOnSharedStorage(ctx, c.path) {
			continue
		}
		if _, err := exec.LookPath(c.path); err != nil && !c.optional {
			return fmt.Errorf("the program %s is missing or not executable", c.path)
		}
	}
	return nil
}

// mayGenerateFiles reports whether ExecStartPre runs anything other than the server itself and rm.
func (l launch) mayGenerateFiles() bool {
	return slices.ContainsFunc(l.before, func(c commandLine) bool {
		return c.path != l.main[0].path && filepath.Base(c.path) != "rm"
	})
}

// runConfigTest runs the server's configuration test with the unit's environment variables, if it has a known one.
func (l launch) runConfigTest(ctx context.Context, variables map[string]string, isActive bool) error {
	server := l.main[0]
	known, _ := servers.Lookup(filepath.Base(server.path))
	test := known.Test
	if test.Flag == "" {
		return nil
	}
	command := l.startCommand(variables)
	command.Args = test.Args(command.Args)
	paths := slices.Concat(known.Config, command.Args, []string{command.Path, command.Dir})
	if !l.canTestHere(ctx, paths, isActive) {
		return nil
	}
	exit, err := process.Run(ctx, command)
	if err != nil || exit.Code == 0 {
		return err
	}
	output := testComplaint(exit)
	// The configuration itself may name a file on shared storage, such as a log below the document root.
	lacksSharedFile := !isActive && anyOnSharedStorage(ctx, pathInText().FindAllString(output, -1)...)
	if lacksSharedFile || l.awaitsDirectory(output) {
		return nil
	}
	return fmt.Errorf("%s %s: %s", filepath.Base(server.path), test.Flag, output)
}

// canTestHere reports whether a configuration test that uses these paths is safe, and its failure would mean something.
func (l launch) canTestHere(ctx context.Context, paths []string, isActive bool) bool {
	if l.nonRoot { // root must not load another user's configuration, nor create that user's logs
		return false
	}
	needsUnmountedStorage := !isActive && anyOnSharedStorage(ctx, paths...)
	// An EnvironmentFile on shared storage is never read, so the test would lack its variables.
	lacksVariables := len(l.unshared(ctx).environmentFiles) < len(l.environmentFiles)
	return !needsUnmountedStorage && !lacksVariables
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

// awaitsDirectory reports whether a test's error message names a missing directory that systemd will create at the
// start.
func (l launch) awaitsDirectory(checkErr string) bool {
	return slices.ContainsFunc(l.createdDirs, func(dir string) bool {
		_, err := os.Stat(dir)
		return err != nil && strings.Contains(checkErr, dir)
	})
}
