package fencesetup

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// This file sets one option in a drbd.conf(5), and keeps every other byte. It does not validate the file; drbdadm does that later.

// statement is "words;" or "words { statements }". start and end are the offsets of the words and the ";" or "{" after them.
type statement struct {
	words      []string
	start, end int
	isSection  bool
	inner      []*statement
}

var resourceToken = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`#.*|"(?:[^"\\]|\\.)*"|[{};]|[^\s{};"#]+`)
})

// parseResourceFile returns the statements of a drbd.conf file, as the inner ones of a nameless statement.
func parseResourceFile(text string) statement {
	open := []*statement{{}} // the stack of unclosed sections; the first is the whole file
	next := &statement{}
	for _, at := range resourceToken().FindAllStringIndex(text, -1) {
		switch token := text[at[0]:at[1]]; token[0] {
		case '#':
		case '}':
			open = open[:max(1, len(open)-1)]
			next = &statement{}
		case ';', '{':
			next.end = at[1]
			next.isSection = token == "{"
			outer := open[len(open)-1]
			outer.inner = append(outer.inner, next)
			if next.isSection {
				open = append(open, next)
			}
			next = &statement{}
		default:
			if next.words == nil {
				next.start = at[0]
			}
			next.words = append(next.words, strings.Trim(token, `"`))
		}
	}
	return *open[0]
}

// section returns the section directly inside s that has these words, such as "resource", "r0", or else the zero value.
func (s statement) section(words ...string) statement {
	for _, inner := range s.inner {
		if inner.isSection && slices.Equal(inner.words, words) {
			return *inner
		}
	}
	return statement{}
}

// named returns the options with a name, at any depth.
func (s statement) named(name string) (found []statement) {
	for _, inner := range s.inner {
		if !inner.isSection && len(inner.words) > 1 && inner.words[0] == name {
			found = append(found, *inner)
		}
		found = append(found, inner.named(name)...)
	}
	return found
}

func (s statement) value() string { return s.words[1] }

// hasOther reports whether the option name occurs with any other value than value.
func (s statement) hasOther(name, value string) bool {
	return slices.ContainsFunc(s.named(name), func(o statement) bool { return o.value() != value })
}

type option struct{ section, name, value string }

// setIn returns text with the option set for the resource: it replaces every occurrence, or else adds the option to its section.
func (o option) setIn(text, resource string) (string, error) {
	line := o.name + " " + o.value + ";"
	r := parseResourceFile(text).section("resource", resource)
	if !r.isSection {
		return "", fmt.Errorf("the resource %s was not found; add %q to its section %s yourself", resource, line, o.section)
	}
	if existing := r.named(o.name); existing != nil {
		for _, old := range slices.Backward(existing) {
			text = text[:old.start] + line + text[old.end:]
		}
		return text, nil
	}
	if s := r.section(o.section); s.isSection {
		return text[:s.end] + "\n        " + line + text[s.end:], nil
	}
	return text[:r.end] + "\n    " + o.section + " {\n        " + line + "\n    }" + text[r.end:], nil
}
