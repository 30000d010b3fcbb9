package template

import (
	"maps"
	"slices"
	"strings"

	"systole/agents/support/check"
	agent "systole/agents/vip"
	"systole/crm/config/redact"
	"systole/crm/control/catalog"
	"systole/crm/service/inspect"
	"systole/crm/setup/template/form"
)

// This file says what the cluster and its machines know of a site (a service that crm template has set up).
//
//   - A site is new while the CIB (the cluster's configuration) has none of its resources.
//   - It is loaded if the CIB has them, and its machines were prepared for it.
//   - It is lost if the CIB has them, but all its machines are new, as after a restore.
//
// Its values, also called answers, are its NAME=VALUE settings. The cluster stores them, and each prepared machine
// keeps a copy, its "record". DESIGN.md has a table of the states.

// Loaded reports whether the site is in the CIB, on machines that were prepared for it.
func (t *Template) Loaded(c Cluster) bool {
	return t.hasResources(c) && len(t.LatestAnswers(c)) > 0 && !t.Lost(c)
}

// Lost reports whether the site is in the CIB, but all its machines are new, as after a restore. It stays lost while
// it is being rebuilt.
func (t *Template) Lost(c Cluster) bool {
	stored, isStored := c.Stored[t.Names()]
	if !isStored || !t.hasResources(c) {
		return false
	}
	mayHaveSurvived := func(m inspect.Machine) bool {
		// A restore removes the attribute from a new machine, unless the backup has no values.
		isAdmitted := c.HasAttribute(m.Node, t.Names().Attribute()) && len(stored.Values) > 0
		isUnknown, hasRecord := m.Error != "", m.Answers != ""
		return isUnknown || hasRecord || isAdmitted
	}
	return stored.IsRebuilding || !c.Any(mayHaveSurvived)
}

// hasResources reports whether the CIB has one of the site's main resources, or its virtual IP.
func (t *Template) hasResources(c Cluster) bool {
	has := func(r catalog.Resource) bool { return c.Has(t.Names().ID(r)) }
	// A site may consist of only a virtual IP. An unnamed VIP could belong to any template, so it counts only together
	// with the location constraint that an AnyNumber template creates.
	hasVIPConstraint := slices.Contains(c.Constraints, t.Names().ConstraintID(catalog.VIPOnNodes))
	isNamed := t.site != ""
	isClaimedByConstraint := t.AnyNumber && hasVIPConstraint
	hasOwnVIP := has(catalog.VIP) && (isNamed || isClaimedByConstraint)
	return hasOwnVIP || slices.ContainsFunc(t.Main, has)
}

// Exists reports whether the cluster or a machine remembers the site, even if it was never loaded.
func (t *Template) Exists(c Cluster) bool { return slices.Contains(c.siteKeys(), t.Names().Key()) }

// LatestAnswers returns the site's values: those in the cluster, or else those of the newest record.
func (t *Template) LatestAnswers(c Cluster) form.Answers {
	if stored := c.Stored[t.Names()].Values; len(stored) > 0 {
		return maps.Clone(stored)
	}
	return t.SavedAnswers(c.LastPrepared())
}

// SavedAnswers returns the answers with which a machine was prepared, plus those that its release did not save.
func (t *Template) SavedAnswers(m inspect.Machine) form.Answers {
	answers := form.Read(m.Answers)
	if m.Answers != "" && t.UpgradeAnswers != nil {
		t.UpgradeAnswers(answers)
	}
	t.imply(answers) // 1.0.0 did not save after-crash
	return answers
}

// Latest returns the site with its [Template.LatestAnswers], and this release's texts. A value that is a missing
// secret has its default.
func (t *Template) Latest(c Cluster) (Site, error) {
	return t.render(withoutMissingSecrets(t.LatestAnswers(c)))
}

func withoutMissingSecrets(answers form.Answers) form.Answers {
	maps.DeleteFunc(answers, func(_, value string) bool { return strings.HasPrefix(value, redact.Reference) })
	return answers
}

// IsStored reports whether the cluster has exactly the site's values.
func (s Site) IsStored(c Cluster) bool {
	return maps.Equal(c.Stored[s.Names()].Values, form.Read(s.Answers.Text))
}

// explicit returns answers in canonical form, with the defaults filled in, and without those that do not apply.
func (t *Template) explicit(answers form.Answers) form.Answers {
	all := form.Answers{}
	maps.Copy(all, answers)
	t.imply(all)
	return form.Explicit(t.Variables(), all)
}

// Absent returns the message that the site is not loaded.
func (t *Template) Absent() string {
	return strings.TrimSpace("the cluster has no " + t.Noun + " " + t.site)
}

// MayHavePassword reports whether a value must be stored as a secret: it has a password, or the arguments of a command.
func MayHavePassword(name, value string) bool {
	isCheckScript := name == CheckVariable && Check(value).Spec().Kind == check.Script
	isCommand := name == agent.ClaimParam || isCheckScript
	hasArguments := isCommand && strings.ContainsAny(value, " \t")
	hasPassword := redact.Value(name, value) != value
	return hasPassword || hasArguments
}
