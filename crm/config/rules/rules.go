// Package rules evaluates the rules of a CIB: whether one is in effect for a
// node, a resource or an operation at an instant, and when that answer can
// change by the passing of time alone (Pacemaker Explained, "Rules").
//
// It is pure: "now" and all facts are given. A broken rule (an unknown
// operation, a date that cannot be read) is not in effect; [Check] says what is
// wrong with it. Instants count in whole seconds, in the location of "now".
package rules

import (
	"fmt"
	"time"

	"systole/crm/config/cib"
)

// Facts are what a rule may ask about. A nil function answers "undefined".
type Facts struct {
	Now time.Time // rules count in its location
	// Attr is a node attribute (including #uname, #id, #kind, #ra-version…) by name.
	Attr func(name string) (string, bool)
	// Param and Meta are parameters and meta-attributes of the resource, for value-source.
	Param func(name string) (string, bool)
	Meta  func(name string) (string, bool)
	// Agent is the resource's agent, for rsc_expression; nil where rules are not about a resource.
	Agent *Agent
	// Op is the operation, for op_expression; nil where rules are not about one.
	Op *Op
	// Submatches are the groups of a rsc-pattern match, for %0 to %9 in attribute names.
	Submatches []string
	// Sets finds the rule that an id-ref names. Without it such a rule is undetermined.
	Sets *Sets

	referred map[*cib.Element]Answer // the rules that id-refs have led to
}

// Agent is what rsc_expression compares.
type Agent struct{ Class, Provider, Type string }

// Op is what op_expression compares.
type Op struct {
	Name     string
	Interval time.Duration
}

// State is the outcome of a rule or one expression.
type State int

// The outcomes. All but InEffect mean that the rule does not apply.
const (
	Unsatisfied  State = iota
	InEffect           // the rule applies
	NotYet             // the rule's period has not begun
	Expired            // the rule's period has ended
	Undetermined       // it cannot be evaluated: see [Check]
)

// String names the state in words.
func (s State) String() string {
	switch s {
	case Unsatisfied:
		return "not satisfied"
	case InEffect:
		return "in effect"
	case NotYet:
		return "not yet in effect"
	case Expired:
		return "expired"
	case Undetermined:
		return "undetermined"
	}
	return fmt.Sprintf("State(%d)", int(s))
}

// Answer is the outcome and how long it holds.
type Answer struct {
	State State
	// Next is the next instant at which the passing of time alone can change State; zero if there is none. It may be earlier than
	// the real change, but never later.
	Next time.Time
}

// Holds reports whether the rule applies.
func (a Answer) Holds() bool { return a.State == InEffect }

// Eval evaluates a rule, or a single expression. Rules inside count as
// expressions of the outer one. The expressions are joined by boolean-op ("and"
// without one); a rule without any applies when it joins by "and".
func Eval(rule *cib.Element, f Facts) Answer {
	f.Now = f.Now.Truncate(time.Second)
	a, _ := eval(rule, f)
	return a
}

// EvalAll evaluates the rules of an element that may have several, such as an attribute set or a <lifetime>. The element applies
// if any of its rules does, or if it has no rules.
func EvalAll(parent *cib.Element, f Facts) Answer {
	total, seenRule := Answer{State: InEffect}, false
	for rule := range parent.Each("rule") {
		a := Eval(rule, f)
		if !seenRule || a.Holds() && !total.Holds() {
			total.State = a.State
		}
		seenRule = true
		total.Next = earlier(total.Next, a.Next)
	}
	return total
}

// Check lists what is wrong with a rule, in document order; nil when nothing is.
func Check(rule *cib.Element) []error {
	var problems []error
	for _, e := range rule.Children() {
		if e.Name() == "rule" {
			problems = append(problems, Check(e)...)
			continue
		}
		if !isExpression(e) {
			continue
		}
		if err := checkExpression(e); err != nil {
			problems = append(problems, fmt.Errorf("%s %q: %w", e.Name(), e.ID(), err))
		}
	}
	if op := rule.Get("boolean-op"); rule.Name() == "rule" && op != "" && op != "and" && op != "or" {
		problems = append(problems, fmt.Errorf("rule %q: boolean-op %q must be \"and\" or \"or\"", rule.ID(), op))
	}
	return problems
}

func isExpression(e *cib.Element) bool {
	switch e.Name() {
	case "expression", "date_expression", "rsc_expression", "op_expression":
		return true
	}
	return false
}

// eval evaluates one rule or expression. The error says why the state is Undetermined.
func eval(e *cib.Element, f Facts) (Answer, error) {
	switch e.Name() {
	case "expression":
		return answerOf(evalAttribute(e, f))
	case "date_expression":
		return evalDate(e, f.Now)
	case "rsc_expression":
		return answerOf(evalAgent(e, f.Agent), nil)
	case "op_expression":
		return answerOf(evalOp(e, f.Op))
	}
	if e.Get("id-ref") != "" {
		return evalReference(e, f), nil
	}
	return evalRule(e, f), nil
}

// evalReference evaluates the rule that an id-ref names, and caches the result. A missing rule or a cycle is Undetermined.
func evalReference(e *cib.Element, f Facts) Answer {
	if f.Sets != nil {
		e = f.Sets.Resolve(e)
	}
	if f.referred == nil {
		f.referred = map[*cib.Element]Answer{}
	}
	if _, met := f.referred[e]; !met {
		f.referred[e] = Answer{State: Undetermined} // what a cycle of references finds here
		f.referred[e], _ = eval(e, f)
	}
	return f.referred[e]
}

func answerOf(holds bool, err error) (Answer, error) {
	switch {
	case err != nil:
		return Answer{State: Undetermined}, err
	case holds:
		return Answer{State: InEffect}, nil
	}
	return Answer{State: Unsatisfied}, nil
}

// evalRule joins the results of a rule's expressions. A rule that does not apply gets the state of its first false expression.
func evalRule(rule *cib.Element, f Facts) Answer {
	isOr := rule.Get("boolean-op") == "or"
	total, first := Answer{State: InEffect}, true
	if isOr {
		total.State = Unsatisfied
	}
	for _, e := range rule.Children() {
		if !isExpression(e) && e.Name() != "rule" {
			continue
		}
		if e.Name() == "rule" && f.referred == nil {
			f.referred = map[*cib.Element]Answer{} // here, so that all references in this rule share it
		}
		a, _ := eval(e, f)
		total.Next = earlier(total.Next, a.Next)
		firstFalseOfAnd := !isOr && !a.Holds() && total.Holds()
		switch {
		case isOr && a.Holds():
			total.State = InEffect
		case isOr && first, firstFalseOfAnd:
			total.State = a.State
		}
		first = false
	}
	return total
}

// earlier returns the earlier of two instants, where zero is never.
func earlier(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}
