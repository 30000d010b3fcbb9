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

// mayContainSecret reports whether a typed line may contain a password or token. Such lines are not saved in the history.
func mayContainSecret(line string) bool {
	words := strings.Fields(line)
	for i, w := range words {
		name, value, assigned := strings.Cut(strings.Trim(strings.ToLower(w), `"'`), "=")
		// The value follows as a separate word in "param db set password x" and "secret set db password x".
		afterSet := i > 0 && words[i-1] == "set" || i > 1 && words[i-2] == "set"
		hasValue := assigned && value != "" || afterSet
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

// secrets returns the values to mask when d is printed. The cluster's operation history, or else the agents' metadata, says which
// parameters are private. Without either, secrets are recognized by their parameter names.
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
	originals := map[string][]string{}
	mapNVPairs(before, "", func(key, condition string, nv *cib.Element) *cib.Element {
		originals[key] = append(originals[key], nv.Get("value"))
		originals[key+condition] = append(originals[key+condition], nv.Get("value"))
		return nv
	})
	unresolved := ""
	edited = mapNVPairs(edited, "", func(key, condition string, nv *cib.Element) *cib.Element {
		if nv.Get("value") != redact.Masked {
			return nv
		}
		// Prefer the value from the set with the same rule. If the user has edited the rule, take it from any set.
		for _, values := range [][]string{originals[key+condition], originals[key]} {
			if distinct := slices.Compact(slices.Clone(values)); len(distinct) == 1 {
				return nv.With("value", distinct[0])
			}
		}
		unresolved = strings.TrimPrefix(key, "/")
		return nv
	})
	if unresolved != "" {
		return edited, exit.Errorf(exit.DataErr, "%s: this value was masked by crm configure show; enter the real value, or use a file written by crm configure save", unresolved)
	}
	return edited, nil
}

// mapNVPairs replaces every <nvpair> and alert <recipient> below e with the result of f. f receives a key that identifies the
// value before and after an edit, which element IDs cannot do, because an edit may regenerate them. The key consists of the
// object, the operation if any, and the name, as in "db password". f also receives the [conditionOf] the value's set.
func mapNVPairs(e *cib.Element, key string, f func(key, condition string, nv *cib.Element) *cib.Element) *cib.Element {
	switch e.Name() {
	case "instance_attributes", "meta_attributes", "utilization", "operations", "configuration": // these add nothing to the key
	case "recipient":
		e = f(e.ID()+key, "", e)
		key = e.ID()
	case "op":
		key += " " + e.Get("name") + " " + e.Get("interval")
	default:
		key = e.ID()
	}
	for i, c := range e.Children() {
		if c.Name() == "nvpair" {
			e = e.ReplaceChild(i, f(key+" "+c.Get("name"), conditionOf(e), c))
			continue
		}
		childKey := key
		if c.Name() == "recipient" {
			// Recipients' IDs are numbered by position, so an ID means the same recipient only if the count is unchanged.
			childKey = fmt.Sprintf(" of %d", len(slices.Collect(e.Each("recipient"))))
		}
		e = e.ReplaceChild(i, mapNVPairs(c, childKey, f))
	}
	return e
}

// conditionOf returns a key made of a set's score and rules. It distinguishes sets that hold values for different nodes.
func conditionOf(set *cib.Element) string {
	condition := " " + set.Name() + set.Get("score")
	for rule := range set.Each("rule") {
		for e := range cib.All(rule) {
			condition += fmt.Sprintf(" %q", []string{e.Get("id-ref"), e.Get("attribute"), e.Get("operation"), e.Get("value")})
		}
	}
	return condition
}
