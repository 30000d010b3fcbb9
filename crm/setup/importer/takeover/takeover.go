// Package takeover predicts, for the user of an import, what would happen after a crash of the active node. It asks
// crm/control/forecast, so it promises only what the daemon does.
package takeover

import (
	"fmt"
	"slices"
	"time"

	"systole/crm/admin/change"
	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/control/fencing"
	"systole/crm/control/forecast"
	"systole/crm/control/pair"
	"systole/crm/control/risk"
)

// Of returns the prediction for conf as lines to print. nodes are added to those in conf; placeholders make up at least two.
func Of(conf *cib.Element, nodes []string, now time.Time) []string {
	root := cib.Empty().Root().WithChildren(withNodes(conf, nodes), cib.New("status"))
	v := effective.Read(change.SetProperty(root, "maintenance-mode", "false", now), now)
	lines := []string{"After a crash of the active node (times are for the default detect-within, and the start itself comes on top):"}
	for _, line := range outcomes(v) {
		lines = append(lines, "  "+line)
	}
	if u := risk.FindUnfenced(conf, now); len(u.Data) > 0 && u.Accepted == "" {
		lines = append(lines, fmt.Sprintf("Nothing fences %s, so the cluster refuses this site until you set up fencing or accept the risk:", forecast.Some(u.Data)),
			fmt.Sprintf("  crm configure property %s=%s", risk.Waiver, now.Format(time.DateOnly)))
	}
	return lines
}

// outcomes returns one line for each group of services with the same outcome.
func outcomes(v *effective.View) (lines []string) {
	services := forecast.Configured(v, fencing.Ways).Services
	var order []string
	names := map[string][]string{}
	for _, s := range services {
		text := outcome(v, s)
		if names[text] == nil {
			order = append(order, text)
		}
		names[text] = append(names[text], s.Name)
	}
	for _, text := range order {
		lines = append(lines, forecast.Some(names[text])+": "+text)
	}
	for _, cause := range forecast.Blockers(v, fencing.Ways) {
		listed := slices.ContainsFunc(services, func(s forecast.Service) bool { return s.Cause == cause })
		if cause.Reason == forecast.NoDevice && !listed {
			lines = append(lines, fmt.Sprintf(`%v, so a failover from there waits for "stonith_admin --confirm"`, cause))
		}
	}
	if lines == nil {
		return []string{`no takeover can be foreseen from the files; "crm health" tells once the site runs`}
	}
	return lines
}

func outcome(v *effective.View, s forecast.Service) string {
	seconds := (s.Wait() + time.Second - 1) / time.Second // rounded up
	o := v.Options()
	// Without fencing or a deadline, data is taken over only after the lost node has had time to stop its resources.
	waitsForStops := len(v.Config.Nodes) > 2 || pair.Read(o).Takeover == pair.Everything && o.TakeoverDeadline() == 0
	takesOver := s.Verdict == forecast.Ready || s.Verdict == forecast.Untested
	switch {
	case s.Cause.Reason == forecast.Policy:
		return fmt.Sprintf("no takeover (%v). %s", s.Cause, s.Cause.Remedy())
	case !takesOver && s.To != "": // a node could run the service, but may not take it yet
		return fmt.Sprintf(`the takeover waits for "stonith_admin --confirm" (%v)`, s.Cause)
	case !takesOver:
		return fmt.Sprintf("no takeover (%v)", s.Cause)
	case len(s.Fencing) > 0:
		return fmt.Sprintf("the takeover follows the fencing, which begins within %d s", seconds)
	case waitsForStops:
		return fmt.Sprintf("the takeover begins within %d s, for data only after the stop timeouts as well", seconds)
	}
	return fmt.Sprintf("the takeover begins within %d s, without fencing", seconds)
}

func withNodes(conf *cib.Element, names []string) *cib.Element {
	if conf.Child("nodes") == nil {
		conf = conf.Append(cib.New("nodes"))
	}
	section := conf.Child("nodes")
	add := func(name string) {
		if section.IndexFunc(func(e *cib.Element) bool { return e.Get("uname") == name }) < 0 {
			section = section.Append(cib.New("node", "id", name, "uname", name))
		}
	}
	for _, name := range names {
		add(name)
	}
	for n := 1; len(section.Children()) < 2; n++ {
		add(fmt.Sprint("node", n))
	}
	return change.With(conf, conf.Child("nodes"), section)
}
