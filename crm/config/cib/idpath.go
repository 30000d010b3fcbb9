package cib

import (
	"fmt"
	"strconv"
	"strings"
)

// pathStep is one step of the path in a patch, such as primitive[@id='db'] in /cib/configuration/resources/primitive[@id='db'].
type pathStep struct {
	name  string
	id    string
	hasID bool
	nth   int // 1-based among the siblings with this tag; 0 if not given
}

func (s pathStep) String() string {
	switch {
	case s.hasID:
		return fmt.Sprintf("<%s id=%q>", s.name, s.id)
	case s.nth > 0:
		return fmt.Sprintf("<%s> number %d", s.name, s.nth)
	}
	return "<" + s.name + ">"
}

// idStep returns "/tag[@id='id']", or "/tag" without an id. As in crm_diff, the id is not escaped; one that contains a
// single quote is put in double quotes, so that it can be read back.
func idStep(e *Element) string {
	id, ok := e.Lookup("id")
	switch {
	case e.name == commentName:
		return "/comment"
	case !ok:
		return "/" + e.name
	case strings.Contains(id, "'") && !strings.Contains(id, `"`):
		return "/" + e.name + `[@id="` + id + `"]`
	}
	return "/" + e.name + "[@id='" + id + "']"
}

// parseStep parses the first step of a path, and returns the rest. An id is not escaped and may contain quotes and slashes, so it
// ends only at a closing quote that is followed by "]/", or by "]" at the end of the path.
func parseStep(path string) (s pathStep, rest string, err error) {
	end := strings.IndexAny(path, "/[")
	if end < 0 {
		end = len(path)
	}
	s.name, rest = path[:end], path[end:]
	if s.name == "" {
		return s, "", fmt.Errorf("empty step in path")
	}
	if predicate, ok := strings.CutPrefix(rest, "[@id="); ok {
		if predicate == "" || predicate[0] != '\'' && predicate[0] != '"' {
			return s, "", fmt.Errorf("unquoted id in path")
		}
		closing := predicate[:1] + "]"
		id := predicate[1:]
		if end := strings.Index(id, closing+"/"); end >= 0 {
			s.id, rest = id[:end], id[end+len(closing):]
		} else if text, ok := strings.CutSuffix(id, closing); ok {
			s.id, rest = text, ""
		} else {
			return s, "", fmt.Errorf("unterminated id in path")
		}
		s.hasID = true
	} else if predicate, ok := strings.CutPrefix(rest, "["); ok {
		number, after, ok := strings.Cut(predicate, "]")
		n, err := strconv.Atoi(number)
		if !ok || err != nil || n < 1 {
			return s, "", fmt.Errorf("%q is not a valid position in a path: expected [N], where N is 1 or more", number)
		}
		s.nth, rest = n, after
	}
	if rest == "" {
		return s, "", nil
	}
	rest, ok := strings.CutPrefix(rest, "/")
	if !ok || rest == "" {
		return s, "", fmt.Errorf("unexpected %q in path", rest)
	}
	return s, rest, nil
}

// among returns the index of the step's element in kids, or -1. A step without an id prefers an element that has none.
func (s pathStep) among(kids []*draftElement) int {
	first, n := -1, 0
	for i, k := range kids {
		if k.e.name != s.name {
			continue
		}
		id, has := k.e.Lookup("id")
		n++
		switch {
		case s.hasID:
			if has && id == s.id {
				return i
			}
		case s.nth > 0:
			if n == s.nth {
				return i
			}
		case !has: // the step has neither id nor position, and this element has no id
			return i
		case first < 0:
			first = i
		}
	}
	return first
}
