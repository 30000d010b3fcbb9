package tools

import (
	"strings"
	"time"

	"systole/crm/api/exit"
	"systole/crm/config/effective"
)

// parseDuration parses an option such as 30s, or a number of seconds. "" is 0.
func parseDuration(text string) (time.Duration, error) {
	ms, ok := effective.Millis(text)
	if !ok && text != "" {
		return 0, exit.Errorf(exit.Usage, "%q is not a duration; use a value such as 30s, or a number of seconds", text)
	}
	return time.Duration(max(ms, 0)) * time.Millisecond, nil
}

// parseAssignments parses NAME=VALUE arguments.
func parseAssignments(words []string) (map[string]string, error) {
	params := map[string]string{}
	for _, word := range words {
		name, value, ok := strings.Cut(word, "=")
		if !ok || name == "" {
			return nil, exit.Errorf(exit.Usage, "%q is not a parameter; write NAME=VALUE", word)
		}
		params[name] = value
	}
	return params, nil
}

// parseFailureInterval parses --interval, which is valid only together with --operation.
func parseFailureInterval(operation, interval string) (time.Duration, error) {
	if operation == "" && interval != "" {
		return 0, exit.Errorf(exit.Usage, "--interval applies to one operation: specify that operation with --operation")
	}
	return parseDuration(interval)
}
