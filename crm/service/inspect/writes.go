package inspect

import (
	"context"

	"systole/crm/readiness/leftbehind"
	"systole/crm/service/standby/datasearch"
)

// This file finds the files that the units in [Questions.Services] write outside of [Questions.Dirs]. Such data is not on
// shared storage, so it would be left behind in a failover.

// WritesQuestion requests the search for writes. Except has the patterns of paths to ignore.
type WritesQuestion struct {
	Except []string `json:"except,omitempty"`
	// Source is the machine that has the service's data, or "". If it is set, only that machine searches, and it stores
	// the result for the standby check.
	Source string `json:"source,omitempty"`
}

// Writes is the result of the search.
type Writes struct {
	leftbehind.Report
	Error string `json:"error,omitempty"`
}

func (l Local) writes(ctx context.Context, q Questions, services map[string][]Service) (w Writes) {
	if q.Writes == nil || len(services) == 0 {
		return w
	}
	if q.Writes.Source != "" && q.Writes.Source != l.Node {
		return w
	}
	wanted := datasearch.Service{Listed: q.Dirs, Except: q.Writes.Except}
	for _, name := range q.Services {
		for _, s := range services[name] {
			wanted.Units = append(wanted.Units, s.Name)
		}
	}
	reports, err := l.Data.Search(ctx, []datasearch.Service{wanted}, nil)
	if err != nil {
		return Writes{Error: err.Error()}
	}
	w.Report = reports[0]
	if q.Writes.Source == l.Node {
		_ = l.Data.Add(w.Traces) // if storing fails, the caller still gets the report and warns the user
	}
	return w
}
