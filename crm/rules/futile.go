package rules

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"systole/crm/cib"
)

// This file finds rules that are valid but can never match, or have fields without effect.

// Fields lists the attributes that count in a date_spec or a duration.
func Fields(tag string) []string {
	switch tag {
	case "date_spec":
		return slices.Clone(unitNames[:])
	case "duration":
		return slices.Clone(durationNames[:])
	}
	return nil
}

// Ignored lists the date fields in a rule that have no effect.
func Ignored(rule *cib.Element) (problems []error) {
	for e := range cib.All(rule) {
		fields := Fields(e.Name())
		for _, a := range e.AttrList() {
			if fields != nil && a.Name != "id" && !slices.Contains(fields, a.Name) {
				problems = append(problems, fmt.Errorf("%s=%s is ignored in a %s; use %s", a.Name, a.Value, e.Name(), strings.Join(fields, ", ")))
			}
		}
	}
	return problems
}

// Futile says why a rule, or one of its alternatives, can never match. It passes over what [Check] reports, and a period that has merely ended.
func Futile(rule *cib.Element, now time.Time) (problems []error) {
	groups := [][]*cib.Element{rule.Children()}
	if rule.Get("boolean-op") == "or" {
		groups = slices.Collect(slices.Chunk(rule.Children(), 1))
	}
	for _, all := range groups {
		if err := contradiction(all, now); err != nil {
			problems = append(problems, err)
		}
	}
	for inner := range rule.Each("rule") {
		problems = append(problems, Futile(inner, now)...)
	}
	return problems
}

// contradiction returns an error if the expressions can never all be true.
func contradiction(all []*cib.Element, now time.Time) error {
	var periods, comparisons []*cib.Element
	var common spec
	for _, e := range all {
		switch {
		case checkExpression(e) != nil:
		case e.Name() == "expression":
			comparisons = append(comparisons, e)
		case e.Name() == "date_expression" && e.Get("operation") == "date_spec":
			s, _ := parseSpec(e.Child("date_spec")) // checked above
			if err := common.narrow(s); err != nil {
				return err
			}
		case e.Name() == "date_expression":
			periods = append(periods, e)
		}
	}
	if err := clash(comparisons); err != nil {
		return err
	}
	if err := overlap(periods, now); err != nil {
		return err
	}
	return common.occurs()
}

// clash returns an error if the value that one expression requires of an attribute makes another expression false.
func clash(all []*cib.Element) error {
	all = slices.DeleteFunc(all, func(e *cib.Element) bool { return e.Get("value-source") != "" && e.Get("value-source") != "literal" })
	for _, e := range all {
		op := e.Get("operation")
		if op != "eq" && op != "not_defined" {
			continue
		}
		demanded := Facts{Attr: func(string) (string, bool) { return e.Get("value"), op == "eq" }}
		for _, other := range all {
			if other.Get("attribute") == e.Get("attribute") && !Eval(other, demanded).Holds() {
				return fmt.Errorf(`its conditions on %s exclude each other; join alternatives with "or"`, e.Get("attribute"))
			}
		}
	}
	return nil
}

// overlap returns an error if the periods have no moment in common: one has expired when the last begins.
func overlap(periods []*cib.Element, now time.Time) error {
	begin := time.Unix(0, 0).In(now.Location())
	for _, e := range periods {
		if a := Eval(e, Facts{Now: begin}); a.State == NotYet {
			begin = a.Next.In(now.Location())
		}
	}
	if slices.ContainsFunc(periods, func(e *cib.Element) bool { return Eval(e, Facts{Now: begin}).State == Expired }) {
		return errors.New("its period ends before it begins")
	}
	return nil
}

// ranges are the values that each field takes.
var ranges = [unitCount]span{
	years: {1, 9999}, weekyears: {1, 9999}, months: {1, 12}, weeks: {1, 53}, monthdays: {1, 31}, yeardays: {1, 366},
	weekdays: {1, 7}, hours: {0, 23}, minutes: {0, 59}, seconds: {0, 59},
}

func (s span) within(other span) span { return span{max(s.from, other.from), min(s.to, other.to)} }

func (s span) empty() bool { return s.to < s.from }

// narrow intersects s with another date_spec. It returns an error if nothing is left of a field.
func (s *spec) narrow(other spec) error {
	for u := range unitCount {
		if !other.given[u] {
			continue
		}
		left := other.spans[u].within(ranges[u])
		if left.empty() {
			return fmt.Errorf("%s must be from %d to %d", unitNames[u], ranges[u].from, ranges[u].to)
		}
		if s.given[u] {
			left = left.within(s.spans[u])
		}
		if left.empty() {
			return fmt.Errorf(`its conditions on %s exclude each other; join alternatives with "or"`, unitNames[u])
		}
		s.given[u] = true
		s.spans[u] = left
	}
	return nil
}

// calendarYears is the longest time until a date falls on the same weekday again.
const calendarYears = 40

// occurs returns an error if no day of the calendar matches the date fields.
func (s spec) occurs() error {
	clear(s.given[hours:])
	first := max(1970, s.spans[years].from, s.spans[weekyears].from-1)
	for day := time.Date(first, time.January, 1, 0, 0, 0, 0, time.UTC); day.Year() <= first+calendarYears; day = day.AddDate(0, 0, 1) {
		if s.matches(day) {
			return nil
		}
	}
	return errors.New("no day fits all of its date fields")
}
