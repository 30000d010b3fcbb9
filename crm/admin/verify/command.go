package verify

import (
	"errors"
	"regexp"

	"systole/crm/config/cib"
	"systole/crm/config/effective"
)

// This file finds shell syntax in the commands that built-in agents run without a shell.

// commandParameters returns the parameters of a built-in agent that hold a command.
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

// commands reports shell syntax in a resource's commands. If a command cannot work without a shell, a commit that adds it is
// refused. (The agents still accept such commands, because earlier releases stored them.) Other shell syntax is only a warning.
func (c *checker) commands(r effective.Resource) {
	if r.Agent().Provider != "systole" {
		return
	}
	for _, name := range commandParameters(r.Agent().Type) {
		for _, command := range c.view.PossibleParams(r)[name] {
			isBroken := Command(command) != nil
			if isBroken || hasShellSyntax(command) {
				c.addFinding(Finding{Severity: cib.Warning, Object: r.ID, Refused: isBroken}, "parameter %s: %v", name, errNoShell)
			}
		}
	}
}

// errNoShell explains the mistake. It never quotes the command, which may contain a token.
var errNoShell = errors.New("the command is not run by a shell, so &&, ;, |, > and $NAME would be passed on as text; " +
	"write /bin/sh -c '...', or put it into a script")

// Command returns an error if a command needs a shell: it chains a second command, or uses a $SYSTOLE_ or $OCF_ variable.
func Command(command string) error {
	const (
		secondCommand = `&&|\|\||[|;]\s+\S`
		ownVariable   = `\$\{?(SYSTOLE|OCF)_`
		shell         = `[/\s](ba|da|k|z)?sh\s`
	)
	unquoted := withoutQuoted(command)
	lacksExpansion := matches(ownVariable, command) && !matches(shell, unquoted)
	if matches(secondCommand, unquoted) || lacksExpansion {
		return errNoShell
	}
	return nil
}

// hasShellSyntax reports whether a command has an operator or an expansion outside quotes.
func hasShellSyntax(command string) bool {
	const (
		operator  = `(^|\s)(\d?[<>]|[|&;])|[|&;](\s|$)`
		expansion = "\\$[A-Za-z_{(]|`"
	)
	unquoted := withoutQuoted(command)
	return matches(operator, unquoted) || matches(expansion, unquoted)
}

func withoutQuoted(command string) string {
	return regexp.MustCompile(`"[^"]*"|'[^']*'`).ReplaceAllString(command, "_")
}

func matches(pattern, text string) bool { return regexp.MustCompile(pattern).MatchString(text) }
