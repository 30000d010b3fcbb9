// Package form turns what people type, and what machines have saved, into the typed values of a template.
//
// A template lists its variables, each bound to a field of its own struct. [Choose] completes the answers for such a
// list, and [Fill] reads answers that are complete. Both set the fields in the order of the list, so a variable may
// depend on the fields before it.
//
// Values are held to characters that mean nothing to a shell, crm, nginx, PHP, MariaDB or DRBD, so that none can say
// more than itself. Only a health check or a command may have others, and is quoted. Secrets are never variables.
package form

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"systole/crm/clitext"
	"systole/crm/exit"
)

// Answers are values as text, by the name of their variable.
type Answers map[string]string

// Variable is something of which each site has its own. It needs a Name, a Value and a Default, and a Meaning unless it
// is Recorded.
type Variable struct {
	Name      string
	Meaning   string
	Tradeoffs []string // a line for each value, if a person must weigh them
	Value     Value

	// Default is what the example has. With Derive it is only shown, and {name} in it stands for another variable.
	Default string
	Derive  func() string

	// When is zero if the variable has a use in every site.
	When Condition
	// Infer takes the value from the answer to another variable, which may come later. It may return "".
	Infer func(Answers) string
	// Find looks for the value in a cluster. It returns "" rather than a guess, and only then may a person be asked.
	Find    func() string
	FoundBy string // where Find takes the value from, for people
	// Suggest returns a guess, or "". A person may take it, but a script must give the value. The machines are inspected
	// for it once the variables before it are known.
	Suggest func() string
	Asked   PromptMode
	// DependsOn names the variable from which it is found. When that is corrected, the saved value no longer counts.
	DependsOn string

	Update Update
	// AllowedWith names variables with which an update accepts this one, for that run only.
	AllowedWith []string

	// Internal says that it is saved with the answers, but that nobody can set it.
	Internal bool
	// Leading says that the machines can only be inspected once its value is known. Such variables come first.
	Leading bool
	// Provisional says that its saved value counts only once the site is loaded.
	Provisional bool
	// Implicit says that it is not saved while it has its default. Package template sets this.
	Implicit bool
}

// Condition says in which sites a variable has a use.
type Condition struct {
	Text  string // completes "only used with"
	Holds func() bool
}

// PromptMode says what happens to a variable that is neither given nor found.
type PromptMode int

// The ways to ask.
const (
	Offered  PromptMode = iota // a person is asked, and may take the default
	Never                      // it has its default
	Required                   // the default is only an example: a real cluster needs an answer
)

// Update says whether a running site can get another value.
type Update int

// What crm template --update does with a variable.
const (
	Fixed Update = iota
	Changeable
)

// Kind says what a value is, as a noun with its article.
func (v Variable) Kind() string { return v.Value.what }

// DefaultIsExample says that the default is only an example, which is never used in a running cluster.
func (v Variable) DefaultIsExample() bool { return v.Asked == Required }

func (v Variable) isUsed() bool { return v.When.Holds == nil || v.When.Holds() }

func (v Variable) defaultText() string {
	if v.Derive != nil {
		return v.Derive()
	}
	return v.Default
}

// Names returns those of the variables that fit.
func Names(variables []Variable, fits func(Variable) bool) (names []string) {
	for _, v := range variables {
		if fits(v) {
			names = append(names, v.Name)
		}
	}
	return names
}

// Settable returns the variables that a person can set.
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
			if near := clitext.Nearest(name, names); near != "" {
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

// Read reads the text that [Fill] has returned.
func Read(saved string) Answers {
	answers := Answers{}
	for line := range strings.Lines(saved) {
		if name, value, ok := strings.Cut(strings.TrimSpace(line), "="); ok {
			answers[name] = value
		}
	}
	return answers
}
