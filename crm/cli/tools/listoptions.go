package tools

import (
	"cmp"
	"strings"

	"github.com/spf13/pflag"

	"systole/crm/api/exit"
	"systole/crm/config/cib"
	"systole/crm/config/options"
	"systole/resources"
)

// This file implements --list-options, from which pcs 0.12 and crmsh 5 learn the names and types of options.

// optionList is one table of options. In XML it has the form of an agent's metadata.
type optionList struct {
	name, title string
	parameters  []resources.Parameter
}

func defineAllFlag(fs *pflag.FlagSet) {
	fs.Bool("all", false, "accepted with --list-options, which always lists all options")
}

// listClusterOptions implements crm_attribute --list-options.
func listClusterOptions(p *program, fs *pflag.FlagSet) error {
	if p.Value != "cluster" {
		return exit.Errorf(exit.Usage, "there are no options of the type %q; use --list-options=cluster", p.Value)
	}
	for name := range strings.FieldsSeq(attributeSelectors) {
		if fs.Changed(name) {
			p.Ignore("--" + name + ", which does not apply to --list-options")
		}
	}
	list := optionList{name: "cluster-options", title: "Cluster options"}
	for _, name := range options.Properties() {
		property, _ := options.Property(name)
		property.Name = name // an option with two names is listed under each
		list.parameters = append(list.parameters, property)
	}
	list.print(p)
	return nil
}

// listResourceOptions implements crm_resource --list-options.
func listResourceOptions(p *program) error {
	switch p.Value {
	case "fencing":
		optionList{"fence-attributes", "Parameters of every fence device", options.DeviceParameters()}.print(p)
	case "primitive":
		optionList{"primitive-meta", "Meta attributes of resources", options.MetaAttributeTable()}.print(p)
	default:
		return exit.Errorf(exit.Usage, "there are no options of the type %q; use --list-options=fencing or --list-options=primitive", p.Value)
	}
	return nil
}

func (l optionList) print(p *program) {
	if p.XML != nil {
		p.XML.Add(l.element())
		return
	}
	p.Println(l.title)
	for _, option := range l.parameters {
		p.Printf("  * %s (%s, default %q): %s\n", option.Name, option.Type, option.Default, option.Short)
	}
}

func (l optionList) element() *cib.Element {
	parameters := cib.New("parameters")
	for _, option := range l.parameters {
		parameters = parameters.Append(optionElement(option))
	}
	return cib.New("resource-agent", "name", l.name, "version", options.Version).
		Append(cib.New("version").WithText("1.1"), inEnglish("longdesc", l.title), inEnglish("shortdesc", l.title), parameters)
}

func optionElement(option resources.Parameter) *cib.Element {
	content := cib.New("content", "type", string(option.Type), "default", option.Default)
	if option.Type == resources.ParamSelect {
		for _, value := range option.Values {
			content = content.Append(cib.New("option", "value", value))
		}
	}
	return cib.New("parameter", "name", option.Name, "advanced", "0", "generated", "0").
		Append(inEnglish("longdesc", cmp.Or(option.Long, option.Short)), inEnglish("shortdesc", option.Short), content)
}

func inEnglish(tag, text string) *cib.Element { return cib.New(tag, "lang", "en").WithText(text) }
