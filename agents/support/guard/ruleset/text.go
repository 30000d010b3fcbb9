package ruleset

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// This file takes our rules out of the text of a saved firewall. Every other byte stays as it is. It does no I/O.

// These match the nftables tables and the iptables chains that the packages guard and fullnat create. The prefix alone
// would not do, because an administrator's own table may well begin with "systole-" too.
var (
	ourTable = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^systole-(guard-.+|fullnat-.+|selftest)$`) })
	ourChain = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`\bSYSTOLE-FULLNAT-[0-9A-F]+\b`) })
)

// withoutOurs returns a file of nft or iptables-save without our tables and chains, and the name of the first of them; ""
// if there is none. It fails if the rest might not load without them.
func withoutOurs(text string) (rest, name string, err error) {
	if found := ourChainDeclaration().FindStringSubmatch(text); found != nil {
		rest, err = withoutOurChains(text)
		return rest, found[1], err
	}
	if !strings.Contains(text, "systole-") { // a long blocklist need not be parsed
		return text, "", nil
	}
	return withoutOurTables(text)
}

var (
	ourChainDeclaration = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(?m)^:(` + ourChain().String() + `) `) })
	// ourChainLine matches the declaration of a chain, a rule in it, or the jump to it. "iptables-save -c" puts counters first.
	ourChainLine = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^(:|(\[\d+:\d+\] )?-A (POSTROUTING -j )?)` + ourChain().String())
	})
)

// withoutOurChains removes our chains from the output of iptables-save. It fails if another rule refers to one.
func withoutOurChains(text string) (string, error) {
	var rest strings.Builder
	for line := range strings.Lines(text) {
		if ourChainLine().MatchString(line) {
			continue
		}
		if name := ourChain().FindString(line); name != "" && !strings.HasPrefix(line, "#") {
			return "", fmt.Errorf("another rule refers to %s", name)
		}
		rest.WriteString(line)
	}
	return rest.String(), nil
}

// withoutOurTables removes each block "table FAMILY NAME { … }" whose name is ours. Its results are those of
// [withoutOurs].
func withoutOurTables(text string) (_, firstTable string, _ error) {
	var (
		rest      strings.Builder
		copied    int      // the text before this offset is in rest, or is removed
		statement []string // the words so far of a statement outside all braces
		begin     int      // the offset of that statement
		depth     int      // of braces
		removing  bool     // the present block is ours
		mentioned string   // a table of ours that another statement names
	)
	for at, token := range tokens(text) {
		switch {
		case token == "{" && depth == 0:
			removing = len(statement) == 3 && statement[0] == "table" && ourTable().MatchString(statement[2])
			if removing {
				firstTable, statement = cmp.Or(firstTable, statement[2]), nil
			}
			depth++
		case token == "{":
			depth++
		case token == "}":
			depth--
			if depth == 0 && removing {
				from, to := wholeLines(text, begin, at+1)
				rest.WriteString(text[copied:max(from, copied)])
				copied, removing = to, false
			}
		case depth > 0: // inside a block, only braces matter
		case token == "\n", token == ";": // the end of a statement
			if i := slices.IndexFunc(statement, ourTable().MatchString); i >= 0 {
				mentioned = statement[i]
			}
			statement = nil
		default:
			if statement == nil {
				begin = at
			}
			statement = append(statement, token)
		}
	}
	switch {
	case firstTable == "":
		return text, "", nil
	case depth != 0:
		return "", firstTable, errors.New("its braces do not match")
	case mentioned != "":
		return "", firstTable, fmt.Errorf("another command refers to %s", mentioned)
	}
	return rest.String() + text[copied:], firstTable, nil
}

// nftToken matches a comment, a quoted string, a separator or a word.
var nftToken = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`#[^\n]*|"[^"]*"|[{};\n]|[^\s{};#"]+`) })

// tokens yields the tokens of an nft file with their offsets, without comments. The last is always a line break.
func tokens(text string) iter.Seq2[int, string] {
	return func(yield func(int, string) bool) {
		for _, place := range nftToken().FindAllStringIndex(text, -1) {
			if token := text[place[0]:place[1]]; token[0] != '#' && !yield(place[0], token) {
				return
			}
		}
		yield(len(text), "\n")
	}
}

// wholeLines widens text[from:to] to whole lines, if these have only blanks besides.
func wholeLines(text string, from, to int) (int, int) {
	before, after := strings.TrimRight(text[:from], " \t"), strings.TrimLeft(text[to:], " \t\r")
	beginsLine := before == "" || strings.HasSuffix(before, "\n")
	if beginsLine && strings.HasPrefix(after, "\n") {
		return len(before), len(text) - len(after) + 1
	}
	return from, to
}
