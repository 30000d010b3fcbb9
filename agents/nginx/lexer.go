package nginx

import (
	"iter"
	"strings"
)

// directive returns the first argument of a directive in the main context of a configuration, or "" if there is none. It does
// not follow includes: if that misses the pid directive, the master is still found in the process table.
func directive(conf, name string) string {
	for block, words := range statements(conf) {
		if block == "" && words[0] == name {
			return words[1]
		}
	}
	return ""
}

// statements yields the words of each simple directive that has an argument, with the name of the outermost block around it.
func statements(conf string) iter.Seq2[string, []string] {
	return func(yield func(string, []string) bool) {
		depth, block := 0, ""
		var words []string
		for l := (lexer{rest: conf}); ; {
			tok, quoted, ok := l.next()
			switch {
			case !ok:
				return
			case !quoted && tok == ";":
				if len(words) >= 2 && !yield(block, words) {
					return
				}
			case !quoted && tok == "{":
				if depth == 0 && len(words) > 0 {
					block = words[0]
				}
				depth++
			case !quoted && tok == "}":
				depth--
				if depth == 0 {
					block = ""
				}
			default:
				words = append(words, tok)
				continue
			}
			words = nil
		}
	}
}

// lexer cuts an nginx configuration, or a list of options, into words.
type lexer struct{ rest string }

// next returns the next word, and whether it was quoted. ok is false at the end.
func (l *lexer) next() (word string, quoted, ok bool) {
	for {
		l.rest = strings.TrimLeft(l.rest, " \t\r\n")
		if !strings.HasPrefix(l.rest, "#") {
			break
		}
		_, l.rest, _ = strings.Cut(l.rest, "\n")
	}
	if l.rest == "" {
		return "", false, false
	}
	switch c := l.rest[0]; c {
	case ';', '{', '}':
		l.rest = l.rest[1:]
		return string(c), false, true
	case '"', '\'':
		var b strings.Builder
		for i := 1; i < len(l.rest); i++ {
			switch {
			case l.rest[i] == '\\' && i+1 < len(l.rest):
				i++
				b.WriteByte(l.rest[i])
			case l.rest[i] == c:
				l.rest = l.rest[i+1:]
				return b.String(), true, true
			default:
				b.WriteByte(l.rest[i])
			}
		}
		l.rest = ""
		return b.String(), true, true
	}
	end := strings.IndexAny(l.rest, " \t\r\n;{}")
	if end < 0 {
		end = len(l.rest)
	}
	word, l.rest = l.rest[:end], l.rest[end:]
	return word, false, true
}

// options cuts the parameter "options" into arguments.
func options(s string) (args []string) {
	for l := (lexer{rest: s}); ; {
		word, _, ok := l.next()
		if !ok {
			return args
		}
		args = append(args, word)
	}
}

// built returns the value of the build option --name in the output of "nginx -V".
func built(output, name string) string {
	for _, word := range options(output) {
		if path, ok := strings.CutPrefix(word, "--"+name+"="); ok {
			return path
		}
	}
	return ""
}
