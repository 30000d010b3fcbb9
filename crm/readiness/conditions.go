package readiness

import (
	"cmp"
	"slices"
	"time"

	"systole/crm/api/problem"
	"systole/crm/control/forecast"
	"systole/crm/view/lists"
)

// This file combines problems and findings (the results of checks) into two conditions for each service: Serving, meaning that
// clients get answers now, and Ready, meaning that a standby could take over.

// ExpiresAfter is how long a finding stays valid. It is long enough for two rounds of checks to be skipped on a busy node.
const ExpiresAfter = 10 * time.Minute

// Outline is what [Assess] needs to know about a service. Get all of them from [Cluster.Outlines].
type Outline struct {
	Name string
	// Resources are the IDs of its parts and primitives.
	Resources []string
	// Sites are the IDs of the primitives that monitor a web site by requesting its front page.
	Sites []string
	// VirtualIPs are its running virtual IPs.
	VirtualIPs []VirtualIP
}

// Outlines returns an Outline for each service.
func (c *Cluster) Outlines() (all []Outline) {
	for _, service := range c.Catalog().Services {
		o := Outline{Name: service.Name}
		for _, part := range service.Parts {
			o.Resources = append(o.Resources, part.ID)
		}
		for _, r := range service.Primitives() {
			o.Resources = append(o.Resources, r.BaseID)
			if IsSite(agentOf(r)) {
				o.Sites = append(o.Sites, r.BaseID)
			}
		}
		o.VirtualIPs = lists.Filter(c.VirtualIPs(), func(f VirtualIP) bool { return o.has(f.Resource) })
		all = append(all, o)
	}
	return all
}

func (o Outline) has(id string) bool { return id == o.Name || slices.Contains(o.Resources, id) }

// Evidence is all that is known about the services at one moment.
type Evidence struct {
	Now time.Time
	// Forecast is what follows from the CIB alone.
	Forecast forecast.Forecast
	// Problems are the open ones, the worst first.
	Problems []problem.Problem
	// Findings are the last ones of all nodes. A check that has no result yet is [Unanswered].
	Findings []Finding
}

// Assess adds the conditions of the services to the forecast. It also downgrades each failover that the forecast predicts, if a
// check on the target node has failed or has no current result.
func Assess(services []Outline, e Evidence) forecast.Forecast {
	e.Findings, e.Problems = withoutStale(services, e.Findings), slices.Clone(e.Problems)
	open := len(e.Problems)
	for i, f := range e.Findings {
		if age := e.Now.Sub(f.At); !f.At.IsZero() && age > ExpiresAfter {
			e.Findings[i] = f.With(Unanswered, "its last result is "+problem.Length(age)+" old")
		}
		if p, faulty := e.Findings[i].Problem(); faulty && f.Verdict.Concludes() {
			e.Problems = append(e.Problems, p) // count the fault now, although it may be too recent for an alert
		}
	}
	e.Forecast = e.Forecast.Given(e.Problems)
	for _, f := range e.Findings {
		if !f.Verdict.Concludes() && !f.Check.ConcernsServing() {
			e.Forecast = e.Forecast.Without(f.Resource, f.Node)
		}
	}
	for _, f := range e.Findings {
		if f.HasUncheckedPages {
			e.Forecast = e.Forecast.WithoutPages(f.Resource, f.Peer)
		}
	}
	for _, service := range services {
		e.Forecast.Conditions = append(e.Forecast.Conditions,
			forecast.Conditions{Service: service.Name, Serving: e.servingCondition(service), Ready: e.readyCondition(service), Notes: e.notes(service)})
	}
	e.Forecast.Problems = withRecentFaults(e.Problems[:open], e.Problems[open:], e.Forecast.Conditions)
	return e.Forecast
}

// withRecentFaults adds to the open problems those faults that make a condition false. They are warnings until they have lasted.
func withRecentFaults(open, faults []problem.Problem, conditions []forecast.Conditions) []problem.Problem {
	all := slices.Clone(open)
	for _, p := range faults {
		refutes := func(c forecast.Condition) bool { return c.Status == forecast.ConditionFalse && c.Evidence == p.Brief() }
		matters := slices.ContainsFunc(conditions, func(c forecast.Conditions) bool { return refutes(c.Serving) || refutes(c.Ready) })
		if isListed := slices.ContainsFunc(all, func(q problem.Problem) bool { return q.ID() == p.ID() }); matters && !isListed {
			p.Severity = problem.Warning
			all = append(all, p)
		}
	}
	return all
}

// withoutStale drops the findings about an address that has left their node since, or that is not probed now.
func withoutStale(services []Outline, all []Finding) []Finding {
	vips := map[string]VirtualIP{}
	for _, service := range services {
		for _, f := range service.VirtualIPs {
			vips[f.Resource] = f
		}
	}
	return lists.Filter(all, func(f Finding) bool {
		vip := vips[f.Resource]
		return !f.Check.OfAddress() || vip.Node == f.Node && (vip.SkipReason() == "" || f.Check == Duplicate)
	})
}

// servingCondition is false or unknown if a problem says so, and otherwise follows from the probes of the virtual IPs.
func (e Evidence) servingCondition(service Outline) forecast.Condition {
	for _, p := range e.Problems {
		if status := bestServingStatus(p); status != forecast.ConditionTrue && slices.ContainsFunc(p.Resources, service.has) {
			return e.fromProblem(status, p)
		}
	}
	for _, p := range e.Problems {
		if p.Kind == problem.Degraded && slices.Contains(service.Sites, p.Subject) { // a page must fail twice to be an outage
			return e.fromProblem(forecast.ConditionUnknown, p)
		}
	}
	all := []forecast.Condition{{Status: forecast.ConditionNotChecked, Evidence: "it has no virtual IP that is running and managed"}}
	if len(service.VirtualIPs) > 0 {
		all = nil
	}
	for _, vip := range service.VirtualIPs {
		all = append(all, e.servingAt(vip))
	}
	// Choose the first status in this order. An address that answers outranks one that cannot be probed, such as a private one.
	order := []forecast.ConditionStatus{forecast.ConditionUnknown, forecast.ConditionTrue, forecast.ConditionNotChecked}
	return slices.MinFunc(all, func(a, b forecast.Condition) int {
		return slices.Index(order, a.Status) - slices.Index(order, b.Status)
	})
}

// bestServingStatus returns the best Serving status that a service can have while it has problem p.
func bestServingStatus(p problem.Problem) forecast.ConditionStatus {
	switch p.Kind {
	case problem.NoQuorum, problem.PairWaits, problem.Unfenced:
		return forecast.ConditionUnknown
	case problem.Down, problem.NoPrimary, problem.Unreachable, problem.Duplicate:
		return forecast.ConditionFalse
	}
	if p.Severity == problem.Critical {
		return forecast.ConditionFalse
	}
	return forecast.ConditionTrue
}

// servingAt returns the condition of a virtual IP that has no open problem, from its last probe.
func (e Evidence) servingAt(vip VirtualIP) forecast.Condition {
	if why := vip.SkipReason(); why != "" {
		return forecast.Condition{Status: forecast.ConditionNotChecked, Evidence: why}
	}
	i := slices.IndexFunc(e.Findings, func(f Finding) bool {
		return f.Node == vip.Node && (f.Key == Key{Reachable, vip.Resource} || f.Key == Key{})
	})
	if i < 0 {
		return forecast.Condition{Status: forecast.ConditionUnknown, Evidence: vip.Address.String() + " has not been asked yet"}
	}
	f := e.Findings[i]
	if f.Resource == "" { // this finding stands for all checks of the node
		f.Detail = f.String()
	}
	f.Node = cmp.Or(f.Peer, f.Node) // name the node that has sent the probe
	switch f.Verdict {
	case Passed, Noted:
		return e.fromFinding(forecast.ConditionTrue, f, f.Detail)
	case NotChecked:
		return e.fromFinding(forecast.ConditionNotChecked, f, f.Detail)
	}
	return e.fromFinding(forecast.ConditionUnknown, f, f.Detail)
}

// readyCondition judges by the forecast first, then by the open problems, and last by the standby's findings.
func (e Evidence) readyCondition(service Outline) forecast.Condition {
	parts := slices.DeleteFunc(slices.Clone(e.Forecast.Services), func(s forecast.Service) bool { return s.Whole() != service.Name })
	if len(parts) == 0 {
		return forecast.Condition{Status: forecast.ConditionNotChecked, Evidence: "it does not run on exactly one node"}
	}
	worst := slices.MinFunc(parts, forecast.Compare)
	switch {
	case worst.Verdict == forecast.Stays, worst.Cause.Reason == forecast.TooLarge, worst.Cause.Reason == forecast.PagesUnchecked:
		return forecast.Condition{Status: forecast.ConditionNotChecked, Evidence: worst.Cause.String()}
	case worst.Verdict == forecast.Blocked:
		return forecast.Condition{Status: forecast.ConditionFalse, Evidence: worst.Cause.String()}
	}
	for _, p := range e.Problems {
		if p.Kind != problem.Unchecked && worst.Endangers(p) {
			return e.fromProblem(forecast.ConditionFalse, p)
		}
	}
	if worst.Verdict == forecast.AtRisk {
		return forecast.Condition{Status: forecast.ConditionFalse, Evidence: worst.Cause.String()}
	}
	ready := e.readyByFindings(service, worst)
	if ready.Status == forecast.ConditionTrue && worst.Verdict == forecast.Untested {
		return forecast.Condition{Status: forecast.ConditionNotChecked, Evidence: worst.Cause.String()}
	}
	return ready
}

// readyByFindings returns the Ready condition from the standby's checks, given that no open problem endangers the failover s. If
// all checks have passed, the condition has the age of the oldest one.
func (e Evidence) readyByFindings(service Outline, failover forecast.Service) forecast.Condition {
	ready := forecast.Condition{Status: forecast.ConditionNotChecked, Evidence: "no standby has a check for it"}
	if failover.Verdict == forecast.Unknown {
		ready = forecast.Condition{Status: forecast.ConditionUnknown, Evidence: failover.Cause.String()}
	}
	for _, f := range e.Findings {
		onStandby := f.Node == failover.To || failover.To == "" && f.Node != failover.Node
		involved := service.has(f.Resource) || failover.ReliesOnCheck(f.Resource, f.Node) || f.Resource == "" && onStandby
		passed := e.fromFinding(forecast.ConditionTrue, f, f.Node+" has passed its checks")
		switch {
		case !involved, f.Check.ConcernsServing(): // irrelevant to this failover
		case !f.Verdict.Concludes():
			return e.fromFinding(forecast.ConditionUnknown, f, f.String())
		case !onStandby, failover.Verdict == forecast.Unknown: // a result, but no proof that the standby is ready
		case f.Resource == "": // the standby has run no checks at all
			return e.fromFinding(forecast.ConditionNotChecked, f, f.String())
		case passed.AgeMS >= ready.AgeMS:
			ready = passed
		}
	}
	return ready
}

func (e Evidence) notes(service Outline) (notes []string) {
	for _, f := range e.Findings {
		if f.Verdict == Noted && service.has(f.Resource) {
			notes = append(notes, f.String())
		}
	}
	return notes
}

func (e Evidence) fromFinding(status forecast.ConditionStatus, f Finding, text string) forecast.Condition {
	age := e.Now.Sub(cmp.Or(f.At, e.Now))
	return forecast.Condition{Status: status, Evidence: text, Node: f.Node, PortIsOpen: f.PortIsOpen, AgeMS: max(age.Milliseconds(), 0)}
}

// fromProblem returns a condition with a problem as its evidence, and the age of the finding behind that, if there is one.
func (e Evidence) fromProblem(status forecast.ConditionStatus, p problem.Problem) forecast.Condition {
	source := Finding{Node: p.SeenBy}
	key, _ := KeyOf(p)
	if i := slices.IndexFunc(e.Findings, func(f Finding) bool { return f.Key == key && f.Node == p.SeenBy }); i >= 0 {
		source = e.Findings[i]
	}
	return e.fromFinding(status, source, p.Brief())
}
