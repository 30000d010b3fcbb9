package shell_test

import (
	"cmp"
	"context"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"systole/crm/api"
	"systole/crm/readiness"
	"systole/crm/service/apiserver"
	"systole/crm/service/rpc"
	"systole/crm/service/standby"
)

// failingMove runs a command whose database fails on n2, after a check that has found some evidence about its release.
func failingMove(t *testing.T, command string, found ...readiness.Release) (errs string, commits int) {
	agent := regexp.MustCompile(`(id="up"[^>]* type=)"Dummy"`)
	asDatabase := func(doc string) string { return agent.ReplaceAllString(doc, `$1"mysql"`) }
	r := &running{doc: asDatabase(stage("up:n1:start:0")), then: asDatabase(stage("up:n2:stop:count"))}
	check := func(context.Context, readiness.Move) ([]readiness.Blocker, error) { return nil, nil }
	releases := func(context.Context, readiness.Move) ([]readiness.Release, error) { return found, nil }
	h, checks := serving(r), http.NewServeMux()
	checks.Handle(standby.MoveAdminPath, rpc.Endpoint(api.MaxBody, check))
	checks.Handle(standby.ReleasesAdminPath, rpc.Endpoint(api.MaxBody, releases))
	h.Cluster = checks
	code, errs := crmAgainst(t, h, "-w "+command)
	if code != 113 {
		t.Errorf("crm %s: status %d\n%s", command, code, errs)
	}
	return errs, r.commits
}

func TestOneWayMoveIsNeverUndone(t *testing.T) {
	for _, found := range [][]readiness.Release{nil, {{Resource: "up", Node: "n2", Relation: readiness.NewerRelease}}} {
		for _, command := range []string{"node standby n1", "resource move up n2", "resource ban up"} {
			if errs, commits := failingMove(t, command, found...); commits != 1 || !strings.Contains(errs, "not undone") {
				t.Errorf("%v, crm %s: %d commits\n%s", found, command, commits, errs)
			}
		}
	}
}

func TestFailedUndoIsReported(t *testing.T) {
	t.Parallel() // it waits for a service that never returns
	errs, _ := failingMove(t, "node standby n1", readiness.Release{Resource: "up", Node: "n2", Relation: readiness.SameRelease})
	if !strings.Contains(errs, "was undone, because up has failed on n2") || !strings.Contains(errs, "not back on n1") {
		t.Error(errs)
	}
}

// clientCheck is the daemon's answer to one question about clients, and the CIB from then on, unless that is "".
type clientCheck struct {
	verdict readiness.Verdict // "" if the address is left out
	then    string
}

// The service starts on n2, and only the client checks that follow show what becomes of it.
func TestMoveIsJudgedAfterItsClientCheck(t *testing.T) {
	backHome := stage("up:n1:start:0", "up:n2:stop:count")
	passed := clientCheck{verdict: readiness.Passed}
	starting := clientCheck{verdict: readiness.Unanswered}
	const undone = "was undone, because up has failed on n2"
	for name, row := range map[string]struct {
		checks []clientCheck // the first is from before the move
		status int
		says   string
	}{
		"it works":                {[]clientCheck{passed, passed}, 0, ""},
		"it returns meanwhile":    {[]clientCheck{passed, {readiness.Unanswered, backHome}, passed}, 113, undone},
		"its old node answers":    {[]clientCheck{passed, {readiness.Passed, backHome}}, 113, undone},
		"its address is left out": {[]clientCheck{passed, {}, {then: backHome}}, 113, undone},
		"no port answers": {
			[]clientCheck{passed, {verdict: readiness.NotChecked}, {then: backHome}}, 113, undone,
		},
		"it had only just started": {
			[]clientCheck{starting, passed, starting, {then: backHome}}, 113, undone,
		},
		"it returns without a failure": {
			[]clientCheck{passed, {readiness.Passed, stage("up:n1:start:0")}}, 113, "run crm explain up",
		},
	} {
		for _, command := range []string{"node standby n1", "resource move up n2", "resource ban up"} {
			t.Run(name+"/"+command, func(t *testing.T) {
				t.Parallel()
				r := &running{doc: stage("up:n1:start:0"), then: stage("up:n2:start:0")}
				code, errs := crmAgainst(t, checkingClients(r, row.checks), "-w "+command)
				isUndone := strings.Contains(errs, "undone")
				if code != row.status || isUndone != (row.says == undone) || !strings.Contains(errs, row.says) {
					t.Errorf("status %d\n%s", code, errs)
				}
			})
		}
	}
}

// checkingClients is a daemon that finds no blocker, and gives the client checks in turn. It repeats the last one.
func checkingClients(r *running, checks []clientCheck) apiserver.Handler {
	noBlockers := func(context.Context, readiness.Move) ([]readiness.Blocker, error) { return nil, nil }
	served := func(context.Context, standby.ServedRequest) ([]readiness.Finding, error) {
		check := checks[0]
		if len(checks) > 1 {
			checks = checks[1:]
		}
		r.then = cmp.Or(check.then, r.then)
		if check.verdict == "" {
			return nil, nil
		}
		key := readiness.Key{Check: readiness.Reachable, Resource: "up"}
		return []readiness.Finding{{Key: key, Verdict: check.verdict}}, nil
	}
	h, routes := serving(r), http.NewServeMux()
	routes.Handle(standby.MoveAdminPath, rpc.Endpoint(api.MaxBody, noBlockers))
	routes.Handle(standby.ServedAdminPath, rpc.Endpoint(api.MaxBody, served))
	h.Cluster = routes
	return h
}
