package site

import (
	"regexp"
	"strings"
	"sync"
)

// This file reads and edits the settings of a wp-config.php without running it.

const phpLiteral = `'(?:[^'\\]|\\.)*'|"(?:[^"\\]|\\.)*"`

// phpToken matches define('NAME', VALUE) or $table_prefix = VALUE. Group 1 is NAME, group 2 is "table_prefix", and group 3 is
// VALUE if that is a string literal. It also matches comments and other strings, so that nothing is found within them.
var phpToken = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?s)(?:(?i:define)\s*\(\s*['"](\w+)['"]\s*,|\$(table_prefix)\s*=)\s*(?:(` + phpLiteral + `)\s*[);])?` +
		`|/\*.*?\*/|(?://|#)[^\n]*|` + phpLiteral)
})

// readSettings returns the constants of a wp-config.php, and table_prefix, except those that are computed or ambiguous.
func readSettings(php string) map[string]string {
	settings := map[string]string{}
	var uncertain []string
	for _, m := range phpToken().FindAllStringSubmatch(php, -1) {
		name := m[1] + m[2]
		value, plain := unquote(m[3])
		earlier, repeated := settings[name]
		if !plain || (repeated && earlier != value) {
			uncertain = append(uncertain, name)
		}
		settings[name] = value
	}
	for _, name := range uncertain {
		delete(settings, name)
	}
	return settings
}

// replaceConstant gives another value to a constant that [readSettings] has found.
func replaceConstant(php, name, value string) string {
	literal := phpString(value)
	return phpToken().ReplaceAllStringFunc(php, func(token string) string {
		m := phpToken().FindStringSubmatch(token)
		if m == nil || m[1] != name || m[3] == "" {
			return token
		}
		at := strings.LastIndex(token, m[3])
		return token[:at] + literal + token[at+len(m[3]):]
	})
}

// unquote returns the value of a PHP string literal. plain is false if there is no literal, or if PHP would interpolate it.
func unquote(literal string) (value string, plain bool) {
	if literal == "" {
		return "", false
	}
	value = literal[1 : len(literal)-1]
	if literal[0] == '"' {
		return value, !strings.ContainsAny(value, `\$`)
	}
	return strings.NewReplacer(`\\`, `\`, `\'`, `'`).Replace(value), true
}

// defaultPrefix returns the table prefix that applies unless an environment variable names another, as in a container's wp-config.php.
func defaultPrefix(php string) (prefix string, found bool) {
	const (
		variable = `(?:\w*env\w*\s*\(|\$_(?:ENV|SERVER)\[)\s*['"]\w+['"]\s*`
		fallback = `(?:,|[)\]]\s*\?[?:])\s*['"](\w*)['"][\s)]*;`
	)
	all := regexp.MustCompile(`(?m)(?:^|;|<\?php)\s*\$table_prefix\s*=\s*`+variable+fallback).FindAllStringSubmatch(php, -1)
	if len(all) != 1 {
		return "", false
	}
	return all[0][1], true
}
