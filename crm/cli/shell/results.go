package shell

import (
	"context"
	"slices"
	"strings"

	"systole/crm/admin/source"
	"systole/crm/admin/verify"
	"systole/crm/api/exit"
	"systole/crm/cli/tools/crmmon"
	"systole/crm/config/cib"
	"systole/crm/config/clitext"
	"systole/crm/config/score"
	"systole/crm/control/planner"
	"systole/crm/planning/scheduler"
	"systole/crm/planning/status"
	"systole/crm/service/inquiry"
	"systole/crm/view/display"
)

// This file builds the "-o json" results of commands whose text output comes from a Pacemaker-named tool such as
// crm_mon. The comments on the result types are published in the manual.

// board returns the state of the cluster in its JSON form.
func (c *Call) board(ctx context.Context) (display.Board, error) {
	v, err := crmmon.Fetch(ctx, c.Source, display.Options{})
	if err != nil {
		return display.Board{}, err
	}
	return v.Board(), nil
}

func statusBoard(ctx context.Context, c *Call) (display.Board, error) {
	if len(c.Args) > 0 {
		return display.Board{}, exit.Errorf(exit.Usage, "JSON output always includes everything; omit %q", c.Args[0])
	}
	return c.board(ctx)
}

// resourceStates returns the state of the named resources and their members, or of all resources.
func resourceStates(ctx context.Context, c *Call) ([]display.ResourceState, error) {
	b, err := c.board(ctx)
	if err != nil || len(c.Args) == 0 {
		return b.Resources, err
	}
	wanted, err := c.resourcesNamed(ctx, c.Args)
	if err != nil {
		return nil, err
	}
	for _, id := range wanted {
		if !slices.ContainsFunc(b.Resources, func(r display.ResourceState) bool { return r.ID == id }) {
			var known []string
			for _, r := range b.Resources {
				known = append(known, r.ID)
			}
			return nil, exit.Errorf(exit.NoSuch, "there is no resource %q%s", id, didYouMean(id, known))
		}
	}
	var all []display.ResourceState
	for _, r := range b.Resources { // parents come before their members
		if slices.Contains(wanted, r.ID) || slices.Contains(wanted, r.In) {
			wanted = append(wanted, r.ID)
			all = append(all, r)
		}
	}
	return all, nil
}

// nodeStates returns the state of the named nodes, or of all nodes.
func nodeStates(ctx context.Context, c *Call) ([]display.NodeState, error) {
	b, err := c.board(ctx)
	if err != nil || len(c.Args) == 0 {
		return b.Nodes, err
	}
	var all []display.NodeState
	for _, name := range c.Args {
		i := slices.IndexFunc(b.Nodes, func(n display.NodeState) bool { return n.Name == name })
		if i < 0 {
			var known []string
			for _, n := range b.Nodes {
				known = append(known, n.Name)
			}
			return nil, NoSuchNode(name, known)
		}
		all = append(all, b.Nodes[i])
	}
	return all, nil
}

// resourceOperations returns the operation history for the arguments [RESOURCE [NODE]].
func resourceOperations(ctx context.Context, c *Call) ([]display.Operation, error) {
	args := append(slices.Clone(c.Args), "", "")
	if err := c.checkNames(ctx, args[0], args[1]); err != nil {
		return nil, err
	}
	v, err := crmmon.Fetch(ctx, c.Source, display.Options{Resource: args[0], Node: args[1]})
	if err != nil {
		return nil, err
	}
	return v.Operations(), nil
}

// namedValue is the name and value of the requested attribute, parameter or fail count.
type namedValue struct {
	Name  string `json:"name"`
	Value string `json:"value"`
}

// finding is an error or warning found while verifying the configuration.
type finding struct {
	// Severity is either error or warning.
	Severity string `json:"severity"`
	// Object is the ID of the affected object; empty if the finding applies to the whole configuration.
	Object string `json:"object"`
	// Message is a description of the problem and how to fix it.
	Message string `json:"message"`
}

func findings(found []verify.Finding) ([]finding, error) {
	var all []finding
	for _, f := range found {
		all = append(all, finding{f.Severity.String(), f.Object, f.Msg})
	}
	if err := verify.Error(found); err != nil {
		return all, exit.With(exit.Of(err), ErrStatusOnly)
	}
	return all, nil
}

func verifyFindings(ctx context.Context, c *Call) ([]finding, error) {
	if len(c.Args) > 0 {
		c.Warn("ignoring %q, because JSON output contains only the findings; crm resource scores -o json prints the scores", c.Args[0])
	}
	base, err := c.Source.ReadLocal(ctx)
	if err != nil {
		return nil, err
	}
	return findings(verify.Check(ctx, base.Root(), c.Agents))
}

func editedFindings(ctx context.Context, c *Call) ([]finding, error) {
	e, err := c.openEdit(ctx)
	if err != nil {
		return nil, err
	}
	return findings(verify.Check(ctx, e.root(), c.Agents))
}

// plan returns what the cluster would do if its CIB became after.
func (c *Call) plan(ctx context.Context, before, after *cib.Element) ([]inquiry.Action, error) {
	actions, err := source.Ask(ctx, c.Source, inquiry.Effect, inquiry.Case{Before: before, After: after, Now: c.Now()}, struct{}{})
	return actions.After, err
}

func simulateAnswer(ctx context.Context, c *Call) ([]inquiry.Action, error) {
	if len(c.Args) > 0 {
		return nil, exit.Errorf(exit.Usage, "JSON output shows only what the cluster would do now; for what-if simulations, use --output-as=xml instead of -o json")
	}
	base, err := c.Source.ReadLocal(ctx)
	if err != nil {
		return nil, err
	}
	return c.plan(ctx, base.Root(), base.Root())
}

func editedPlan(ctx context.Context, c *Call) ([]inquiry.Action, error) {
	if more := subtract(c.Args, []string{"actions", "nograph"}); len(more) > 0 {
		c.Warn("ignoring %q, because JSON output contains only the actions", more[0])
	}
	e, err := c.openEdit(ctx)
	if err != nil {
		return nil, err
	}
	return c.plan(ctx, e.base.Root(), e.root())
}

// allocation is the score of a resource on a node at one stage of scheduling.
type allocation struct {
	Resource string `json:"resource"`
	// Node is the node that the score applies to; empty for an instance that is not assigned to a node.
	Node string `json:"node"`
	// Stage is the name of the stage, as shown by crm_simulate -s.
	Stage string `json:"stage"`
	Score string `json:"score"`
}

func scoresAnswer(ctx context.Context, c *Call) ([]allocation, error) {
	base, err := c.Source.ReadLocal(ctx)
	if err != nil {
		return nil, err
	}
	result := planner.Make(status.Unpack(base.Root(), c.Now()), scheduler.Options{})
	var all []allocation
	for _, r := range result.Placement.Scores() {
		a := allocation{Resource: result.Status.Resources[r.Resource].ID, Stage: string(r.Stage), Score: score.Score(r.Score).String()}
		if r.Node != status.NoNode {
			a.Node = result.Status.Nodes[r.Node].Name
		}
		all = append(all, a)
	}
	return all, nil
}

// attributeOutput makes the output of a command of the form ITEM {set|delete|show} NAME. Only "show" has a JSON result,
// which is parsed from what text prints.
func attributeOutput(text func(context.Context, *Call) error) *Output {
	return ShowsSeparately(text, func(ctx context.Context, c *Call) (namedValue, error) {
		if c.Args[1] != "show" {
			return namedValue{}, exit.Errorf(exit.Usage, "only the show command supports JSON output; omit -o json")
		}
		value, err := c.captureOutput(ctx, text)
		if _, after, ok := strings.Cut(value, " value="); ok && strings.HasPrefix(value, "scope=") { // crm_attribute's line
			value = after
		}
		return namedValue{c.Args[2], value}, err
	})
}

// captureOutput runs text and returns its standard output, without the final newline.
func (c *Call) captureOutput(ctx context.Context, text func(context.Context, *Call) error) (string, error) {
	var b strings.Builder
	stdio, original := *c.IO, c.IO
	stdio.Out, stdio.Terminal = &b, false
	c.IO = &stdio
	defer func() { c.IO = original }()
	err := text(ctx, c)
	return strings.TrimRight(b.String(), "\n"), err
}

// object is a configuration object, such as a resource or a constraint.
type object struct {
	ID string `json:"id"`
	// Kind is the type of object, such as primitive, group, location or property.
	Kind string `json:"kind"`
	// Text is the definition in crm configure syntax, with secrets masked.
	Text string `json:"text"`
}

func (sh *Shell) objects(ctx context.Context, d, base *clitext.Draft, selection []string) ([]object, error) {
	ids, err := d.Select(selection, base)
	if err != nil {
		return nil, exit.With(exit.NoSuch, err)
	}
	secrets := sh.secrets(ctx, d)
	var all []object
	for _, id := range ids {
		text, err := d.Show([]string{id}, nil, clitext.ShowOptions{Secrets: secrets})
		if err != nil {
			return nil, err
		}
		kind, _, _ := strings.Cut(text, " ")
		all = append(all, object{id, kind, strings.TrimRight(text, "\n")})
	}
	return all, nil
}

// configureObjects returns the result of "crm configure show".
func configureObjects(ctx context.Context, c *Call) ([]object, error) {
	if len(c.Args) > 0 && strings.HasPrefix(c.Args[0], "@") {
		d, err := c.atVersion(ctx, strings.TrimPrefix(c.Args[0], "@"))
		if err != nil {
			return nil, err
		}
		return c.objects(ctx, d, nil, c.Args[1:])
	}
	e, err := c.openEdit(ctx)
	if err != nil {
		return nil, err
	}
	return c.objects(ctx, e.draft, e.from, c.Args)
}

// resourceConstraints returns the constraints that refer to a resource or to its group or clone.
func resourceConstraints(ctx context.Context, c *Call) ([]object, error) {
	base, err := c.Source.ReadLocal(ctx)
	if err != nil {
		return nil, err
	}
	if _, err := mustExist(base.Root(), c.Args[0]); err != nil {
		return nil, err
	}
	all, err := c.objects(ctx, clitext.NewDraft(base.Configuration()), nil, []string{"related:" + c.Args[0]})
	return slices.DeleteFunc(all, func(o object) bool {
		return !slices.Contains([]string{"location", "colocation", "order", "rsc_ticket"}, o.Kind)
	}), err
}

// nodeAddress is the network address of a node.
type nodeAddress struct {
	Node string `json:"node"`
	// Address is the node's address; empty if it is unknown.
	Address string `json:"address"`
}

// ticketAnswer returns the result of "crm site ticket show" and "crm site ticket time".
func ticketAnswer(ctx context.Context, c *Call) (display.TicketState, error) {
	if c.Args[0] != "show" && c.Args[0] != "time" {
		return display.TicketState{}, exit.Errorf(exit.Usage, "only the show and time commands support JSON output; omit -o json")
	}
	b, err := c.board(ctx)
	if err != nil {
		return display.TicketState{}, err
	}
	for _, t := range b.Tickets {
		if t.ID == c.Args[1] {
			return t, nil
		}
	}
	return display.TicketState{}, exit.Errorf(exit.NoSuch, "there is no ticket %q", c.Args[1])
}
