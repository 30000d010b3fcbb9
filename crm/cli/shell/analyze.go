package shell

import (
	"context"
	"runtime"
	"runtime/debug"
	"sync"

	"github.com/spf13/pflag"
	"systole/crm/control/fencing"
	"systole/crm/effective"
	"systole/crm/exit"
	"systole/crm/status"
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
	root, now, err := c.schedulerInput(ctx)
	if err != nil {
		return report, err
	}
	if root.Child("configuration") == nil {
		return report, exit.Errorf(exit.Config, "the CIB has no <configuration>, so there is nothing to analyze")
	}
	if splitNotice := c.splitPairNotice(ctx, root); splitNotice != "" { // the peer's resources are not analyzed
		c.Warn("%s", splitNotice)
	}
	v := effective.Read(root, now)
	o := analyze.Options{Targets: soleTargets(v), Devices: fencing.Ways}
	o.Voters, o.Auxiliaries = c.votes(ctx)
	o.Means, _ = fencing.PairMeans(status.Unpack(root, now), v)
	o.Depth, _ = c.Flags.GetInt("depth")
	o.KeepQuorum, _ = c.Flags.GetBool("keep-quorum")
	study, err := analyze.New(root, now, o)
	if err != nil {
		return report, exit.With(exit.Usage, err)
	}
	outcomes, err := runAll(ctx, study)
	if err != nil {
		return report, err
	}
	except, _ := c.Flags.GetStringSlice("except")
	report = study.Report(outcomes, except)
	c.WarnIfUnfenced(root.Child("configuration")) // without fencing, the scheduler assumes that a lost node has stopped
	if report.Stopping > 0 {
		return report, exit.With(exit.Unsatisfied, ErrStatusOnly)
	}
	return report, nil
}

// soleTargets maps each fence device that can fence only one node to that node.
func soleTargets(v *effective.View) map[string]string {
	targets := map[string]string{}
	for _, d := range fencing.Read(v, "", nil).Devices {
		var nodes []string
		for _, n := range v.Nodes() {
			if d.Knows(n["#uname"]) != fencing.No {
				nodes = append(nodes, n["#uname"])
			}
		}
		if len(nodes) == 1 {
			targets[d.ID] = nodes[0]
		}
	}
	return targets
}

// runAll runs the scenarios of a study on all processors.
func runAll(ctx context.Context, study *analyze.Study) ([]analyze.Outcome, error) {
	defer debug.SetGCPercent(debug.SetGCPercent(300)) // planning allocates heavily, and each collection scans the CIB
	scenarios := study.Scenarios()
	outcomes, errs := make([]analyze.Outcome, len(scenarios)), make([]error, len(scenarios))
	type span struct{ from, to int } // indexes into scenarios
	batches := make(chan span, len(scenarios))
	for from, to := 0, 0; from < len(scenarios); from = to {
		to = from + 1
		if scenarios[from].Failed != "" { // adjacent resource failures are often equivalent, so one worker can reuse a plan
			to = min(len(scenarios), to+len(scenarios)/100)
		}
		batches <- span{from, to}
	}
	close(batches)
	var workers sync.WaitGroup
	for range min(runtime.GOMAXPROCS(0), len(scenarios)) {
		workers.Go(func() {
			planner := study.Planner()
			for batch := range batches {
				for i := batch.from; i < batch.to && ctx.Err() == nil; i++ {
					outcomes[i], errs[i] = planner.Run(scenarios[i])
				}
			}
		})
	}
	workers.Wait()
	for _, err := range errs {
		if err != nil {
			return nil, err
		}
	}
	return outcomes, ctx.Err()
}
