package cib

import "strings"

// Clean replaces the characters that XML cannot hold with U+FFFD, as printing does. Use it for text such as an agent's output.
func Clean(text string) string {
	for _, r := range text {
		if !isChar(r) || r == '\uFFFD' {
			return strings.Map(func(r rune) rune {
				if !isChar(r) {
					return '\uFFFD'
				}
				return r
			}, strings.ToValidUTF8(text, "\uFFFD"))
		}
	}
	return text
}

// IsName reports whether text may name an element or attribute.
func IsName(text string) bool { return isName([]byte(text)) }

// CleanID replaces the characters that an id cannot hold with dots, as Pacemaker does: "r#stop_0" becomes "r.stop_0".
func CleanID(text string) string {
	return strings.Map(func(r rune) rune {
		if r == ':' || !IsName("_"+string(r)) {
			return '.'
		}
		return r
	}, text)
}
