package node

import (
	"context"
	"time"

	"systole/crm/cib"
)

// This file saves what the scheduler was given, so that "crm simulate" can repeat its decisions.

// savedInput is one input of the scheduler: the CIB, with the time of the plan in the attribute
// execution-date.
type savedInput struct {
	name string
	cib  *cib.Element
}

// inputRest is how long to wait before an input is written. The decision must be carried out first: on a machine with one
// processor, compressing the input would delay a fence agent.
const inputRest = time.Second

// saveInputs writes the inputs to the disk. If that fails, nothing else is affected.
func (n *Node) saveInputs(ctx context.Context) {
	for {
		batch, ok := n.inputs.next(ctx)
		if !ok {
			return
		}
		sleep(ctx, inputRest) // or until the daemon ends
		for _, in := range batch {
			if err := n.cfg.Inputs.Save(in.name, in.cib); err != nil {
				n.log.Warn("the scheduler's input could not be saved", "input", in.name, "err", err)
			}
		}
	}
}
