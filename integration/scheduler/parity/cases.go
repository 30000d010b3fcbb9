package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"systole/crm/cli"
	simulation "systole/crm/cli/tools/crmsimulate"
)

// Case is one test case.
type Case struct {
	Name, Area, Title string
	Args              []string
}

// load reads the cases from MANIFEST.tsv: name, area, title, and the arguments with | between them.
func load(dir string) ([]Case, error) {
	b, err := os.ReadFile(filepath.Join(dir, "MANIFEST.tsv"))
	if err != nil {
		return nil, err
	}
	var cases []Case
	for line := range strings.Lines(string(b)) {
		f := append(strings.Split(strings.TrimRight(line, "\n"), "\t"), "", "", "")
		if f[0] == "name" || f[0] == "" {
			continue
		}
		c := Case{Name: f[0], Area: f[1], Title: f[2]}
		if f[3] != "" {
			c.Args = strings.Split(f[3], "|")
		}
		cases = append(cases, c)
	}
	if len(cases) == 0 {
		return nil, fmt.Errorf("%s has no cases", filepath.Join(dir, "MANIFEST.tsv"))
	}
	return cases, nil
}

// expected reads the expected outputs of a case. A missing file counts as empty.
func expected(dir string, c Case) (Outputs, error) {
	var o Outputs
	for kind, into := range map[string]*string{"summary": &o.Summary, "scores": &o.Scores, "dot": &o.Dot, "exp": &o.Exp, "stderr": &o.Stderr} {
		b, err := os.ReadFile(filepath.Join(dir, kind, c.Name+"."+kind))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return o, err
		}
		*into = strings.ToValidUTF8(string(b), "\uFFFD")
	}
	return o, nil
}

// program is the crm_simulate to measure. nil means our own, which runs in this process.
type program []string

// find returns the program with its full path, because each case runs in a directory of its own.
func find(words []string) (program, error) {
	if len(words) == 0 {
		return nil, nil
	}
	path, err := exec.LookPath(words[0])
	if err == nil {
		path, err = filepath.Abs(path)
	}
	if err != nil {
		return nil, fmt.Errorf("the program to measure: %w (remedy: make build)", err)
	}
	return append(program{path}, words[1:]...), nil
}

// runCase runs the program twice for a case: once for the summary, and once for scores, drawing and graph.
func (p program) runCase(ctx context.Context, dir string, c Case, scratch string, timeout time.Duration) (Outputs, error) {
	xml, err := filepath.Abs(filepath.Join(dir, "xml", c.Name+".xml"))
	if err != nil {
		return Outputs{}, err
	}
	work := filepath.Join(scratch, c.Name)
	if err := os.MkdirAll(work, 0o700); err != nil {
		return Outputs{}, err
	}
	defer os.RemoveAll(work)
	dot, graph := filepath.Join(work, "dot"), filepath.Join(work, "graph")
	var o Outputs
	var merged, scores, stderr bytes.Buffer
	o.Status1 = p.call(ctx, work, timeout, &merged, &merged, append([]string{"-x", xml, "-S"}, c.Args...))
	o.Status2 = p.call(ctx, work, timeout, &scores, &stderr, append([]string{"-x", xml, "-D", dot, "-G", graph, "-sSQ"}, c.Args...))
	o.Summary, o.Scores, o.Stderr = merged.String(), scores.String(), stderr.String()
	if b, err := os.ReadFile(dot); err == nil {
		o.Dot = string(b)
	}
	if b, err := os.ReadFile(graph); err == nil {
		o.Exp = string(b)
	}
	return o, nil
}

// call runs the program once and returns its exit status; -1 if it cannot be run or takes too long.
func (p program) call(ctx context.Context, work string, timeout time.Duration, out, errs *bytes.Buffer, args []string) int {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if p == nil {
		return callOurs(ctx, out, errs, args)
	}
	cmd := exec.CommandContext(ctx, p[0], append(p[1:len(p):len(p)], args...)...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = work, out, errs
	cmd.Env = append(os.Environ(), "LC_ALL=C", "CIB_shadow_dir="+work)
	if err := cmd.Run(); err != nil {
		return exitStatus(cmd.ProcessState)
	}
	return 0
}

// callOurs runs our own program in this process. The scheduler cannot be interrupted. So if it takes too long, its
// goroutine goes on and its output is ignored.
func callOurs(ctx context.Context, out, errs *bytes.Buffer, args []string) int {
	type answer struct {
		code      int
		out, errs bytes.Buffer
	}
	done := make(chan *answer, 1)
	merged := out == errs
	go func() {
		var a answer
		stdio := &cli.IO{In: strings.NewReader(""), Out: &a.out, Err: &a.errs}
		if merged {
			stdio.Err = &a.out
		}
		a.code = simulation.Run(ctx, stdio, args)
		done <- &a
	}()
	select {
	case a := <-done:
		out.Write(a.out.Bytes())
		errs.Write(a.errs.Bytes())
		return a.code
	case <-ctx.Done():
		return -1
	}
}

// exitStatus returns the exit status of a process; -1 if it never ran or was ended by a signal.
func exitStatus(st *os.ProcessState) int {
	if st == nil {
		return -1
	}
	return st.ExitCode()
}
