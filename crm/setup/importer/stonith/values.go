package stonith

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// This file reads a plugin's parameters as Heartbeat 1 wrote them.

// setting matches a line NAME=VALUE or NAME VALUE.
var setting = regexp.MustCompile(`^(\w+)(?:\s*=\s*|\s+)(.*)$`)

// FromWords returns the parameters of a stonith_host line, which are either NAME=VALUE or positional.
func FromWords(kind string, words []string) (map[string]string, error) {
	p, err := find(kind)
	if err != nil {
		return nil, err
	}
	if params, ok := p.named(words); ok {
		return params, nil
	}
	names := strings.Fields(p.order)
	if len(words) > len(names) {
		return nil, fmt.Errorf("the plugin %s has %d values here, but takes only these: %s", kind, len(words), p.order)
	}
	params := map[string]string{}
	for i, value := range words {
		params[names[i]] = value
	}
	return params, nil
}

// FromFile parses the parameter file that "stonith TYPE FILE" in ha.cf names. It has positional values, or named settings.
func FromFile(kind, text string) (map[string]string, error) {
	var lines, words []string
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if line != "" && line[0] != '#' {
			lines = append(lines, line)
			words = append(words, strings.Fields(line)...)
		}
	}
	if params, ok := plugins[kind].named(words); ok {
		return params, nil
	}
	if params, ok := plugins[kind].named(lines); ok {
		return params, nil
	}
	return FromWords(kind, words)
}

// named parses NAME=VALUE entries. known is true if all entries have that form, and the plugin knows one of the names.
func (p plugin) named(entries []string) (params map[string]string, known bool) {
	params = map[string]string{}
	for _, entry := range entries {
		m := setting.FindStringSubmatch(entry)
		if m == nil {
			return nil, false
		}
		params[m[1]] = m[2]
		known = known || slices.Contains(strings.Fields(p.order), m[1])
	}
	return params, known
}
