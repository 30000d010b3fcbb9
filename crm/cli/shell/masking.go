package shell

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"systole/crm/api/exit"
	"systole/crm/config/cib"
	"systole/crm/config/clitext"
	"systole/crm/config/redact"
	"systole/crm/planning/status"
	"systole/crm/planning/transition"
	"systole/resources"
)

// This file keeps secrets out of printed configurations and the command history, and restores masked values on commit.

// mayContainSecret reports whether a typed line may contain a password or token.
// Such lines are not saved in the history.
func mayContainSecret(line string) bool {
	words := strings.Fields(line)
	for i, w := range words {
		name, value, _ := strings.Cut(strings.Trim(strings.ToLower(w), `"'`), "=")
		// The value follows as a separate word in "param db set password x" and "secret set db password x".
		isAfterSet := slices.Contains(words[max(i-2, 0):i], "set")
		hasValue := value != "" || isAfterSet
		if hasValue && redact.Named(name) { // the name is that of a secret, such as "password"
			return true
		}
		setsSecret := w == "set" && i > 0 && words[i-1] == "secret"
		hasWebhookURL := w == "webhook" && strings.Contains(line, "http") // such a URL may contain a token
		if setsSecret || hasWebhookURL {
			return true
		}
	}
	return redact.Text(line) != line
}

// secrets returns the values to mask when d is printed. The cluster's operation history, or else the agents' metadata,
// says which parameters are private. Without either, secrets are recognized by their parameter names.
func (sh *Shell) secrets(ctx context.Context, d *clitext.Draft) redact.Secrets {
	var current *cib.Element
	if sh.edit != nil {
		current = sh.edit.base.Root()
	} else if c, err := sh.Source.ReadLocal(ctx); err == nil {
		current = c.Root()
	}
	return redact.Find(d.Configuration(), status.RecordedMarks(current, func(agent resources.AgentID) []string {
		m, err := sh.Agents.Metadata(ctx, agent)
		if err != nil {
			return nil
		}
		return transition.NewParamRules(m).Private()
	}))
}

// unmaskSecrets replaces each masked value in edited, as printed by "configure show", with the real value from before.
// It returns an error if the real value is missing or ambiguous.
func unmaskSecrets(before, edited *cib.Element) (*cib.Element, error) {
	originals := map[valueKey][]string{}
	mapValues(before, "", func(key valueKey, nv *cib.Element) *cib.Element {
		for _, k := range key.lookupOrder() {
			originals[k] = append(originals[k], nv.Get("value"))
		}
		return nv
	})
	unresolved := ""
	edited = mapValues(edited, "", func(key valueKey, nv *cib.Element) *cib.Element {
		if nv.Get("value") != redact.Masked {
			return nv
		}
		for _, k := range key.lookupOrder() {
			if distinct := slices.Compact(slices.Clone(originals[k])); len(distinct) == 1 {
				return nv.With("value", distinct[0])
			}
		}
		unresolved = strings.TrimPrefix(key.path, "/")
		return nv
	})
	if unresolved != "" {
		return edited, exit.Errorf(exit.DataErr, "%s: this value was masked by crm configure show; "+
			"enter the real value, or use a file written by crm configure save", unresolved)
	}
	return edited, nil
}

// valueKey identifies a value before and after an edit.
// Element IDs cannot do that, because an edit may regenerate them.
type valueKey struct {
	// path has the object, the operation if any, and the name: "db password", or "db monitor 10s password".
	path string
	// condition is the [conditionOf] the value's set. In a lookup, "" stands for any set.
	condition string
}

// lookupOrder prefers the value from the set with the same rule. If the user has edited the rule, any set will do.
func (k valueKey) lookupOrder() []valueKey { return []valueKey{k, {path: k.path}} }

// mapValues replaces every <nvpair> and alert <recipient> below e with the result of replace.
func mapValues(e *cib.Element, parentPath string, replace func(valueKey, *cib.Element) *cib.Element) *cib.Element {
	path := e.ID()
	switch e.Name() {
	case "instance_attributes", "meta_attributes", "utilization", "operations", "configuration": // mere containers
		path = parentPath
	case "op":
		path = parentPath + " " + e.Get("name") + " " + e.Get("interval")
	}
	for i, child := range e.Children() {
		switch child.Name() {
		case "nvpair":
			child = replace(valueKey{path + " " + child.Get("name"), conditionOf(e)}, child)
		case "recipient":
			// Recipients' IDs are numbered by position,
			// so an ID means the same recipient only if the count is unchanged.
			count := len(slices.Collect(e.Each("recipient")))
			child = replace(valueKey{path: fmt.Sprintf("%s of %d", child.ID(), count)}, child)
			child = mapValues(child, "", replace)
		default:
			child = mapValues(child, path, replace)
		}
		e = e.ReplaceChild(i, child)
	}
	return e
}

// conditionOf returns a key made of a set's score and rules.
// It distinguishes sets that hold values for different nodes.
func conditionOf(set *cib.Element) string {
	condition := " " + set.Name() + set.Get("score")
	for rule := range set.Each("rule") {
		for e := range cib.All(rule) {
			expression := []string{e.Get("id-ref"), e.Get("attribute"), e.Get("operation"), e.Get("value")}
			condition += fmt.Sprintf(" %q", expression)
		}
	}
	return condition
}
