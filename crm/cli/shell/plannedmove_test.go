package shell_test

import (
	"context"
	"net/http"
	"strings"
	"testing"

	"systole/crm/api"
	"systole/crm/readiness"
	"systole/crm/readiness/standby"
	"systole/crm/service/rpc"
)

// failingMove runs a command whose service fails on n2, after a check that has found one blocker.
func failingMove(t *testing.T, command string, found readiness.Blocker) (errs string, commits int) {
	r := &running{doc: stage("up:n1:start:0"), then: stage("up:n2:stop:count")}
	check := func(context.Context, readiness.Move) ([]readiness.Blocker, error) {
		return []readiness.Blocker{found}, nil
	}
	h, checks := serving(r), http.NewServeMux()
	checks.Handle(standby.MoveAdminPath, rpc.Endpoint(api.MaxBody, check))
	h.Cluster = checks
	code, errs := crmAgainst(t, h, "-w "+command)
	if code != 113 {
		t.Errorf("crm %s: status %d\n%s", command, code, errs)
	}
	return errs, r.commits
}

func TestOneWayMoveIsNeverUndone(t *testing.T) {
	for _, found := range []readiness.Blocker{
		{Weight: readiness.Harmful, Text: "n2 is newer. " + readiness.OneWayNote},
		{Weight: readiness.Unknown, Text: "n2 was not checked", OneWay: true},
	} {
		for _, command := range []string{"node standby n1", "resource move up n2", "resource ban up"} {
			if errs, commits := failingMove(t, command, found); commits != 1 || !strings.Contains(errs, "not undone") {
				t.Errorf("%s, crm %s: %d commits\n%s", found.Text, command, commits, errs)
			}
		}
	}
}

func TestFailedUndoIsReported(t *testing.T) {
	t.Parallel() // it waits for a service that never returns
	errs, _ := failingMove(t, "node standby n1", readiness.Blocker{Weight: readiness.Harmful, Text: "a file differs"})
	if !strings.Contains(errs, "was undone, because up has failed on n2") || !strings.Contains(errs, "not back on n1") {
		t.Error(errs)
	}
}
