// Package redact says which values of a CIB are secret, and takes them out of documents and texts. It is pure. All output
// goes through this package, so that no other keeps a list of its own.
//
// A value is secret if its name says so ([Named]), if its agent marks the parameter as private ([Marks]), if it is the URL of a
// webhook, or if it has a password inside ([Text]). Values that are not in the CIB at all are kept by crm/service/secret.
package redact

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"systole/crm/config/cib"
	"systole/crm/config/rules"
	"systole/resources"
)

// names are patterns (path.Match) in lower case. They include the secret attributes of the mail, webhook and snmp alerts.
var names = []string{"*passw*", "*passphrase*", "*secret*", "*token*", "*api_key*", "*access_key*", "*private_key*", "*community", "authorization"}

// Named reports whether the value of a parameter or attribute with this name is secret.
func Named(name string) bool {
	name = strings.ToLower(name)
	return slices.ContainsFunc(names, func(pattern string) bool { match, _ := path.Match(pattern, name); return match })
}

// XPath is how the CIB stores the word "secrets" of a role. This release recognizes the text and selects what [Find] finds. An older
// release evaluates it, and so still hides most secrets. Stored roles contain the text, so it must never change.
const XPath = `//nvpair[contains(@name,'passw') or contains(@name,'passphrase') or contains(@name,'secret') or contains(@name,'token')` +
	` or contains(@name,'api_key') or contains(@name,'access_key') or contains(@name,'private_key') or contains(@name,'community')` +
	` or @name='authorization'] | //alert[@path='webhook']/recipient`

// Reference is what the CIB has in place of a value that crm/service/secret keeps. It is no secret itself.
const Reference = "lrm://"

// Masked is printed in place of a secret value.
const Masked = "******"

// Value returns a value as it may be printed, if nothing is known of its agent.
func Value(name, value string) string {
	if isSecret(name, value) {
		return Masked
	}
	return value
}

// isSecret reports whether a value must be masked. One that contains a password is masked whole, as the password's end is a
// guess.
func isSecret(name, value string) bool {
	return isLiteral(value) && (Named(name) || embedded(value) != nil)
}

// isLiteral reports whether a value is set, and is not a [Reference].
func isLiteral(value string) bool { return value != "" && !strings.HasPrefix(value, Reference) }

// Secrets are the elements of one document whose attribute "value" is secret.
type Secrets map[*cib.Element]bool

// Find returns the secrets of a CIB, or of a configuration alone. It follows templates and id-refs. marks may be nil.
func Find(root *cib.Element, marks Marks) Secrets {
	configuration := cmp.Or(root.Child("configuration"), root)
	f := finder{rules.NewSets(configuration), marks, Secrets{}}
	f.pairs(root, isSecret)
	for alert := range configuration.Child("alerts").Each("alert") {
		for to := range alert.Each("recipient") {
			if alert.Get("path") == "webhook" || embedded(to.Get("value")) != nil {
				f.add(to)
			}
		}
	}
	if section := configuration.Child("resources"); section != nil && marks != nil {
		f.marked(section, nil)
	}
	return f.found
}

// AlertPayloads returns the templates and headers of a CIB's alerts. A receiver may want its key there under any name, so they
// must not leave the cluster. [Find] has only those that are known to contain a password.
func AlertPayloads(root *cib.Element) Secrets {
	configuration := cmp.Or(root.Child("configuration"), root)
	f := finder{rules.NewSets(configuration), nil, Secrets{}}
	isPayload := func(name, _ string) bool {
		name = strings.ToLower(name)
		return name == "template" || strings.Contains(name, "header")
	}
	for alert := range configuration.Child("alerts").Each("alert") {
		for _, set := range parameterSets(alert) {
			f.pairs(f.Resolve(set), isPayload)
		}
	}
	return f.found
}

type finder struct {
	*rules.Sets
	marks Marks
	found Secrets
}

func (f finder) add(e *cib.Element) {
	if isLiteral(e.Get("value")) {
		f.found[e] = true
	}
}

// pairs adds the secret nvpairs below an element. An nvpair with an id-ref may take the value of another pair under a new name.
func (f finder) pairs(in *cib.Element, secret func(name, value string) bool) {
	for e := range cib.All(in) {
		if e.Name() != "nvpair" {
			continue
		}
		if target := f.Resolve(e); !f.found[target] && secret(cmp.Or(e.Get("name"), target.Get("name")), target.Get("value")) {
			f.add(target)
		}
	}
}

// marked adds the private parameters of the resources below e. inherited are the parameter sets of enclosing groups and clones.
func (f finder) marked(e *cib.Element, inherited []*cib.Element) {
	for _, r := range e.Children() {
		switch r.Name() {
		case "group", "clone", "master", "bundle":
			f.marked(r, slices.AppendSeq(slices.Clone(inherited), r.Each("instance_attributes")))
		case "primitive", "template":
			template := r
			if id := r.Get("template"); id != "" {
				template = f.Resolve(cib.New("template", "id-ref", id))
			}
			agent := resources.AgentID{Class: resources.Class(template.Get("class")), Provider: template.Get("provider"), Type: template.Get("type")}
			for _, set := range slices.Concat(inherited, parameterSets(r), parameterSets(template)) {
				f.pairs(f.Resolve(set), func(name, _ string) bool { return slices.Contains(f.marks(agent), name) })
			}
		}
	}
}

// parameterSets returns the instance_attributes of a resource and of its operations, or of an alert and of its recipients.
func parameterSets(r *cib.Element) (sets []*cib.Element) {
	for e := range cib.All(r) {
		if e.Name() == "instance_attributes" {
			sets = append(sets, e)
		}
	}
	return sets
}

// Mask returns an element of the document with [Masked] in place of the secret values in it; the element itself if it has none.
func (s Secrets) Mask(e *cib.Element) *cib.Element {
	if len(s) == 0 {
		return e
	}
	masked := e
	if s[e] {
		masked = e.With("value", Masked)
	}
	for i, c := range e.Children() {
		if m := s.Mask(c); m != c {
			masked = masked.ReplaceChild(i, m)
		}
	}
	return masked
}

// Values returns the secret values.
func (s Secrets) Values() (values []string) {
	for e := range s {
		values = append(values, e.Get("value"))
	}
	slices.Sort(values)
	return values
}
