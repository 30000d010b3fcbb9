package datastep

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"time"

	agent "systole/agents/jobs"
	"systole/crm/readiness/jobs"
)

// This file has the steps that make cron jobs follow a service, and give them back.

// MoveLines moves the lines of a cron table that use a service to the file that follows it.
type MoveLines struct{ Job jobs.Job }

func (m MoveLines) Run(_ context.Context, h Host) error {
	source, target := h.systemPath(m.Job.Source), h.systemPath(m.Job.Name)
	text, err := os.ReadFile(source)
	if err != nil {
		return err
	}
	if jobs.Checksum(string(text)) != m.Job.Checksum {
		return fmt.Errorf("%s has changed since the plan was made; run this command again", source)
	}
	earlier, err := os.ReadFile(target)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	stays, moves := m.Job.Split(string(text))
	if !strings.HasSuffix("\n"+string(earlier), "\n"+moves) { // an interrupted run may have written it
		if err := agent.Rewrite(target, string(earlier)+moves); err != nil {
			return err
		}
	}
	return agent.Rewrite(source, stays)
}

// WithdrawJobs sets aside a standby's own copies of the files that follow.
type WithdrawJobs struct {
	Resource string
	Files    []string
}

func (w WithdrawJobs) Run(ctx context.Context, h Host) error {
	return agent.Resource{Root: h.Root, ID: w.Resource}.Withdraw(ctx, w.Files)
}

// GiveBackJobs moves the files of a service's jobs from the storage to this machine, once their resource has stopped.
type GiveBackJobs struct{ Resource, Store string }

func (g GiveBackJobs) Run(ctx context.Context, h Host) error {
	r := agent.Resource{Root: h.Root, ID: g.Resource, Store: g.Store}
	ctx, cancel := context.WithTimeout(ctx, cleanupTimeout)
	defer cancel()
	for r.IsActive() {
		select {
		case <-ctx.Done():
			return fmt.Errorf("%s has not stopped, so the jobs are still in %s", g.Resource, g.Store)
		case <-time.After(100 * time.Millisecond):
		}
	}
	if hasStore, err := exists(g.Store); !hasStore {
		return err
	}
	return r.GiveBack(ctx)
}
