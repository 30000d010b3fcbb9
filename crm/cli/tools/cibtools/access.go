package cibtools

import (
	"cmp"
	"fmt"
	"strings"

	"systole/crm/admin/source"
	"systole/crm/api/exit"
	"systole/crm/cli/tools/cmdline"
	"systole/crm/config/cib"
	"systole/crm/service/acl"
	"systole/crm/view/display"
)

// accessMarks holds, for each permission, the marker line that scripts parse, and the colour that replaces it on a
// terminal.
var accessMarks = map[string]struct{ line, colour string }{
	"write": {"vvv---[ WRITABLE ]---vvv", "\x1b[32m"},
	"read":  {"vvv---[ READABLE ]---vvv", "\x1b[34m"},
	"deny":  {"vvv---[ ~DENIED~ ]---vvv", "\x1b[31m"},
}

// showAccess implements cibadmin --show-access: it prints the CIB or a section, marked with one user's permissions.
func (a *admin) showAccess(r *cmdline.Call) error {
	coloured := a.access == "color" || a.access == "auto" && r.Terminal
	name := cmp.Or(a.user, r.Getenv("CIB_user"))
	switch {
	case a.access != "auto" && a.access != "text" && a.access != "color":
		return exit.Errorf(exit.Usage, "--show-access must be text, color or auto, not %q", a.access)
	case name == "":
		return exit.Errorf(exit.Usage, "--show-access shows the permissions of one user: specify the user with --user")
	}
	src := source.Open(r.Getenv).As("root")
	c, err := src.Read(r.Ctx)
	if err != nil {
		return a.callError(src, "query", err)
	}
	rights, err := acl.Rights(c, source.Account(name))
	if err != nil {
		return err
	}
	top := c.Root()
	if a.scope != "" {
		if top = c.Section(a.scope); top == nil {
			return a.callError(src, "query", exit.Errorf(exit.NoSuch, "there is no section %s", a.scope))
		}
	}
	r.Printf("<!-- ACLs as evaluated for user %s -->\n", name)
	lastRight := ""
	printLine := func(right string, depth int, text string) {
		indent, mark := strings.Repeat("  ", depth), accessMarks[right]
		switch {
		case coloured:
			fmt.Fprintln(r.Out, indent+mark.colour+display.Lines(text)+"\x1b[0m")
			return
		case right != lastRight:
			r.Println(indent + mark.line)
		}
		lastRight = right
		r.Println(indent + text)
	}
	var printTree func(e *cib.Element, right string, depth int)
	printTree = func(e *cib.Element, right string, depth int) {
		right = cmp.Or(rights[e], right)
		if len(e.Children()) == 0 {
			printLine(right, depth, e.String())
			return
		}
		printLine(right, depth, strings.TrimSuffix(e.WithChildren().String(), "/>")+">")
		for _, child := range e.Children() {
			printTree(child, right, depth+1)
		}
		printLine(right, depth, "</"+e.Name()+">")
	}
	printTree(top, effectiveRight(top, c.Root(), "deny", rights), 0)
	return nil
}

// effectiveRight returns the permission on e: its own entry in rights, or else that of its nearest ancestor, or else outer. It
// returns "" if e is not in tree.
func effectiveRight(e, tree *cib.Element, outer string, rights map[*cib.Element]string) string {
	right := cmp.Or(rights[tree], outer)
	if tree == e {
		return right
	}
	for _, child := range tree.Children() {
		if found := effectiveRight(e, child, right, rights); found != "" {
			return found
		}
	}
	return ""
}
