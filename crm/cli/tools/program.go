// Package tools are the Pacemaker-named programs that agents, scripts and other
// shells call: crm_resource, crm_attribute, crm_node and the like. Package call
// has what they have in common. [Programs] has them all by name.
//
// This package must never import the shell crm or what only that needs: agents
// start these tools by the dozen, and what a program links it pays for at each
// start.
package tools

import (
	"context"
	"fmt"
	"time"

	"systole/crm/cib"
	"systole/crm/cli/source"
	"systole/crm/cli/tools/call"
	"systole/crm/exit"
)

// program is one call of a tool that works on the cluster, or on the CIB that stands for it.
type program struct {
	*call.Call
	src *source.Source
	now time.Time
}

// onCluster is the work of such a tool.
func onCluster(work func(p *program, args []string) error) call.Work {
	return func(c *call.Call, args []string) error {
		p := &program{Call: c, src: source.Open(c.Getenv), now: time.Now()}
		err := work(p, args)
		if exit.Of(err) == exit.Disconnect && p.src.Live() && c.XML == nil { // agents look for these words
			fmt.Fprintf(c.Err, textNoCluster, c.Tool)
		}
		return err
	}
}

// setTimeout bounds how long the rest of the call may take; 0 is no bound. The caller defers what it returns.
func (p *program) setTimeout(limit time.Duration) (cancel func()) {
	if limit == 0 {
		return func() {}
	}
	p.Ctx, cancel = context.WithTimeout(p.Ctx, limit)
	return cancel
}

// printValue prints the one value that was asked for; in XML it is the text of an element with the tag.
func (p *program) printValue(tag, value string) {
	if p.XML != nil {
		p.XML.Add(cib.New(tag).WithText(value))
	}
	p.Println(value)
}
