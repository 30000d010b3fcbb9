package clitext

import (
	"slices"
	"strings"
)

// scan reads the words of a statement one by one.
type scan struct {
	words []word
	pos   int
}

func (s *scan) more() bool { return s.pos < len(s.words) }

// peek returns the next word without consuming it. At the end, it returns an empty word that matches no keyword.
func (s *scan) peek() word {
	if s.more() {
		return s.words[s.pos]
	}
	return word{line: s.words[len(s.words)-1].line, quoted: true, eq: -1}
}

func (s *scan) next() word {
	w := s.peek()
	s.pos++
	return w
}

// is reports whether the next word is one of these keywords.
func (s *scan) is(keywords ...string) bool {
	w := s.peek()
	return s.more() && !w.quoted && slices.Contains(keywords, w.text)
}

// accept takes the next word if it is the keyword.
func (s *scan) accept(keyword string) bool {
	if s.is(keyword) {
		s.pos++
		return true
	}
	return false
}

// need takes the next word, or returns an error if there is none. what describes the word for the error.
func (s *scan) need(what string) (word, error) {
	if !s.more() {
		return word{}, errorAt(s.peek(), "%s is missing at the end; add it", what)
	}
	return s.next(), nil
}

// done returns an error if there are more words.
func (s *scan) done(hint string) error {
	if s.more() {
		return errorAt(s.peek(), "not expected here; %s", hint)
	}
	return nil
}

// pair splits name=value.
func (w word) pair() (name, value string, ok bool) {
	if w.eq <= 0 {
		return "", "", false
	}
	return w.text[:w.eq], w.text[w.eq+1:], true
}

// idOption takes a word $id=X or id=X.
func (s *scan) idOption() (w word, id string, ok bool) {
	w = s.peek()
	if name, value, isPair := w.pair(); isPair && (name == "$id" || name == "id") {
		s.pos++
		return w, value, true
	}
	return word{}, "", false
}

// label consumes the next word if it ends with a colon, such as "inf:", and returns its text without the colon.
func (s *scan) label() (w word, text string, ok bool) {
	w = s.peek()
	if !s.more() || w.eq >= 0 || len(w.text) < 2 || !strings.HasSuffix(w.text, ":") {
		return w, "", false
	}
	s.pos++
	return w, strings.TrimSuffix(w.text, ":"), true
}

// fold returns the allowed word that equals s, ignoring case. If there is none, it returns s and false.
func fold(s string, allowed ...string) (string, bool) {
	for _, a := range allowed {
		if strings.EqualFold(a, s) {
			return a, true
		}
	}
	return s, false
}
