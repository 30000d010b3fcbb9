package standby

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"systole/agents/systemd"
	"systole/crm/api"
	"systole/crm/api/exit"
	"systole/crm/readiness"
	"systole/crm/service/standby/samefiles"
	"systole/resources"
	"systole/resources/servers"
)

// This file tests and reloads the resources whose files "crm cluster copy" changes on this node.

// trial implements samefiles.Trial for one copy.
type trial struct {
	*inspector
	changed []string
	readers []reader
	// reloaded are the resources that may have read the new files.
	reloaded []string
}

// reader is a resource that reads one of the changed files.
type reader struct {
	readiness.Workload
	// fault is the error of its last validation; "" if that has passed.
	fault string
	// needsReload is true if it is running with the old files. needsStart is true if a reload would not apply all changes.
	needsReload, needsStart bool
}

// Try implements samefiles.Services. It finds the resources that read the paths, and validates them before the change.
func (c *Checker) Try(ctx context.Context, paths []string) (samefiles.Trial, error) {
	t := &trial{inspector: c.newInspector(), changed: paths}
	for _, w := range t.workloads() {
		s, err := t.machine.Open(ctx, w)
		if err != nil {
			return nil, err
		}
		files, err := s.Reads(ctx)
		if err != nil {
			return nil, err
		}
		if !t.touches(files) && !t.touches(w.Listed) {
			continue
		}
		// A file in same-files may be read by any server of the group, except a database, whose files are all known.
		loads := t.touches(files) || readiness.IsServer(w.Agent) && w.Server.Kind != servers.Database
		r := reader{Workload: w, needsReload: w.Runs && loads, needsStart: t.touches(s.Settings())}
		if r.fault, err = t.test(ctx, w); err != nil {
			return nil, err
		}
		t.readers = append(t.readers, r)
	}
	return t, nil
}

func (t *trial) touches(patterns []string) bool {
	return slices.ContainsFunc(t.changed, func(path string) bool { return readiness.Covers(patterns, path) })
}

func (t *trial) test(ctx context.Context, w readiness.Workload) (fault string, _ error) {
	ctx, cancel := context.WithTimeout(ctx, turnTimeout+w.Timeout)
	defer cancel()
	var res resources.Result
	for !t.Gate.whenQuiet(ctx, w.Agent, func(ctx context.Context) { res = t.validateWithTimeout(ctx, w.Op) }) {
		if ctx.Err() != nil {
			return "", fmt.Errorf("%s cannot be tested while %s is busy with other operations", w.Resource, t.Node)
		}
	}
	found := t.judge(t.cluster.Validation(w), res)
	if _, faulty := found.Problem(); faulty {
		return found.Detail, nil
	}
	return "", nil
}

// Adopt validates all readers with the new files, and only then reloads them. It returns an error if the copy has broken one. A
// resource that failed validation before the copy too is no error, because the copy may be only a part of its repair.
func (t *trial) Adopt(ctx context.Context) (notes []string, _ error) {
	if err := t.informSystemd(ctx); err != nil {
		return nil, err
	}
	for i, r := range t.readers {
		fault, err := t.test(ctx, r.Workload)
		if err != nil {
			return nil, err
		}
		if fault != "" && r.fault == "" {
			return nil, fmt.Errorf("%s would not start on %s with the new files (%s)", r.Resource, t.Node, fault)
		}
		t.readers[i].fault = fault
	}
	for _, r := range t.readers {
		if !r.needsReload && r.fault == "" {
			continue
		}
		note, err := t.load(ctx, r)
		if err != nil {
			return nil, err
		}
		notes = append(notes, note)
	}
	return notes, nil
}

// load reloads one reader if it can, and returns a sentence for the user.
func (t *trial) load(ctx context.Context, r reader) (note string, _ error) {
	switch {
	case r.fault != "":
		return fmt.Sprintf("%s still fails its test on %s: %s.", r.Resource, t.Node, r.fault), nil
	case !r.Managed:
		return fmt.Sprintf("%s was not reloaded on %s, because it is not managed.", r.Resource, t.Node), nil
	}
	restart := fmt.Sprintf("%s uses the old files on %s until it is restarted there.", r.Resource, t.Node)
	err := t.Reload(ctx, r.Resource)
	if api.ExitCode(err) == int(exit.Unimplemented) {
		return restart, nil
	}
	t.reloaded = append(t.reloaded, r.Resource)
	switch {
	case err != nil:
		return "", fmt.Errorf("the reload of %s failed on %s (%v)", r.Resource, t.Node, err)
	case r.needsStart:
		return restart, nil
	}
	return fmt.Sprintf("Reloaded %s on %s.", r.Resource, t.Node), nil
}

// Revert reloads the resources that Adopt has reloaded, after the old files have been restored.
func (t *trial) Revert(ctx context.Context) error {
	errs := []error{t.informSystemd(ctx)}
	for _, resource := range t.reloaded {
		if err := t.Reload(ctx, resource); err != nil {
			errs = append(errs, fmt.Errorf("%s cannot reload the old files either (%v)", resource, err))
		}
	}
	return errors.Join(errs...)
}

// informSystemd has systemd read its unit files again, if the copy has changed any.
func (t *trial) informSystemd(ctx context.Context) error {
	if !t.touches([]string{"/etc/systemd/system"}) {
		return nil
	}
	if err := t.machine.Systemd.ReadUnits(ctx); !errors.Is(err, systemd.ErrNoSystemd) {
		return err
	}
	return nil
}
