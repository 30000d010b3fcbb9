package node

import (
	"context"
	"fmt"
	"log/slog"
	"strconv"
	"time"

	"systole/crm/api"
	"systole/crm/config/cib"
	"systole/crm/consensus/wake"
	"systole/crm/control/controller"
)

// This file saves what the scheduler was given, so that "crm simulate" can repeat its decisions.

// savedInput is one input of the scheduler: the CIB (the cluster's configuration and status), with the time of the plan
// in the attribute execution-date.
type savedInput struct {
	name string
	cib  *cib.Element
}

// inputWriteDelay is how long to wait before an input is written. The decision must be carried out first: on a machine
// with one processor, compressing the input would delay a fence agent.
const inputWriteDelay = time.Second

// inputs keeps the scheduler's inputs on this node's disk, and answers the API's requests for them.
type inputs struct {
	waiting *wake.Queue[savedInput]
	storage Inputs // nil if this node keeps none
	log     *slog.Logger
}

// inputName names an input by the raft term and the number of the plan that was made from it, as in "input-3-17".
func inputName(term uint64, transition int) string {
	return fmt.Sprintf("input-%d-%d", term, transition)
}

// save queues an input for run. It never waits.
func (s *inputs) save(name string, f controller.SaveInput) {
	if s.storage != nil {
		dated := f.CIB.Root().With("execution-date", strconv.FormatInt(f.Now.Unix(), 10))
		s.waiting.Post(savedInput{name: name, cib: dated})
	}
}

// run writes the inputs to the disk. If that fails, nothing else is affected, and only the first failure in a row is
// logged.
func (s *inputs) run(ctx context.Context) {
	failed := false
	for batch := range s.waiting.Batches(ctx) {
		wake.Sleep(ctx, inputWriteDelay) // or until the daemon ends
		for _, in := range batch {
			err := s.storage.Save(in.name, in.cib)
			if err != nil && !failed {
				s.log.Warn("the scheduler's input could not be saved", "input", in.name, "err", err)
			}
			failed = err != nil
		}
	}
}

// Inputs lists the saved inputs.
func (s *inputs) Inputs(context.Context) ([]api.InputFile, error) {
	if s.storage == nil {
		return nil, nil
	}
	return s.storage.List()
}

// Input returns one saved input.
func (s *inputs) Input(_ context.Context, name string) ([]byte, error) {
	if s.storage == nil {
		return nil, &api.Error{Code: api.CodeNoSuch, Message: "this node does not keep the scheduler's inputs"}
	}
	return s.storage.Load(name)
}
