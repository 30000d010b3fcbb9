package main

import (
	"context"
	"time"

	"systole/crm/config/cib"
	"systole/resources/executor"
)

// guardedNode gives package mountguard access to the node. It goes through the daemon, because the guard is created first.
type guardedNode struct{ d *daemon }

func (n guardedNode) Remaining() time.Duration     { return n.d.node.LeaseRemaining() }
func (n guardedNode) CIB() *cib.CIB                { return n.d.node.CIB() }
func (n guardedNode) Changed() <-chan struct{}     { return n.d.node.Changed() }
func (n guardedNode) CatchUp(ctx context.Context)  { n.d.node.CatchUp(ctx) }
func (n guardedNode) Manages(instance string) bool { return n.d.node.Manages(instance) }
func (n guardedNode) Active() []*executor.Active   { return n.d.node.Executor().Active() }
func (n guardedNode) Departed() bool               { return n.d.admin.Departed() }
