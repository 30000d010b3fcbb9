package standby

import (
	"context"
	"strings"

	"systole/crm/view/readiness"
	"systole/resources"
)

// lookForStray checks that a unit which the cluster does not run here is stopped.
func (in *inspector) lookForStray(ctx context.Context, d readiness.Duty) readiness.Finding {
	f := readiness.Finding{Key: d.Key, Node: in.Node}
	var running []string
	var err error
	look := func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, resources.DefaultTimeout)
		defer cancel()
		running, err = in.Strays(ctx, d.Resource)
	}
	in.busy = in.busy || !in.Gate.soon(ctx, anyAgent, look)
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
