package inspect

import (
	"context"

	"systole/crm/readiness/jobs"
)

// Jobs are the scheduled jobs of a machine, with what they use of the service in [Questions.Jobs].
type Jobs struct {
	Found []jobs.Job `json:"found,omitempty"`
	Error string     `json:"error,omitempty"`
}

func (l Local) jobs(ctx context.Context, service *jobs.Service) Jobs {
	if service == nil {
		return Jobs{}
	}
	found, err := l.Data.FindJobs(ctx, *service)
	if err != nil {
		return Jobs{Error: err.Error()}
	}
	return Jobs{Found: found}
}
