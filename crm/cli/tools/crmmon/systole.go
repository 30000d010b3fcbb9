package crmmon

import (
	"strings"

	"systole/crm/api"
	"systole/crm/control/pair"
	"systole/crm/problem"
	"systole/crm/service/lvs"
	"systole/crm/view/display"
	"systole/crm/view/health"
	"systole/crm/view/incident"
)

// This file has what crm status shows and crm_mon does not.

// Daemon lets "crm status" supply facts that only the daemon knows, and receive the verdict (the one-line health summary).
type Daemon struct {
	Status   func() (api.Status, error)
	Problems func() ([]problem.Problem, error)
	// Layout has the width to which the status is fitted.
	Layout incident.Layout
	// Verdict is the first line of the status, once that has been shown.
	Verdict string
}

// addHeading puts the overall verdict and Systole's version at the top of a view, and adds the list of services.
func (d *Daemon) addHeading(v *display.View, st api.Status) {
	// The daemon's version, which differs from this program's between an upgrade and the reload.
	v.Heading = strings.TrimSpace("Systole "+st.Version) + " is running"
	if v.Pair != "" {
		v.Pair = pair.Describe(st.Pair.State, st.Pair.Peer)
	}
	v.Farm = lvs.FarmText(v.Status)
	all, err := d.Problems()
	if err != nil {
		return
	}
	d.Verdict = "OK: " + health.HealthyHeadline(v.Status)
	if len(all) > 0 {
		d.Verdict = incident.Lead(incident.Group(all))
	}
	v.Heading = display.OneLine(d.Verdict) + "\n\n" + v.Heading
	v.Services = health.Services(v.Status, st.Node, all)
}
