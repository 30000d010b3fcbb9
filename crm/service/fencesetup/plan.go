package fencesetup

import (
	"context"
	"time"

	"systole/crm/api/exit"
	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/control/risk"
	"systole/crm/service/cluster"
	"systole/crm/service/secret"
)

// This file plans a fencing setup. Planning changes nothing.

// Request is the input of [Make].
type Request struct {
	Kind   Kind
	Args   []string // NAME=VALUE or NODE.NAME=VALUE
	Nodes  []string // all members except witnesses, sorted
	Voters int
	// Auxiliaries are the members that have no vote because the cluster option voting-nodes is "data".
	Auxiliaries []string

	CIB      func(context.Context) (*cib.CIB, error)
	Machines Machines
	Secrets  Secrets
	Person   Person
}

// Secrets is a [secret.Admin].
type Secrets interface {
	Get(context.Context, secret.Key) (secret.Value, error)
	Set(context.Context, secret.Change) (secret.Spread, error)
}

// Person is the user who runs the command. Ask returns "" if there is no answer.
type Person interface {
	Ask(setting, meaning string) string
	// Password prompts for the password of "USER at HOST". If stored is true, an empty answer keeps the stored password.
	Password(login string, stored bool) (cluster.Secret, error)
	Print(line string)
}

// Plan lists the changes that turn fencing on. [Make] creates it, and [Plan.Apply] executes it.
type Plan struct {
	Request
	Devices  []Device
	Options  map[string]string // the cluster options to set; the value "" removes an option
	Warnings []string

	settings     settings
	view         *effective.View
	preparations []Step // run before the devices are tested
	policies     []Step // DRBD's policies, set after the test
	// ready waits until the preparations have had their effect. It may be nil.
	ready func(context.Context) error
	// ownTest replaces the status queries to the devices. committed runs after the commit, to test sbd. Either may be nil.
	ownTest, committed func(context.Context) error
}

// Step is one change of one machine. Files are written before Do runs, and restored before Undo runs. Undo must also work if Do
// has failed or never ran.
type Step struct {
	Node, What string
	Files      []Edit
	Do, Undo   Script // either may be zero
	Reloads    bool   // systoled is reloaded after Do, and after Undo
}

// Make plans a setup.
func Make(ctx context.Context, r Request) (*Plan, error) {
	if len(r.Nodes) < 2 {
		return nil, exit.Errorf(exit.Unsatisfied, "fencing needs two nodes that run resources; add one with crm cluster join")
	}
	doc, err := r.CIB(ctx)
	if err != nil {
		return nil, err
	}
	p := &Plan{Request: r, view: effective.Read(doc.Root(), time.Now())}
	if p.settings, err = r.Kind.parse(r.Args, r.Nodes); err != nil {
		return nil, err
	}
	p.planOptions()
	if err := p.planDevices(ctx); err != nil {
		return nil, err
	}
	if r.Kind.prepare != nil {
		if err := r.Kind.prepare(p, ctx); err != nil {
			return nil, err
		}
	}
	return p, p.planMirrors(ctx)
}

// planOptions turns fencing on, and removes the options that allowed a takeover without it.
func (p *Plan) planOptions() {
	p.Options = map[string]string{"stonith-enabled": "true", risk.Waiver: "", "takeover-deadline": ""}
	if p.view.Options().Text("two-node-takeover") == "everything" {
		p.Options["two-node-takeover"] = ""
	}
}

// Changes describes what will change outside the configuration.
func (p *Plan) Changes() (lines []string) {
	for _, steps := range [][]Step{p.preparations, p.policies} {
		for _, s := range steps {
			lines = append(lines, s.String())
		}
	}
	for _, d := range p.Devices {
		if d.hasNewPassword() {
			lines = append(lines, "store the password of "+d.ID+" as a secret")
		}
	}
	return lines
}

func (s Step) String() string { return "on " + s.Node + ", " + s.What }
