package rules

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"systole/crm/config/cib"
)

// This file lints rules, so that the user can be warned. It finds rules that are valid but can never match, such as "#uname eq a
// and #uname eq b", and date fields that have no effect. It plays no part in evaluating a rule.

// Fields lists the XML attributes that have an effect in a <date_spec> or a <duration>. It returns nil for any other tag.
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

// Futile returns the reasons why a rule, or one alternative of an "or" rule, can never match. It does not report invalid
// expressions, which [Check] does, nor a period that has merely ended. Only the time zone of now is used.
func Futile(rule *cib.Element, now time.Time) (problems []error) {
	// An alternative is a list of expressions that must all be true. In an "or" rule, each expression is one by itself.
	alternatives := [][]*cib.Element{rule.Children()}
	if rule.Get("boolean-op") == "or" {
		alternatives = slices.Collect(slices.Chunk(rule.Children(), 1))
	}
	for _, expressions := range alternatives {
		if err := contradiction(expressions, now); err != nil {
			problems = append(problems, err)
		}
	}
	for inner := range rule.Each("rule") {
		problems = append(problems, Futile(inner, now)...)
	}
	return problems
}

// contradiction returns an error if the expressions can never all be true.
func contradiction(expressions []*cib.Element, now time.Time) error {
	var periods, comparisons []*cib.Element
	var common spec // the intersection of all date_specs
	for _, e := range expressions {
		switch {
		case checkExpression(e) != nil: // invalid, which Check reports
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
	if err := checkComparisons(comparisons); err != nil {
		return err
	}
	if err := checkPeriods(periods, now); err != nil {
		return err
	}
	return common.checkSomeDayMatches()
}

// checkComparisons returns an error if comparisons of node attributes exclude each other. "eq" and "not_defined" leave only one
// possibility for an attribute, so it evaluates the other comparisons of that attribute with this possibility.
func checkComparisons(all []*cib.Element) error {
	valueUnknown := func(e *cib.Element) bool { return e.Get("value-source") != "" && e.Get("value-source") != "literal" }
	all = slices.DeleteFunc(all, valueUnknown)
	byAttribute := map[string][]*cib.Element{}
	for _, e := range all {
		byAttribute[e.Get("attribute")] = append(byAttribute[e.Get("attribute")], e)
	}
	type possibility struct {
		attribute, value string
		defined          bool
	}
	tried := map[possibility]bool{}
	for _, e := range all {
		op := e.Get("operation")
		only := possibility{e.Get("attribute"), e.Get("value"), op == "eq"}
		if op != "eq" && op != "not_defined" || tried[only] {
			continue
		}
		tried[only] = true
		assumed := Facts{Attr: func(string) (string, bool) { return only.value, only.defined }}
		for _, other := range byAttribute[only.attribute] {
			if !Eval(other, assumed).Holds() {
				return fmt.Errorf(`its conditions on %s exclude each other; join alternatives with "or"`, only.attribute)
			}
		}
	}
	return nil
}

// checkPeriods returns an error if the periods have no moment in common: one has expired when the last one begins.
func checkPeriods(periods []*cib.Element, now time.Time) error {
	latestStart := time.Unix(0, 0).In(now.Location())
	for _, e := range periods {
		if a := Eval(e, Facts{Now: latestStart}); a.State == NotYet {
			latestStart = a.Next.In(now.Location()) // this period starts later than all before it
		}
	}
	expiredByThen := func(e *cib.Element) bool { return Eval(e, Facts{Now: latestStart}).State == Expired }
	if slices.ContainsFunc(periods, expiredByThen) {
		return errors.New("its period ends before it begins")
	}
	return nil
}

// validRanges has the lowest and highest value of each date_spec field; for example, months are 1 to 12.
var validRanges = [unitCount]span{
	years: {1, 9999}, weekyears: {1, 9999}, months: {1, 12}, weeks: {1, 53}, monthdays: {1, 31}, yeardays: {1, 366},
	weekdays: {1, 7}, hours: {0, 23}, minutes: {0, 59}, seconds: {0, 59},
}

func (s span) intersect(other span) span { return span{max(s.from, other.from), min(s.to, other.to)} }

func (s span) empty() bool { return s.to < s.from }

// narrow restricts s to the times that other also allows. It returns an error if no value of some field remains.
func (s *spec) narrow(other spec) error {
	for u := range unitCount {
		if !other.given[u] {
			continue
		}
		remaining := other.spans[u].intersect(validRanges[u])
		if remaining.empty() {
			return fmt.Errorf("%s must be from %d to %d", unitNames[u], validRanges[u].from, validRanges[u].to)
		}
		if s.given[u] {
			remaining = remaining.intersect(s.spans[u])
		}
		if remaining.empty() {
			return fmt.Errorf(`its conditions on %s exclude each other; join alternatives with "or"`, unitNames[u])
		}
		s.given[u] = true
		s.spans[u] = remaining
	}
	return nil
}

// calendarYears is the longest time until a date, such as February 29, falls on the same weekday again.
const calendarYears = 40

// checkSomeDayMatches returns an error if no day of the calendar matches the date fields, as with months=2 monthdays=30.
func (s spec) checkSomeDayMatches() error {
	clear(s.given[hours:]) // ignore hours, minutes and seconds; s is a copy

	// Search from the first year that can match. An ISO week-year may begin in December of the year before.
	firstYear := max(1970, s.spans[years].from, s.spans[weekyears].from-1)
	firstDay := time.Date(firstYear, time.January, 1, 0, 0, 0, 0, time.UTC)
	for day := firstDay; !day.IsZero() && day.Year() <= firstYear+calendarYears; day = s.step(day) {
		if s.matches(day) {
			return nil
		}
	}
	return errors.New("no day fits all of its date fields")
}
