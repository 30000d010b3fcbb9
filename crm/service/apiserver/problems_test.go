package apiserver

import (
	"context"
	"fmt"
	"testing"

	"systole/crm/api"
	"systole/crm/api/problem"
	"systole/crm/config/cib"
)

type withProblems struct {
	Backend
	all []problem.Problem
}

func (b withProblems) Problems(context.Context) ([]problem.Problem, error) { return b.all, nil }

// A role sees every problem that is not about a hidden resource, and never the name of one.
func TestProblemsOfARole(t *testing.T) {
	c := listed(t, `<acl_permission id="p1" kind="read" xpath="/cib"/><acl_permission id="p2" kind="deny" reference="rsc-bbb"/>`)
	l := aclBackend{access: Access{CIB: func() *cib.CIB { return c }}, Backend: withProblems{all: []problem.Problem{
		{Kind: problem.Down, Subject: "rsc-bbb", Summary: "rsc-bbb runs nowhere", Resources: []string{"rsc-bbb", "rsc-aaa"}},
		{Kind: problem.NoQuorum, Summary: "It still runs rsc-aaa and rsc-bbb.", Resources: []string{"rsc-bbb", "rsc-aaa"}},
	}}}
	got, err := l.Problems(api.WithPeer(t.Context(), alice))
	if err != nil || len(got) != 1 || fmt.Sprint(got[0].Summary, got[0].Resources) != "It still runs rsc-aaa and (hidden).[rsc-aaa]" {
		t.Errorf("got %+v, %v", got, err)
	}
}
