package fence

import (
	"cmp"
	"regexp"
	"strings"

	"systole/resources"
)

// This file extracts from an agent's output why it has failed, and advises the administrator what to check.

var (
	// errorLine is an error as the agents log it: "2026-01-01 00:00:00,000 ERROR: text" or "ERROR:root:text".
	errorLine = regexp.MustCompile(`ERROR:(?:root:)?(.*)`)
	// usageHint matches a line such as "Please use '-h' for usage". Agents print it after the real error, and often mark it as
	// an error too, so it must not be taken for the reason.
	usageHint = regexp.MustCompile(`(?i)\b(use|try|see|run)\b.*\W(-h|--help)\b`)
	// warning is a warning of the agent or of Python.
	warning = regexp.MustCompile(`WARNING:|\wWarning: `)
)

// reason returns the line of an agent's output that says why it has failed.
func reason(output string) string {
	return cmp.Or(lastError(output), lastPlainLine(output), "it printed no error message")
}

// lastError returns the text of the last error that an agent has logged, "" if there is none.
func lastError(output string) (last string) {
	for _, m := range errorLine.FindAllStringSubmatch(output, -1) {
		if text := strings.TrimSpace(m[1]); text != "" && !usageHint.MatchString(text) {
			last = text
		}
	}
	return last
}

// lastPlainLine is for agents that do not mark their errors with "ERROR:". It returns the last line of the output that is not a
// warning, a usage hint or part of a help text.
func lastPlainLine(output string) (last string) {
	inHelp := false  // within a help text, which runs from "usage:" to the next line with "error:"
	skipped := false // the previous line was left out
	for line := range strings.Lines(output) {
		text := strings.TrimSpace(line)
		lower := strings.ToLower(text)
		indented := strings.IndexAny(line, " \t") == 0
		if text == "" || skipped && indented { // an indented line continues the previous line
			continue
		}
		if strings.HasPrefix(lower, "usage:") {
			inHelp = true
		} else if strings.Contains(lower, "error:") {
			inHelp = false
		}
		skipped = inHelp || usageHint.MatchString(text) || warning.MatchString(text) || errorLine.MatchString(text)
		if !skipped {
			last = text
		}
	}
	return last
}

// loginParams are the names under which agents take their credentials.
var loginParams = []string{"username", "login", "password", "passwd", "password_script", "passwd_script", "identity_file", "community"}

// loginSettings returns the names of the parameters to check when a login fails; nil if the device is given no credentials.
func loginSettings(meta *resources.Metadata, params map[string]string) (names []string) {
	for _, name := range loginParams {
		if params[name] != "" {
			names = append(names, name)
		}
	}
	if names != nil && meta.Parameter("cipher") != nil { // named even if unset, because the device may refuse the default cipher
		names = append(names, "cipher")
	}
	return names
}

// advice returns what to check when a device gives no answer. Agents report a refused login like an unreachable device.
func advice(login []string) string {
	text := "; check that the device has power and can be reached"
	if login != nil {
		text += ", and check its login settings (" + strings.Join(login, ", ") + ")"
	}
	return text
}
