package replay

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"hash/fnv"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
)

// This file gives each test of a package a seeded process of its own.

// ownSeed is set only in the process of one test.
var ownSeed = flag.Uint64("replay.seed", 0, "internal: the seed of the one test that this process runs")

// Seeded reports whether this is a process that [Main] or [Play] has started for one test.
func Seeded() bool { return *ownSeed != 0 }

// Main is the TestMain of the package in the directory dir, such as ./crm/node. With the overlay, each test runs in its own process, with
// a seed made of SYSTOLE_SEED and its name, and the flag -parallel says how many run at once. Such a test must not call t.Parallel.
// A subtest repeats only as a part of its whole test.
func Main(m *testing.M, dir string) {
	flag.Parse()
	switch {
	case Seeded():
		beginRuntime(*ownSeed)
		m.Run()
	case !Possible() || testFlag[string]("list")+testFlag[string]("fuzz")+testFlag[string]("bench")+testing.CoverMode() != "":
		m.Run()
	default:
		if err := playAll(dir); err != nil {
			fmt.Printf("%v\nFAIL\n", err)
			os.Exit(1)
		}
		fmt.Println("PASS")
	}
}

func testFlag[T any](name string) T {
	return flag.Lookup("test." + name).Value.(flag.Getter).Get().(T)
}

// playAll plays the tests that the flags select, and prints the output of each when it has ended.
func playAll(dir string) error {
	seed, err := strconv.ParseUint(cmp.Or(os.Getenv("SYSTOLE_SEED"), "1"), 10, 64)
	if err != nil {
		return fmt.Errorf("SYSTOLE_SEED: %w", err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), cmp.Or(testFlag[time.Duration]("timeout"), 24*time.Hour))
	defer cancel()
	pattern, subtests, _ := strings.Cut(testFlag[string]("run"), "/")
	names, err := list(ctx, pattern)
	if err != nil {
		return err
	}
	var (
		mu      sync.Mutex // guards failed and the output
		failed  []string
		running sync.WaitGroup
	)
	slots := make(chan struct{}, max(testFlag[int]("parallel"), 1))
	for _, name := range slices.Repeat(names, int(testFlag[uint]("count"))) {
		slots <- struct{}{}
		if ctx.Err() != nil {
			break
		}
		running.Go(func() {
			defer func() { <-slots }()
			output, err := play(ctx, name, subtests, seed, os.Args[1:])
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				failed = append(failed, name)
				output = asFailure(output, name, fmt.Sprintf("%v; to replay it: %s", err, replayCommand(dir, name, seed)))
			}
			fmt.Print(output)
		})
	}
	running.Wait()
	if len(failed) > 0 {
		err = fmt.Errorf("failed with seed %d: %s", seed, strings.Join(failed, " "))
	}
	return cmp.Or(ctx.Err(), err)
}

// list returns the names of the tests that match a pattern.
func list(ctx context.Context, pattern string) ([]string, error) {
	output, err := Command(ctx, "-test.list="+cmp.Or(pattern, ".")).CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("list the tests: %w\n%s", err, output)
	}
	names := slices.DeleteFunc(strings.Fields(string(output)), func(name string) bool { return strings.HasPrefix(name, "Benchmark") })
	if len(names) == 0 {
		fmt.Print(noTests)
	}
	return names, nil
}

// Play runs one test of this program as [Main] does, and returns its output.
func Play(ctx context.Context, name string, seed uint64) (output string, err error) {
	return play(ctx, name, "", seed, nil)
}

// noTests is the line by which go test knows that nothing has run.
const noTests = "testing: warning: no tests to run\n"

// aboutProgram matches the lines in which a process speaks of all its tests. Under go test -json, such a line begins with ^V.
var aboutProgram = regexp.MustCompile(`(?m)^\x16?(PASS\n|FAIL\n|` + noTests + `)`)

func play(ctx context.Context, name, subtests string, seed uint64, flags []string) (output string, err error) {
	// Two runs of a seed draw the same names for temporary files, so each needs its own directory.
	tmp, err := os.MkdirTemp("", "replay")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(tmp)
	// A seeded process could not read from a pipe while it waits for its child.
	log, err := os.Create(filepath.Join(tmp, "output"))
	if err != nil {
		return "", err
	}
	defer log.Close()
	child := Command(ctx, slices.Concat(flags, []string{
		"-test.run=" + strings.TrimSuffix("^"+name+"$/"+subtests, "/"), fmt.Sprint("-replay.seed=", seedOf(name, seed)),
		"-test.count=1", "-test.timeout=0", "-test.testlogfile=",
	})...)
	child.Env = append(child.Env, "TMPDIR="+tmp)
	child.Stdout, child.Stderr = log, log
	failure := child.Run()
	text, err := os.ReadFile(log.Name())
	return aboutProgram.ReplaceAllString(string(text), ""), cmp.Or(failure, err)
}

// seedOf is never zero.
func seedOf(name string, seed uint64) uint64 {
	h := fnv.New64a()
	fmt.Fprint(h, seed, " ", name)
	return h.Sum64() | 1
}

func replayCommand(dir, name string, seed uint64) string {
	command := fmt.Sprintf("make replay PKG=%s RUN=%s SEED=%d", dir, name, seed)
	if os.Getenv("SYSTOLE_LONG") != "" { // some tests then have more cases
		return "SYSTOLE_LONG=1 " + command
	}
	return command
}

// asFailure adds a note to the output of a failed test, where go test takes it for the test's own. If the process has crashed before it
// could say that the test has failed, it adds that too.
func asFailure(output, name, note string) string {
	mark := ""
	if strings.HasPrefix(output, "\x16") {
		mark = "\x16"
	}
	verdict := "--- FAIL: " + name + " ("
	if !strings.Contains(output, verdict) {
		output += mark + verdict + "0.00s)\n"
	}
	first, rest, _ := strings.Cut(output, "\n")
	if !strings.Contains(first, name) {
		return output + "    " + note + "\n"
	}
	return first + "\n    " + note + "\n" + rest
}
