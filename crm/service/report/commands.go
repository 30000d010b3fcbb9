package report

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"sync"

	"systole/agents/support/check"
	"systole/crm/config/cib"
	"systole/crm/config/redact"
)

// This file masks what administrators write freely into a configuration: the arguments of commands, descriptions and comments.
// No pattern can tell which word of "ldapsearch -w X" is the password, so a report shows the program's path and nothing more.
//
// Any agent may take a command, under any name. So each parameter with several words counts as one, unless it is known to be
// something else.

// listParameters have several words that are addresses, ports, paths or nodes.
var listParameters = strings.Fields(`addresses allow clientspec directory envfiles host_list hostlist listen nfs_ip peers pools ports
	servers to vip pcmk_host_list pcmk_host_map accept_nondurable`)

// argumentsName matches the parameters whose value is arguments even if it is one word, such as cmdline_options.
var argumentsName = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?i)(args?|arguments|opts|[-_]options|params|parameters|flags)$`)
})

// freeText collects what it masks in CIBs, because logs and messages may repeat it.
type freeText struct{ masked []string }

// mask returns a CIB without arguments, descriptions, comments, and the templates and headers of alerts.
func (f *freeText) mask(root *cib.Element) *cib.Element {
	payloads := redact.AlertPayloads(root)
	for _, payload := range payloads.Values() {
		var document any
		if json.Unmarshal([]byte(payload), &document) != nil {
			document = payload
		}
		f.addStrings(document)
	}
	const hasParameters = false // until maskBelow reaches the resources or the alerts
	return f.maskBelow(payloads.Mask(root), hasParameters)
}

// addStrings records the strings of a JSON document, but not its keys. A receiver may repeat one in its refusal.
func (f *freeText) addStrings(document any) {
	switch document := document.(type) {
	case string:
		f.addArguments(document)
	case []any:
		for _, element := range document {
			f.addStrings(element)
		}
	case map[string]any:
		for _, member := range document {
			f.addStrings(member)
		}
	}
}

// maskBelow masks an element and its children. hasParameters is true within a section whose attribute sets are for agents.
func (f *freeText) maskBelow(e *cib.Element, hasParameters bool) *cib.Element {
	switch e.Name() {
	case "#comment":
		return e.WithText(" " + redact.Masked + " ")
	case "resources", "alerts":
		hasParameters = true
	case "meta_attributes":
		hasParameters = false
	case "nvpair":
		if value, isSet := e.Lookup("value"); isSet {
			e = e.With("value", f.value(e.Get("name"), value, hasParameters))
		}
	case "docker", "podman", "rkt": // the container of a bundle
		for _, name := range []string{"options", "run-command"} {
			if value := e.Get(name); value != "" {
				e = e.With(name, f.command(value))
			}
		}
	}
	if text := e.Get("description"); text != "" {
		e = e.With("description", f.description(text))
	}
	children := slices.Clone(e.Children())
	for i, child := range children {
		children[i] = f.maskBelow(child, hasParameters)
	}
	if len(children) == 0 {
		return e
	}
	return e.WithChildren(children...)
}

// value masks the value of a parameter, or of any other attribute.
func (f *freeText) value(name, value string, isParameter bool) string {
	words := strings.Fields(value)
	switch {
	case len(words) == 0, value == redact.Masked, value == redact.Reference:
		return value
	case name == "description", name == "comment":
		return f.description(value)
	case hasStatements(name, value):
		return statementWord().ReplaceAllStringFunc(value, f.maskStatementWord)
	case slices.Contains(listParameters, name):
		return value
	case !isParameter && !strings.HasPrefix(value, "/"): // such as a node's replication record
		return value
	case len(words) > 1, argumentsName().MatchString(name), isOption().MatchString(value):
		return f.command(value)
	}
	return value
}

// isOption matches "-pX" and "--pin=X", but no negative number.
var isOption = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^--?[A-Za-z]`) })

// description masks a text as a whole.
func (f *freeText) description(text string) string {
	f.masked = append(f.masked, text)
	return redact.Masked
}

// command masks all of a command line but the absolute path of its program.
func (f *freeText) command(line string) string {
	words := strings.Fields(line)
	if len(words) == 0 || !strings.HasPrefix(words[0], "/") {
		f.addArguments(line)
		return redact.Masked
	}
	if len(words) == 1 {
		return line
	}
	_, arguments, _ := strings.Cut(line, words[0])
	f.addArguments(arguments)
	return words[0] + " " + redact.Masked
}

// addArguments records each word, and each part of it that a program may print alone: X of "-pX", "--pin=X" and "user:X".
func (f *freeText) addArguments(arguments string) {
	for word := range strings.FieldsSeq(arguments) {
		word = strings.Trim(word, `"'`)
		if isShortOptionWithValue := len(word) > 2 && word[0] == '-' && word[1] != '-'; isShortOptionWithValue {
			f.masked = append(f.masked, word[2:])
		}
		_, assigned, _ := strings.Cut(word, "=")
		parts := strings.FieldsFunc(word, func(r rune) bool { return strings.ContainsRune(`=:,;&@%"'\`, r) })
		f.masked = append(append(f.masked, word, assigned), parts...)
	}
}

// hasStatements reports whether a value is a health check, or the configuration of a load balancer. Support needs these, and
// only some of their options are commands.
func hasStatements(name, value string) bool {
	switch name {
	case "check":
		_, err := check.Parse(value)
		return err == nil
	case "services":
		return strings.Contains(value, "virtual ")
	}
	return name == "check_defaults"
}

// statementWord matches a comment, or a word of a statement with its quoted parts. A quote that is not closed takes the rest.
var statementWord = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`#[^\n]*|(?s:"(?:\\.|[^"\\])*"?|'[^']*'?|[^\s;"'])+`) })

// maskStatementWord masks a match of statementWord if it is a comment, an argument or a command.
func (f *freeText) maskStatementWord(word string) string {
	if strings.HasPrefix(word, "#") {
		return "# " + redact.Masked
	}
	switch option, value, _ := strings.Cut(word, "="); option {
	case "arg":
		f.addArguments(value)
		return option + "=" + redact.Masked
	case "notify-up", "notify-down", "quorum-up", "quorum-down":
		return option + `="` + f.command(strings.Trim(value, `"'`)) + `"`
	}
	return word
}
