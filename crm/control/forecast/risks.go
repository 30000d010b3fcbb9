package forecast

import (
	"cmp"
	"slices"

	"systole/crm/api/problem"
)

// This file downgrades a forecast by the cluster's open problems and unfinished standby checks. For example, a service
// is at risk if its files differ on the target node. That is cheap, so it is done for each request.

// TieBreakerSubject is the subject of the problem of a node that has no usable tie-breaker.
const TieBreakerSubject = "tie-breaker"

// RunDirSubject is the subject of the problem of a node whose /run is full.
const RunDirSubject = "run directory"

// PacketSizeSubject is the subject of the problem of a link that loses large packets.
const PacketSizeSubject = "packet size"

// Given returns the forecast with the risks that follow from the open problems.
func (f Forecast) Given(open []problem.Problem) Forecast {
	f.Services, f.Problems = slices.Clone(f.Services), open
	for i := range f.Services {
		s := &f.Services[i]
		if !s.expectsFailover() {
			continue
		}
		risk := s.fencingRisk(open)
		for _, p := range open {
			risk = cmp.Or(risk, s.risk(p))
		}
		s.Cause = cmp.Or(risk, s.Cause, s.untestedDevice())
		s.Verdict = s.Cause.Reason.Verdict()
	}
	return f
}

// Without returns the forecast given that the check of a resource on a node did not finish: the services that rely on the check
// become Unchecked. An empty resource stands for all checks of the node, and an empty node for all nodes.
func (f Forecast) Without(resource, node string) Forecast {
	f.Services = slices.Clone(f.Services)
	for i := range f.Services {
		s := &f.Services[i]
		if s.expectsFailover() && s.ReliesOnCheck(resource, node) {
			s.Cause = Cause{Reason: Unchecked, Subject: resource, Node: node}
			s.Verdict = s.Cause.Reason.Verdict()
		}
	}
	return f
}

// WithoutPages returns the forecast given that some sites of a virtual IP cannot be requested on a standby.
func (f Forecast) WithoutPages(vip, standby string) Forecast {
	f.Services = slices.Clone(f.Services)
	for i := range f.Services {
		if s := &f.Services[i]; s.Verdict == Ready && s.To == standby && s.involves(vip) {
			s.Cause = Cause{Reason: PagesUnchecked, Subject: vip, Node: standby}
			s.Verdict = s.Cause.Reason.Verdict()
		}
	}
	return f
}

// expectsFailover reports whether the forecast is that the failover works.
func (s Service) expectsFailover() bool {
	return slices.Contains([]Verdict{Ready, Untested, Manual}, s.Verdict)
}

// ReliesOnCheck reports whether a check matters to the failover. Its arguments are those of [Forecast.Without].
func (s Service) ReliesOnCheck(resource, node string) bool {
	if resource == "" {
		return node == "" || node == s.To
	}
	return s.involves(resource) || s.fencesWith(resource)
}

// involves reports whether a resource is the service, a part of it, or a prerequisite.
func (s Service) involves(resource string) bool {
	return resource == s.Name || slices.Contains(s.Resources, resource) || slices.Contains(s.Needs, resource)
}

func (s Service) fencesWith(device string) bool {
	return slices.ContainsFunc(s.Fencing, func(w Way) bool {
		return slices.ContainsFunc(w.Devices, func(d Device) bool { return d.ID == device })
	})
}

// Endangers reports whether a problem puts the service's failover at risk. If To is empty, any other node may be the target.
func (s Service) Endangers(p problem.Problem) bool {
	return slices.ContainsFunc(append([]string{""}, p.Nodes...), func(node string) bool {
		to := s
		to.To = cmp.Or(s.To, node)
		return to.To != "" && to.To != s.Node && to.risk(p) != Cause{}
	})
}

// risk is what a problem means for the failover of a service; zero if nothing.
func (s Service) risk(p problem.Problem) Cause {
	concerned := s.involves(p.Subject)
	onTarget := concerned && slices.Contains(p.Nodes, s.To)
	switch p.Kind.Traits().Forecast {
	case problem.RiskStandby, problem.RiskStandbyOrDevice:
		return causeIf(onTarget, Cause{Reason: NotReady, Subject: p.Subject, Node: s.To})
	case problem.RiskFiles:
		return causeIf(onTarget, Cause{Reason: FilesDiffer, Subject: p.Subject})
	case problem.RiskRetried:
		return causeIf(onTarget, Cause{Reason: Retried, Subject: p.Subject, Node: s.To})
	case problem.RiskHeld:
		return causeIf(concerned && p.SeenBy == s.Node, Cause{Reason: Held, Subject: p.Subject, Node: s.Node})
	case problem.RiskDegraded:
		return causeIf(concerned, Cause{Reason: Degraded, Subject: p.Subject})
	case problem.RiskLeftBehind:
		return causeIf(concerned, Cause{Reason: LeftBehind, Subject: p.Subject})
	case problem.RiskMachine:
		return s.machineRisk(p)
	case problem.RiskUnfenced:
		return Cause{Reason: NodeFault, Node: p.Subject}
	case problem.RiskUnchecked:
		return causeIf(s.ReliesOnCheck(p.Subject, p.SeenBy), Cause{Reason: Unchecked, Subject: p.Subject, Node: p.SeenBy})
	case problem.RiskDrill:
		drilled := p.Resources == nil || slices.ContainsFunc(p.Resources, s.involves) // 1.2.0 names none
		return causeIf(drilled, Cause{Reason: DrillFailed})
	}
	return Cause{}
}

func (s Service) machineRisk(p problem.Problem) Cause {
	if p.Subject == TieBreakerSubject && (s.Verdict == Ready || s.Verdict == Untested) {
		return Cause{Reason: TieBreaker, Node: p.SeenBy}
	}
	isTarget := p.Subject != "" && p.Subject == s.To
	concernsTarget := slices.Contains([]string{"disk", RunDirSubject, PacketSizeSubject}, p.Subject) && slices.Contains(p.Nodes, s.To)
	return causeIf(isTarget || concernsTarget, Cause{Reason: NodeFault, Node: s.To})
}

func causeIf(applies bool, c Cause) Cause {
	if applies {
		return c
	}
	return Cause{}
}

// untestedDevice returns a cause if every way to fence has a device that has never switched a machine. That the device answers
// questions proves little: its account may only be allowed to look.
func (s Service) untestedDevice() (cause Cause) {
	for _, w := range s.Fencing {
		i := slices.IndexFunc(w.Devices, func(d Device) bool { return d.Untested })
		if i < 0 {
			return Cause{}
		}
		cause = cmp.Or(cause, Cause{Reason: DeviceUntested, Subject: w.Devices[i].ID})
	}
	return cause
}

// fencingRisk returns a risk if every way to fence has a device that fails its check on a node that may run it.
func (s Service) fencingRisk(open []problem.Problem) (risk Cause) {
	for _, w := range s.Fencing {
		i := slices.IndexFunc(open, func(p problem.Problem) bool {
			uses := func(d Device) bool { return d.ID == p.Subject && slices.Contains(d.Nodes, p.SeenBy) }
			return p.Kind.Traits().Forecast == problem.RiskStandbyOrDevice && slices.ContainsFunc(w.Devices, uses)
		})
		if i < 0 {
			return Cause{}
		}
		risk = Cause{Reason: NotReady, Subject: open[i].Subject, Node: open[i].SeenBy}
	}
	return risk
}
