package labcluster

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"systole/integration/lab"
)

// Each calls do for several nodes at the same time, and returns the first error.
func (c *Cluster) Each(nodes []*lab.Node, do func(*lab.Node) error) error {
	errs := make(chan error, len(nodes))
	for _, n := range nodes {
		go func() {
			began := time.Now()
			err := do(n)
			if err != nil {
				err = fmt.Errorf("%s after %v: %w", n.Name, time.Since(began).Round(time.Millisecond), err)
			}
			errs <- err
		}()
	}
	var first error
	for range nodes {
		if err := <-errs; err != nil && first == nil {
			first = err
		}
	}
	return first
}

// CopyExample copies a directory of conf/examples to nodes, into the directory [ExampleDir]. It makes the time-outs in
// the files longer if the nodes are slow.
func (c *Cluster) CopyExample(dir string, nodes ...*lab.Node) error {
	return fs.WalkDir(os.DirFS(dir), ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		text, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			return err
		}
		for _, n := range nodes {
			if _, err := n.Write(filepath.Join(exampleName, name), c.Lab.WithLongerTimeouts(string(text)), 0o644); err != nil {
				return err
			}
		}
		return nil
	})
}

const exampleName = "example"

// ExampleDir returns the directory of a node into which [Cluster.CopyExample] copies files.
func ExampleDir(n *lab.Node) string { return "/lab/" + n.Name + "/" + exampleName }

// Step runs a shell script in the directory of the example, as an administrator would. It ends at the first
// line that fails.
func Step(ctx context.Context, n *lab.Node, script string) error {
	_, err := n.Shell(ctx, "set -e; cd "+ExampleDir(n)+"\n"+script)
	return err
}

// Steps returns the shell scripts below a heading of a README. Each is a block of lines that are indented by
// four spaces.
func Steps(readme, heading string) ([]string, error) {
	_, section, found := strings.Cut("\n"+readme, "\n## "+heading+"\n")
	if !found {
		return nil, fmt.Errorf("the README has no heading %q", heading)
	}
	section, _, _ = strings.Cut(section, "\n## ")
	var blocks []string
	inside := false
	for line := range strings.Lines(section) {
		code, ok := strings.CutPrefix(line, "    ")
		if ok && !inside {
			blocks = append(blocks, "")
		}
		if inside = ok; ok {
			blocks[len(blocks)-1] += code
		}
	}
	return blocks, nil
}

// Typed is a command of a page, and the machine on which it is typed.
type Typed struct{ On, Command string }

// Commands reads a block whose lines end in a comment such as "# on a" or "# on a, then on b: …".
func Commands(block string) (all []Typed) {
	for line := range strings.Lines(strings.ReplaceAll(block, "\\\n", "")) {
		command, comment, _ := strings.Cut(line, "#")
		for _, on := range onMachine.FindAllStringSubmatch(comment, -1) {
			all = append(all, Typed{on[1], strings.TrimSpace(command)})
		}
	}
	return all
}

// WithoutMail takes the README's recipient out of a block, for machines that have no mail server.
func WithoutMail(block string) string {
	return strings.ReplaceAll(block, " notify=admin@example.org", "")
}

var onMachine = regexp.MustCompile(`\bon ([a-z]\d?)\b`)

// Token finds a token for joining in what a command has printed.
var Token = regexp.MustCompile(`systole1-\S+`).FindString

// Task is one part of a long preparation, with a name to print.
type Task struct {
	Name string
	Do   func(context.Context) error
}

// Do does the tasks one after the other. It prints the name of each and the time since the beginning. It ends at the
// first error, which contains the name of the task.
func Do(ctx context.Context, say func(string, ...any), tasks []Task) error {
	began := time.Now()
	for _, d := range tasks {
		if err := d.Do(ctx); err != nil {
			return fmt.Errorf("%s: %w", d.Name, err)
		}
		say("%6.1f s  %s", time.Since(began).Seconds(), d.Name)
	}
	return nil
}
