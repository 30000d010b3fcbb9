package api

import (
	"context"
	"slices"

	"systole/crm/acl"
	"systole/crm/problem"
)

// This file serves the list of problems.

// Problems returns what is wrong now, as the answering node knows it, the worst first. It needs neither quorum nor a DC.
// A daemon of an earlier release answers with CodeSoftware.
func (c *Client) Problems(ctx context.Context) ([]problem.Problem, error) {
	return get[[]problem.Problem](ctx, c, PathProblems)
}

// Problems implements Backend. A user sees the problems of the resources that the access lists let them read, and those of no resource.
func (l limited) Problems(ctx context.Context) ([]problem.Problem, error) {
	return within(ctx, l, nil, func() ([]problem.Problem, error) { return l.Backend.Problems(ctx) }, func(s *acl.Sight, all []problem.Problem) ([]problem.Problem, error) {
		seen := []problem.Problem{}
		for _, p := range all {
			if shown := blotted(s, p); shown.Subject == p.Subject || len(shown.Resources) > 0 {
				seen = append(seen, shown)
			}
		}
		return seen, nil
	})
}

// blotted returns a problem without the names and values that the user may not read.
func blotted(s *acl.Sight, p problem.Problem) problem.Problem {
	for _, text := range []*string{&p.Subject, &p.SeenBy, &p.Summary, &p.Cause, &p.Remedy, &p.Command} {
		*text = s.Blot(*text)
	}
	for _, names := range []*[]string{&p.Nodes, &p.Resources} {
		*names = slices.DeleteFunc(slices.Clone(*names), func(name string) bool { return s.Blot(name) != name })
	}
	return p
}
