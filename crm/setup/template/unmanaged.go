package template

import (
	"fmt"
	"slices"
	"strings"

	"systole/crm/service/inspect"
	"systole/resources/plaintext"
)

// This file evaluates the trial of an unmanaged server, one that the cluster does not run (vip with service=none). The
// check only decides where the virtual IP may go, so the results of all machines are evaluated together.

// unmanagedTrials returns the trials of unmanaged servers, except checks that the cluster already runs on the same machines.
func (s Site) unmanagedTrials(c Cluster) []Trial {
	var running Site
	if s.Template.Loaded(c) {
		running, _ = s.Template.render(s.Template.LatestAnswers(c)) // answers that are not valid have no trials
	}
	return slices.DeleteFunc(slices.Clone(s.Trials), func(t Trial) bool {
		isRunning := slices.Contains(running.Trials, t) && slices.Equal(Union(s.Members()), Union(running.Members()))
		return t.Unmanaged == "" || isRunning
	})
}

// evaluateUnmanaged evaluates one trial over all nodes. With follow=primary, the check identifies the primary server, so it must
// pass on exactly one node. Otherwise it must pass on at least one node, and get a wrong answer on none. A server that is merely
// down causes a warning.
func (f *trialReport) evaluateUnmanaged(t Trial, c Cluster, nodes []string) {
	var passing []string
	var wrong, down []string // the responses of the nodes that do not pass
	var remedy string
	for _, node := range nodes {
		r := resultOf(c.Machine(node), t.question())
		answer := fmt.Sprintf("on %s: %s", node, r.Answer)
		switch r.Outcome {
		case "": // the plan refuses a machine that cannot be checked
			return
		case inspect.Passed:
			passing = append(passing, node)
		case inspect.Failed:
			wrong, remedy = append(wrong, answer), t.remedy(r)
		default:
			down = append(down, answer)
		}
	}
	if remedy == "" {
		remedy = "start the server, correct port=, or let the server listen on all addresses"
	}
	list := func(answers ...[]string) string { return strings.Join(slices.Concat(answers...), "; ") }
	isPrimary := t.Unmanaged == inspect.UnmanagedPrimary
	switch {
	case passing == nil:
		f.refuse("the check %q passes on no machine (%s); the address would be down, so %s",
			t.Check, list(wrong, down), remedy)
	case isPrimary && len(passing) > 1:
		f.refuse("the check %q passes on %s, but there can be only one primary; correct check=, or specify follow=any",
			t.Check, plaintext.And(passing))
	case !isPrimary && wrong != nil && len(passing) == 1:
		f.refuse("the check %q passes only on %s (%s); if that is by design, specify follow=primary; otherwise %s",
			t.Check, passing[0], list(wrong, down), remedy)
	case !isPrimary && wrong != nil:
		f.refuse("the check %q fails (%s); %s", t.Check, list(wrong), remedy)
	case down != nil:
		f.warn("the address cannot go to a machine until its server answers the check (%s)", list(down))
	}
}
