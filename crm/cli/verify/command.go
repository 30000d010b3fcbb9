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

// commands refuses a new one that cannot work without a shell. The agents accept it, because earlier releases have stored such.
// Other shell syntax is only a warning, since the program may ignore or expect that text.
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

// errNoShell never quotes the command, which may have a token.
var errNoShell = errors.New("the command is not run by a shell, so &&, ;, |, > and $NAME would be passed on as text; " +
	"write /bin/sh -c '...', or put it into a script")

// Command returns an error if a second command in it would never run, or if a variable of the agents would not be expanded.
func Command(command string) error {
	const (
		secondCommand = `&&|\|\||[|;]\s+\S`
		ownVariable   = `\$\{?(SYSTOLE|OCF)_`
		shell         = `[/\s](ba|da|k|z)?sh\s`
	)
	bare := withoutQuoted(command)
	lacksExpansion := matches(ownVariable, command) && !matches(shell, bare)
	if matches(secondCommand, bare) || lacksExpansion {
		return errNoShell
	}
	return nil
}

// hasShellSyntax says whether a command has an operator or an expansion outside quotes.
func hasShellSyntax(command string) bool {
	const (
		operator  = `(^|\s)(\d?[<>]|[|&;])|[|&;](\s|$)`
		expansion = "\\$[A-Za-z_{(]|`"
	)
	bare := withoutQuoted(command)
	return matches(operator, bare) || matches(expansion, bare)
}

func withoutQuoted(command string) string {
	return regexp.MustCompile(`"[^"]*"|'[^']*'`).ReplaceAllString(command, "_")
}

func matches(pattern, text string) bool { return regexp.MustCompile(pattern).MatchString(text) }
