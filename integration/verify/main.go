// Command verify runs the steps of .ci/run by area, for make verify and make verify-all:
//
//	verify [AREA…]
//
// It goes on after a failure, and keeps each verdict and log under the hash of the source tree, so a second run does only what is
// left. It never forgets a failure.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"text/tabwriter"
	"time"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	err := verify(ctx, os.Stdout, os.Args[1:])
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "verify:", err)
		os.Exit(1)
	}
}

// verify works in the current directory. Without areas it runs all.
func verify(ctx context.Context, out io.Writer, areas []string) error {
	steps, err := stepsOf(areas)
	if err != nil {
		return err
	}
	tree, err := treeHash()
	if err != nil {
		return err
	}
	results := results{filepath.Join("build", "verify", tree)}
	err = os.MkdirAll(results.dir, 0o755)
	for _, s := range steps {
		if err == nil {
			err = runIfDue(ctx, out, s.name, tree, results)
		}
	}
	return errors.Join(err, report(out, steps, results))
}

type step struct{ area, name string }

func stepsOf(areas []string) (steps []step, err error) {
	text, err := os.ReadFile(".ci/areas")
	if err != nil {
		return nil, err
	}
	var known []string
	for line := range strings.Lines(string(text)) {
		area, names, found := strings.Cut(line, ":")
		if !found || strings.HasPrefix(line, "#") {
			continue
		}
		known = append(known, area)
		for name := range strings.FieldsSeq(names) {
			if len(areas) == 0 || slices.Contains(areas, area) {
				steps = append(steps, step{area, name})
			}
		}
	}
	for _, area := range areas {
		if !slices.Contains(known, area) {
			return nil, fmt.Errorf("there is no area %q; the areas are %s", area, strings.Join(known, ", "))
		}
	}
	return steps, nil
}

// treeHash identifies the files as they are now, committed or not.
func treeHash() (string, error) {
	git := exec.Command("sh", "-ec", `dir=$(mktemp -d); trap 'rm -r "$dir"' EXIT
		export GIT_INDEX_FILE=$dir/index
		git add --all
		git rev-parse --short=12 "$(git write-tree)"`)
	git.Stderr = os.Stderr
	hash, err := git.Output()
	return strings.TrimSpace(string(hash)), err
}

// labTime lets a lab suite play all its faults on a slow machine too.
const labTime = "3h"

// runIfDue records an attempt at a step. Its error means that no further step may run.
func runIfDue(ctx context.Context, out io.Writer, name, tree string, results results) error {
	lock, err := results.claim(name)
	if errors.Is(err, errClaimed) {
		fmt.Fprintf(out, "%s: %v\n", name, err)
		return nil
	}
	if err != nil {
		return err
	}
	defer lock.Close()
	earlier, err := results.read(name)
	if err != nil || !earlier.due() {
		return err
	}
	log := results.file(name, fmt.Sprintf("%d.log", len(earlier)+1))
	fmt.Fprintf(out, "%s: running, see %s\n", name, log)
	latest, err := run(ctx, name, log)
	if err != nil {
		return err
	}
	if now, err := treeHash(); err != nil || now != tree {
		return fmt.Errorf("the source tree changed during the step %s, so its result does not count", name)
	}
	return results.write(name, append(earlier, latest))
}

func run(ctx context.Context, name, logFile string) (attempt, error) {
	log, err := os.Create(logFile)
	if err != nil {
		return attempt{}, err
	}
	defer log.Close()
	cmd := exec.CommandContext(ctx, ".ci/run", name)
	cmd.Env = append([]string{"LABTIME=" + labTime}, os.Environ()...)
	cmd.Stdout = log
	cmd.Stderr = log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) }
	began := time.Now()
	failure := cmd.Run()
	if ctx.Err() != nil {
		return attempt{}, errors.New("interrupted; run the command again to resume")
	}
	text, err := os.ReadFile(logFile)
	return attempt{judge(name, failure == nil, string(text)), time.Since(began), logFile}, err
}

func report(out io.Writer, steps []step, results results) error {
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "\narea\tstep\tverdict\ttime\tnote")
	open := 0
	for _, s := range steps {
		h, err := results.read(s.name)
		if err != nil {
			return err
		}
		fmt.Fprintf(table, "%s\t%s\t%s\t%v\t%s\n", s.area, s.name, h.verdict(), h.last().Took.Round(time.Second), h.note())
		if h.verdict() != passed {
			open++
		}
	}
	if err := table.Flush(); err != nil || open == 0 {
		return err
	}
	return fmt.Errorf("%d of %d steps have not passed", open, len(steps))
}
