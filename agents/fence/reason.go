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
	// usageHint follows the real error when an agent rejects its parameters or misses a program. It is often logged as an error too.
	usageHint = regexp.MustCompile(`(?i)\b(use|try|see|run)\b.*\W(-h|--help)\b`)
	// warning is a warning of the agent or of Python.
	warning = regexp.MustCompile(`WARNING:|\wWarning: `)
)

// reason returns the line of an agent's output that says why it has failed.
func reason(output string) string {
	return cmp.Or(lastError(output), lastRemark(output), "it printed no error message")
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

// lastRemark returns the last line of an agent that does not mark its errors, leaving out warnings and help texts.
func lastRemark(output string) (last string) {
	var inHelp, skip bool
	for line := range strings.Lines(output) {
		text := strings.TrimSpace(line)
		lower := strings.ToLower(text)
		if text == "" || skip && strings.IndexAny(line, " \t") == 0 { // an indented line continues the one before it
			continue
		}
		inHelp = strings.HasPrefix(lower, "usage:") || inHelp && !strings.Contains(lower, "error:")
		if skip = inHelp || usageHint.MatchString(text) || warning.MatchString(text) || errorLine.MatchString(text); !skip {
			last = text
		}
	}
	return last
}

// loginParams are the names under which agents take their credentials.
var loginParams = []string{"username", "login", "password", "passwd", "password_script", "passwd_script", "identity_file", "community"}

// loginSettings names the parameters on which the login to a device depends; none if the device is given no credentials.
func loginSettings(meta *resources.Metadata, params map[string]string) (names []string) {
	for _, name := range loginParams {
		if params[name] != "" {
			names = append(names, name)
		}
	}
	if names != nil && meta.Parameter("cipher") != nil { // it matters most where it is not set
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
