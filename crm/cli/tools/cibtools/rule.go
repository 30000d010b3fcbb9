package cibtools

import (
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/pflag"

	"systole/crm/admin/source"
	"systole/crm/api/exit"
	"systole/crm/cli/tools/cmdline"
	"systole/crm/config/cib"
	"systole/crm/config/isotime"
	"systole/crm/config/rules"
)

// CrmRule is the program crm_rule, which checks whether a date-based rule is in effect at a given time.
var CrmRule = cmdline.Tool{
	Name:     "crm_rule",
	About:    "check whether a rule is in effect",
	Notes:    "\nExample:\n  crm_rule --check --rule nightly --date '2024-01-31 23:00:00'\n",
	OnCIB:    true,
	ReadOnly: true,
	Flags: func(fs *pflag.FlagSet) cmdline.Work {
		var d document
		check := fs.BoolP("check", "c", false, "check whether the rules are in effect")
		fs.StringVarP(&d.text, "xml-text", "X", "", "the CIB as XML, or - for standard input")
		date := fs.StringP("date", "d", "", "time at which to evaluate the rules (default: now)")
		ids := fs.StringArrayP("rule", "r", nil, "id of a rule; may be given more than once")
		return func(r *cmdline.Call, _ []string) error {
			switch {
			case !*check:
				return exit.Errorf(exit.Usage, "specify a command: --check")
			case len(*ids) == 0:
				return exit.Errorf(exit.Usage, "specify the rule with --rule")
			}
			now := time.Now()
			if fs.Changed("date") {
				at, err := isotime.Parse(*date, now)
				if err != nil {
					return exit.Errorf(exit.DataErr, "%q is not a valid date: %w", *date, err)
				}
				now = at
			}
			d.hasText, d.pipe = fs.Changed("xml-text") && d.text != "-", d.text == "-"
			root, err := ruleSource(r, d)
			if err != nil {
				return err
			}
			return checkRules(r, root, *ids, now)
		}
	},
}.Run

func ruleSource(r *cmdline.Call, d document) (*cib.Element, error) {
	if !d.given() {
		c, err := source.Open(r.Getenv).Read(r.Ctx)
		if err != nil {
			return nil, err
		}
		return c.Root(), nil
	}
	root, err := d.parse(r)
	if err != nil {
		return nil, exit.Errorf(exit.DataErr, "cannot read the given CIB: %w", err)
	}
	return root, nil
}

// checkRules prints the result for each rule. The exit status is that of the last rule.
func checkRules(r *cmdline.Call, root *cib.Element, ids []string, now time.Time) error {
	var last exit.Code
	var failures []error
	for _, id := range ids {
		text, code, err := checkRule(root, id, now)
		last = code
		if err != nil {
			failures = append(failures, fmt.Errorf("cannot check rule %s: %w", id, err))
		}
		if r.XML != nil {
			r.XML.Add(cib.New("rule-check", "rule-id", id, "rc", strconv.Itoa(int(code))))
		} else if err == nil {
			r.Println(text)
		}
	}
	if len(failures) > 0 {
		return cmdline.PlainError(last, "%s", errors.Join(failures...))
	}
	return cmdline.ExitSilently(last)
}

// checkRule evaluates the single date expression of a rule. Other expressions would need a node or a resource, and a
// date_spec without years never begins or expires, so both are unsupported.
func checkRule(root *cib.Element, id string, now time.Time) (text string, code exit.Code, err error) {
	var rule *cib.Element
	for e := range cib.All(root.Child("configuration")) {
		if e.Name() == "rule" && e.ID() == id {
			rule = e
			break
		}
	}
	if rule == nil {
		return "", exit.NoSuch, errors.New("there is no such rule")
	}
	var dates []*cib.Element
	for e := range cib.All(rule) {
		if e.Name() == "date_expression" {
			dates = append(dates, e)
		}
	}
	switch {
	case len(dates) == 0:
		return "", exit.Unimplemented, errors.New("it has no date_expression; other kinds of expression depend on a node and cannot be checked here")
	case len(dates) > 1:
		return "", exit.Unimplemented, errors.New("it has more than one date_expression")
	}
	state := rules.Eval(dates[0], rules.Facts{Now: now}).State
	if spec := dates[0].Child("date_spec"); spec != nil && dates[0].Get("operation") == "date_spec" {
		if spec.Get("years") == "" || spec.Get("moon") != "" {
			return "", exit.Unimplemented, errors.New("a date_spec can be checked only if it has years= and no moon=")
		}
		return specState(id, dates[0], spec, state, now)
	}
	return describeState(id, state, "is still in effect")
}

// specState returns the result for a date_spec, a recurring time such as "hours=9-17 years=2024". If it does not match now, it
// has expired, lies in a future year, or is between two matches.
func specState(id string, date, spec *cib.Element, state rules.State, now time.Time) (string, exit.Code, error) {
	if state != rules.Unsatisfied {
		return describeState(id, state, "satisfies conditions")
	}
	// Without a future change, it will never match again.
	if rules.Eval(date, rules.Facts{Now: now}).Next.IsZero() {
		return describeState(id, rules.Expired, "")
	}
	years := cib.New("date_expression", "operation", "date_spec").Append(cib.New("date_spec", "years", spec.Get("years")))
	if rules.Eval(years, rules.Facts{Now: now}).Holds() {
		return fmt.Sprintf("Rule %s does not satisfy conditions", id), exit.Unsatisfied, nil
	}
	return describeState(id, rules.NotYet, "")
}

func describeState(id string, state rules.State, inEffectText string) (string, exit.Code, error) {
	switch state {
	case rules.InEffect:
		return fmt.Sprintf("Rule %s %s", id, inEffectText), exit.OK, nil
	case rules.Expired:
		return fmt.Sprintf("Rule %s is expired", id), exit.Expired, nil
	case rules.NotYet:
		return fmt.Sprintf("Rule %s has not yet taken effect", id), exit.NotYetInEffect, nil
	}
	return "", exit.Indeterminate, errors.New("it cannot be evaluated")
}
