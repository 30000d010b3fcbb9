package crmsimulate

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"systole/crm/admin/source"
	"systole/crm/api/exit"
	"systole/crm/cli"
	"systole/crm/config/cib"
	"systole/crm/planning/scheduler"
)

// runProfile implements --profile: it runs the scheduler on every XML file in a directory, and prints the times.
func (r *request) runProfile(ctx context.Context, stdio *cli.IO) error {
	entries, err := os.ReadDir(r.profile)
	if err != nil {
		return exit.Errorf(exit.NoInput, "cannot read the --profile directory: %w", err)
	}
	stdio.Println("Timings:")
	for _, e := range slices.DeleteFunc(entries, func(e os.DirEntry) bool { return !isInput(e.Name()) }) {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		path := filepath.Join(r.profile, e.Name())
		stdio.Printf("  * Testing %s ...", path)
		took, err := r.timeScheduling(path)
		if err != nil {
			stdio.Printf(" failed\n")
			return err
		}
		stdio.Printf(" %.2f secs\n", took.Seconds())
	}
	return nil
}

func isInput(name string) bool {
	return strings.HasSuffix(name, ".xml") || strings.HasSuffix(name, ".xml.bz2") || strings.HasSuffix(name, ".xml.gz")
}

// timeScheduling reads one file, schedules it --repeat times, and returns the total time.
func (r *request) timeScheduling(path string) (time.Duration, error) {
	start := time.Now()
	doc, err := source.ReadFile(path)
	if err != nil {
		return 0, exit.With(exit.NoInput, err)
	}
	root, err := cib.Parse(doc)
	if err != nil {
		return 0, exit.Errorf(exit.NoInput, "%s: %w", path, err)
	}
	now, _, err := r.effectiveTime(root, start)
	if err != nil {
		return 0, err
	}
	for range r.repeat {
		scheduler.Schedule(root, now, scheduler.Options{})
	}
	return time.Since(start), nil
}
