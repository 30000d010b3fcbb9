package form

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"systole/crm/api/exit"
)

// Fill sets each variable's field from its answer or its default, and returns the text to save. It reports all errors.
func Fill(variables []Variable, answers Answers) (saved string, err error) {
	f := newState()
	var errs []error
	for _, v := range variables {
		text, given := answers[v.Name]
		if !v.isUsed() {
			if given && errs == nil {
				const unused = "%s does not apply to this site: it is only used with %s"
				errs = append(errs, fmt.Errorf(unused, v.Name, v.When.Text))
			}
			continue
		}
		if !given {
			text = v.defaultText()
		}
		err := f.set(v, text)
		// A default that is derived from an invalid value would only cause a second, misleading error.
		isFollowOnError := !given && v.Derive != nil && errs != nil
		if err != nil && !isFollowOnError {
			errs = append(errs, err)
		}
		if !v.Implicit || f.texts[v.Name] != v.defaultText() {
			saved += v.Name + "=" + f.texts[v.Name] + "\n"
		}
	}
	return saved, exit.With(exit.DataErr, errors.Join(errs...))
}

// Explicit returns the canonical text of each variable that applies, with its default if it has no answer. An invalid
// answer is returned as it is.
func Explicit(variables []Variable, answers Answers) Answers {
	f := newState()
	for _, v := range variables {
		if !v.isUsed() {
			continue
		}
		if text := cmp.Or(answers[v.Name], v.defaultText()); f.set(v, text) != nil {
			f.texts[v.Name] = text
		}
	}
	return f.texts
}

// Prompter asks the user for a variable. An empty reply selects def. wrong is the error in the previous reply.
type Prompter func(v Variable, def string, wrong error) (string, error)

// Sources are where [Choose] finds a missing answer, in this order.
type Sources struct {
	Saved   Answers
	SavedIn string // the origin to show for a saved value
	// Cluster is true if a cluster is running. Values are then detected, and example defaults are not used.
	Cluster bool
	// Unchecked says which machine could not be inspected, and why. A detection may have failed for that reason.
	Unchecked string
	Prompt    Prompter // nil in a non-interactive run
}

type Choice struct {
	Name, Value, Origin string
}

// The origins of a value that was entered at a prompt, and of one that was given.
const (
	FromUser        = "your answer"
	FromCommandLine = "command line"
)

// Choose adds the missing answers, sets the fields, and returns the values of all settable variables with their
// origins. It repeats a prompt until the reply is valid.
func Choose(variables []Variable, answers Answers, from Sources) (choices []Choice, err error) {
	f := newState()
	for _, v := range variables {
		if !v.isUsed() {
			continue
		}
		choice, known := f.lookUp(v, answers, from)
		def := v.defaultText()
		if from.Cluster && v.DefaultIsExample() {
			def = ""
		}
		guess := ""
		if from.Cluster && v.Suggest != nil {
			guess = v.Suggest()
		}
		keptDefault := len(from.Saved) > 0 && v.Implicit // an earlier run chose the default, which is not saved
		detectionIncomplete := v.Find != nil && from.Unchecked != ""
		switch {
		case known:
		case from.Prompt != nil && v.Asked != Never && !keptDefault:
			choice.Origin = FromUser
			if choice.Value, err = f.ask(v, cmp.Or(guess, v.Recommended, def), from.Prompt); err != nil {
				return nil, err
			}
		case guess != "":
			const missing = "%s is missing: %s; specify %[1]s=%[3]s (as found on this machine), and add any others"
			return nil, exit.Errorf(exit.Usage, missing, v.Name, v.Meaning, guess)
		case def == "" && detectionIncomplete:
			const undetected = "%s was not detected, and %s; try again when that machine answers, or specify %[1]s=VALUE (%[3]s)"
			return nil, exit.Errorf(exit.Usage, undetected, v.Name, from.Unchecked, v.Kind())
		case def == "":
			const missing = "%s is missing: %s; specify %[1]s=VALUE (%[3]s)"
			return nil, exit.Errorf(exit.Usage, missing, v.Name, v.Meaning, v.Kind())
		default:
			choice.Value, choice.Origin = def, "default"
		}
		if from.Cluster && v.Complete != nil {
			choice.Value = v.Complete(choice.Value, from.Saved[v.Name])
		}
		answers[v.Name] = choice.Value
		if (choice.Origin != FromUser || v.Complete != nil) && f.set(v, choice.Value) != nil {
			_, err := Fill(variables, answers) // Fill reports all invalid values, not only this one
			return nil, err
		}
		if !v.Internal {
			choices = append(choices, choice)
		}
	}
	return choices, nil
}

// state holds the variables that have been set so far.
type state struct {
	texts Answers           // in canonical form
	taken map[string]string // by address or node: the variable that has it
}

func newState() state { return state{texts: Answers{}, taken: map[string]string{}} }

// lookUp finds a value without prompting: on the command line, in the saved answers, by Infer, or by Find.
func (f state) lookUp(v Variable, answers Answers, from Sources) (c Choice, known bool) {
	if text, given := answers[v.Name]; given {
		return Choice{v.Name, text, FromCommandLine}, true
	}
	sameDependency := from.Saved[v.DependsOn] == f.texts[v.DependsOn]
	if text, saved := from.Saved[v.Name]; saved && sameDependency {
		return Choice{v.Name, text, from.SavedIn}, true
	}
	if v.Infer != nil {
		if text := v.Infer(answers); text != "" {
			return Choice{v.Name, text, "follows from the other values"}, true
		}
	}
	c = Choice{Name: v.Name, Origin: cmp.Or(v.FoundBy, "detected")}
	if from.Cluster && v.Find != nil {
		c.Value = v.Find()
	}
	return c, c.Value != ""
}

// ask prompts until the reply is valid, and sets the variable to it.
func (f state) ask(v Variable, def string, prompt Prompter) (string, error) {
	var wrong error // the error in the previous reply
	for {
		text, err := prompt(v, def, wrong)
		if err != nil {
			return "", err
		}
		text = cmp.Or(text, def)
		if text == "" {
			wrong = fmt.Errorf("%s has no default", v.Name)
			continue
		}
		wrong = f.set(v, text)
		if wrong == nil {
			return text, nil
		}
	}
}

// set parses a value and stores it, unless it uses a node or address twice. An error changes nothing.
func (f state) set(v Variable, text string) error {
	value, err := v.Value.parse(strings.TrimSpace(text))
	if err != nil {
		return fmt.Errorf("%s: %w", v.Name, err)
	}
	var errs []error
	seen := map[string]bool{}
	for _, c := range value.claims {
		if by := f.taken[c]; by != "" {
			const taken = "%s: %s is already used by the variable %s; each machine and address can be used only once"
			errs = append(errs, fmt.Errorf(taken, v.Name, c, by))
		} else if seen[c] {
			errs = append(errs, fmt.Errorf("%s: %s is listed twice", v.Name, c))
		}
		seen[c] = true
	}
	if errs != nil {
		return errors.Join(errs...)
	}
	for c := range seen {
		f.taken[c] = v.Name
	}
	f.texts[v.Name] = value.text
	value.store()
	return nil
}
