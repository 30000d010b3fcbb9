// Package crmsimulate is the program crm_simulate. It reads a CIB, injects events such as a node failure, runs the
// scheduler, and prints what the cluster would do. It never changes the running cluster.
package crmsimulate

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime/debug"
	"strconv"
	"strings"
	"time"

	"systole/crm/admin/change"
	"systole/crm/admin/source"
	"systole/crm/api/exit"
	"systole/crm/cli"
	"systole/crm/cli/tools/cmdline"
	"systole/crm/config/cib"
	"systole/crm/config/isotime"
	"systole/crm/planning/scheduler"
	"systole/crm/planning/simulate"
	"systole/crm/planning/status"
	"systole/crm/planning/transition"
	"systole/crm/view/display"
)

// A run is short, so garbage collection is off until memory use exceeds a limit that grows with the document. For
// comparison, simulating a node loss on 143 MB of XML takes 236 MiB.
const (
	minMemoryLimit = 256 << 20 // bytes
	memoryPercent  = 450       // of the size of the document
)

// Run is the program; see [cli.Program].
func Run(ctx context.Context, stdio *cli.IO, args []string) int {
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // the inner call sets the value; the deferred one restores it
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(minMemoryLimit))
	r, err := parse(args)
	c := &cmdline.Call{IO: stdio, Tool: "crm_simulate"}
	c.Ignore(r.ignored...)
	switch {
	case err != nil:
	case r.help != "":
		stdio.Println(r.help)
	case r.version:
		cmdline.Version(stdio)
	case r.profile != "":
		err = r.runProfile(ctx, stdio)
	default:
		err = r.perform(ctx, stdio, args)
	}
	if err != nil && r.format == "xml" && !r.printed { // the caller expects the error in XML too
		c.AnswerInXML("crm_simulate " + strings.Join(args, " "))
	}
	return c.End(err)
}

// perform runs one simulation: it reads the CIB, injects events, schedules, executes, saves, and prints.
func (r *request) perform(ctx context.Context, stdio *cli.IO, args []string) error {
	inPlaceFile, err := r.inPlaceFile(stdio.Getenv)
	if err != nil {
		return err
	}
	root, err := r.read(ctx, stdio)
	if err != nil {
		return err
	}
	if err := check(root, stdio.Err); err != nil {
		return err
	}
	wallClock := time.Now()
	now, original, err := r.effectiveTime(root, wallClock)
	if err != nil {
		return err
	}
	report := display.Simulation{
		Notices: r.notice(now, original),
		Scores:  r.scores, Utilization: r.capacity,
		Quiet: r.quiet, Plain: r.scores || r.capacity,
		PlanShown: r.run,
	}
	before := status.Unpack(root, now)
	report.Before = r.view(before, now)
	if len(r.changes) > 0 {
		root, report.Events, err = simulate.Inject(r.withNewNodes(root, before), r.changes, wallClock)
		if err != nil {
			return err
		}
		before = status.Unpack(root, now)
	}
	if err := r.save(stdio, r.saveInput, root); err != nil {
		return err
	}
	if r.run {
		needsGraph := r.execute || r.graph != "" || r.dot != ""
		report.Plan = scheduler.ScheduleStatus(before, scheduler.Options{Sanitized: true, TransitionID: 1, PlanOnly: !needsGraph})
		if err := r.saveGraphs(stdio, report.Plan); err != nil {
			return err
		}
	}
	if r.execute {
		done := simulate.Execute(root, report.Plan.Graph, simulate.ExecuteOptions{At: wallClock, Fail: r.fail, KeepGuests: true})
		report.Executed = &done
		if !r.quiet {
			report.After = r.view(status.Unpack(done.CIB, now), now)
			report.After.Options.NoPending = true
		}
		root = done.CIB
	}
	if err := r.save(stdio, r.saveOut, root); err != nil {
		return err
	}
	if err := r.save(stdio, inPlaceFile, root); err != nil {
		return err
	}
	report.Problem = stuckError(report.Plan, report.Executed)
	if report.Problem != nil {
		defer fmt.Fprintln(stdio.Err, textStuck)
	}
	return errors.Join(r.print(stdio, &report, "crm_simulate "+strings.Join(args, " ")), report.Problem)
}

// withNewNodes adds to the configuration the unknown nodes that --node-up names, as joining the cluster would.
func (r *request) withNewNodes(root *cib.Element, s *status.Status) *cib.Element {
	for _, c := range r.changes {
		nodes := root.Path("configuration", "nodes")
		if c.Kind != simulate.NodeUp || nodes == nil || change.Node(root, c.Value) != nil {
			continue
		}
		if _, known := s.Node(c.Value); !known {
			root = change.With(root, nodes, nodes.Append(cib.New("node", "id", c.Value, "uname", c.Value)))
		}
	}
	return root
}

// textStuck is the line by which scripts recognize a plan that cannot be completed.
const textStuck = "Transition failed: terminated"

// waitingShown bounds how many actions of a stuck plan are named.
const waitingShown = 10

// stuckError returns an error if the simulated execution could not complete the plan, and otherwise nil.
func stuckError(plan *scheduler.Result, done *simulate.Execution) error {
	if done == nil {
		return nil
	}
	for _, c := range plan.Plan.Changes {
		if c.Awaits != "" {
			return exit.Errorf(exit.Error, "%s cannot start: it is ordered after %s, which has failed and is unmanaged; repair %[2]s, then run crm resource cleanup %[2]s",
				c.Subject, c.Awaits)
		}
	}
	if done.State != transition.Stalled {
		return nil
	}
	var names []string
	for _, a := range done.Waiting {
		name := a.Task + " on " + a.Node
		if a.Resource != nil {
			name = a.Task + " " + a.Resource.Name() + " on " + a.Node
		}
		names = append(names, name)
	}
	more := ""
	if n := len(names) - waitingShown; n > 0 {
		names, more = names[:waitingShown], fmt.Sprintf(" and %d more", n)
	}
	return exit.Errorf(exit.Error, "the plan is stuck, because these actions are waiting for each other: %s%s; look for conflicting order constraints", strings.Join(names, ", "), more)
}

// read returns the input CIB.
func (r *request) read(ctx context.Context, stdio *cli.IO) (*cib.Element, error) {
	if r.file == "" {
		src := source.Open(stdio.Getenv)
		if r.inPlace { // the parts that ACLs hide would be lost in the write
			src = src.As("root")
		}
		c, err := src.ReadLocal(ctx)
		if err != nil {
			return nil, err
		}
		return c.Root(), nil
	}
	root, err := r.parse(stdio)
	if err != nil {
		return nil, exit.Errorf(exit.NoInput, "cannot read the CIB from %s: %w", r.file, err)
	}
	if root.Name() != "cib" {
		return nil, exit.Errorf(exit.NoInput, "cannot read the CIB from %s: the root element is %s, not cib", r.file, root.Name())
	}
	root, _, err = cib.ConvertLegacy(root)
	return root, err
}

// parse reads and parses the CIB from --xml-file, or from standard input.
func (r *request) parse(stdio *cli.IO) (*cib.Element, error) {
	var doc []byte
	var err error
	if r.file == "-" {
		doc, err = source.ReadAll(stdio.In)
	} else {
		doc, err = source.ReadFile(r.file)
	}
	if err != nil {
		return nil, err
	}
	setMemoryLimit(int64(len(doc)))
	return cib.Parse(doc)
}

// setMemoryLimit sets the garbage collector's limit for a document of size bytes.
func setMemoryLimit(size int64) { debug.SetMemoryLimit(max(minMemoryLimit, size*memoryPercent/100)) }

// check prints all schema errors of the configuration, and returns an error if there are any. It ignores the status.
func check(root *cib.Element, messages io.Writer) error {
	if root.Get("validate-with") == "none" {
		fmt.Fprintln(messages, `the configuration was not validated, because validate-with is set to "none"`)
		return nil
	}
	conf := root.Child("configuration")
	if conf == nil {
		return nil
	}
	upgraded, _, err := cib.Upgrade(root.WithChildren(conf, cib.New("status")))
	if err != nil {
		return exit.With(exit.Config, err)
	}
	problems := cib.Errors(cib.Validate(upgraded))
	for _, p := range problems {
		fmt.Fprintln(messages, p)
	}
	if len(problems) > 0 {
		return exit.Errorf(exit.Config, "the configuration is not valid, so there is nothing to plan; fix the errors above")
	}
	return nil
}

// effectiveTime returns the time to simulate: that of -t, or else the execution-date of a saved scheduler input (original is then
// true), or else the current time.
func (r *request) effectiveTime(root *cib.Element, wallClock time.Time) (at time.Time, original bool, err error) {
	if r.at != "" {
		at, err = isotime.Parse(r.at, wallClock)
		return at, false, exit.With(exit.Usage, err)
	}
	if text, there := root.Lookup("execution-date"); there {
		seconds, err := strconv.ParseInt(text, 10, 64)
		if err != nil {
			return wallClock, false, exit.Errorf(exit.DataErr, "the CIB's execution-date %q is not a number of seconds", text)
		}
		return time.Unix(seconds, 0).UTC(), true, nil
	}
	return wallClock, false, nil
}

func (r *request) view(s *status.Status, now time.Time) *display.View {
	show := display.ShowNodes | display.ShowResources
	if r.attrs {
		show |= display.ShowAttributes
	}
	if r.fails {
		show |= display.ShowFailCounts
	}
	return &display.View{Status: s, Updated: now, Options: display.Options{
		Dialect: display.Dialect302, Show: show, Inactive: true, Location: time.Local,
	}}
}

func (r *request) saveGraphs(stdio *cli.IO, plan *scheduler.Result) error {
	if r.graph != "" {
		var b bytes.Buffer
		if err := transition.WriteXML(&b, plan.Graph); err != nil {
			return err
		}
		if err := write(stdio, r.graph, b.Bytes()); err != nil {
			return err
		}
	}
	if r.dot == "" {
		return nil
	}
	drawing := plan.Graph.Drawing
	if r.all {
		drawing = display.WholeDrawing(plan)
	}
	var b bytes.Buffer
	if err := transition.WriteDOT(&b, drawing); err != nil {
		return err
	}
	return write(stdio, r.dot, b.Bytes())
}

// save writes a CIB to path, or to standard output for "-". It does nothing if path is "".
func (r *request) save(stdio *cli.IO, path string, root *cib.Element) error {
	if path == "" {
		return nil
	}
	return write(stdio, path, root.AppendXML(nil))
}

func write(stdio *cli.IO, path string, doc []byte) error {
	if path == "-" {
		_, err := stdio.Out.Write(doc)
		return exit.With(exit.IOErr, err)
	}
	if st, err := os.Stat(path); err == nil && !st.Mode().IsRegular() { // a pipe or /dev/null cannot be replaced
		return exit.With(exit.IOErr, os.WriteFile(path, doc, 0o600))
	}
	return exit.With(exit.IOErr, source.WriteFile(path, doc)) // overwrite, not rename: pcs keeps its temporary files open
}

// print writes the report to --output-to, or to standard output.
func (r *request) print(stdio *cli.IO, report *display.Simulation, request string) error {
	r.printed = true
	if r.output != "-" && r.output != "" {
		var b bytes.Buffer
		if err := r.render(&b, report, request); err != nil {
			return err
		}
		return write(stdio, r.output, b.Bytes())
	}
	return r.render(stdio.Out, report, request)
}

func (r *request) render(w io.Writer, report *display.Simulation, request string) error {
	if r.format == "xml" {
		return report.XML(w, request)
	}
	return report.Text(w)
}
