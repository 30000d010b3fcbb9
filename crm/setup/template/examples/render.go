package examples

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"systole/crm/setup/template"
)

// This file replaces an example's site-specific texts, such as node names and addresses, with the user's values.

// literal is a text in the example, and its replacement.
type literal struct {
	text  string
	value string
	// If list is set, the text is a field of a node (name, address or BMC), and the replacement comes from list.site.
	list        *nodeMapping
	node, field int
}

// nodeMapping pairs a node list of the example with the user's list. Each node is a slice of fields.
type nodeMapping struct {
	example, site [][]string
}

// resized reports whether the user's list has another length, so that lines must be added or left out.
func (l *nodeMapping) resized() bool { return l != nil && len(l.example) != len(l.site) }

// targetRange returns the indexes [from, to) of the user's nodes that get a copy of an example node's lines. The first
// node absorbs the difference, because the last node's line may end differently, as with a closing quote. From two
// nodes to four, node 0 maps to [0, 3) and node 1 to [3, 4).
func (l *nodeMapping) targetRange(node int) (from, to int) {
	more := len(l.site) - len(l.example)
	if node == 0 {
		return 0, max(0, more+1)
	}
	return max(0, node+more), max(0, node+more+1)
}

func (e *Example) literals(example, site settings) []literal {
	var all []literal
	for _, v := range e.variables {
		original, chosen := example[v.name], site[v.name]
		if original.nodes != nil {
			l := &nodeMapping{original.nodes, chosen.nodes}
			for i, n := range original.nodes {
				for j, text := range n {
					all = append(all, literal{text: text, list: l, node: i, field: j})
				}
			}
			continue
		}
		patterns := v.patterns
		if patterns == nil {
			patterns = []string{"{}"}
		}
		for _, f := range patterns {
			all = append(all, literal{text: original.substitute(f), value: chosen.substitute(f)})
		}
	}
	slices.SortStableFunc(all, func(a, b literal) int { return cmp.Compare(len(b.text), len(a.text)) })
	return all
}

// substitute fills in a pattern such as "{base}/{mask}".
func (v value) substitute(pattern string) string {
	pattern = strings.ReplaceAll(pattern, "{}", v.text)
	for name, part := range v.parts {
		pattern = strings.ReplaceAll(pattern, "{"+name+"}", part)
	}
	return pattern
}

type token struct {
	literal
	start, end int
}

// scan finds the literals in a line, as whole words only: 10.77.0.1 is not found in 10.77.0.13.
func scan(line string, literals []literal) []token {
	var found []token
next:
	for i := 0; i < len(line); {
		for _, l := range literals {
			end := i + len(l.text)
			startsInWord := i > 0 && isAlphanumeric(line[i-1]) && isAlphanumeric(line[i])
			endsInWord := end < len(line) && isAlphanumeric(line[end])
			if strings.HasPrefix(line[i:], l.text) && !startsInWord && !endsInWord {
				found = append(found, token{l, i, end})
				i = end
				continue next
			}
		}
		i++
	}
	return found
}

func isAlphanumeric(c byte) bool {
	return '0' <= c && c <= '9' || 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z'
}

// render replaces the literals in a file. If a node list has another length than the example's, a line that names one
// node is repeated or dropped, and an enumeration of all nodes is rewritten. Comments and Markdown keep their lines.
func render(f template.File, literals []literal) (string, error) {
	var b strings.Builder
	number := 0
	for line := range strings.Lines(f.Text) {
		number++
		tokens := mergeEnumerations(line, scan(line, literals))
		nodes := resizedNodes(tokens)
		switch {
		case len(nodes) == 0 || isProse(f, line):
			b.WriteString(replace(line, tokens, nearest))
		case len(nodes) == 1:
			from, to := nodes[0].list.targetRange(nodes[0].node)
			for i := from; i < to; i++ { // one copy of the line for each of the user's nodes
				b.WriteString(replace(line, tokens, func(t token) int {
					if t.list.resized() {
						return i
					}
					return t.node
				}))
			}
		default:
			return "", fmt.Errorf("%s:%d cannot be adapted to a different number of nodes, because it lists only some of the nodes, or lists them out of order", f.Path, number)
		}
	}
	return b.String(), nil
}

// isProse reports whether a line is a comment, or part of a Markdown file.
func isProse(f template.File, line string) bool {
	line = strings.TrimSpace(line)
	return strings.HasSuffix(f.Path, ".md") || strings.HasPrefix(line, "#") || strings.HasPrefix(line, ";") || strings.HasPrefix(line, "//")
}

// nearest returns the user's node that replaces a token's node in a line that is not repeated.
func nearest(t token) int { return min(t.node, len(t.list.site)-1) }

// resizedNodes returns one token for each distinct node of a resized list.
func resizedNodes(tokens []token) []token {
	var nodes []token
	for _, t := range tokens {
		if t.list.resized() && !slices.ContainsFunc(nodes, func(n token) bool { return n.list == t.list && n.node == t.node }) {
			nodes = append(nodes, t)
		}
	}
	return nodes
}

// replace returns the line with its tokens replaced. node selects the user's node for a token of a node list.
func replace(line string, tokens []token, node func(token) int) string {
	var b strings.Builder
	at := 0
	for _, t := range tokens {
		b.WriteString(line[at:t.start])
		at = t.end
		if t.list == nil {
			b.WriteString(t.value)
		} else {
			b.WriteString(t.list.site[node(t)][t.field])
		}
	}
	b.WriteString(line[at:])
	return b.String()
}

// mergeEnumerations turns each enumeration of a resized list into one token that lists the user's nodes, with the same
// separator. For example, "web-1 web-2" becomes "a b c".
func mergeEnumerations(line string, tokens []token) []token {
	var out []token
	for i := 0; i < len(tokens); i++ {
		t := tokens[i]
		if run := enumeration(tokens[i:]); run != nil {
			last := run[len(run)-1]
			between := line[run[len(run)-2].end:last.start]
			var texts []string
			for _, n := range t.list.site {
				texts = append(texts, n[t.field])
			}
			t = token{literal{value: strings.Join(texts, between)}, t.start, last.end}
			i += len(run) - 1
		}
		out = append(out, t)
	}
	return out
}

// enumeration returns the first tokens if they name the same field of every node of a resized list in order, or nil.
func enumeration(tokens []token) []token {
	first := tokens[0]
	if !first.list.resized() || len(first.list.example) < 2 || len(tokens) < len(first.list.example) {
		return nil
	}
	tokens = tokens[:len(first.list.example)]
	for i, t := range tokens {
		if t.list != first.list || t.node != i || t.field != first.field {
			return nil
		}
	}
	return tokens
}
