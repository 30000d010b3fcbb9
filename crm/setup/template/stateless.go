package template

import (
	"slices"

	"systole/crm/exit"
	"systole/crm/service/inspect"
	"systole/resources/plaintext"
)

// This file plans --update for a site without storage or files (vip and lvs-pair), which has no active machine. The
// first machine on which the command runs changes the CIB; the others only save the new answers.

// withoutStorage completes u, whose From and To are set. It decides whether this machine changes the CIB (Active), and
// which machines still have to run the update (Next).
func (u Update) withoutStorage(c Cluster) (Update, error) {
	t := u.To.Template
	isCurrent := func(m inspect.Machine) bool {
		s, err := t.SiteOn(m)
		return err == nil && m.Answers == u.To.Answers.Text && s.Rendered.equal(u.To.Rendered)
	}
	latest, err := t.SiteOn(c.LastPrepared())
	if err != nil {
		return Update{}, err
	}
	// With CarryOver, a change of variables touches only their lines in the configuration. The change comes either from
	// this command line (overrides), or from an update that has already run on another machine (catchesUp).
	u.overrides = t.CarryOver != nil && len(u.Given) > 0
	catchesUp := t.CarryOver != nil && u.From.Answers != u.To.Answers
	if u.overrides || catchesUp {
		u.To.Rendered.Configuration = t.CarryOver(latest.Rendered.Configuration, u.To.Configuration)
	}
	u.nextRecord = u.To.Rendered
	u.PeerUpdated = isCurrent(c.LastPrepared()) && !u.overrides
	u.Active = !u.PeerUpdated
	if u.Active {
		// Merge from the newest record of any machine. If this machine missed an earlier update, its own record would
		// make that update's changes look like manual edits.
		latest.today = u.From.today
		u.From = latest
	}
	var behind []string
	for _, node := range u.To.Nodes.List() {
		m := c.Machine(node)
		switch {
		case u.Active && !c.IsMember(node):
			return Update{}, errNotAMember(node)
		case u.Active && m.Rendered == nil:
			return Update{}, errOffline(node)
		case node != c.Here && m.Answers != "" && !isCurrent(m):
			behind = append(behind, node)
		}
	}
	u.Next = plaintext.And(behind)
	return u, nil
}

func errNotAMember(node string) error {
	return exit.Errorf(exit.Unsatisfied,
		"nodes: %s is not a cluster member that runs resources; crm cluster status lists the members", node)
}

func errOffline(node string) error {
	return exit.Errorf(exit.Unsatisfied, "%s is offline; start it first", node)
}

// unprepared returns the reachable machines of the site on which --apply has not run yet. It returns nil unless the template
// allows any number of machines, since only then can an update add one.
func (s Site) unprepared(c Cluster) []string {
	if !s.Template.AnyNumber {
		return nil
	}
	return slices.DeleteFunc(s.Nodes.List(), func(node string) bool {
		m := c.Machine(node)
		return m.Answers != "" || m.Error != ""
	})
}

// IsNewlyAdded reports whether an update on another machine has added this one, so that it only needs --apply.
func (t *Template) IsNewlyAdded(c Cluster) bool {
	s, err := t.render(t.LatestAnswers(c))
	return err == nil && t.Loaded(c) && slices.Contains(s.unprepared(c), c.Here)
}
