package samefiles

import (
	"bytes"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"unicode/utf8"

	"systole/crm/config/redact"
)

// This file lists the lines in which two files differ, with possible secrets redacted. It shows no context lines.

const (
	maxLines     = 20  // of each version of a file
	maxLineRunes = 200 // of each line
)

// sensitive matches a file name or a line that may have a secret: by a word, as a URL with credentials, or as a password hash.
var sensitive = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?i)pass|pwd|pw\b|psk|secret|token|key|salt|auth|cred|bearer|community|identified|:\S+@|:[${]|[a-z0-9+]{24}`)
})

// bareValue matches a line that is one word or begins with a quote. Such a value has no key, and so may be a secret.
var bareValue = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(["'].*|[^\s=<\[{}][^\s=]*=*)$`)
})

// printable reports whether any line of a file may be shown.
func printable(path string, contents []byte) bool {
	text := utf8.Valid(contents) && !IsBinary(contents)
	return text && !sensitive().MatchString(path) && !bytes.Contains(contents, []byte("-----BEGIN"))
}

// linesOnlyIn returns the lines of a node's text that the other text lacks, as "node:number: line".
func linesOnlyIn(node string, text, other []byte) (shown []string) {
	unmatched := map[string]int{}
	for line := range strings.Lines(string(other)) {
		unmatched[line]++
	}
	number := 0
	for line := range strings.Lines(string(text)) {
		number++
		switch {
		case unmatched[line] > 0:
			unmatched[line]--
		case len(shown) == maxLines:
			return append(shown, node+": more lines differ")
		default:
			shown = append(shown, fmt.Sprintf("%s:%d: %.*s", node, number, maxLineRunes, masked(strings.TrimSpace(line))))
		}
	}
	return shown
}

func masked(line string) string {
	if sensitive().MatchString(line) || bareValue().MatchString(line) {
		return redact.Blotted
	}
	return line
}
