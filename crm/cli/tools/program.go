// Package tools implements the Pacemaker-named programs that agents, scripts and other shells call: crm_resource,
// crm_attribute, crm_node and the like. [Programs] lists them, and package cmdline parses their options.
//
// This package must never import the shell or its dependencies: agents start these tools very often, and every linked
// package slows the start.
package tools

import (
	"context"
	"fmt"
	"time"

	"systole/crm/admin/source"
	"systole/crm/api/exit"
	"systole/crm/cli/tools/cmdline"
	"systole/crm/config/cib"
)

// program is one run of a tool, with the CIB that it works on: the live cluster's, a file or a shadow.
type program struct {
	*cmdline.Call
	src *source.Source
	now time.Time
}

// onCluster adapts a function that needs a [program] to a [cmdline.Work].
func onCluster(work func(p *program, args []string) error) cmdline.Work {
	return func(c *cmdline.Call, args []string) error {
		p := &program{Call: c, src: source.Open(c.Getenv), now: time.Now()}
		err := work(p, args)
		if exit.Of(err) == exit.Disconnect && p.src.Live() && c.XML == nil { // agents search stderr for this text
			fmt.Fprintf(c.Err, textNoCluster, c.Tool)
		}
		return err
	}
}

// setTimeout limits the rest of the call; 0 means no limit. The caller must defer cancel.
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
