package standby

import (
	"context"
	"strings"

	"systole/crm/view/readiness"
	"systole/resources"
)

// checkStray checks that a unit which the cluster does not run here is stopped.
func (in *inspector) checkStray(ctx context.Context, d readiness.Task) readiness.Finding {
	f := readiness.Finding{Key: d.Key, Node: in.Node}
	var running []string
	var err error
	list := func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, resources.DefaultTimeout)
		defer cancel()
		running, err = in.Strays(ctx, d.Resource)
	}
	in.busy = in.busy || !in.Gate.whenQuietWithTimeout(ctx, anyAgent, list)
	switch {
	case in.busy:
		return f.With(readiness.Unanswered, "the node is busy with other operations")
	case err != nil:
		return f.With(readiness.Unanswered, err.Error())
	case len(running) > 0:
		return f.With(readiness.Faulty, strings.Join(running, " "))
	}
	return f.With(readiness.Passed, "")
}
