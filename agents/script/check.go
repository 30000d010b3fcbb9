package script

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"sync"

	"systole/agents/internal/hangcheck"
	"systole/agents/internal/ocferr"
	"systole/agents/support/check"
	"systole/agents/support/check/probe"
	"systole/resources"
)

// This file is the agent ocf:systole:check, which stores the result of a health check in a node attribute. It never
// starts, stops or signals the server, and a failed check does not fail the operation.

// CheckMetadata describes the agent.
var CheckMetadata = resources.Metadata{
	Name: resources.CheckAgent, Version: "1.0", API: "1.1",
	Short: "Checks a server that the cluster does not run",
	Long: "Runs a health check against this node's server at every monitor operation, and stores the result in a " +
		"node attribute: pass, fail, or silent if the server gives no answer at all. Configure the resource as a " +
		"clone, and place a virtual IP with rules such as \"location vip-by-check vip rule -inf: not_defined api " +
		"or api eq fail rule 10000: api eq pass\". The agent never starts or stops the server. " +
		"crm template vip sets this up with service=none.",
	Parameters: []resources.Parameter{{
		Name: "check", Type: resources.ParamString, Required: true, Reloadable: true, Short: "Health check to run",
		Long: "Any health check, such as https:/readyz. Its options timeout, rise and fall apply; " +
			"the monitor's interval says how often it runs.",
	}, {
		Name: "check_address", Type: resources.ParamString, Default: "127.0.0.1:0", Reloadable: true,
		Short: "Address and port at which clients reach the server",
		Long: "The port is asked on the loopback address, and on this address if the node has it. " +
			"Port 0 stands for the usual port of the kind of check.",
	}, {
		Name: resources.CheckAttributeParam, Type: resources.ParamString, Required: true,
		Short: "Node attribute that holds the result",
		Long:  "The attribute is defined while the resource is running on the node.",
	}, {
		Name: resources.CheckPrimaryParam, Type: resources.ParamBoolean, Default: "false", Reloadable: true,
		Short: "The check passes on one node by design",
		Long: "A failure is then no fault, silence counts as a failure, and rise and fall are 1 by default. " +
			"The port may also be open only on the node's own address in the network of check_address.",
	}},
	Actions: []resources.ActionSpec{
		{Name: "start", Timeout: "20s"},
		{Name: "stop", Timeout: "20s"},
		{Name: "monitor", Timeout: "20s", Interval: "1s", Depth: "0"},
		{Name: "reload-agent", Timeout: "20s"},
		{Name: "validate-all", Timeout: "5s"},
		{Name: "meta-data", Timeout: "5s"},
	},
}

// Checker is the agent ocf:systole:check. It is safe for concurrent use.
type Checker struct {
	cfg Config

	mu      sync.Mutex // guards tallies
	tallies map[string]tally
}

// NewChecker returns the agent.
func NewChecker(cfg Config) *Checker { return &Checker{cfg: cfg, tallies: map[string]tally{}} }

// MetaData returns the agent's OCF metadata in XML.
func (*Checker) MetaData(context.Context) ([]byte, error) { return CheckMetadata.XML(), nil }

type checkParams struct {
	spec      check.Spec
	at        netip.AddrPort
	attribute string
	primary   bool
}

func readCheckParams(params map[string]string) (checkParams, error) {
	v, err := CheckMetadata.Resolve(params)
	if err != nil {
		return checkParams{}, err
	}
	q := checkParams{attribute: v.String(resources.CheckAttributeParam), primary: v.Bool(resources.CheckPrimaryParam)}
	if q.spec, err = check.ForAddress(q.primary).Parse(v.String("check")); err != nil {
		return q, CheckMetadata.Wrong("check", "%v", err)
	}
	if q.at, err = netip.ParseAddrPort(v.String("check_address")); err != nil {
		return q, CheckMetadata.Wrong("check_address", "%q is not ADDRESS:PORT", v.String("check_address"))
	}
	return q, nil
}

// Execute runs one operation.
func (c *Checker) Execute(ctx context.Context, op resources.Op) resources.Result {
	q, err := readCheckParams(op.Params)
	if err != nil {
		return ocferr.InvalidParameters(err)
	}
	file := c.cfg.state(resources.CheckAgent, op)
	runs, err := file.read(nil)
	if err != nil {
		return ocferr.Result(ctx, err)
	}
	switch op.Action {
	case resources.ActionValidateAll:
		return resources.Result{}
	case resources.ActionStart:
		if err := file.write(nil); err != nil {
			return ocferr.Result(ctx, err)
		}
		return c.runCheck(ctx, op, q)
	case resources.ActionMonitor, resources.ActionReloadAgent:
		if !runs {
			return resources.Result{Code: resources.NotRunning}
		}
		return c.runCheck(ctx, op, q)
	case resources.ActionStop:
		if !runs {
			return resources.Result{}
		}
		c.remember(op, tally{})
		if err := file.remove(); err != nil {
			return ocferr.Result(ctx, err)
		}
		return successWith(c.cfg.publish(ctx, op, q.attribute, ""))
	}
	unsupported := ocferr.Unsupported(resources.CheckAgent, op.Action)
	return resources.Result{Code: resources.ErrUnimplemented, Reason: unsupported.Error()}
}

// runCheck runs the check once. It always writes the attribute, because the cluster may have forgotten it.
func (c *Checker) runCheck(ctx context.Context, op resources.Op, q checkParams) resources.Result {
	answer := c.askAndWatch(ctx, op, q)
	if ctx.Err() != nil { // the operation was cancelled or timed out, which says nothing about the server
		return ocferr.Result(ctx, ctx.Err())
	}
	before := c.recall(op)
	now := before.after(q.statusOf(answer), answer, q.spec.Timing)
	c.remember(op, now)
	if now.status != before.status && c.cfg.Log != nil {
		c.cfg.Log.Info("check result changed", "rsc", instance(op), "value", now.status, "reason", c.cfg.loggable(op, now.why))
	}
	res := successWith(c.cfg.publish(ctx, op, q.attribute, string(now.status)))
	if q.primary {
		return res
	}
	return ocferr.Warn(op, res, now.why)
}

// askAndWatch runs the check. A server that does nothing at all counts as silent at once, without the check's timeout and fall.
func (c *Checker) askAndWatch(ctx context.Context, op resources.Op, q checkParams) error {
	if q.primary || c.recall(op).status != resources.Passing || !q.spec.AsksTarget() {
		return q.ask(ctx)
	}
	watching, answered := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	defer watcher.Wait()
	defer answered()
	watcher.Go(func() {
		if hangcheck.IsInert(watching, netip.AddrPortFrom(q.at.Addr(), cmp.Or(q.spec.Port, q.at.Port(), q.spec.UsualPort())).String()) {
			c.remember(op, tally{status: resources.Silent, why: fmt.Errorf("%s: no answer, and the server does nothing", q.spec.Kind)})
			_ = c.cfg.publish(ctx, op, q.attribute, string(resources.Silent)) // runCheck publishes it again
		}
	})
	return q.ask(ctx)
}

func (q checkParams) ask(ctx context.Context) error {
	ctx, cancel := early(ctx)
	defer cancel()
	err := probe.Foreign(ctx, q.spec, q.at, q.primary)
	if err != nil {
		return fmt.Errorf("%s: %w", q.spec.Kind, err)
	}
	return nil
}

func (q checkParams) statusOf(answer error) resources.Standing {
	unanswered := errors.Is(answer, context.DeadlineExceeded) || errors.Is(answer, probe.ErrUnusable)
	switch {
	case answer == nil:
		return resources.Passing
	case unanswered && !q.primary:
		return resources.Silent
	}
	return resources.Failing
}

func (c *Checker) recall(op resources.Op) tally {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.tallies[instance(op)]
}

func (c *Checker) remember(op resources.Op, t tally) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.tallies[instance(op)] = t
}

// tally is the state of a check after the results so far. The zero value means that there has been no result yet.
type tally struct {
	status resources.Standing
	// why is the error that led to the status. Later ones do not replace it, because each new text would be written to
	// the CIB.
	why error
	// good and bad count the consecutive results that differ from the status, towards the options rise and fall.
	good, bad int
}

// after returns the tally after one more result. The first one decides at once. Silent never replaces Failing.
func (t tally) after(seen resources.Standing, answer error, timing check.Timing) tally {
	next := tally{status: t.status, why: t.why}
	switch {
	case seen == t.status, seen == resources.Silent && t.status == resources.Failing:
	case seen == resources.Passing:
		next.good = t.good + 1
	default:
		next.bad = t.bad + 1
	}
	if t.status == "" || next.good >= timing.Rise || next.bad >= timing.Fall {
		return tally{status: seen, why: answer}
	}
	return next
}
