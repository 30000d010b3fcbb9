package shell

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"systole/crm/admin/change"
	"systole/crm/admin/goal"
	"systole/crm/admin/source"
	"systole/crm/admin/verify"
	"systole/crm/api"
	"systole/crm/api/exit"
	"systole/crm/cli/tools"
	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/config/model"
	"systole/crm/config/score"
	record "systole/crm/consensus/command"
	"systole/crm/planning/status"
)

// This file implements the "crm resource" commands that check their arguments and then run a tool such as crm_resource.

// resourceTool runs crm_resource for the resources and the node that the arguments name.
func resourceTool(option string) func(context.Context, *Call) error {
	return func(ctx context.Context, c *Call) error {
		_, run, err := c.prepareResourceTool(ctx, c.Args, option)
		if err != nil {
			return err
		}
		return run()
	}
}

// resourceCleanup makes the command cleanup or refresh. option is the matching option of crm_resource.
func resourceCleanup(option string) func(context.Context, *Call) error {
	return func(ctx context.Context, c *Call) error {
		options := []string{option}
		rest := subtract(c.Args, []string{"force"})
		if len(rest) < len(c.Args) || c.opts.force {
			options = append(options, "--force")
		}
		if len(rest) > 2 {
			return c.ExtraArgError(rest[2])
		}
		ids, run, err := c.prepareResourceTool(ctx, rest, options...)
		if err != nil {
			return err
		}
		if c.opts.dryRun {
			return c.previewCleanup(ctx, ids, append(rest, "", "")[1], len(options) > 1)
		}
		return c.runAndAwait(ctx, run, goal.AllOf(&ids, goal.Recovered))
	}
}

// previewCleanup shows what follows once the failures of some resources are forgotten. It assumes that the probes find a failing
// resource stopped, and others as recorded. Unless alone is true, a resource stands for its whole group or clone.
func (c *Call) previewCleanup(ctx context.Context, ids []string, node string, alone bool) error {
	base, err := c.Source.ReadLocal(ctx)
	if err != nil {
		return err
	}
	v, s := effective.Read(base.Root(), c.Now()), status.Unpack(base.Root(), c.Now())
	var entries []record.Entry
	for _, id := range ids {
		targets := []string{id}
		if id != "" && !alone {
			targets = v.WholeResource(id)
		}
		for _, target := range targets {
			r := change.FindResource(s, target)
			isFailing := r != nil && r.Failed
			cleanup := record.Cleanup{Node: node, Resource: target, FailedOnly: isFailing, FailuresOnly: !isFailing}
			entries = append(entries, record.Entry{Kind: record.KindCleanup, Cleanup: &cleanup})
		}
	}
	return c.previewStatusChange(ctx, entries...)
}

// prepareResourceTool checks the arguments [RESOURCE [NODE]], and returns the IDs that RESOURCE stands for, or one empty ID for all
// resources. The returned function runs crm_resource with options once for each ID.
func (c *Call) prepareResourceTool(ctx context.Context, words []string, options ...string) (ids []string, run func() error, err error) {
	words = append(slices.Clone(words), "", "") // an omitted argument is ""
	if ids, err = c.resourcesNamed(ctx, words[:1]); err != nil {
		return nil, nil, err
	}
	if err := c.checkNames(ctx, ids[0], words[1]); err != nil {
		return nil, nil, err
	}
	if words[1] != "" {
		options = append(options, "--node", words[1])
	}
	return ids, func() error {
		for _, id := range ids {
			args := slices.Clone(options)
			if id != "" {
				args = append(args, "--resource", id)
			}
			if err := c.runTool(ctx, "crm_resource", tools.CrmResource, args...); err != nil {
				return err
			}
		}
		return nil
	}, nil
}

// resourceStatus lists all resources, or prints where the named ones run.
func resourceStatus(ctx context.Context, c *Call) error {
	if len(c.Args) == 0 {
		defer c.warnIfStale(ctx)
		return c.runTool(ctx, "crm_resource", tools.CrmResource, "--list")
	}
	return resourceLocate(ctx, c)
}

func resourceLocate(ctx context.Context, c *Call) error {
	base, err := c.Source.ReadLocal(ctx)
	if err != nil {
		return err
	}
	ids := expandNames(base.Root(), c.Args)
	if section := base.Section("resources"); len(ids) == 0 && section != nil {
		for _, e := range section.Children() {
			if cib.IsResource(e.Name()) {
				ids = append(ids, e.ID())
			}
		}
	}
	for _, id := range ids {
		if err := c.runTool(ctx, "crm_resource", tools.CrmResource, "--locate", "--resource", id); err != nil {
			return err
		}
	}
	c.warnIfStale(ctx)
	return nil
}

// resourceAttribute makes the command param, meta or utilization. kind holds the option for crm_resource.
func resourceAttribute(kind ...string) func(context.Context, *Call) error {
	return func(ctx context.Context, c *Call) error {
		rsc, verb, name := c.Args[0], c.Args[1], c.Args[2]
		if err := c.checkNames(ctx, rsc, ""); err != nil {
			return err
		}
		args := append(slices.Clone(kind), "--resource", rsc)
		var goals []goal.Goal
		switch {
		case verb == "set" && len(c.Args) == 4:
			tag := map[string]string{"": "instance_attributes", "--meta": "meta_attributes", "--utilization": "utilization"}[strings.Join(kind, "")]
			if err := c.verifyNewValue(ctx, rsc, tag, name, c.Args[3]); err != nil {
				return err
			}
			args = append(args, "--set-parameter", name, "--parameter-value="+c.Args[3])
			goalFor := goal.OfRole[effective.ParseRole(c.Args[3])]
			if goalFor != nil && tag == "meta_attributes" && name == "target-role" {
				goals = append(goals, goalFor(rsc))
			}
		case verb == "delete" && len(c.Args) == 3:
			args = append(args, "--delete-parameter", name)
		case verb == "show" && len(c.Args) == 3:
			return c.runTool(ctx, "crm_resource", tools.CrmResource, append(args, "--get-parameter", name)...)
		default:
			return exit.Errorf(exit.Usage, "expected RESOURCE set NAME VALUE, RESOURCE delete NAME, or RESOURCE show NAME")
		}
		return c.runAndAwait(ctx, func() error { return c.runTool(ctx, "crm_resource", tools.CrmResource, args...) }, goals...)
	}
}

// verifyNewValue runs the checks of a commit on one new attribute value of a resource, unless -F is given.
func (sh *Shell) verifyNewValue(ctx context.Context, rsc, tag, name, value string) error {
	base, err := sh.Source.Read(ctx)
	if err != nil {
		return err
	}
	e, _ := change.Resource(base.Root(), rsc)
	if e == nil || sh.opts.force {
		return nil // crm_resource reports an unknown resource
	}
	after := change.SetResource(base.Root(), e, tag, name, value, sh.Now())
	before := verify.Check(ctx, base.Root(), sh.Agents)
	introduced := slices.DeleteFunc(verify.Check(ctx, after, sh.Agents), func(f verify.Finding) bool { return slices.Contains(before, f) })
	sh.WarnOfFindings(introduced)
	if err = errors.Join(verify.Error(introduced), sh.validateWithAgents(ctx, base.Root(), after)); err != nil {
		return exit.With(exit.Of(err), fmt.Errorf("%w\nnothing was changed; fix the errors, or make the change anyway with crm -F", err))
	}
	return nil
}

// checkNames returns an error if rsc or node is neither configured nor in the status. It skips an empty name.
func (c *Call) checkNames(ctx context.Context, rsc, node string) error {
	base, err := c.Source.ReadLocal(ctx)
	if err != nil {
		return err
	}
	s := status.Unpack(base.Root(), c.Now())
	if _, ok := s.Node(node); node != "" && !ok {
		return NoSuchNode(node, nodeNames(base.Root()))
	}
	if rsc != "" && change.FindResource(s, rsc) == nil {
		return noResource(base.Root(), rsc)
	}
	return nil
}

var secretVerbs = []string{"set", "get", "check", "stash", "unstash", "delete", "sync"}

// resourceSecret runs cibsecret. As in crmsh, the verb may come before or after the resource, and "show" means "get".
func resourceSecret(ctx context.Context, c *Call) error {
	args := slices.Clone(c.Args)
	at := slices.Index(args, "show") // it is the verb, unless the other of the first two words is a verb
	if len(args) == 3 && (at == 0 || at == 1) && !slices.Contains(secretVerbs, args[1-at]) {
		args[at] = "get"
	}
	args = tools.SecretArgs(args)
	return c.runAndAwait(ctx, func() error { return c.runTool(ctx, "cibsecret", tools.Cibsecret, args...) })
}

func resourceFailcount(ctx context.Context, c *Call) error {
	rsc, verb, node := c.Args[0], c.Args[1], c.Args[2]
	if err := c.checkNames(ctx, rsc, node); err != nil {
		return err
	}
	switch {
	case verb == "show" && len(c.Args) == 3:
		return c.runTool(ctx, "crm_failcount", tools.CrmFailcount, "-G", "-r", rsc, "-N", node)
	case verb == "delete" && len(c.Args) == 3:
		return c.runToolAndAwait(ctx, "crm_failcount", tools.CrmFailcount, "-D", "-r", rsc, "-N", node)
	case verb == "set" && len(c.Args) >= 4:
		return c.runAndAwait(ctx, func() error { return c.setFailcount(ctx, rsc, node, c.Args[3], c.Args[4:]) })
	}
	return exit.Errorf(exit.Usage, "expected RESOURCE show NODE, RESOURCE delete NODE, or RESOURCE set NODE VALUE [OPERATION [INTERVAL]]")
}

// setFailcount sets the fail count of the operation op (name and interval), or else of the only operation that has one.
func (c *Call) setFailcount(ctx context.Context, rsc, node, value string, op []string) error {
	if count, err := score.Parse(value); err != nil || count < 0 {
		return exit.Errorf(exit.Usage, "%q is not a fail count; expected a non-negative number or INFINITY", value)
	}
	client, err := c.Source.Client()
	if err != nil {
		return err
	}
	attrs, err := client.Attrs(ctx, node, "")
	if err != nil {
		return source.WithExitCode(err)
	}
	var existing []string
	for _, a := range attrs {
		if f, _ := model.ParseFailureAttr(a.Name); f.Count && f.Resource == rsc && f.Operation != "" {
			existing = append(existing, a.Name)
		}
	}
	name := ""
	switch {
	case len(op) > 0:
		ms := int64(0)
		if len(op) > 1 {
			var ok bool
			if ms, ok = effective.Millis(op[1]); !ok {
				return exit.Errorf(exit.Usage, "%q is not an interval; expected a number of seconds", op[1])
			}
		}
		name = model.FailureAttr{Resource: rsc, Operation: fmt.Sprintf("%s_%d", op[0], ms), Count: true}.String()
	case len(existing) == 1:
		name = existing[0]
	case len(existing) == 0 && value == "0":
		return nil
	case len(existing) == 0:
		return exit.Errorf(exit.NoSuch, "fail counts are kept per operation, and resource %s has no fail count on node %s yet; specify the operation and its interval in seconds, as in: crm resource failcount %[1]s set %[2]s %s monitor 10", rsc, node, value)
	default:
		return exit.Errorf(exit.Multiple, "fail counts are kept per operation, and resource %s has several fail counts on node %s (%s); to select one, add the operation and its interval in seconds at the end of the command", rsc, node, strings.Join(existing, ", "))
	}
	return source.WithExitCode(client.UpdateAttr(ctx, api.AttrUpdate{Node: node, Name: name, Value: &value}))
}

func resourceRestart(ctx context.Context, c *Call) error {
	ids, err := c.resourcesNamed(ctx, c.Args)
	if err != nil {
		return err
	}
	for _, id := range ids { // none is restarted if one is misspelled
		if err := c.checkNames(ctx, id, ""); err != nil {
			return err
		}
	}
	return c.runAndAwait(ctx, func() error {
		for _, id := range ids {
			if err := c.runTool(ctx, "crm_resource", tools.CrmResource, "--restart", "--resource", id); err != nil {
				return err
			}
		}
		return nil
	}, goal.AllOf(&ids, func(id string) goal.Goal { return goal.MovedTo(id, "") }))
}

func resourceScores(ctx context.Context, c *Call) error {
	base, err := c.Source.ReadLocal(ctx)
	if err != nil {
		return err
	}
	return c.simulate(ctx, base.String(), []string{"-x", "-", "-s", "-U"})
}
