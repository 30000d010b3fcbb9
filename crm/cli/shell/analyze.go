package shell

import (
	"context"
	"runtime"
	"runtime/debug"

	"github.com/spf13/pflag"

	"systole/crm/admin/source"
	"systole/crm/api/exit"
	"systole/crm/service/inquiry"
	"systole/crm/view/analyze"
)

// This file implements "crm analyze failures", which simulates failures with the scheduler and changes nothing.

func analyzeFlags(fs *pflag.FlagSet) {
	fs.Int("depth", 1, "maximum number of simultaneous node failures to simulate (1 or 2)")
	fs.Bool("keep-quorum", false, "assume that quorum is never lost")
	fs.StringSlice("except", nil, "`resources` that are allowed to stop")
	fs.String("file", "", "analyze the CIB in `FILE`")
	inputFlags(fs)
}

// analyzeFailures simulates each node loss and resource failure. It fails with [exit.Unsatisfied] if any stops a resource.
func analyzeFailures(ctx context.Context, c *Call) (report analyze.Report, err error) {
	input, err := c.schedulerInput(ctx)
	if err != nil {
		return report, err
	}
	root := input.Before
	if root.Child("configuration") == nil {
		return report, exit.Errorf(exit.Config, "the CIB has no <configuration>, so there is nothing to analyze")
	}
	if splitNotice := c.splitPairNotice(ctx, root); splitNotice != "" { // the peer's resources are not analyzed
		c.Warn("%s", splitNotice)
	}
	var q inquiry.Scenarios
	q.Voters, q.Auxiliaries = c.votes(ctx)
	q.Depth, _ = c.Flags.GetInt("depth")
	q.KeepQuorum, _ = c.Flags.GetBool("keep-quorum")
	q.Except, _ = c.Flags.GetStringSlice("except")
	defer debug.SetGCPercent(debug.SetGCPercent(300)) // planning allocates heavily, and each collection scans the CIB
	input.Workers = runtime.GOMAXPROCS(0)
	if report, err = source.Ask(ctx, c.Source, inquiry.Failures, input, q); err != nil {
		return report, err
	}
	c.WarnIfUnfenced(root.Child("configuration")) // without fencing, the scheduler assumes that a lost node has stopped
	if report.Stopping > 0 {
		return report, exit.With(exit.Unsatisfied, ErrStatusOnly)
	}
	return report, nil
}
