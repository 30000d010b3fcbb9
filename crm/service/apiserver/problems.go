package apiserver

import (
	"context"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"systole/crm/api/problem"
	"systole/crm/config/cib"
	"systole/crm/config/redact"
	"systole/crm/control/catalog"
	"systole/crm/planning/status"
	"systole/crm/service/acl"
)

// This file serves the list of problems.

// Problems implements Backend.
func (l aclBackend) Problems(ctx context.Context) ([]problem.Problem, error) {
	v, err := Health(ctx, l)
	return v.Problems, err
}

// visibleProblems returns all problems except for those of a resource that the access lists hide.
func visibleProblems(s *acl.Sight, hidden map[string]bool, all []problem.Problem) (visible []problem.Problem) {
	for _, p := range all {
		if !hidden[p.Subject] {
			visible = append(visible, redactProblem(s, hidden, p))
		}
	}
	return visible
}

// hiddenResources returns the ids of the resources that a user may not read, and the names of their services and units.
func hiddenResources(s *acl.Sight) map[string]bool {
	shown, hidden := subjects(s.Shown().Child("configuration")), map[string]bool{}
	for e := range cib.All(s.Whole().Path("configuration", "resources")) {
		// A group or clone counts as visible even if only its id is shown; a primitive does not.
		if e.Name() == "primitive" && !shown[subject{"object", e.ID()}] || cib.IsResource(e.Name()) && cib.FindID(s.Shown(), e.ID()) == nil {
			hidden[e.ID()] = true
		}
	}
	if len(hidden) == 0 {
		return hidden
	}
	known := serviceWords(s.Shown())
	for word := range serviceWords(s.Whole()) {
		if !known[word] {
			hidden[word] = true
		}
	}
	return hidden
}

// serviceWords returns the words by which a problem may name the resources and nodes of a CIB.
func serviceWords(root *cib.Element) map[string]bool {
	s := status.Unpack(root, time.Now())
	names, words := catalog.NewIndex(s).Names(), map[string]bool{}
	for i := range s.Nodes {
		names = append(names, s.Nodes[i].Name)
	}
	for i := range s.Resources {
		names = append(names, s.Resources[i].BaseID, catalog.Unit(&s.Resources[i]))
	}
	for _, word := range identifier().FindAllString(strings.Join(names, " "), -1) {
		words[word] = true
	}
	return words
}

// identifier matches what may be an id in a sentence.
var identifier = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`[\pL\pN_]+([.-]+[\pL\pN_]+)*`)
})

// redactText returns a text without the resources and values that the user may not read.
func redactText(s *acl.Sight, hidden map[string]bool, text string) string {
	return identifier().ReplaceAllStringFunc(s.Blot(text), func(word string) string {
		if hidden[word] {
			return redact.Blotted
		}
		return word
	})
}

func redactProblem(s *acl.Sight, hidden map[string]bool, p problem.Problem) problem.Problem {
	for _, text := range []*string{&p.Subject, &p.SeenBy, &p.ActOn, &p.Summary, &p.Cause, &p.Remedy, &p.Command, &p.Fix.Target} {
		*text = redactText(s, hidden, *text)
	}
	for _, names := range []*[]string{&p.Services, &p.Nodes, &p.Resources} {
		*names = slices.DeleteFunc(slices.Clone(*names), func(name string) bool { return redactText(s, hidden, name) != name })
	}
	return p
}
