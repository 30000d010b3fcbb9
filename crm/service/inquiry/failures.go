package inquiry

import (
	"context"
	"sync"

	"systole/crm/api/exit"
	"systole/crm/config/effective"
	"systole/crm/consensus/quorum"
	"systole/crm/control/fencing"
	"systole/crm/planning/status"
	"systole/crm/view/analyze"
)

// This file answers what failures would cause. It simulates each of them with package analyze, in parallel.

// Scenarios selects the failures to simulate. Its fields are those of [analyze.Options].
type Scenarios struct {
	Depth       int
	KeepQuorum  bool
	Voters      quorum.Voters
	Auxiliaries []string
	// Except are the resources that may stop.
	Except []string
}

// Failures asks what the loss of each node, and the failure of each resource, would cause.
var Failures = Question[Scenarios, analyze.Report]{"failures", func(ctx context.Context, c Case, s Scenarios) (analyze.Report, error) {
	v := effective.Read(c.Before, c.Now)
	o := analyze.Options{Depth: s.Depth, KeepQuorum: s.KeepQuorum, Voters: s.Voters, Auxiliaries: s.Auxiliaries, Targets: soleTargets(v), Devices: fencing.Ways}
	o.Means, _ = fencing.PairMeans(status.Unpack(c.Before, c.Now), v)
	study, err := analyze.New(c.Before, c.Now, o)
	if err != nil {
		return analyze.Report{}, exit.With(exit.Usage, err)
	}
	outcomes, err := runAll(ctx, study, c.Workers)
	if err != nil {
		return analyze.Report{}, err
	}
	return study.Report(outcomes, s.Except), nil
}}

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

// runAll runs the scenarios of a study on some processors.
func runAll(ctx context.Context, study *analyze.Study, processors int) ([]analyze.Outcome, error) {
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
	for range min(max(processors, 1), len(scenarios)) {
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
