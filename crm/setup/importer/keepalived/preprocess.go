package keepalived

import (
	"bytes"
	"cmp"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	"systole/crm/setup/importer"
)

// This file does what keepalived does before it parses: it strips comments, joins continued lines, reads include files,
// and expands conditions (@ID), definitions ($NAME=VALUE) and loops (~SEQ, ~LST).

// These limits keep a few lines of source from filling the memory.
const (
	maxRead     = 1_000_000 // lines read for one machine; a file that is included twice counts twice
	maxFiles    = 100_000   // files matched by include lines, also with repeats
	maxLines    = 100_000   // lines produced by expansion
	maxLine     = 16 << 10  // bytes in one line
	maxNesting  = 16        // depth of includes, and of definitions within definitions
	maxExpanded = 8 << 20   // bytes produced by expansion
	maxRepeated = 64 << 20  // bytes in files that are included again
)

// home is the directory of keepalived.conf on its original machine.
const home = "/etc/keepalived"

// line is a preprocessed line, with the source line that it comes from.
type line struct {
	at   importer.Place
	text string
}

// definition is the value of $NAME=VALUE, with its source lines.
type definition struct {
	at    []importer.Place
	value string
}

type preprocessor struct {
	configID string   // this machine's ID, which @ID conditions are compared with; "" if unknown
	ids      []string // the IDs of all machines whose files are being imported
	open     importer.Opener
	report   *importer.Report

	params     map[string]definition
	defined    []importer.Place // all lines of definitions, which may contain a secret
	lines      []line           // the result
	read       int              // the count for maxRead
	matched    int              // the count for maxFiles
	made       int              // the count for maxLines
	size       int              // the count for maxExpanded
	repeated   int              // the count for maxRepeated
	err        error            // set once maxRead, maxFiles or maxRepeated is exceeded, which ends the reading
	seen       []string         // the files being read, outermost first
	dir        string           // the current file's directory on its original machine
	selected   bool             // some @ condition has matched this machine
	unknownIDs []line           // the @ conditions for machines whose files were not given; text is the ID

	// Includes can multiply, so each is resolved once, and each file is decoded once.
	opened  map[importer.Place]opened // by the include line
	sources map[string][]string       // the lines to parse, by file name
}

// opened is what the [importer.Opener] has returned.
type opened struct {
	files []importer.File
	err   error
}

// source returns the lines of a file, and adds a new file to the report. If the file exceeds a limit, it sets p.err instead.
func (p *preprocessor) source(f importer.File) []string {
	src, again := p.sources[f.Name]
	count := len(src)
	if again {
		p.repeated += len(f.Text)
	} else {
		count = strings.Count(strings.TrimSuffix(f.Text, "\n"), "\n") + 1
	}
	switch {
	case p.read+count > maxRead:
		at := importer.Place{File: f.Name, Line: maxRead - p.read + 1}
		p.err = fmt.Errorf("%s: each machine's files are limited to %d lines in total; import them in several parts", at, maxRead)
		return nil
	case p.repeated > maxRepeated:
		p.err = fmt.Errorf("%s: files that are included more than once may add at most %d MiB; check whether files include each other", f.Name, maxRepeated>>20)
		return nil
	case !again:
		src = p.report.AddFile(f, comments).Lines()
		p.sources[f.Name] = src
	}
	p.read += count
	return src
}

// file preprocesses one file, which was in the directory dir on its machine.
func (p *preprocessor) file(f importer.File, dir string) {
	outer := p.dir
	p.seen, p.dir = append(p.seen, f.Name), dir
	defer func() { p.seen, p.dir = p.seen[:len(p.seen)-1], outer }()
	src := p.source(f)
	for i := 0; i < len(src) && p.err == nil; i++ {
		at := importer.Place{File: f.Name, Line: i + 1}
		text := strings.TrimSpace(importer.Uncommented(src[i], comments))
		if text == "" {
			p.report.Comment(at)
			continue
		}
		if name, ok := included(text); ok {
			p.include(f, at, name)
			continue
		}
		places := []importer.Place{at}
		joined := []byte(text)
		for bytes.HasSuffix(joined, []byte(`\`)) { // the value goes on; empty lines do not end it
			joined = bytes.TrimSpace(joined[:len(joined)-1])
			next := ""
			for ; next == "" && i+1 < len(src); i++ {
				place := importer.Place{File: f.Name, Line: i + 2}
				next = strings.TrimSpace(importer.Uncommented(src[i+1], comments))
				if next == "" {
					p.report.Comment(place)
					continue
				}
				places = append(places, place)
			}
			joined = append(append(joined, '\n'), next...)
		}
		if strings.HasSuffix(text, `\`) { // any other line keeps sharing the memory of its file
			text = string(joined)
		}
		if !defines(text) {
			text = strings.ReplaceAll(text, "\n", " ")
		}
		p.expand(places, text, 0)
	}
}

const comments = "#!"

// included returns the file name of an include line, or of one of its variants.
func included(text string) (name string, ok bool) {
	keyword, rest, _ := strings.Cut(strings.ReplaceAll(text, "\t", " "), " ")
	if !slices.Contains([]string{"include", "includer", "includem", "includew", "includeb", "includea"}, keyword) {
		return "", false
	}
	return strings.Trim(strings.TrimSpace(rest), `"'`), true
}

// expand handles a leading @ID, $NAME=, ~SEQ or ~LST, substitutes definitions, and then expands the result again.
func (p *preprocessor) expand(at []importer.Place, text string, depth int) {
	if depth > 0 {
		p.made, p.size = p.made+1, p.size+len(text)+1
	}
	switch {
	case depth > maxNesting:
		p.report.Unsupported(at[0], "these definitions expand without end")
		return
	case len(text) > maxLine:
		p.report.Unsupported(at[0], "a line is limited to %d bytes after its definitions are expanded", maxLine)
		return
	case depth > 0 && p.reportIfExhausted(at[0]):
		return
	}
	text = strings.TrimSpace(text)
	switch {
	case text == "":
		p.report.Needless(at[0], "")
		return
	case text[0] == '@':
		if rest, here := p.condition(at[0], text, depth == 0); here {
			p.expand(at, rest, depth+1)
		}
		return
	case text[0] == '$' && p.define(at, text):
		return
	case text[0] == '~' && p.repeat(at, text, depth):
		return
	}
	if changed := p.substitute(at[0], text); changed != text {
		for l := range strings.SplitSeq(changed, "\n") {
			p.expand(at, l, depth+1)
		}
		return
	}
	if name, ok := included(text); ok {
		p.report.Unsupported(at[0], "keepalived ignores an include line that contains a substitution or a condition, and so does the import; if you need %s, use a plain include line", name)
		return
	}
	p.lines = append(p.lines, line{at[0], text})
}

// reportIfExhausted reports whether nothing more may be expanded, and then marks the line.
func (p *preprocessor) reportIfExhausted(at importer.Place) bool {
	exhausted := p.made > maxLines || p.size > maxExpanded
	if exhausted {
		p.report.Unsupported(at, "definitions, conditions and repetitions may expand to at most %d lines or %d MiB in total", maxLines, maxExpanded>>20)
	}
	return exhausted
}

// condition strips @ID or @^ID from text, and reports whether the rest applies to this machine. wholeLine is true if text is a
// source line, and false if it came from an expansion.
func (p *preprocessor) condition(at importer.Place, text string, wholeLine bool) (rest string, applies bool) {
	id := text[1:]
	if i := strings.IndexAny(id, " \t\n"); i >= 0 {
		id, rest = id[:i], strings.TrimSpace(id[i:])
	}
	id, negated := strings.CutPrefix(id, "^")
	switch {
	case p.configID == "":
		p.report.Unsupported(at, "this line depends on whether the machine's config-id is %q; specify which machine this file is from (NODE=FILE)", id)
		return "", false
	case (id == p.configID) != negated:
		p.selected = true
		return rest, true
	case !slices.Contains(p.ids, id):
		p.unknownIDs = append(p.unknownIDs, line{at, id})
		return "", false
	}
	if wholeLine { // otherwise the source line expands to other lines too
		p.report.Needless(at, "the @ condition excludes this line on machine %q", p.configID)
	}
	return "", false
}

// reportUnknownIDs reports the lines for unknown machines. If no condition has matched this machine, keepalived probably
// ran with another --config-id, so those lines may have been in effect.
func (p *preprocessor) reportUnknownIDs() {
	for _, l := range p.unknownIDs {
		if p.selected {
			p.report.Needless(l.at, "the @ condition excludes this line on machine %q", p.configID)
		} else {
			p.report.Unsupported(l.at, "this line is left out, because no @ condition in this file matches machine %q. If that machine runs keepalived with --config-id %s, change @%[2]s to @%[1]s", p.configID, l.text)
		}
	}
}

// defines reports whether a line is a definition, perhaps under a condition.
func defines(text string) bool {
	for strings.HasPrefix(text, "@") {
		_, text, _ = strings.Cut(text, " ")
		text = strings.TrimSpace(text)
	}
	name, _, ok := strings.Cut(strings.TrimPrefix(text, "$"), "=")
	return ok && text[0] == '$' && isName(name)
}

func (p *preprocessor) define(at []importer.Place, text string) bool {
	name, value, ok := strings.Cut(text[1:], "=")
	if !ok || !isName(name) {
		return false
	}
	for _, place := range at {
		p.report.Needless(place, "")
	}
	p.params[name] = definition{at, strings.TrimSpace(value)}
	p.defined = append(p.defined, at...)
	return true
}

func isName(s string) bool {
	return s != "" && (s[0] < '0' || s[0] > '9') && !strings.ContainsFunc(s, func(r rune) bool { return !isNameRune(r) })
}

func isNameRune(r rune) bool {
	return r == '_' || r >= '0' && r <= '9' || r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z'
}

// substitute replaces ${NAME}, and $NAME before a blank or the end, with their values. Undefined names stay.
func (p *preprocessor) substitute(at importer.Place, text string) string {
	var b strings.Builder
	for i := 0; i < len(text) && b.Len() <= maxLine; i++ {
		name, end := "", i+1
		if text[i] == '$' {
			name, end = reference(text, i)
		}
		value, ok := p.value(at, name)
		if name == "" || !ok {
			b.WriteByte(text[i])
			continue
		}
		b.WriteString(value)
		i = end - 1
	}
	return b.String()
}

// reference parses the name after the $ at index i, and returns it with the index of its end.
func reference(text string, i int) (name string, end int) {
	if rest, ok := strings.CutPrefix(text[i+1:], "{"); ok {
		if name, _, closed := strings.Cut(rest, "}"); closed {
			return name, i + len(name) + 3
		}
		return "", i + 1
	}
	end = i + 1
	for end < len(text) && isNameRune(rune(text[end])) {
		end++
	}
	if end < len(text) && strings.IndexByte(" \t\n", text[end]) < 0 {
		return "", i + 1
	}
	return text[i+1 : end], end
}

// value returns the value of a definition, or of one of keepalived's built-in names.
func (p *preprocessor) value(at importer.Place, name string) (string, bool) {
	if d, ok := p.params[name]; ok {
		for _, place := range d.at {
			p.report.Taken(place)
		}
		return d.value, true
	}
	word, rest, _ := strings.Cut(name, " ")
	switch word {
	case "_HASH":
		return "#", true
	case "_BANG":
		return "!", true
	case "_PWD":
		p.report.Changed(at, "keepalived replaced ${_PWD} with the file's directory on the original machine; the import uses %s, so check that path", p.dir)
		return p.dir, true
	case "_INSTANCE":
		return p.configID, p.configID != ""
	case "_RANDOM":
		from, _, _ := strings.Cut(strings.TrimSpace(rest), " ")
		from = cmp.Or(from, "0")
		p.report.Changed(at, "keepalived gave ${%s} a new random value at each start; the import always uses %s", name, from)
		return from, true
	}
	return "", false
}

// repeat expands the rest of a line once for each value of ~SEQ(var, start, step, end), ~SEQx or ~LST(var, value…).
func (p *preprocessor) repeat(at []importer.Place, text string, depth int) bool {
	kind, rest, ok := strings.Cut(text[1:], "(")
	inner, rest, closed := strings.Cut(rest, ")")
	if !ok || !slices.Contains([]string{"SEQ", "SEQx", "LST"}, kind) {
		return false
	}
	if p.reportIfExhausted(at[0]) {
		return true
	}
	args := elements(p.substitute(at[0], inner))
	if !closed || len(args) < 2 {
		p.report.Unsupported(at[0], "~%s needs a name and values in parentheses", kind)
		return true
	}
	names, rows := args[0], args[1:]
	if kind != "LST" {
		var err error
		if rows, err = sequence(slices.Concat(rows...), kind == "SEQx"); err != nil {
			p.report.Unsupported(at[0], "~%s: %v", kind, err)
		}
	}
	shadowed := map[string]definition{}
	for _, n := range names {
		shadowed[n] = p.params[n]
	}
	for _, row := range rows {
		if len(row) != len(names) {
			p.report.Unsupported(at[0], "~%s has %d values for %d names", kind, len(row), len(names))
			break
		}
		for i, n := range names {
			p.params[n] = definition{value: row[i]}
		}
		p.expand(at, rest, depth+1)
	}
	for n, d := range shadowed {
		p.params[n] = d
		if d.at == nil {
			delete(p.params, n)
		}
	}
	return true
}

// elements splits at commas; braces hold several values together: a, {b, c}.
func elements(s string) [][]string {
	var out [][]string
	for s = strings.TrimSpace(s); s != ""; s = strings.TrimLeft(s, " \t,") {
		group, rest, ok := strings.Cut(strings.TrimPrefix(s, "{"), "}")
		if s[0] != '{' || !ok {
			group, rest, _ = strings.Cut(s, ",")
		}
		values := strings.Split(group, ",")
		for i := range values {
			values[i] = strings.TrimSpace(values[i])
		}
		out, s = append(out, values), rest
	}
	return out
}

// sequence counts from start by step to end; step and start may be left out.
func sequence(args []string, hex bool) ([][]string, error) {
	var n []int
	for _, a := range args {
		v, err := strconv.ParseInt(a, 0, 32)
		if err != nil {
			return nil, fmt.Errorf("%q is not a number", a)
		}
		n = append(n, int(v))
	}
	sign := func(up bool) int {
		if up {
			return 1
		}
		return -1
	}
	switch len(n) {
	case 1:
		n = []int{sign(n[0] > 0), sign(n[0] > 0), n[0]}
	case 2:
		n = []int{n[0], sign(n[1] >= n[0]), n[1]}
	case 3:
	default:
		return nil, fmt.Errorf("expected at most 3 numbers (start, step and end), but found %d", len(n))
	}
	start, step, end := n[0], n[1], n[2]
	if step == 0 || (end-start)/step < 0 || (end-start)/step > maxLines/10 {
		return nil, fmt.Errorf("counting from %d in steps of %d never reaches %d", start, step, end)
	}
	format := "%d"
	if hex {
		format = "%x"
	}
	var out [][]string
	for v := start; step > 0 && v <= end || step < 0 && v >= end; v += step {
		out = append(out, []string{fmt.Sprintf(format, v)})
	}
	return out, nil
}

func (p *preprocessor) include(from importer.File, at importer.Place, pattern string) {
	if p.open == nil || len(p.seen) > maxNesting {
		p.report.Unsupported(at, "%s is not read by this import; pass it as a separate file", pattern)
		return
	}
	if _, known := p.opened[at]; !known {
		files, err := p.open(from.Name, pattern)
		p.opened[at] = opened{files, err}
	}
	files, err := p.opened[at].files, p.opened[at].err
	if err != nil {
		p.report.Unsupported(at, "%v", err)
		return
	}
	p.matched += len(files)
	if p.matched > maxFiles {
		p.err = fmt.Errorf("%s: each machine's include lines may match at most %d files in total; check whether files include each other", at, maxFiles)
		return
	}
	if len(files) == 0 {
		p.report.Needless(at, "no matching file was found")
	}
	dir := path.Dir(pattern)
	if !path.IsAbs(dir) {
		dir = path.Join(p.dir, dir)
	}
	for _, f := range files {
		if p.err != nil {
			return
		}
		if slices.Contains(p.seen, f.Name) {
			p.report.Unsupported(at, "%s includes itself", f.Name)
			continue
		}
		p.report.Taken(at)
		p.report.Opened(at, f)
		p.file(f, dir)
	}
}
