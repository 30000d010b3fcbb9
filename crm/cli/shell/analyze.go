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

// analyzeFlags are the options of crm analyze failures.
func analyzeFlags(fs *pflag.FlagSet) {
	fs.Int("depth", 1, "maximum number of simultaneous node failures to simulate (1 or 2)")
	fs.Bool("keep-quorum", false, "assume that quorum is never lost")
	fs.StringSlice("except", nil, "`resources` that are allowed to stop")
	fs.String("file", "", "analyze the CIB in `FILE`")
	inputFlags(fs)
}

// analyzeFailures runs every loss and failure through the scheduler. It ends with [exit.Unsatisfied] when one of them
// stops something.
func analyzeFailures(ctx context.Context, c *Call) (report analyze.Report, err error) {
	root, now, err := c.schedulerInput(ctx)
	if err != nil {
		return report, err
	}
	if root.Child("configuration") == nil {
		return report, exit.Errorf(exit.Config, "the CIB has no <configuration>, so there is nothing to analyze")
	}
	if splitNotice := c.splitPairNotice(ctx, root); splitNotice != "" { // what the peer had is not studied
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
	c.WarnIfUnfenced(root.Child("configuration")) // the scheduler takes a silent node for stopped
	if report.Stopping > 0 {
		return report, exit.With(exit.Unsatisfied, ErrJudged)
	}
	return report, nil
}

// soleTargets finds the fence devices that are configured for only one node, with that node.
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
	defer debug.SetGCPercent(debug.SetGCPercent(300)) // small plans make much garbage beside a large CIB
	scenarios := study.Scenarios()
	outcomes, errs := make([]analyze.Outcome, len(scenarios)), make([]error, len(scenarios))
	shares := make(chan [2]int, len(scenarios))
	for from, to := 0, 0; from < len(scenarios); from = to {
		to = from + 1
		if scenarios[from].Failed != "" { // neighbours are often alike, and a planner plans once for them
			to = min(len(scenarios), to+len(scenarios)/100)
		}
		shares <- [2]int{from, to}
	}
	close(shares)
	var workers sync.WaitGroup
	for range min(runtime.GOMAXPROCS(0), len(scenarios)) {
		workers.Go(func() {
			planner := study.Planner()
			for share := range shares {
				for i := share[0]; i < share[1] && ctx.Err() == nil; i++ {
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
