// Command bench measures how long the scheduler takes for clusters of different sizes, and prints a table. It generates
// the clusters itself. If Debian's crm_simulate is installed (package pacemaker-cli-utils), it measures that too. "make
// bench-scheduler" runs it.
//
// Both programs get the same files and run one after the other. The table shows their processor time, because the
// machine may be busy with other things. The column "alone" is the time for scheduling only, without starting a process
// and reading the XML.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"systole/crm/config/cib"
	"systole/crm/planning/scheduler"
)

// now is the time for which the schedulers plan; it must be the same for both.
var now = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

func main() {
	ours := flag.String("ours", "bin/crm_simulate", "our `program`")
	reference := flag.String("reference", "/usr/sbin/crm_simulate", "the other `program`; it is left out when it is not there")
	rows := flag.String("rows", "small,steady,fresh,lost32,fresh32,packed", "which `rows` to measure, or all")
	timeout := flag.Duration("timeout", time.Minute, "give a run of the other program up after this `time`")
	reps := flag.Int("reps", 3, "runs of each, of which the fastest counts")
	dir := flag.String("dir", "", "keep the clusters in this `directory`")
	part := flag.String("part", "", "used by the program itself: make the cluster of this row, or schedule it alone")
	flag.Parse()
	if *part != "" {
		if err := runPart(*part, *dir, *reps); err != nil {
			fmt.Fprintln(os.Stderr, "schedbench:", err)
			os.Exit(1)
		}
		return
	}
	if err := run(*ours, *reference, *rows, *dir, *timeout, *reps); err != nil {
		fmt.Fprintln(os.Stderr, "schedbench:", err)
		os.Exit(1)
	}
}

// row is one line of the table: a cluster, and the longest time allowed for it.
type row struct {
	name  string
	shape Shape
	// cpu is how much processor time our program may take, in seconds.
	cpu float64
}

var rows = []row{
	{"small", Shape{Nodes: 3, Resources: 10, State: Fresh}, 0.015},
	{"steady", Shape{Nodes: 16, Resources: 500, State: Steady}, 0.06},
	{"fresh", Shape{Nodes: 16, Resources: 500, State: Fresh}, 0.1},
	{"lost32", Shape{Nodes: 32, Resources: 1000, State: NodeLost}, 0.25},
	{"fresh32", Shape{Nodes: 32, Resources: 1000, State: Fresh}, 0.5},
	{"many", Shape{Nodes: 32, Resources: 3000, State: Fresh}, 2},
	{"large", Shape{Nodes: 64, Resources: 5000, State: NodeLost}, 2.5},
	{"packed", Shape{Nodes: 16, Resources: 500, State: Fresh, Utilization: true}, 0.2},
}

func run(ours, reference, names, dir string, timeout time.Duration, reps int) error {
	if dir == "" {
		temporary, err := os.MkdirTemp("", "schedbench")
		if err != nil {
			return err
		}
		defer os.RemoveAll(temporary)
		dir = temporary
	} else if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	if _, err := os.Stat(reference); err != nil {
		fmt.Printf("%s is not installed (Debian: pacemaker-cli-utils), so there is nothing to compare with.\n", reference)
		reference = ""
	}
	fmt.Printf("%-8s %-24s %8s | %9s %8s %9s %8s | %9s %8s | %7s\n", "row", "cluster", "XML MB", "ours s", "MiB", "alone s", "at most", "theirs s", "MiB", "ratio")
	for _, r := range rows {
		if names != "all" && !slices.Contains(strings.Split(names, ","), r.name) {
			continue
		}
		if err := measureRow(r, ours, reference, dir, timeout, reps); err != nil {
			return fmt.Errorf("row %s: %w", r.name, err)
		}
	}
	return nil
}

func measureRow(r row, ours, reference, dir string, timeout time.Duration, reps int) error {
	if _, err := inChild("make "+r.name, dir, reps); err != nil {
		return err
	}
	path := filepath.Join(dir, r.name+".xml")
	doc, err := os.Stat(path)
	if err != nil {
		return err
	}
	mine, err := measure(ours, path, 10*time.Minute, reps)
	if err != nil {
		return err
	}
	text, err := inChild("alone "+r.name, dir, reps)
	if err != nil {
		return err
	}
	alone, err := time.ParseDuration(strings.TrimSpace(text))
	if err != nil {
		return err
	}
	fmt.Printf("%-8s %-24s %8.2f | %9.3f %8.0f %9.3f %8.3f | ", r.name, r.shape, float64(doc.Size())/1e6, mine.cpu.Seconds(), mine.memory, alone.Seconds(), r.cpu)
	if reference == "" {
		fmt.Printf("%9s %8s | %7s\n", "-", "-", "-")
		return nil
	}
	theirs, err := measure(reference, path, timeout, reps)
	switch {
	case err != nil:
		return err
	case theirs.ended:
		fmt.Printf("%9s %8.0f | %7s\n", fmt.Sprintf("> %.0f", theirs.cpu.Seconds()), theirs.memory, fmt.Sprintf("> %.0f", theirs.cpu.Seconds()/mine.cpu.Seconds()))
	default:
		fmt.Printf("%9.3f %8.0f | %7.1f\n", theirs.cpu.Seconds(), theirs.memory, theirs.cpu.Seconds()/mine.cpu.Seconds())
	}
	return nil
}

// inChild runs a part of the work in another process of this program, if it needs much memory. Otherwise the kernel
// would count that memory for the measured programs too.
func inChild(part, dir string, reps int) (string, error) {
	self, err := os.Executable()
	if err != nil {
		return "", err
	}
	cmd := exec.Command(self, "-part", part, "-dir", dir, "-reps", strconv.Itoa(reps))
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	return string(out), err
}

// runPart does one part of the work in such a process.
func runPart(part, dir string, reps int) error {
	what, name, _ := strings.Cut(part, " ")
	i := slices.IndexFunc(rows, func(r row) bool { return r.name == name })
	if i < 0 {
		return fmt.Errorf("there is no row %q", name)
	}
	path := filepath.Join(dir, name+".xml")
	if what == "make" {
		return os.WriteFile(path, Generate(rows[i].shape), 0o644)
	}
	doc, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	took, err := alone(doc, reps)
	fmt.Println(took)
	return err
}

// cost is the time and memory that a process used.
type cost struct {
	cpu    time.Duration
	memory float64 // MiB, at the peak
	ended  bool    // it did not finish in time
}

// measure runs a program on a file several times and returns the fastest run. If the first run takes long, it is the only one.
func measure(program, path string, timeout time.Duration, reps int) (cost, error) {
	best := cost{}
	for i := range reps {
		c, err := once(program, path, timeout)
		if err != nil {
			return cost{}, err
		}
		if i == 0 || c.cpu < best.cpu {
			best = c
		}
		if c.ended || c.cpu > 5*time.Second {
			break
		}
	}
	return best, nil
}

func once(program, path string, timeout time.Duration) (cost, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, "-x", path, "-R", "-Q")
	err := cmd.Run()
	if cmd.ProcessState == nil {
		return cost{}, err
	}
	c := cost{cpu: cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime(), ended: ctx.Err() != nil}
	if usage, ok := cmd.ProcessState.SysUsage().(*syscall.Rusage); ok {
		c.memory = float64(usage.Maxrss) / 1024
	}
	if err != nil && !c.ended {
		return cost{}, fmt.Errorf("%s: %w", program, err)
	}
	return c, nil
}

// alone returns the processor time for scheduling only.
func alone(doc []byte, reps int) (time.Duration, error) {
	root, err := cib.Parse(doc)
	if err != nil {
		return 0, err
	}
	best := time.Duration(0)
	for i := range reps {
		runtime.GC() // free the memory of the earlier run, so that this does not happen during the measurement
		debug.SetGCPercent(-1)
		start := used()
		scheduler.Schedule(root, now, scheduler.Options{})
		if took := used() - start; i == 0 || took < best {
			best = took
		}
		debug.SetGCPercent(100)
	}
	return best, nil
}

// used returns the processor time that this process has used so far.
func used() time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		return 0
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
