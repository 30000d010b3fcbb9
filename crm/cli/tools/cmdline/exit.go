package cmdline

import (
	"errors"
	"fmt"
	"strings"

	"systole/crm/api/exit"
	"systole/crm/view/display"
)

// silentError is an error that prints no message.
type silentError struct{}

func (silentError) Error() string { return "" }

// ExitSilently returns an error that only sets the exit status, or nil for status 0.
func ExitSilently(code exit.Code) error {
	if code == exit.OK {
		return nil
	}
	return exit.With(code, silentError{})
}

// plainError is an error printed without the tool's name in front.
type plainError string

func (p plainError) Error() string { return string(p) }

// PlainError returns an error that is printed without the tool's name in front.
func PlainError(code exit.Code, format string, args ...any) error {
	return exit.With(code, plainError(fmt.Sprintf(format, args...)))
}

// End prints the error, or the XML report, and returns the exit status.
func (c *Call) End(err error) int {
	code := exit.Of(err)
	_, silent := errors.AsType[silentError](err)
	silent = silent || err == nil
	if c.XML != nil {
		o := display.Outcome{Code: int(code), Message: code.String()}
		if !silent {
			o.Errors = strings.Split(err.Error(), "\n")
		}
		fmt.Fprintln(c.XML.out, display.Result(c.XML.Request, o, c.XML.Content...))
		return int(code)
	}
	if _, bare := errors.AsType[plainError](err); bare {
		fmt.Fprintln(c.Err, display.Lines(err.Error()))
	} else if !silent {
		fmt.Fprintf(c.Err, "%s: %s\n", c.Tool, display.Lines(err.Error()))
	}
	return int(code)
}
