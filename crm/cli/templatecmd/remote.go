package templatecmd

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"syscall"

	"systole/crm/admin/source"
	"systole/crm/api/exit"
	"systole/crm/cli/shell"
	"systole/crm/control/catalog"
	"systole/crm/service/operation"
	"systole/crm/service/templatejob"
	"systole/crm/setup/template"
	"systole/crm/setup/template/builtin"
	"systole/crm/setup/template/local"
)

// This file runs the jobs of crm template, one for each machine that needs work. It has both ends:
//
//   - The command sends an [order] to a machine's daemon, and prints the [report]s that come back (jobSteps).
//   - That daemon starts the internal command "crm template work", which carries the order out (runOrder).
//
// The job of the command's own machine runs in the command's process. job.go has what a job does.

// These tasks only help the command, and never appear in a plan.
const (
	readFiles    template.Task = "read"    // return the text of some files, for the preview of an update
	importValues template.Task = "take-in" // copy the settings of older sites from their machines into the CIB
)

// order is all that a job gets. Both ends run the same release.
type order struct {
	Task     template.Task    `json:"task"`
	Template catalog.Template `json:"template,omitempty"`
	Goal     template.Goal    `json:"goal,omitzero"`
	// Operation is the ID of the command's operation, which the job joins.
	Operation string `json:"operation,omitempty"`
	// OnlyUpdates is true if the machine needs nothing besides its update.
	OnlyUpdates bool `json:"only_updates,omitempty"`
	// Consents are the steps in the confirmed plan that format or copy.
	Consents    template.Consents    `json:"consents,omitempty"`
	RemovalMode template.RemovalMode `json:"removal_mode,omitempty"`
	Force       bool                 `json:"force,omitempty"`
	// Proxy has the environment variables with which the command would download WordPress.
	Proxy map[string]string `json:"proxy,omitempty"`
	// Files are the paths to read.
	Files []string `json:"files,omitempty"`
}

// report is one line of a job's output. The last one has Ended, and the job's result.
type report struct {
	Out string `json:"out,omitempty"` // a line for standard output
	Err string `json:"err,omitempty"` // a line for standard error

	Ended   bool              `json:"ended,omitempty"`
	Code    exit.Code         `json:"code,omitempty"`
	Failure string            `json:"failure,omitempty"`
	Files   map[string]string `json:"files,omitempty"`
}

var proxyVariables = []string{"HTTP_PROXY", "HTTPS_PROXY", "NO_PROXY", "http_proxy", "https_proxy", "no_proxy"}

// jobSteps returns a step for each job. None is undone: a job leaves its machine consistent, and the same command does the rest.
func (s *session) jobSteps(goal template.Goal, jobs []template.Job) (steps []operation.Step) {
	proxy := map[string]string{}
	for _, name := range proxyVariables {
		proxy[name] = s.IO.Getenv(name)
	}
	for _, job := range jobs {
		o := order{
			Task: job.Task, Template: s.template.Name, Goal: goal, OnlyUpdates: job.OnlyUpdates,
			Consents: job.Consents(), RemovalMode: s.removalMode(), Force: s.force, Proxy: proxy,
		}
		steps = append(steps, operation.Step{Name: fmt.Sprint(job.Task, " on ", job.Node), Do: func(ctx context.Context) error {
			if err := s.runJob(ctx, job.Node, o); err != nil {
				return fmt.Errorf("on %s: %w", job.Node, err)
			}
			return nil
		}})
	}
	return steps
}

// runJob runs one job, with its machine's name before each line that it prints.
func (s *session) runJob(ctx context.Context, node string, o order) error {
	own := s.IO
	prefixed := *own
	prefixed.Out, prefixed.Err = s.withPrefix(own.Out, node), s.withPrefix(own.Err, node)
	s.IO = &prefixed
	defer func() { s.IO = own }()
	if node == s.Here {
		return s.work(ctx, o)
	}
	_, err := s.send(ctx, node, o)
	return err
}

// fileReader returns the function that reads some files of a machine.
func (s *session) fileReader(ctx context.Context, node string, paths []string) (func(string) (string, error), error) {
	if node == s.Here || paths == nil {
		return local.Read, nil
	}
	last, err := s.send(ctx, node, order{Task: readFiles, Files: paths})
	return func(path string) (string, error) { return last.Files[path], nil }, err
}

// send has another machine carry out an order, prints its output, and returns its last report.
func (s *session) send(ctx context.Context, node string, o order) (last report, _ error) {
	o.Operation = operation.ID(ctx)
	text, err := json.Marshal(o)
	if err != nil {
		return last, err
	}
	err = templatejob.Run(ctx, s.client, node, text, &lineWriter{each: func(line []byte) {
		last = report{} // Unmarshal would keep the fields of the previous line
		if json.Unmarshal(line, &last) == nil {
			s.IO.Printf("%s", last.Out)
			fmt.Fprint(s.IO.Err, last.Err)
		}
	}})
	const remedy = "its work may be unfinished; run the command again"
	switch {
	case err != nil:
		return last, exit.Errorf(exit.Unavailable, "%s\n%s", source.Message(err), remedy)
	case !last.Ended:
		return last, exit.Errorf(exit.Error, "the job was killed, so %s", remedy)
	case last.Failure != "":
		return last, exit.Errorf(last.Code, "%s", last.Failure)
	}
	return last, nil
}

// lineWriter calls a function for each complete line that is written to it.
type lineWriter struct {
	each    func(line []byte)
	pending []byte
}

func (w *lineWriter) Write(text []byte) (int, error) {
	w.pending = append(w.pending, text...)
	for {
		end := bytes.IndexByte(w.pending, '\n') + 1
		if end == 0 {
			return len(text), nil
		}
		w.each(w.pending[:end])
		w.pending = w.pending[end:]
	}
}

// withPrefix puts a machine's name before each line. It drops the warnings that the plan has shown already.
func (s *session) withPrefix(to io.Writer, node string) io.Writer {
	return &lineWriter{each: func(line []byte) {
		if !slices.Contains(s.result.Warnings, warningIn(line)) {
			fmt.Fprintf(to, "%s: %s", node, line)
		}
	}}
}

// warningIn returns the text of a printed warning, in the form in which the plan lists it.
func warningIn(line []byte) string {
	return strings.TrimSpace(strings.TrimPrefix(string(line), "WARNING: "))
}

func workCommand() *shell.Command {
	return &shell.Command{
		Name: templatejob.Command, Internal: true, Short: "Work for crm template on another machine", Run: runOrder,
	}
}

// runOrder is the main function of a job's process. It turns all output into reports, including the final error.
func runOrder(ctx context.Context, c *shell.Call) error {
	syscall.CloseOnExec(templatejob.OrderFD)
	syscall.CloseOnExec(templatejob.OutputFD) // a server that a step starts must not keep the job's lock
	var o order
	if err := json.NewDecoder(os.NewFile(templatejob.OrderFD, "order")).Decode(&o); err != nil {
		return exit.Errorf(exit.Usage, "only systoled starts this command: %w", err)
	}
	reports := json.NewEncoder(os.NewFile(templatejob.OutputFD, "output"))
	reporting := *c.IO
	reporting.Terminal = false
	reporting.Out = &lineWriter{each: func(line []byte) { _ = reports.Encode(report{Out: string(line)}) }}
	reporting.Err = &lineWriter{each: func(line []byte) { _ = reports.Encode(report{Err: string(line)}) }}
	c.IO = &reporting
	last := report{Ended: true, Files: map[string]string{}}
	if err := o.carryOut(ctx, c, last.Files); err != nil {
		last.Code, last.Failure = exit.Of(err), err.Error()
	}
	return reports.Encode(last)
}

// carryOut does what the order says. The task readFiles puts its result into files.
func (o order) carryOut(ctx context.Context, c *shell.Call, files map[string]string) (err error) {
	if o.Task == readFiles {
		for _, path := range o.Files {
			if files[path], err = local.Read(path); err != nil {
				return err
			}
		}
		return nil
	}
	s := &session{Call: c, force: o.Force}
	if s.client, err = c.Source.Client(); err != nil {
		return err
	}
	if o.Task == importValues {
		return s.importAllValues(ctx)
	}
	return s.runSiteTask(ctx, o)
}

// runSiteTask carries out an order for a site in a job's process.
func (s *session) runSiteTask(ctx context.Context, o order) error {
	ctx, end, err := s.JoinOperation(ctx, o.Operation)
	if err != nil {
		return err
	}
	defer end()
	for name, value := range o.Proxy {
		if slices.Contains(proxyVariables, name) && strings.TrimSpace(value) != "" {
			os.Setenv(name, value)
		}
	}
	t, known := builtin.Find(o.Template)
	if !known {
		return exit.Errorf(exit.Protocol, "there is no template %q", o.Template)
	}
	if o.Goal, err = o.Goal.Bind(t); err != nil {
		return err
	}
	s.template = o.Goal.Template
	if err := s.inspectCluster(ctx, withoutSearch(s.template.Questions(template.Cluster{}))); err != nil {
		return err
	}
	return s.work(ctx, o)
}
