package resources

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Values has the parameters of an operation, checked and with default values. String, Int, Bool and Duration return them by
// name. The name must be in the metadata.
type Values struct {
	of  *Metadata
	set map[string]string
}

// Resolve checks the configured parameters and adds default values. Its error has all problems. Parameters that the agent
// does not know are ignored, as in agents that are scripts.
func (m *Metadata) Resolve(params map[string]string) (Values, error) {
	v := Values{of: m, set: map[string]string{}}
	var errs []error
	for _, p := range m.Parameters {
		value, given := params[p.Name]
		if !given || value == "" {
			value = p.Default
			if p.Required && value == "" {
				errs = append(errs, ParamError{p.Name, fmt.Errorf("parameter %q of %s is required: set it", p.Name, m.Name)})
				continue
			}
		}
		if err := p.Check(value); err != nil {
			errs = append(errs, m.Wrong(p.Name, "%w", err))
		}
		v.set[p.Name] = value
	}
	return v, errors.Join(errs...)
}

// ParamError means that the value of a parameter is not valid on any node.
type ParamError struct {
	Name string
	error
}

// Unwrap returns the cause.
func (e ParamError) Unwrap() error { return e.error }

// Wrong returns a [ParamError] for an invalid value of the named parameter.
func (m *Metadata) Wrong(name, format string, args ...any) error {
	return ParamError{name, fmt.Errorf(`parameter "`+name+`" of `+m.Name+": "+format, args...)}
}

// WrongParams returns the names of the parameters in the [ParamError] values of an error, each once.
func WrongParams(err error) (names []string) {
	switch e := err.(type) {
	case nil:
		return nil
	case ParamError:
		return []string{e.Name}
	case interface{ Unwrap() []error }:
		for _, one := range e.Unwrap() {
			names = append(names, WrongParams(one)...)
		}
		slices.Sort(names)
		return slices.Compact(names)
	}
	return WrongParams(errors.Unwrap(err))
}

// Check returns an error if the value is not valid for the parameter's type. "" is always valid.
func (p *Parameter) Check(value string) error {
	if value == "" {
		return nil
	}
	switch p.Type {
	case ParamInteger:
		if _, err := strconv.Atoi(value); err != nil {
			return fmt.Errorf("%q is not a whole number", value)
		}
	case ParamBoolean:
		if _, err := ParseBool(value); err != nil {
			return err
		}
	case ParamTime, ParamSecond:
		if _, err := ParseTime(value); err != nil && !slices.Contains(p.Values, value) {
			return err
		}
	case ParamSelect:
		if len(p.Values) > 0 && !slices.Contains(p.Values, value) {
			return fmt.Errorf("%q is not valid: use one of %s", value, strings.Join(p.Values, ", "))
		}
	}
	return nil
}

// String returns a parameter's value. It panics if the metadata does not have that name.
func (v Values) String(name string) string {
	if v.of.Parameter(name) == nil {
		panic("agent " + v.of.Name + " asks for undeclared parameter " + name)
	}
	return v.set[name]
}

// Int returns a parameter's value as a whole number; 0 if it is empty.
func (v Values) Int(name string) int {
	n, _ := strconv.Atoi(v.String(name)) // checked by Resolve
	return n
}

// Bool returns a parameter's value as a truth value; false if it is empty.
func (v Values) Bool(name string) bool {
	b, _ := ParseBool(v.String(name)) // checked by Resolve
	return b
}

// Duration returns a parameter's value as a time; 0 if it is empty.
func (v Values) Duration(name string) time.Duration {
	d, _ := ParseTime(v.String(name)) // checked by Resolve
	return d
}

// ParseBool reads a truth value in upper or lower case, as agents (ocf_is_true) and Pacemaker (crm_str_to_boolean) do.
func ParseBool(s string) (bool, error) {
	switch strings.ToLower(s) {
	case "true", "on", "yes", "y", "1", "ja":
		return true, nil
	case "false", "off", "no", "n", "0":
		return false, nil
	}
	return false, fmt.Errorf("%q is not a boolean: use true or false", s)
}

func isTrue(s string) bool {
	b, err := ParseBool(s)
	return err == nil && b
}

// ParseTime reads a time as in the CIB: a number with a unit (us, ms, s, m, min, h), or without one for seconds.
func ParseTime(s string) (time.Duration, error) {
	digits := strings.TrimRight(s, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ ")
	unit := strings.ToLower(strings.TrimSpace(s[len(digits):]))
	scale, known := timeUnits[unit]
	n, err := strconv.ParseFloat(strings.TrimSpace(digits), 64)
	if err != nil || !known || n < 0 || n*float64(scale) > float64(1<<62) {
		return 0, fmt.Errorf("%q is not a duration; expected a value such as 30, 30s, 500ms or 2min", s)
	}
	return time.Duration(n * float64(scale)), nil
}

var timeUnits = map[string]time.Duration{
	"": time.Second, "s": time.Second, "sec": time.Second, "ms": time.Millisecond, "msec": time.Millisecond,
	"us": time.Microsecond, "usec": time.Microsecond, "m": time.Minute, "min": time.Minute, "h": time.Hour, "hr": time.Hour,
}
