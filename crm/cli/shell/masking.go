package shell

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"systole/crm/cib"
	"systole/crm/clitext"
	"systole/crm/exit"
	"systole/crm/redact"
	"systole/crm/transition"
	"systole/resources"
)

// This file keeps secrets out of printed configurations and the command history, and restores masked values on commit.

// mayContainSecret reports whether a typed line may contain a password or token. Such lines are not saved in the history.
func mayContainSecret(line string) bool {
	words := strings.Fields(line)
	for i, w := range words {
		name, value, assigned := strings.Cut(strings.Trim(strings.ToLower(w), `"'`), "=")
		afterSet := i > 0 && words[i-1] == "set" || i > 1 && words[i-2] == "set" // "param db set password x", "secret set db password x"
		given := assigned && value != "" || afterSet
		if given && redact.Named(name) {
			return true
		}
		if w == "set" && i > 0 && words[i-1] == "secret" || w == "webhook" && strings.Contains(line, "http") {
			return true
		}
	}
	return redact.Text(line) != line
}

// secrets returns the values to mask when d is printed. If agent metadata is unavailable, it goes by parameter names.
func (sh *Shell) secrets(ctx context.Context, d *clitext.Draft) redact.Secrets {
	var now *cib.Element
	if sh.edit != nil {
		now = sh.edit.base.Root()
	} else if c, err := sh.Source.ReadLocal(ctx); err == nil {
		now = c.Root()
	}
	return redact.Find(d.Configuration(), redact.Recorded(now, func(agent resources.AgentID) []string {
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
	known := map[string][]string{}
	mapNVPairs(before, "", func(place, condition string, nv *cib.Element) *cib.Element {
		known[place] = append(known[place], nv.Get("value"))
		known[place+condition] = append(known[place+condition], nv.Get("value"))
		return nv
	})
	lost := ""
	edited = mapNVPairs(edited, "", func(place, condition string, nv *cib.Element) *cib.Element {
		if nv.Get("value") != redact.Masked {
			return nv
		}
		for _, values := range [][]string{known[place+condition], known[place]} {
			if distinct := slices.Compact(slices.Clone(values)); len(distinct) == 1 {
				return nv.With("value", distinct[0])
			}
		}
		lost = strings.TrimPrefix(place, "/")
		return nv
	})
	if lost != "" {
		return edited, exit.Errorf(exit.DataErr, "%s: this value was masked by crm configure show; enter the real value, or use a file written by crm configure save", lost)
	}
	return edited, nil
}

// mapNVPairs replaces every <nvpair> and alert <recipient> below e with the result of f. place identifies the value
// across an edit, which may regenerate the IDs of sets: it consists of the object, the operation if any, and the name,
// as in "db password". Recipient IDs are numbered by position, so their place includes the number of recipients.
func mapNVPairs(e *cib.Element, place string, f func(place, condition string, nv *cib.Element) *cib.Element) *cib.Element {
	switch e.Name() {
	case "instance_attributes", "meta_attributes", "utilization", "operations", "configuration":
	case "recipient":
		e = f(e.ID()+place, "", e)
		place = e.ID()
	case "op":
		place += " " + e.Get("name") + " " + e.Get("interval")
	default:
		place = e.ID()
	}
	for i, c := range e.Children() {
		if c.Name() == "nvpair" {
			e = e.ReplaceChild(i, f(place+" "+c.Get("name"), conditionOf(e), c))
			continue
		}
		at := place
		if c.Name() == "recipient" {
			at = fmt.Sprintf(" of %d", len(slices.Collect(e.Each("recipient"))))
		}
		e = e.ReplaceChild(i, mapNVPairs(c, at, f))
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
