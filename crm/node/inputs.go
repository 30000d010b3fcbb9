package node

import (
	"context"
	"log/slog"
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

// inputSaver has the inputs that wait to be written.
type inputSaver struct {
	*queue[savedInput]
	to  Inputs
	log *slog.Logger
}

// run writes the inputs to the disk. If that fails, nothing else is affected.
func (s inputSaver) run(ctx context.Context) {
	for {
		batch, ok := s.next(ctx)
		if !ok {
			return
		}
		sleep(ctx, inputRest) // or until the daemon ends
		for _, in := range batch {
			if err := s.to.Save(in.name, in.cib); err != nil {
				s.log.Warn("the scheduler's input could not be saved", "input", in.name, "err", err)
			}
		}
	}
}
