package clitext

import (
	"fmt"
	"strings"

	"systole/crm/config/cib"
)

// This file accepts text that people have pasted from a terminal, from documentation or from an old cluster: with
// prompts, with commands around the objects, or with options that have moved.

// isPrompt reports whether a word is the prompt of crm, such as crm(live)configure#.
func isPrompt(word string) bool {
	word, begins := strings.CutPrefix(word, "crm(")
	word, ends := strings.CutSuffix(word, "#")
	where, level, closed := strings.Cut(word, ")")
	return begins && ends && closed && !strings.Contains(where, "(") && strings.Trim(level, "abcdefghijklmnopqrstuvwxyz/") == ""
}

// withoutPrompt removes the prompt or the word crm before a statement, so that people can paste lines from documentation or
// from a terminal. ok is false if nothing else is left.
func withoutPrompt(s Statement) (left Statement, ok bool) {
	if isPrompt(s.Keyword()) || s.Keyword() == "crm" && len(s.words) > 1 {
		if len(s.words) == 1 {
			return s, false
		}
		return withoutPrompt(s.Skip(1))
	}
	return s, true
}

// objectsOnly strips the shell commands "configure" and "commit" from statements, which may be pasted from a whole session.
func objectsOnly(statements []Statement) (out []Statement) {
	for _, s := range statements {
		if s.Keyword() == "configure" && len(s.words) > 1 {
			s = s.Skip(1)
		}
		if len(s.words) > 1 || s.Keyword() != "configure" && s.Keyword() != "commit" {
			out = append(out, s)
		}
	}
	return out
}

// Blank reports whether a text has nothing but comments, white space, prompts, and the commands "configure" and "commit".
func Blank(text string) bool {
	statements, err := Statements(text)
	return err == nil && objectsOnly(statements) == nil
}

// moveOldOptions handles old cluster options that are now defaults of resources or operations. It removes them from a property
// statement and defines them in their new place. ok is false if nothing is left of the statement.
func (d *Draft) moveOldOptions(s Statement, mode Mode) (left Statement, ok bool, err error) {
	if s.Keyword() != "property" {
		return s, true, nil
	}
	left = s
	left.words = nil
	optionsLeft := 0
	for _, w := range s.words {
		name, value, _ := strings.Cut(w.text, "=")
		section, newName := cib.MovedOption(name)
		if w.eq < 0 || section == "" {
			left.words = append(left.words, w)
			if w.eq >= 0 && name != "$id" {
				optionsLeft++
			}
			continue
		}
		moved := Statement{words: []word{{text: section, eq: -1, line: w.line}, {text: newName + "=" + value, eq: len(newName), line: w.line}}}
		if err := d.define(moved, mode); err != nil {
			return s, false, err
		}
		d.Notes = append(d.Notes, fmt.Sprintf("%s is now called %s and belongs in %s", name, newName, section))
	}
	nothingMoved := len(left.words) == len(s.words)
	return left, optionsLeft > 0 || nothingMoved, nil
}
