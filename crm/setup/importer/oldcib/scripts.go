package oldcib

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"systole/crm/admin/change"
	"systole/crm/config/cib"
	"systole/crm/config/clitext"
	"systole/crm/config/effective"
	"systole/crm/setup/importer/haresources"
	"systole/resources"
)

// This file replaces Heartbeat's resource scripts with agents. A script without an equivalent stays in the configuration, so that
// the resources that depend on it do not start without it.

const scriptClass = "heartbeat"

// unitTimeout is longer than systemd's own timeout of 90 s.
const unitTimeout = 100 * time.Second

// initScripts changes lsb resources to the class service, because they may be systemd units by now. It also restores
// the class heartbeat from old, the original document, because cib.Upgrade turns a script without arguments into lsb.
func (t *translator) initScripts(old *cib.Element) {
	v := t.view()
	for _, r := range v.Resources() {
		if r.Class != "lsb" {
			continue
		}
		if was := cib.FindID(old, r.ID); was != nil && was.Get("class") == scriptClass {
			t.edit(r.ID, func(e *cib.Element) *cib.Element { return e.With("class", scriptClass) })
			continue
		}
		t.edit(r.ID, func(e *cib.Element) *cib.Element { return e.With("class", "service") })
		t.changed("%s: service:%s runs the same systemd unit or init script; it must not start at boot", r.ID, r.Type)
		t.raiseTimeouts(v, r, unitTimeout)
	}
}

// script replaces one resource of the class heartbeat with a current agent.
func (t *translator) script(v *effective.View, r effective.Resource) {
	if v.Varies(r) || r.Template != "" {
		t.lost("%s: rules or a template choose the arguments of the script %s: choose an agent (crm ra list ocf)", r.ID, r.Type)
		return
	}
	newElement, err := replacement(r, v.Params(r, nil))
	if err != nil {
		t.lost("%s: %v", r.ID, err)
		return
	}
	if newElement.Name() == "clone" {
		t.replaceDRBDDisk(r, newElement)
		return
	}
	t.edit(r.ID, func(e *cib.Element) *cib.Element { return t.inherit(without(newElement, "operations"), e) })
	agent := resources.AgentID{Class: resources.Class(newElement.Get("class")), Provider: newElement.Get("provider"), Type: newElement.Get("type")}
	t.changed("%s: the script %s becomes %s", r.ID, r.Type, agent)
	if newElement.Get("class") == "service" {
		t.changed("%s: %s must not start at boot", r.ID, r.Type)
	}
	t.raiseTimeouts(v, r, longestTimeout(newElement))
}

// replacement returns the element that the haresources importer produces for a script.
func replacement(r effective.Resource, params map[string]string) (*cib.Element, error) {
	args, err := arguments(params)
	if err != nil {
		return nil, err
	}
	config, err := haresources.Script(r.ID, r.Type, args)
	if err != nil {
		return nil, err
	}
	draft := clitext.NewDraft(nil)
	if err := draft.Load(config.Text(), clitext.LoadUpdate); err != nil {
		return nil, err
	}
	return draft.Configuration().Child("resources").Children()[0], nil
}

// arguments returns the values of the parameters 1, 2 and so on. A gap is an error, because the positions would be uncertain.
func arguments(params map[string]string) (args []string, err error) {
	for name := range params {
		if n, err := strconv.Atoi(name); err == nil && n > 0 {
			args = append(args, "")
		}
	}
	for i := range args {
		value, ok := params[strconv.Itoa(i+1)]
		if !ok {
			return nil, fmt.Errorf("the script's argument %d is missing: number its parameters from 1 without a gap", i+1)
		}
		args[i] = value
	}
	return args, nil
}

// inherit gives a new primitive the id of the old one, and all its children except for the parameters.
func (t *translator) inherit(primitive, old *cib.Element) *cib.Element {
	kept := without(old, "instance_attributes").Children()
	primitive = change.WithFreeIDs(primitive, t.root).With("id", old.ID())
	return primitive.WithChildren(slices.Concat(primitive.Children(), kept)...)
}

func longestTimeout(primitive *cib.Element) (longest time.Duration) {
	for op := range primitive.Child("operations").Each("op") {
		millis, _ := effective.Millis(op.Get("timeout"))
		longest = max(longest, time.Duration(millis)*time.Millisecond)
	}
	return longest
}
