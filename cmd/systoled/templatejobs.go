package main

import (
	"context"
	"os"
	"path/filepath"

	"systole/crm/api"
	"systole/crm/config/cib"
	"systole/crm/service/templatejob"
)

// This file connects the daemon to template jobs: the steps that "crm template", run on another machine, has this node
// carry out when it sets up or changes a site.

// templateJobs returns the service that runs those jobs.
func (d *daemon) templateJobs() *templatejob.Server {
	self, _ := os.Executable() // a job reports that error
	env := []string{
		api.SocketEnv + "=" + d.socket(), "HOME=/root", "LC_ALL=C.UTF-8",
		"PATH=" + filepath.Dir(self) + ":/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
	}
	if file := os.Getenv("SYSTOLE_CONF"); file != "" { // a step may have to edit it
		env = append(env, "SYSTOLE_CONF="+file)
	}
	return &templatejob.Server{
		Node: d.id.Node, Dir: filepath.Join(d.conf.RunDir, "jobs"), Program: shellProgram, Env: env, Peers: d.peerClient(),
	}
}

// takeInSites has the cluster store the template values of sites that an earlier release has set up. Releases up to
// 1.4.0 kept them only on the sites' machines.
func (d *daemon) takeInSites(ctx context.Context) {
	currentCIB := func() *cib.CIB {
		if d.node.LeaseRemaining() <= 0 { // without a lease, the log may not have been replayed yet
			return nil
		}
		d.node.CatchUp(ctx)
		return d.node.CIB()
	}
	d.jobs.TakeInSites(ctx, currentCIB, d.log)
}
