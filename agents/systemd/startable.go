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
)

// This file finds what would make a unit's next start fail. It starts nothing, and runs no command of the unit except a known test.

// configTest is how a well-known server tests its configuration.
type configTest struct {
	flag string
	// kept are the options of its command line, each with a value, that say which configuration it reads.
	kept []string
}

var apacheTest = configTest{"-t", []string{"-f", "-d", "-D", "-C", "-c"}}

var configTests = map[string]configTest{
	"nginx":     {"-t", []string{"-c", "-p", "-g", "-e"}},
	"haproxy":   {"-c", []string{"-f", "-C", "-L"}},
	"apachectl": apacheTest, "apache2ctl": apacheTest, "apache2": apacheTest, "httpd": apacheTest,
}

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
	test, known := configTests[filepath.Base(server.path)]
	if !known || l.ownUser { // root must not load another user's configuration, nor create that user's logs
		return nil
	}
	command := process.Command{Path: server.path, Args: test.args(server.expanded(variables)), Dir: l.directory}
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
	return fmt.Errorf("%s %s: %s", filepath.Base(server.path), test.flag, said)
}

func (t configTest) args(ofStart []string) []string {
	args := []string{t.flag}
	for i, arg := range ofStart {
		switch {
		case slices.Contains(t.kept, arg) && i+1 < len(ofStart):
			args = append(args, arg, ofStart[i+1])
		case len(arg) > 2 && slices.Contains(t.kept, arg[:2]):
			args = append(args, arg)
		}
	}
	return args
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
