// Package form turns what users type, and what machines have saved, into the typed values of a template.
//
// A template lists its variables, each bound to a field of its own struct. [Choose] completes the answers for such a
// list, and [Fill] reads answers that are complete. Both set the fields in the order of the list, so a variable may
// depend on the fields before it.
//
// Values may contain only characters that are not special to a shell, crm, nginx, PHP, MariaDB or DRBD, which prevents
// injection. Only a health check or a command may have others, and is quoted. Secrets are never variables.
package form

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"systole/crm/api/exit"
	"systole/resources/plaintext"
)

// Answers are values as text, by the name of their variable.
type Answers map[string]string

// Add sets a value, unless the variable has one.
func (a Answers) Add(name, value string) {
	if a[name] == "" {
		a[name] = value
	}
}

// Variable is one NAME=VALUE setting of a template. It needs Name, Value, Default and, unless it is Internal, Meaning.
type Variable struct {
	Name      string
	Meaning   string
	Tradeoffs []string // shown at the prompt: one line for each possible value
	Value     Value

	// Default is the default value. If Derive is set, that computes the default, and Default only describes it in help.
	Default string
	Derive  func() string

	// When limits the variable to some sites. It is zero if the variable always applies.
	When Condition
	// Infer derives the value from another answer, even a later one: check=pgsql implies port=5432. It may return "".
	Infer func(Answers) string
	// Find detects the value in the cluster. It returns "" rather than a guess, and only then may the user be prompted.
	Find    func() string
	FoundBy string // the origin to show for a detected value
	// Suggest returns a guess, or "". A prompt offers it as the default, but a script must give the value. The machines
	// are inspected for it once the variables before it are known.
	Suggest func() string
	Asked   PromptMode
	// Recommended is what a prompt offers in place of the default. It may be empty.
	Recommended string
	// Complete turns the chosen text into the value, with what is found in the cluster. It may be nil.
	Complete func(chosen, saved string) string
	// DependsOn names the variable from which this one is detected. If that changes, the saved value is ignored.
	DependsOn string

	Update Update
	// DescribesMachines is true if the value is detected again when all machines of a site are new.
	DescribesMachines bool

	// Internal is true if the variable is saved with the answers, but users cannot set it.
	Internal bool
	// BeforeInspection is true if the value is needed to inspect the machines, as the names of units are. Such variables come first.
	BeforeInspection bool
	// Provisional is true if the saved value is ignored until the site's configuration is in the CIB.
	Provisional bool
	// Implicit is true if the variable is not saved while it has its default. Package template sets this.
	Implicit bool
}

// Condition says to which sites a variable applies.
type Condition struct {
	Text  string // completes "only used with"
	Holds func() bool
}

// PromptMode says what happens to a variable that is neither given nor detected.
type PromptMode int

const (
	Offered  PromptMode = iota // prompt, and offer the default
	Never                      // use the default without a prompt
	Required                   // the default is only an example: a real cluster needs an answer
)

// Update says whether a running site can get another value.
type Update int

const (
	Fixed      Update = iota
	Changeable        // at any time
	// ForNewMachine has a half for each machine of a pair, which changes only when that machine is replaced.
	ForNewMachine
	// ForOneRun says how to make a change, and leaves the stored value as it is.
	ForOneRun
)

// Kind describes the type of the value, such as "an IP address".
func (v Variable) Kind() string { return v.Value.what }

// DefaultIsExample reports whether the default is only an example, which is never used in a running cluster.
func (v Variable) DefaultIsExample() bool { return v.Asked == Required }

func (v Variable) isUsed() bool { return v.When.Holds == nil || v.When.Holds() }

func (v Variable) defaultText() string {
	if v.Derive != nil {
		return v.Derive()
	}
	return v.Default
}

func Names(variables []Variable, fits func(Variable) bool) (names []string) {
	for _, v := range variables {
		if fits(v) {
			names = append(names, v.Name)
		}
	}
	return names
}

func Settable(variables []Variable) []Variable {
	return slices.DeleteFunc(slices.Clone(variables), func(v Variable) bool { return v.Internal })
}

// Parse reads a command's assignments, each NAME=VALUE, for the variables of a template.
func Parse(template string, variables []Variable, assignments []string) (Answers, error) {
	answers := Answers{}
	names := Names(variables, func(v Variable) bool { return !v.Internal })
	var errs []error
	for _, a := range assignments {
		name, value, ok := strings.Cut(a, "=")
		_, twice := answers[name]
		switch {
		case !ok:
			errs = append(errs, fmt.Errorf("%q has no value: expected NAME=VALUE", a))
		case !slices.Contains(names, name):
			hint := "its variables are " + strings.Join(names, ", ")
			if near := plaintext.Nearest(name, names); near != "" {
				hint = "did you mean " + near + "?"
			}
			errs = append(errs, fmt.Errorf("%s has no variable %q; %s", template, name, hint))
		case twice:
			errs = append(errs, fmt.Errorf("%s is given twice", name))
		default:
			answers[name] = value
		}
	}
	if errs != nil {
		return nil, exit.With(exit.Usage, errors.Join(errs...))
	}
	return answers, nil
}

// Read parses the NAME=VALUE lines that [Fill] has returned.
func Read(saved string) Answers {
	answers := Answers{}
	for line := range strings.Lines(saved) {
		if name, value, ok := strings.Cut(strings.TrimSpace(line), "="); ok {
			answers[name] = value
		}
	}
	return answers
}
