package main

import (
	"context"
	"os"
	"path/filepath"

	"systole/crm/api"
	"systole/crm/config/cib"
	"systole/crm/service/templatejob"
)

// templateJobs returns the service that lets crm template on another machine work on this one.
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

// takeInSites has the cluster store the values of sites that an earlier release has set up.
func (d *daemon) takeInSites(ctx context.Context) {
	d.jobs.TakeInSites(ctx, func() *cib.CIB {
		if d.node.LeaseRemaining() <= 0 { // without a lease, the log may not have been replayed yet
			return nil
		}
		d.node.CatchUp(ctx)
		return d.node.CIB()
	}, d.log)
}
