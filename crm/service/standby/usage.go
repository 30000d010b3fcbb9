package standby

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"systole/crm/readiness"
	"systole/crm/service/standby/usage"
)

// This file compares a server's files and programs with those on its active node, by means of crm/service/standby/usage.

const usageTimeout = 20 * time.Second

type usageReply struct {
	usage.Usage
	err error
}

// open returns the server of a resource as it is installed on this machine.
func (in *inspector) open(ctx context.Context, resource string) (usage.Server, error) {
	if program, isUnmanaged := strings.CutPrefix(resource, unmanagedPrefix); isUnmanaged {
		return in.machine.Open(ctx, unmanagedServer(program))
	}
	i := slices.IndexFunc(in.workloads(), func(w readiness.Workload) bool { return w.Resource == resource })
	if i < 0 {
		return usage.Server{Machine: in.machine}, nil // it may not run on this node, and so uses nothing
	}
	return in.machine.Open(ctx, in.workloads()[i])
}

// usage returns what a server uses here. If it does not run, or has just crashed, that is only the programs that it would run.
func (c *Checker) usage(ctx context.Context, resource string) (u usage.Usage, _ error) {
	s, err := c.newInspector().open(ctx, resource)
	if err == nil && s.Runs {
		u, err = s.Usage(ctx)
	}
	if err != nil {
		return usage.Usage{}, err
	}
	if earlier := c.releases.remember(resource, u.Programs); earlier != nil {
		u.Programs, err = s.Installed(ctx, earlier)
	}
	return u, err
}

// localAndActive returns the local server, and what the same server uses on the active node. The active node is asked once per
// round.
func (in *inspector) localAndActive(ctx context.Context, task readiness.Task) (usage.Server, usage.Usage, error) {
	in.watchdog.limitToFileReads()
	there, known := in.usages[task.Resource]
	if !known {
		there.Usage, there.err = usageRoute.Ask(ctx, in.Peers, task.Peer, task.Resource)
		in.usages[task.Resource] = there
	}
	here, err := in.open(ctx, task.Resource)
	return here, there.Usage, errors.Join(there.err, err)
}

// unmetUsage lists what the server uses on its active node, and this node lacks.
func (in *inspector) unmetUsage(ctx context.Context, task readiness.Task) ([]string, error) {
	if !task.ComparesUsage() {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, usageTimeout)
	defer cancel()
	here, there, err := in.localAndActive(ctx, task)
	if err != nil {
		return nil, err
	}
	return here.Lacks(ctx, task.Peer, there)
}

func (in *inspector) versionDifference(ctx context.Context, task readiness.Task) (comparison, error) {
	ctx, cancel := context.WithTimeout(ctx, usageTimeout)
	defer cancel()
	here, there, err := in.localAndActive(ctx, task)
	if err != nil {
		return comparison{}, err
	}
	in.checker.releases.remember(task.Resource, there.Programs)
	skew, err := here.Skew(ctx, task.Peer, there.Programs)
	return comparison{Skew: skew, peer: task.Peer, theirs: there.Programs, at: time.Now()}, err
}

func (in *inspector) compareVersions(ctx context.Context, task readiness.Task) readiness.Finding {
	found, err := in.versionDifference(ctx, task)
	if err != nil {
		f := readiness.Finding{Key: task.Key, Node: in.Node, Peer: task.Peer}
		return f.With(readiness.Unanswered, "its versions are not known: "+err.Error())
	}
	in.checker.releases.record(task.Resource, found, in.began)
	return in.judgeVersions(task, found.Skew)
}

func (in *inspector) judgeVersions(task readiness.Task, skew usage.Skew) readiness.Finding {
	f := readiness.Finding{Key: task.Key, Node: in.Node, Peer: task.Peer}
	differences, note := []string{skew.Packages, skew.Binaries}, ""
	if in.cluster.OwnsData(task.Resource) {
		differences = append(differences, skew.Scripts) // for other servers, the comparison of files is enough
		if !skew.Relation.AllowsReturn() {
			note = ". " + readiness.OneWayNote
		}
	}
	if differences = slices.DeleteFunc(differences, func(text string) bool { return text == "" }); len(differences) > 0 {
		return f.With(readiness.Faulty, strings.Join(differences, "; ")+note)
	}
	return f.With(readiness.Passed, "")
}

// Upgrading describes how the package versions of two nodes differ, or returns "". It asks both, as either may be the standby.
func (c *Checker) Upgrading(ctx context.Context, from, to string) string {
	ctx, cancel := context.WithTimeout(ctx, usageTimeout)
	defer cancel()
	route := skewRoute.Local(c.cfg.Node, c.packageSkew)
	forward, _ := route.Ask(ctx, c.cfg.Peers, to, from) // the Versions check reports any error
	backward, _ := route.Ask(ctx, c.cfg.Peers, from, to)
	return cmp.Or(forward, backward)
}

// packageSkew describes the first difference between the packages of this node and of the node active; "" if there is none.
func (c *Checker) packageSkew(ctx context.Context, active string) (string, error) {
	in := c.newInspector()
	for _, task := range in.tasks {
		if task.Check != readiness.Versions || task.Peer != active {
			continue
		}
		if skew, err := in.versionDifference(ctx, task); err != nil || skew.Packages != "" {
			return skew.Packages, err
		}
	}
	return "", nil
}

// Files returns the patterns of the configuration files, certificates and keys of some resources. It implements samefiles.Services.
func (c *Checker) Files(ctx context.Context, resources []string) ([]string, error) {
	return c.pathsOf(ctx, resources, usage.Server.Files)
}

// DocumentRoots implements samefiles.Services.
func (c *Checker) DocumentRoots(ctx context.Context, resources []string) ([]string, error) {
	return c.pathsOf(ctx, resources, usage.Server.DocumentRoots)
}

func (c *Checker) pathsOf(ctx context.Context, resources []string, read func(usage.Server, context.Context) ([]string, error)) (all []string, _ error) {
	in := c.newInspector()
	for _, id := range resources {
		s, err := in.open(ctx, id)
		if err != nil {
			return nil, err
		}
		paths, err := read(s, ctx)
		if err != nil {
			return nil, err
		}
		all = append(all, paths...)
	}
	return all, nil
}
