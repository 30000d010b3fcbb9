package standby

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"time"

	"systole/crm/readiness"
	"systole/crm/readiness/leftbehind"
	"systole/crm/service/rpc"
	"systole/crm/service/standby/datasearch"
)

// This file checks that all data of this node's services would fail over with them. Package datasearch does the searching.

// recordsTimeout bounds the wait for the stored findings of the other nodes.
const recordsTimeout = 5 * time.Second

type dataSearch struct {
	services []readiness.DataService
	except   []string
	ended    time.Time
	findings []readiness.Finding // one for each service
}

func (in *inspector) dataTasks() (tasks []readiness.Task) {
	for _, service := range in.cluster.DataServices(in.Node) {
		tasks = append(tasks, readiness.Task{Key: service.Key()})
	}
	return tasks
}

// checkData returns a service's finding from the last search. It searches again after a change, or to confirm a fault.
func (in *inspector) checkData(ctx context.Context, task readiness.Task) readiness.Finding {
	services, except := in.cluster.DataServices(in.Node), in.cluster.Exceptions()
	last := in.lastDataSearch
	unchanged := reflect.DeepEqual(services, last.services) && slices.Equal(except, last.except)
	if !unchanged || time.Since(last.ended) >= confirmAfter {
		findings := in.checker.searchData(ctx, in.cluster, services)
		*last = dataSearch{services, except, time.Now(), findings}
	}
	if i := slices.IndexFunc(last.findings, func(f readiness.Finding) bool { return f.Key == task.Key }); i >= 0 {
		return last.findings[i]
	}
	return readiness.Finding{Key: task.Key, Node: in.Node}.With(readiness.Unanswered, "the cluster changed during the check")
}

// searchData searches this machine, stores the results, and returns a finding for each service.
func (c *Checker) searchData(ctx context.Context, cluster *readiness.Cluster, services []readiness.DataService) []readiness.Finding {
	if len(services) == 0 {
		return nil
	}
	var wanted []datasearch.Service
	for _, service := range services {
		wanted = append(wanted, datasearch.Service{Units: service.Units, Listed: service.Listed})
	}
	reports, err := c.cfg.Data.Search(ctx, wanted, c.peerRecords(ctx, cluster))
	findings := make([]readiness.Finding, len(services))
	for i, service := range services {
		if err != nil {
			findings[i] = readiness.Finding{Key: service.Key(), Node: c.cfg.Node}.With(readiness.Unanswered, err.Error())
			continue
		}
		findings[i] = leftbehind.Judge(service, c.cfg.Node, reports[i])
		if err := c.cfg.Data.Store(wanted[i], reports[i]); err != nil {
			c.cfg.Log.Warn("cannot record which data would not move", "rsc", service.Name, "err", err)
		}
	}
	return findings
}

// peerRecords fetches the other nodes' stored findings. The record of a node that cannot be asked has only the node's name.
func (c *Checker) peerRecords(ctx context.Context, cluster *readiness.Cluster) []datasearch.Record {
	ctx, cancel := context.WithTimeout(ctx, recordsTimeout)
	defer cancel()
	peers := slices.DeleteFunc(c.cfg.Workers(), func(node string) bool { return node == c.cfg.Node })
	return rpc.FromAll(peers, func(node string) datasearch.Record {
		if cluster.Online(node) {
			if m, err := dataRecordRoute.Local(c.cfg.Node, c.dataRecord).Ask(ctx, c.cfg.Peers, node, struct{}{}); err == nil {
				return m
			}
		}
		return datasearch.Record{Names: []string{node}}
	})
}

func (c *Checker) dataRecord(context.Context, struct{}) (datasearch.Record, error) {
	return c.cfg.Data.Recorded(), nil
}

// SameData returns an error if a service that has moved to node has started a second data directory there, named after that host.
// resources are the service's primitives.
func (c *Checker) SameData(ctx context.Context, node string, resources []string) error {
	findings, err := dataRoute.Local(c.cfg.Node, c.searchDataNow).Ask(ctx, c.cfg.Peers, node, resources)
	for _, f := range findings {
		switch p, _ := f.Problem(); f.Verdict {
		case readiness.Twinned:
			return errors.New(p.Summary + ": it has both " + f.Detail + "; " + leftbehind.FixName)
		case readiness.Unanswered:
			return errors.New("cannot check " + f.String())
		}
	}
	return err
}

// searchDataNow searches for left-behind data of the services that contain one of the given resources.
func (c *Checker) searchDataNow(ctx context.Context, resources []string) ([]readiness.Finding, error) {
	c.cfg.CatchUp(ctx)
	cluster := readiness.Read(c.cfg.CIB().Root(), time.Now())
	moved := slices.DeleteFunc(cluster.DataServices(c.cfg.Node), func(service readiness.DataService) bool {
		return !service.HasAny(resources)
	})
	return c.searchData(ctx, cluster, moved), nil
}

// dataBlockers searches for data that a planned move would leave behind. It is also the last chance to record that data.
func (c *Checker) dataBlockers(ctx context.Context, m readiness.Move) (all []readiness.Blocker) {
	findings, _ := c.searchDataNow(ctx, m.Stops[c.cfg.Node]) // a failure is a finding
	for _, f := range findings {
		if p, faulty := f.Problem(); faulty {
			all = append(all, readiness.Blocker{Weight: readiness.Harmful, Text: p.Brief()})
		} else if f.Verdict == readiness.Unanswered {
			all = append(all, readiness.Blocker{Weight: readiness.Unknown, Text: "cannot check " + f.String()})
		} else if f.Verdict == readiness.Noted {
			all = append(all, readiness.Blocker{Weight: readiness.Unknown, Text: f.Detail})
		}
	}
	return all
}
