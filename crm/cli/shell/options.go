package shell

import (
	"context"
	"maps"
	"slices"
	"strings"

	"systole/crm/api/exit"
	"systole/crm/config/cib"
)

// This file implements "crm options": preferences that last for one session.

// switches returns a pointer to each preference, by name.
func (s *settings) switches() map[string]*bool {
	return map[string]*bool{"force": &s.force, "sort-elements": &s.sorted, "wait": &s.wait}
}

// crmshOptions are preferences of crmsh that have no meaning here. Scripts set them, so that is no error.
var crmshOptions = strings.Fields("editor pager user skill-level check-frequency check-mode add-quotes manage-children ptest dotty dot debug " +
	"ignore-missing-metadata report-tool-options obscure-pattern output colorscheme")

// optionName normalizes crmsh's spelling of a preference: "core.sort_elements" becomes "sort-elements".
func optionName(word string) string {
	return strings.ReplaceAll(strings.TrimPrefix(word, "core."), "_", "-")
}

func setOption(ctx context.Context, c *Call) error {
	name := optionName(c.Args[0])
	setting := c.opts.switches()[name]
	switch {
	case setting == nil && (slices.Contains(crmshOptions, name) || strings.HasPrefix(name, "color.") || strings.HasPrefix(name, "path.")):
		c.Warn("%q is a crmsh preference and has no effect here", c.Args[0])
		return nil
	case setting == nil:
		return noOption(c.Args[0])
	case len(c.Args) == 1:
		*setting = true
		return nil
	}
	on, ok := cib.ParseBool(c.Args[1])
	if !ok {
		return exit.Errorf(exit.Usage, "expected yes or no after %q", name)
	}
	*setting = on
	return nil
}

func noOption(word string) error {
	return exit.Errorf(exit.Usage, "%q is not a preference; use force, sort-elements or wait", word)
}

// preferences are the session preferences that are set with crm options.
type preferences struct {
	Force  bool `json:"force"`
	Sorted bool `json:"sort_elements"`
	Wait   bool `json:"wait"`
}

func showOptions(ctx context.Context, c *Call) (preferences, error) {
	if len(c.Args) > 0 && c.Args[0] != "all" && c.opts.switches()[optionName(c.Args[0])] == nil {
		c.warnIgnored(c.Args[0])
		c.Args = nil
	}
	return preferences{c.opts.force, c.opts.sorted, c.opts.wait}, nil
}

func printOptions(c *Call, _ preferences) error {
	all := c.opts.switches()
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if len(c.Args) == 0 || c.Args[0] == "all" || optionName(c.Args[0]) == name {
			c.IO.Println(name, map[bool]string{true: "yes", false: "no"}[*all[name]])
		}
	}
	return nil
}
