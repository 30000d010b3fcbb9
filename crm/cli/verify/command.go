package verify

import (
	"errors"
	"regexp"

	"systole/crm/cib"
	"systole/crm/effective"
)

// This file finds shell syntax in the commands that built-in agents run without a shell.

// commandParameters are those of an agent that hold such a command.
func commandParameters(agent string) []string {
	switch agent {
	case "IPaddr2":
		return []string{"claim"}
	case "script":
		return []string{"start", "stop", "check"}
	case "notify":
		return []string{"master", "backup", "fault", "stop", "any"}
	}
	return nil
}

// commands refuses a new one that needs a shell. The agents accept it, because earlier releases have stored such.
func (c *checker) commands(r effective.Resource) {
	if r.Agent().Provider != "systole" {
		return
	}
	for _, name := range commandParameters(r.Agent().Type) {
		for _, command := range c.view.PossibleParams(r)[name] {
			if err := Command(command); err != nil {
				c.note(Finding{Severity: cib.Warning, Object: r.ID, Refused: true}, "parameter %s: %v", name, err)
			}
		}
	}
}

// Command returns an error if a command has an operator or a variable that would reach its program as plain text.
// Quoted text is meant so, except for the agents' own variables. The error never quotes the command: it may have a token.
func Command(command string) error {
	const (
		quoted      = `"[^"]*"|'[^']*'`
		operator    = `(^|\s)(\d?[<>]|[|&;])|[|&;](\s|$)|&&|\|\|`
		expansion   = "\\$[A-Za-z_{(]|`"
		ownVariable = `\$\{?(SYSTOLE|OCF)_`
		shell       = `[/\s](ba|da|k|z)?sh\s`
	)
	has := func(pattern, text string) bool { return regexp.MustCompile(pattern).MatchString(text) }
	bare := regexp.MustCompile(quoted).ReplaceAllString(command, "_")
	if has(operator, bare) || has(expansion, bare) || has(ownVariable, command) && !has(shell, bare) {
		return errors.New("the command is not run by a shell, so &&, ;, |, > and $NAME would be passed on as text; " +
			"write /bin/sh -c '...', or put it into a script")
	}
	return nil
}
