package standby

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"systole/agents/client"
	"systole/crm/api"
	"systole/crm/view/readiness"
	"systole/resources/servers"
)

// This file asks a virtual IP as a client would, before and after it moves.

const visitWithin = client.Within + 5*time.Second

// Baseline is how a virtual IP has answered on one node. It has only the ports that were open.
type Baseline struct {
	Resource, Node string
	Address        netip.Addr
	Answers        []client.Answer
}

// visit names a resource, so that a node can be made to connect only to the cluster's own addresses.
type visit struct {
	Resource  string
	Questions []client.Question
	// MayKnock says that the asker understands [client.Answer.IsKnock], as releases up to 1.2.0 do not.
	MayKnock bool `json:",omitempty"`
}

// visitFrom has a node make a visit. Release 1.2.0 refuses a request that has MayKnock.
func (c *Checker) visitFrom(ctx context.Context, node string, v visit) ([]client.Answer, error) {
	knocking := v
	knocking.MayKnock = true
	answers, err := ask(ctx, c, node, visitPath, c.visit, knocking)
	if api.ExitCode(err) == api.CodeUsage {
		return ask(ctx, c, node, visitPath, c.visit, v)
	}
	return answers, err
}

func (c *Checker) visit(ctx context.Context, v visit) ([]client.Answer, error) {
	c.cfg.CatchUp(ctx)
	f, err := c.passing().front(v.Resource)
	if err != nil {
		return nil, err
	}
	if f.Node != c.cfg.Node && client.IsLocal(f.Address) {
		return c.knock(ctx, f.Address, v)
	}
	answers := make([]client.Answer, len(v.Questions))
	var all sync.WaitGroup
	for i, q := range v.Questions {
		all.Go(func() { answers[i] = client.Ask(ctx, f.Address, q) })
	}
	all.Wait()
	return answers, ctx.Err()
}

// knock is the visit of a real server.
func (c *Checker) knock(ctx context.Context, address netip.Addr, v visit) ([]client.Answer, error) {
	hasItToo := c.cfg.Node + " has that address too"
	if !v.MayKnock {
		return nil, errors.New(hasItToo)
	}
	answers, errs := make([]client.Answer, len(v.Questions)), make([]error, len(v.Questions))
	var all sync.WaitGroup
	for i, q := range v.Questions {
		all.Go(func() { answers[i], errs[i] = client.Knock(ctx, address, q.Port) })
	}
	all.Wait()
	if err := cmp.Or(errs...); err != nil {
		return nil, fmt.Errorf("%s, and %w", hasItToo, err)
	}
	return answers, ctx.Err()
}

// Survey has another node ask a virtual IP before a drill. That also tries HTTP on the ports of unknown servers.
func (c *Checker) Survey(ctx context.Context, f readiness.Front, from string) (Baseline, error) {
	return c.survey(ctx, f, from, nil, func(p port) bool { return p.Server == servers.Web || p.Server == "" })
}

// survey repeats a known answer that is a bare connection. MySQL, for one, blocks a host that keeps connecting without logging in.
func (c *Checker) survey(ctx context.Context, f readiness.Front, from string, known []client.Answer, speaksHTTP func(port) bool) (Baseline, error) {
	ctx, cancel := context.WithTimeout(ctx, visitWithin)
	defer cancel()
	b, v := Baseline{Resource: f.Resource, Node: f.Node, Address: f.Address}, visit{Resource: f.Resource}
	ports, err := ask(ctx, c, f.Node, portsPath, c.ports, f.Resource)
	for _, p := range ports {
		if bare := (client.Answer{Port: p.Number}); slices.Contains(known, bare) {
			b.Answers = append(b.Answers, bare)
		} else {
			v.Questions = append(v.Questions, client.Question{Port: p.Number, HTTP: speaksHTTP(p)})
		}
	}
	if v.Questions == nil {
		return b, err
	}
	answers, err := c.visitFrom(ctx, from, v)
	b.Answers = append(b.Answers, slices.DeleteFunc(answers, func(a client.Answer) bool { return a.Refusal != "" })...)
	return b, err
}

// Regression is what has become worse. Its Baseline has only those ports, and its Text is "" if there are none.
type Regression struct {
	Baseline
	Text string
}

// Revisit has a node repeat the questions of a baseline.
func (c *Checker) Revisit(ctx context.Context, b Baseline, from string) (Regression, error) {
	ctx, cancel := context.WithTimeout(ctx, visitWithin)
	defer cancel()
	v := visit{Resource: b.Resource}
	for _, a := range b.Answers {
		v.Questions = append(v.Questions, a.Again())
	}
	answers, err := c.visitFrom(ctx, from, v)
	if err != nil || len(answers) != len(b.Answers) {
		return Regression{}, cmp.Or(err, errors.New(from+" has not asked all ports"))
	}
	r := Regression{Baseline: b}
	r.Answers = nil
	var clauses []string
	for i, before := range b.Answers {
		if worse := answers[i].Regression(before, b.Node); worse != "" {
			r.Answers = append(r.Answers, before)
			clauses = append(clauses, fmt.Sprint(netip.AddrPortFrom(b.Address, before.Port), " ", worse))
		}
	}
	r.Text = strings.Join(clauses, "; ")
	return r, nil
}
