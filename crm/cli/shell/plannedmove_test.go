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

func TestOneWayMoveIsNeverUndone(t *testing.T) {
	for name, row := range map[string]struct {
		found   readiness.Blocker
		commits int
		says    string
	}{
		"files differ":        {readiness.Blocker{Weight: readiness.Harmful, Text: "a file differs"}, 0, "was undone, because up has failed on n2"},
		"a newer database":    {readiness.Blocker{Weight: readiness.Harmful, Text: "newer. " + readiness.OneWayNote}, 1, "was not undone"},
		"its release unknown": {readiness.Blocker{Weight: readiness.Unknown, Text: "not checked", OneWay: true}, 1, "was not undone"},
	} {
		for _, command := range []string{"node standby n1", "resource move up n2", "resource ban up"} {
			r := &running{doc: stage("up:n1:start:0"), then: stage("up:n2:stop:count")}
			if row.commits == 0 && command != "node standby n1" {
				continue // this daemon forgets the constraint that an undo would remove
			}
			h, checks := serving(r), http.NewServeMux()
			checks.Handle(standby.MoveAdminPath, rpc.Endpoint(api.MaxBody, func(context.Context, readiness.Move) ([]readiness.Blocker, error) {
				return []readiness.Blocker{row.found}, nil
			}))
			h.Cluster = checks
			code, errs := crmAgainst(t, h, "-w "+command)
			if code != 113 || !strings.Contains(errs, row.says) || (r.commits == 1) != (row.commits == 1) {
				t.Errorf("%s, crm %s: status %d, %d commits\n%s", name, command, code, r.commits, errs)
			}
		}
	}
}
