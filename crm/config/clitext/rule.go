package clitext

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"systole/crm/config/cib"
	"systole/crm/config/rules"
)

// This file reads and prints the rules of constraints and attribute sets.

// dateFields are the attributes of date_spec and duration, and two that crmsh accepts although they have no effect.
var dateFields = slices.Concat(rules.Fields("date_spec"), rules.Fields("duration"), []string{"moon", "yearsdays"})

var (
	comparisons = []string{"lt", "gt", "lte", "gte", "eq", "ne"}
	valueTypes  = []string{"string", "integer", "number", "version"}
)

// rule reads `[$id=…|$id-ref=…] [$role=…] [score:] expression…` after the word rule. A generated id begins with base.
func (b *builder) rule(s *scan, base string) (*cib.Element, error) {
	e := cib.New("rule")
	for {
		w := s.peek()
		name, value, _ := w.pair()
		switch strings.TrimPrefix(name, "$") {
		case "id":
			if err := b.claim(w, value); err != nil {
				return nil, err
			}
			e = e.With("id", value)
		case "id-ref":
			s.next()
			return e.With("id-ref", b.reference("rule", value)), nil
		case "role":
			e = e.With("role", roleName(value))
		default:
			return b.ruleBody(s, e, base)
		}
		s.next()
	}
}

func (b *builder) ruleBody(s *scan, e *cib.Element, base string) (*cib.Element, error) {
	e = e.With("score", "INFINITY")
	if w, text, ok := s.label(); ok {
		name, value := scoreAttr(text)
		if value == "" {
			return nil, errorAt(w, "the score is empty; expected a number, inf, -inf or a node attribute before the colon")
		}
		e = e.Without("score").With(name, value)
	}
	id := e.ID()
	if id == "" {
		id = b.fresh(base + "-rule")
	}
	var op string
	var parts []*cib.Element
	for {
		x, err := b.expression(s, id)
		if err != nil {
			return nil, err
		}
		parts = append(parts, x)
		if !s.is("and", "or") {
			break
		}
		w := s.next()
		if op != "" && op != w.text {
			return nil, errorAt(w, "a rule cannot have both \"and\" and \"or\"; write two rules, or nest them in XML")
		}
		op = w.text
	}
	if op == "or" {
		e = e.With("boolean-op", "or")
	}
	return e.With("id", id).WithChildren(parts...), nil
}

// expression reads one simple expression of a rule.
func (b *builder) expression(s *scan, ruleID string) (*cib.Element, error) {
	first, err := s.need("an expression")
	if err != nil {
		return nil, err
	}
	id := b.fresh(ruleID + "-expression")
	if !first.quoted {
		switch first.text {
		case "date":
			return b.dateExpression(s, id)
		case "defined", "not_defined":
			attr, err := s.need("the node attribute")
			if err != nil {
				return nil, err
			}
			return cib.New("expression", "operation", first.text, "attribute", attr.text, "id", id), nil
		}
	}
	opWord, err := s.need("a comparison (" + strings.Join(comparisons, ", ") + ")")
	if err != nil {
		return nil, err
	}
	op, typ := opWord.text, ""
	if t, o, ok := strings.Cut(op, ":"); ok {
		typ, op = t, o
		if !slices.Contains(valueTypes, typ) {
			return nil, errorAt(opWord, "unknown comparison type before the colon; use one of %s", strings.Join(valueTypes, ", "))
		}
	}
	if !slices.Contains(comparisons, op) {
		return nil, errorAt(opWord, "unknown comparison; use one of %s", strings.Join(comparisons, ", "))
	}
	value, err := s.need("the value to compare with")
	if err != nil {
		return nil, err
	}
	e := cib.New("expression", "operation", op, "attribute", first.text)
	if typ != "" {
		e = e.With("type", typ)
	}
	e = e.With("value", value.text)
	if m := valueWithSource.FindStringSubmatch(value.text); m != nil && !value.quoted {
		e = e.With("value", m[2]).With("value-source", m[1])
	}
	return e.With("id", id), nil
}

// valueWithSource matches a value with its source, such as param{size} for a parameter of the resource.
var valueWithSource = regexp.MustCompile(`^(param|meta|literal)\{(.+)\}$`)

// dateExpression reads what follows the word date.
func (b *builder) dateExpression(s *scan, id string) (*cib.Element, error) {
	op, err := s.need("a date operation (lt, gt, in or spec)")
	if err != nil {
		return nil, err
	}
	switch op.text {
	case "lt", "gt":
		at, err := s.need("the date")
		if err != nil {
			return nil, err
		}
		name := map[string]string{"lt": "end", "gt": "start"}[op.text]
		value := at.text
		if n, v, ok := at.pair(); ok && n == name { // "lt end=DATE" means "lt DATE"
			value = v
		}
		return cib.New("date_expression", "operation", op.text, name, value, "id", id), nil
	case "in", "in_range":
		return b.inRange(s, op, id)
	case "spec", "date_spec":
		spec, err := dateParts(s, op, "date_spec")
		if err != nil {
			return nil, err
		}
		return cib.New("date_expression", "operation", "date_spec", "id", id).
			WithChildren(spec.With("id", b.fresh(id+"-date_spec"))), nil
	}
	return nil, errorAt(op, "unknown date operation; use \"lt\", \"gt\", \"in\" or \"spec\"")
}

// inRange reads start=… and end=…, or a start and a duration.
func (b *builder) inRange(s *scan, op word, id string) (*cib.Element, error) {
	e := cib.New("date_expression", "operation", "in_range")
	for {
		name, value, ok := s.peek().pair()
		if !ok || name != "start" && name != "end" {
			break
		}
		s.next()
		e = e.With(name, value)
	}
	if len(e.AttrList()) == 1 { // only "operation"
		return nil, errorAt(op, "a range needs start=, end= or both; for example: date in start=2026-01-01 end=2026-02-01")
	}
	e = e.With("id", id)
	if _, ok := dateField(s); !ok {
		return e, nil
	}
	d, err := dateParts(s, op, "duration")
	if err != nil {
		return nil, err
	}
	return e.WithChildren(d.With("id", b.fresh(id+"-duration"))), nil
}

func dateField(s *scan) (name string, ok bool) {
	name, _, ok = s.peek().pair()
	return name, ok && slices.Contains(dateFields, name)
}

// dateParts reads date fields, such as hours=9-16 weekdays=1-5, into an element with the tag. op is for errors.
func dateParts(s *scan, op word, tag string) (*cib.Element, error) {
	e := cib.New(tag)
	for {
		name, ok := dateField(s)
		if !ok {
			break
		}
		_, value, _ := s.next().pair()
		e = e.With(name, value)
	}
	if len(e.AttrList()) == 0 {
		return nil, errorAt(op, "nothing to compare the date with; add fields such as hours=9-16 or weekdays=1-5")
	}
	return e, nil
}

// scoreAttr returns the attribute and the value for a score: score for numbers and infinity, score-attribute for the name of a
// node attribute.
func scoreAttr(text string) (name, value string) {
	switch strings.ToLower(text) {
	case "inf", "infinity", "mandatory":
		return "score", "INFINITY"
	case "+inf", "+infinity":
		return "score", "+INFINITY"
	case "-inf", "-infinity":
		return "score", "-INFINITY"
	case "advisory":
		return "score", "0"
	}
	if isInteger(text) {
		return "score", text
	}
	return "score-attribute", text
}

func isInteger(s string) bool {
	s = strings.TrimPrefix(strings.TrimPrefix(s, "-"), "+")
	return s != "" && strings.Trim(s, "0123456789") == ""
}

// roleName returns the usual spelling of a role.
func roleName(s string) string {
	s, _ = fold(s, "Started", "Stopped", "Promoted", "Unpromoted", "Master", "Slave")
	return s
}

// printRule prints a rule. It leaves out the score INFINITY, which is the parser's default.
func printRule(p *printer, e *cib.Element, base string) string {
	words := []string{"rule"}
	if ref, ok := e.Lookup("id-ref"); ok {
		return "rule $id-ref=" + quote(ref)
	}
	if !p.implies(base+"-rule", e.ID()) {
		words = append(words, "$id="+quote(e.ID()))
	}
	if role, ok := e.Lookup("role"); ok {
		words = append(words, "$role="+quote(role))
	}
	if score := printScore(e); score != "inf" && score != "" {
		words = append(words, score+":")
	}
	for i, x := range e.Children() {
		if i > 0 {
			words = append(words, cmp.Or(e.Get("boolean-op"), "and"))
		}
		words = append(words, printExpression(x)...)
	}
	return strings.Join(words, " ")
}

func printExpression(e *cib.Element) []string {
	switch e.Name() {
	case "expression":
		op := e.Get("operation")
		if op == "defined" || op == "not_defined" {
			return []string{op, printName(e.Get("attribute"))}
		}
		if t := e.Get("type"); t != "" {
			op = t + ":" + op
		}
		value := quote(e.Get("value"))
		if source, ok := e.Lookup("value-source"); ok {
			value = source + "{" + e.Get("value") + "}"
		}
		return []string{printName(e.Get("attribute")), op, value}
	case "date_expression":
		return printDate(e)
	}
	return nil // the text will not have the same meaning, so the object is printed as XML
}

func printDate(e *cib.Element) []string {
	words := []string{"date"}
	switch op := e.Get("operation"); op {
	case "lt":
		return append(words, op, quote(e.Get("end")))
	case "gt":
		return append(words, op, quote(e.Get("start")))
	case "date_spec":
		words = append(words, "spec")
	default:
		words = append(words, "in")
		words = append(words, printOptions(e, "start", "end")...)
	}
	for _, c := range e.Children() {
		for _, a := range c.Attrs() {
			if a.Name != "id" {
				words = append(words, a.Name+"="+quote(a.Value))
			}
		}
	}
	return words
}

// printScore writes the score or score attribute of an element: inf for INFINITY; "" without one.
func printScore(e *cib.Element) string {
	if a, ok := e.Lookup("score-attribute"); ok {
		return a
	}
	switch v := e.Get("score"); v {
	case "INFINITY":
		return "inf"
	case "-INFINITY":
		return "-inf"
	case "+INFINITY":
		return "+inf"
	default:
		return v
	}
}
