package templatecmd

import (
	"context"
	"strings"

	"systole/crm/api/exit"
	"systole/crm/cli/shell"
	"systole/crm/setup/template/builtin"
	"systole/crm/setup/template/examples"
	"systole/crm/setup/template/form"
)

// This file implements crm template list and crm template show.

// siteTemplate is a site template and its variables.
type siteTemplate struct {
	Name      string         `json:"name"`
	Short     string         `json:"short"`
	Variables []siteVariable `json:"variables"`
}

// siteVariable is a template variable, whose value is specific to each site.
type siteVariable struct {
	Name string `json:"name"`
	// Default is the default value, in which {name} stands for the value of another variable.
	Default string `json:"default"`
	Meaning string `json:"meaning"`
	Kind    string `json:"kind"`
	// When is the condition under which the variable is used; empty if it is always used.
	When string `json:"when,omitempty"`
	// Example is true if the default is only an example. In a live cluster, the real value is detected or prompted for.
	Example bool `json:"example,omitempty"`
}

func describe(name, short string, variables []form.Variable) siteTemplate {
	t := siteTemplate{Name: name, Short: short}
	for _, v := range form.Settable(variables) {
		t.Variables = append(t.Variables, siteVariable{v.Name, v.Default, v.Meaning, v.Kind(), v.When.Text, v.DefaultIsExample()})
	}
	return t
}

func describeAll() (all []siteTemplate) {
	for _, t := range builtin.Templates {
		all = append(all, describe(string(t.Name), t.Short, t.Variables()))
	}
	for _, e := range examples.All {
		all = append(all, describe(e.Name, e.Short, e.Variables()))
	}
	return all
}

func templateList(context.Context, *shell.Call) ([]siteTemplate, error) { return describeAll(), nil }

func printTemplates(c *shell.Call, all []siteTemplate) error {
	for _, t := range all {
		c.IO.Printf("%-20s %s\n", t.Name, t.Short)
	}
	return nil
}

func templateShow(_ context.Context, c *shell.Call) (siteTemplate, error) {
	var names []string
	for _, t := range describeAll() {
		if t.Name == c.Args[0] {
			return t, nil
		}
		names = append(names, t.Name)
	}
	return siteTemplate{}, exit.Errorf(exit.NoSuch, "there is no template %q; the available templates are %s",
		c.Args[0], strings.Join(names, ", "))
}

func printTemplate(c *shell.Call, t siteTemplate) error {
	c.IO.Printf("%s.\n", t.Short)
	for _, v := range t.Variables {
		c.IO.Printf("\n%s=%s\n    %s (%s)\n", v.Name, v.Default, v.Meaning, v.Kind)
		if v.Example {
			c.IO.Println("    this value is only an example: the command detects the real value or prompts you for it")
		}
		if v.When != "" {
			c.IO.Printf("    only with %s\n", v.When)
		}
	}
	return nil
}
