package systemd

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"systole/agents/process"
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
	if err := st.launch.obstacle(ctx, st.phase() == running); err != nil {
		return fmt.Errorf("unit %s: %w", a.unit, err)
	}
	return nil
}

func (l launch) obstacle(ctx context.Context, runs bool) error {
	if l.ownFiles || len(l.main) == 0 {
		return nil
	}
	for _, c := range slices.Concat(l.before, l.main) {
		if _, err := exec.LookPath(c.path); err != nil && !c.optional {
			return fmt.Errorf("the program %s is missing or not executable", c.path)
		}
	}
	server := l.main[0]
	mayWriteFiles := func(c commandLine) bool { return c.path != server.path && filepath.Base(c.path) != "rm" }
	if !runs && slices.ContainsFunc(l.before, mayWriteFiles) {
		return nil
	}
	variables, err := l.variables()
	if err != nil {
		return fmt.Errorf("its EnvironmentFile cannot be read: %w", err)
	}
	known, _ := servers.Lookup(filepath.Base(server.path))
	test := known.Test
	if test.Flag == "" || l.ownUser { // root must not load another user's configuration, nor create that user's logs
		return nil
	}
	command := process.Command{Path: server.path, Args: test.Args(server.expanded(variables)), Dir: l.directory}
	for name, value := range variables {
		command.Env = append(command.Env, name+"="+value)
	}
	exit, err := process.Run(ctx, command)
	if err != nil || exit.Code == 0 {
		return err
	}
	said := testComplaint(exit)
	if l.awaitsDirectory(said) {
		return nil
	}
	return fmt.Errorf("%s %s: %s", filepath.Base(server.path), test.Flag, said)
}

// testComplaint is the reason why a test has failed. HAProxy begins its lines with a level and its process ID.
func testComplaint(exit process.Exit) string {
	for line := range strings.Lines(string(exit.Stderr)) {
		if _, text, ok := strings.Cut(line, ") : "); ok && strings.HasPrefix(line, "[ALERT]") {
			return strings.TrimSpace(text)
		}
	}
	return exit.Complaint()
}

// awaitsDirectory says whether a complaint names a directory that only the start will make.
func (l launch) awaitsDirectory(complaint string) bool {
	return slices.ContainsFunc(l.made, func(dir string) bool {
		_, err := os.Stat(dir)
		return err != nil && strings.Contains(complaint, dir)
	})
}
