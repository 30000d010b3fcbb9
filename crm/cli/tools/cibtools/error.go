package cibtools

import (
	"strconv"
	"strings"
	"syscall"

	"github.com/spf13/pflag"
	"golang.org/x/sys/unix"

	"systole/crm/api/exit"
	"systole/crm/cli/tools/cmdline"
	"systole/crm/config/cib"
)

// CrmError is the program crm_error, which prints the names and texts of exit statuses and errno values.
var CrmError = cmdline.Tool{
	Name:      "crm_error",
	About:     "explain an exit status or error code",
	Notes:     "\nExample:\n  crm_error --exit 105\n",
	OnCIB:     true,
	TakesArgs: true,
	Exclusive: []string{"exit rc"},
	ReadOnly:  true,
	Flags: func(fs *pflag.FlagSet) cmdline.Work {
		names := fs.BoolP("name", "n", false, "print the symbolic name too")
		list := fs.BoolP("list", "l", false, "list all known codes")
		statuses := fs.BoolP("exit", "X", false, "treat the numbers as exit statuses, not system errors")
		fs.BoolP("rc", "r", false, "treat the numbers as system error (errno) codes; this is the default")
		return func(r *cmdline.Call, args []string) error {
			explain := errno
			if *statuses {
				explain = exitStatus
			}
			if *list && len(args) > 0 {
				r.Ignore(cmdline.Unexpected(args[0]))
				args = nil
			}
			if len(args) == 0 {
				for n := range 256 {
					name, text := explain(n)
					if name != "" {
						printCode(r, n, name, text, *names, true)
					}
				}
				return nil
			}
			for _, arg := range args {
				n, err := strconv.Atoi(arg)
				if err != nil {
					n = -1 << 20 // not a number: use a code that is certain to be unknown
				}
				if n < 0 && !*statuses {
					n = -n
				}
				name, text := explain(n)
				printCode(r, n, name, text, *names, false)
			}
			return nil
		}
	},
}.Run

func printCode(r *cmdline.Call, n int, name, text string, names, listed bool) {
	switch {
	case r.XML != nil:
		e := cib.New("result-code", "code", strconv.Itoa(n))
		if names {
			e = e.With("name", name)
		}
		r.XML.Add(e.With("description", text))
	case listed && names:
		r.Printf("%5d: %-26s  %s\n", n, name, text)
	case listed:
		r.Printf("%5d: %s\n", n, text)
	case names:
		r.Printf("%s - %s\n", name, text)
	default:
		r.Println(text)
	}
}

// exitStatus returns the name and text of an exit status. An unknown status has no name; above 128 it means a signal.
func exitStatus(n int) (name, text string) {
	c := exit.Code(n)
	if c.Name() == exit.Code(-1).Name() { // c has the name that all unknown codes share
		if n > 128 && n < 256 {
			return "", "Interrupted by signal"
		}
		return "", c.String()
	}
	return c.Name(), c.String()
}

// errno returns the name and text of a system error.
func errno(n int) (name, text string) {
	if n == 0 {
		return "pcmk_rc_ok", "OK"
	}
	name = unix.ErrnoName(syscall.Errno(n))
	if name == "" {
		return "", "Unknown error " + strconv.Itoa(n)
	}
	text = syscall.Errno(n).Error()
	return name, strings.ToUpper(text[:1]) + text[1:]
}
