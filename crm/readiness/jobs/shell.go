package jobs

import (
	"strings"
	"unicode"
)

// This file splits shell scripts into commands and words, and expands their variables. It knows only enough syntax to
// find paths, and so finds most of them in scripts of other languages and in configuration files too.

// unknown stands in a word for the output of a command, or for a variable without a value.
const unknown = "\x00"

// maxWord bounds a word, which could otherwise double with each assignment.
const maxWord = 4096

// lexer has the rest of a script, and the commands so far. A substituted command comes before the one that has it.
type lexer struct {
	rest     string
	commands [][]string
	depth    int
}

// commandsOf returns the words of each simple command, without quotes. A redirection is a word "<" or ">".
func commandsOf(script string) [][]string {
	l := lexer{rest: strings.ReplaceAll(script, "\\\n", "")}
	l.readUntil(0)
	return l.commands
}

// readUntil reads commands up to the character that ends a substitution.
func (l *lexer) readUntil(end byte) {
	const maxDepth = 16
	var words []string
	var word []byte
	var quote byte // the character that ends the current quotation or array
	endWord := func() {
		if word != nil {
			words, word = append(words, string(word)), nil
		}
	}
	endCommand := func() {
		if endWord(); words != nil {
			l.commands, words = append(l.commands, words), nil
		}
	}
	defer endCommand()
	substitute := func(end byte) {
		l.depth++
		l.readUntil(end)
		l.depth--
		word = append(word, unknown...)
	}
	for l.rest != "" {
		c := l.rest[0]
		l.rest = l.rest[1:]
		maySubstitute := quote != '\'' && l.depth < maxDepth
		switch {
		case c == quote:
			quote = 0
		case c == end && quote == 0:
			return
		case c == '\\' && l.rest != "":
			word, l.rest = append(word, l.rest[0]), l.rest[1:]
		case c == '`' && maySubstitute:
			substitute('`')
		case c == '$' && strings.HasPrefix(l.rest, "(") && maySubstitute:
			l.rest = l.rest[1:]
			substitute(')')
		case quote != 0:
			word = append(word, c)
		case c == '"' || c == '\'':
			quote = c
		case c == '(' && strings.HasSuffix(string(word), "="):
			quote = ')'
		case c == '#' && word == nil:
			l.rest = l.rest[strings.IndexByte(l.rest+"\n", '\n'):]
		case c == '<' || c == '>':
			if len(word) == 1 && unicode.IsDigit(rune(word[0])) {
				word = nil
			}
			endWord()
			words = append(words, string(c))
		case c == '\n' || c == ';' || c == '&' || c == '|':
			endCommand()
		case c == ' ' || c == '\t':
			endWord()
		default:
			word = append(word, c)
		}
	}
}

func isNameCharacter(r rune) bool {
	return r == '_' || r < unicode.MaxASCII && (unicode.IsLetter(r) || unicode.IsDigit(r))
}

// cutName cuts a text after the name of a variable.
func cutName(text string) (name, rest string) {
	rest = strings.TrimLeftFunc(text, isNameCharacter)
	return text[:len(text)-len(rest)], rest
}

// expand replaces $NAME, ${NAME} and ${NAME:-DEFAULT}. A variable with several values repeats the word for each.
func expand(word string, variables map[string]string) string {
	before, rest, found := strings.Cut(word, "$")
	if !found || len(word) > maxWord {
		return word
	}
	name, after := cutName(rest)
	value := unknown
	if inner, isBraced := strings.CutPrefix(rest, "{"); isBraced {
		inner, after, _ = strings.Cut(inner, "}")
		name, inner = cutName(inner)
		if strings.HasPrefix(inner, ":-") || strings.HasPrefix(inner, ":=") {
			value = inner[2:]
		}
	}
	if set := variables[name]; set != "" {
		value = set
	}
	after = expand(after, variables)
	if strings.ContainsAny(before+after, " \t\n") {
		return bounded(before + value + after)
	}
	var all []string
	for field := range strings.FieldsSeq(value) {
		all = append(all, before+field+after)
	}
	return bounded(strings.Join(all, " "))
}

func bounded(word string) string { return word[:min(len(word), maxWord)] }

// fieldsOf splits an expanded word at blanks, and at the punctuation that surrounds paths in options and programs.
func fieldsOf(word string) []string {
	if before, rest, found := strings.Cut(word, "/{"); found { // such as /var/{www,mail}
		choices, after, _ := strings.Cut(rest, "}")
		parent := before[strings.LastIndexByte(before, ' ')+1:]
		word = before + "/" + strings.ReplaceAll(choices, ",", " "+parent+"/") + after
	}
	return strings.FieldsFunc(word, func(r rune) bool {
		return unicode.IsSpace(r) || strings.ContainsRune(`=,;()[]{}"'`, r)
	})
}
