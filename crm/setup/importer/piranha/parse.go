package piranha

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"systole/crm/setup/importer"
)

// This file reads the syntax of lvs.cf: lines KEY = VALUE, and blocks KIND NAME { … }. It gives no key a meaning.

// block is the file, or a virtual server, a real server or a failover service in it.
type block struct {
	kind, name string
	at         importer.Place
	values     map[string]value
	blocks     []*block
}

// value is a key's text without quotation marks, with its source line. It is zero for an absent key.
type value struct {
	at   importer.Place
	text string
}

// isSet reports whether a value is present. Piranha's web interface writes 0.0.0.0 for an address that was left empty.
func (v value) isSet() bool {
	f := strings.Fields(v.text)
	return len(f) > 0 && f[0] != "0.0.0.0"
}

// keys and nestedKinds list the keys and the nested blocks that each kind of block may have. The file's own kind is "".
var (
	keys = map[string]string{
		"": "serial_no service primary primary_private backup backup_private backup_active heartbeat heartbeat_port keepalive deadtime rsh_command " +
			"network nat_router nat_nmask debug_level monitor_links syncdaemon syncd_iface syncd_id tcp_timeout tcpfin_timeout udp_timeout " +
			"hard_shutdown active_cmd inactive_cmd reservation_conflict_action",
		"virtual": "active address vip_nmask port protocol fwmark persistent pmask scheduler sorry_server quiesce_server load_monitor " +
			"send send_program expect use_regex timeout reentry",
		"server":   "active address port weight",
		"failover": "active address vip_nmask port send send_program expect use_regex timeout start_cmd stop_cmd",
	}
	nestedKinds = map[string][]string{"": {"virtual", "failover"}, "virtual": {"server"}}
)

// parse reads a file into blocks. It marks each valid line as not needed; the translator later marks those that it uses.
func parse(f importer.File, report *importer.Report) (*block, error) {
	open := []*block{{values: map[string]value{}}}
	var errs []error
	syntaxError := func(at importer.Place, format string, args ...any) {
		report.Unsupported(at, format, args...)
		errs = append(errs, fmt.Errorf("%s: %s", at, fmt.Sprintf(format, args...)))
	}
	for i, line := range f.Lines() {
		at, current := importer.Place{File: f.Name, Line: i + 1}, open[len(open)-1]
		line = strings.TrimSpace(importer.Uncommented(line, "#"))
		key, text, isValue := strings.Cut(line, "=")
		head := strings.Fields(strings.TrimSuffix(line, "{"))
		switch {
		case line == "", line == "{" && len(open) > 1 && len(current.values)+len(current.blocks) == 0: // { on its own line
			report.Comment(at)
		case line == "}" && len(open) > 1:
			report.Comment(at)
			open = open[:len(open)-1]
		case isValue:
			current.take(report, strings.TrimSpace(key), value{at, unquoted(strings.TrimSpace(text))})
		case len(head) > 0 && slices.Contains(nestedKinds[current.kind], head[0]):
			report.Needless(at, "")
			b := &block{kind: head[0], name: strings.Join(head[1:], " "), at: at, values: map[string]value{}}
			current.blocks, open = append(current.blocks, b), append(open, b)
		default:
			syntaxError(at, "expected KEY = VALUE, or the start or end of a block; check the braces above this line")
		}
	}
	for _, b := range open[1:] {
		syntaxError(b.at, "%s %s is not closed; add a line with }", b.kind, b.name)
	}
	return open[0], errors.Join(errs...)
}

func (b *block) take(report *importer.Report, key string, v value) {
	known := strings.Fields(keys[b.kind])
	if !slices.Contains(known, key) {
		report.Unsupported(v.at, "%q is not a valid key here%s", key, importer.Hint(key, known))
		return
	}
	report.Needless(v.at, "")
	report.Needless(b.values[key].at, "overridden by line %d", v.at.Line)
	b.values[key] = v
}

func unquoted(s string) string {
	if len(s) >= 2 && s[0] == '"' && s[len(s)-1] == '"' {
		return s[1 : len(s)-1]
	}
	return s
}

// leaveOut marks a block and everything in it with mark, which is Report.Needless or Report.Unsupported.
func (b *block) leaveOut(mark func(importer.Place, string, ...any), why string) {
	mark(b.at, "%s", why)
	for _, v := range b.values {
		mark(v.at, "part of the block \"%s %s\" above", b.kind, b.name)
	}
	for _, sub := range b.blocks {
		sub.leaveOut(mark, fmt.Sprintf("part of the block \"%s %s\" above", b.kind, b.name))
	}
}

// active returns the enabled blocks of a kind, and reports all others as not needed.
func (t *translator) active(parent *block, kind string) (enabled []*block) {
	for _, b := range parent.blocks {
		switch {
		case b.kind != kind:
			b.leaveOut(t.report.Needless, "this block is left out, because the file's \"service\" setting (lvs or fos) disables it; Piranha ignored it too")
		case t.number(b.values["active"], 1, 0, 1) == 0:
			b.leaveOut(t.report.Needless, "this block is disabled; set active = 1 to import it")
		default:
			t.report.Taken(b.values["active"].at)
			enabled = append(enabled, b)
		}
	}
	return enabled
}

// number parses a value between least and most. It returns fallback for an absent or invalid one, and reports the latter.
func (t *translator) number(v value, fallback, least, most int) int {
	if v.text == "" {
		return fallback
	}
	n, err := strconv.Atoi(v.text)
	if err != nil || n < least || n > most {
		t.report.Unsupported(v.at, "%q is not a number from %d to %d, so %d is used instead", v.text, least, most, fallback)
		return fallback
	}
	return n
}

// on reads a key that is 0 or 1; the default is 0.
func (t *translator) on(v value) bool { return t.number(v, 0, 0, 1) == 1 }
