package main

import (
	"context"
	"time"

	"systole/crm/cib"
	"systole/resources/executor"
)

// guardedNode is the mount guard's view of the daemon. The guard is made before the node, which needs its agents.
type guardedNode struct{ d *daemon }

func (n guardedNode) Remaining() time.Duration     { return n.d.node.Remaining() }
func (n guardedNode) CIB() *cib.CIB                { return n.d.node.CIB() }
func (n guardedNode) CatchUp(ctx context.Context)  { n.d.node.CatchUp(ctx) }
func (n guardedNode) Manages(instance string) bool { return n.d.node.Manages(instance) }
func (n guardedNode) Active() []*executor.Active   { return n.d.node.Executor().Active() }
func (n guardedNode) Departed() bool               { return n.d.admin.Departed() }
