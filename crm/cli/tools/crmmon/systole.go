package crmmon

import (
	"strings"

	"systole/crm/api"
	"systole/crm/control/pair"
	"systole/crm/service/lvs"
	"systole/crm/view/display"
	"systole/crm/view/health"
	"systole/crm/view/incident"
	"systole/crm/view/verdict"
)

// This file has what crm status shows and crm_mon does not.

// Daemon lets "crm status" supply facts that only the daemon knows, and receive the headline.
type Daemon struct {
	Status func() (api.Status, error)
	Health func() (verdict.Verdict, error)
	// Layout has the width to which the status is fitted.
	Layout incident.Layout
	// Headline is the first line of the status, once that has been shown.
	Headline string
}

// addHeading puts the overall verdict and Systole's version at the top of a view, and adds the list of services.
func (d *Daemon) addHeading(v *display.View, st api.Status) {
	// The daemon's version, which differs from this program's between an upgrade and the reload.
	v.Heading = strings.TrimSpace("Systole "+st.Version) + " is running"
	if v.Pair != "" {
		v.Pair = pair.Describe(st.Pair.State, st.Pair.Peer)
	}
	v.Farm = lvs.FarmText(v.Status)
	judged, err := d.Health()
	if err != nil {
		return
	}
	d.Headline = judged.Headline(v.Status)
	v.Heading = display.OneLine(d.Headline) + "\n\n" + v.Heading
	v.Services = health.Services(v.Status, st.Node, judged.Problems)
	if st.Quorum {
		v.Failover = display.Folded(judged.Forecast().Summary())
	}
}
