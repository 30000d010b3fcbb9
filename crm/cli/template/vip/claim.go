package vip

import (
	"errors"
	"strings"
	"unicode"
	"unicode/utf8"

	agent "systole/agents/vip"
	"systole/crm/cli/template"
	"systole/crm/cli/template/form"
	"systole/crm/cli/verify"
)

// This file has the variable for rented machines. Unlike others, its value may contain spaces and quotes, so it goes
// only into the configuration, and only through [Values.AddressParams].

// Claim is the command that tells a provider where the address is; "" without one.
type Claim string

// Variable sets the command.
func (c *Claim) Variable() form.Variable {
	return form.Variable{
		Name: agent.ClaimParam, Value: form.Bind(c, form.Or("none", form.Text("a command", parseClaim))),
		Meaning: "the command that tells a hosting provider to route the address to the machine on which it runs",
		Default: "none", Asked: form.Never, Update: form.Changeable,
	}
}

// parseClaim never quotes the command, in case somebody has put a token into it.
func parseClaim(s string) (Claim, error) {
	unusable := func(r rune) bool { return r == '\\' || r == utf8.RuneError || !unicode.IsPrint(r) }
	if strings.ContainsFunc(s, unusable) {
		return "", errors.New("the command must be one line without backslashes; put anything else into a script")
	}
	words, err := agent.ClaimWords(s)
	if err == nil && len(words) == 0 {
		err = errors.New("the command is empty; use none for no command")
	}
	return Claim(strings.TrimSpace(s)), err
}

// check refuses shell syntax. The variable accepts it, because saved answers may have it.
func (c Claim) check(p *template.Planner) {
	if err := verify.Command(string(c)); err != nil {
		p.Refuse("%s: %v", agent.ClaimParam, err)
	}
}

// programs has that of the command, if there is one.
func (c Claim) programs() []string {
	words, _ := agent.ClaimWords(string(c)) // its variable has accepted it
	return words[:min(1, len(words))]
}

// AddressParams overrides that of [template.Pair].
func (v *Values) AddressParams() string {
	if v.Claim == "" {
		return ""
	}
	return " " + agent.ClaimParam + `="` + strings.ReplaceAll(string(v.Claim), `"`, `\"`) + `"`
}
