package tools

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/pflag"
	"systole/crm/admin/change"
	"systole/crm/admin/source"
	"systole/crm/api"
	"systole/crm/api/exit"
	"systole/crm/cli/tools/cmdline"
	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/config/options"
	"systole/crm/config/score"
	"systole/crm/consensus/command"
)

// attribute is a parsed call of crm_attribute.
type attribute struct {
	name, id, set, pattern string // --name, --id, --set-name and --pattern
	value, fallback        string // --update and --default
	isUpdate, hasFallback  bool   // whether --update and --default were given
	isDelete               bool   // --delete
	section, node          string // --type, such as crm_config, nodes (permanent) or status (transient), and --node
	utilization, quiet     bool
	promotion              string // the resource whose promotion score is meant
	isPromotion            bool
}

// CrmAttribute is the program crm_attribute, which reads and writes cluster options and node attributes.
var CrmAttribute = crmAttribute.Run

// attributeSelectors are the options that select an attribute.
const attributeSelectors = "name id set-name pattern promotion lifetime node type utilization"

var crmAttribute = cmdline.Tool{
	Name:          "crm_attribute",
	About:         "query and change cluster options and node attributes",
	Notes:         "\nExample: record which site a node is in\n  crm_attribute --node a --name site --update north\n",
	OptionalValue: []string{"-p", "--promotion"},
	Commands: []cmdline.Command{
		{Name: "query", Short: "G", Help: "print the value", ReadOnly: true},
		{Name: "update", Short: "v", Help: "set the `value`"},
		{Name: "delete", Short: "D", Help: "delete the attribute or option"},
		{Name: "list-options", Help: "list the options of this `type`: cluster", Takes: "all", ReadOnly: true},
	},
	Default:       "query",
	GlobalOptions: attributeSelectors + " default quiet inhibit-policy-engine",
	Exclusive:     []string{"pattern promotion name", "pattern id"},
	Narrowing:     "node",
	Flags: func(fs *pflag.FlagSet) cmdline.Work {
		var a attribute
		fs.StringVarP(&a.name, "name", "n", "", "name of the attribute or option")
		fs.StringVarP(&a.id, "id", "i", "", "id of the nvpair")
		fs.StringVarP(&a.set, "set-name", "s", "", "id of the attribute set")
		fs.StringVarP(&a.pattern, "pattern", "P", "", "act on all attributes whose names match this pattern; changes require -l reboot")
		fs.StringVarP(&a.promotion, "promotion", "p", "", "act on the promotion score of a resource (default: the resource of the calling agent)")
		fs.StringVarP(&a.fallback, "default", "d", "", "value to print if the attribute is not set")
		a.lifetime(fs)
		fs.StringVarP(&a.node, "node", "N", "", "act on an attribute of this node")
		fs.StringVarP(&a.section, "type", "t", "", "crm_config, nodes, status, rsc_defaults, op_defaults or tickets")
		fs.BoolVarP(&a.utilization, "utilization", "z", false, "act on a utilization attribute of the node")
		fs.BoolVarP(&a.quiet, "quiet", "q", false, "print only the value")
		defineAllFlag(fs)
		cmdline.Alias(fs, "quiet-old", "Q", "quiet")
		cmdline.Alias(fs, "node-old", "U", "node")
		fs.BoolP("inhibit-policy-engine", "!", false, "ignored; the cluster reacts to every change")
		cmdline.Hide(fs, "inhibit-policy-engine")
		fs.Lookup("promotion").NoOptDefVal = " "
		fs.SetNormalizeFunc(longAliases(map[string]string{
			"attr-name": "name", "attr-value": "update", "attr-id": "id", "get-value": "query", "delete-attr": "delete", "node-uname": "node", "uname": "node",
		}))
		return onCluster(func(p *program, _ []string) error {
			if p.Command == "list-options" {
				return listClusterOptions(p, fs)
			}
			a.command(p)
			a.hasFallback, a.isPromotion = fs.Changed("default"), fs.Changed("promotion")
			return a.run(p)
		})
	},
}

// command notes which of --query, --update and --delete was chosen.
func (a *attribute) command(p *program) {
	a.isUpdate, a.isDelete = p.Command == "update", p.Command == "delete"
	if a.isUpdate {
		a.value = p.Value
	}
}

// lifetime defines -l, which sets the same field as -t. The last one on the command line wins.
func (a *attribute) lifetime(fs *pflag.FlagSet) {
	fs.FuncP("lifetime", "l", "how long the value lasts: `reboot` (until the node restarts, like -t status) or forever (like -t nodes)", func(v string) error {
		a.section = cmp.Or(map[string]string{"reboot": "status", "forever": "nodes"}[v], v)
		return nil
	})
}

// longAliases returns a pflag normalizer that maps old long options to their current names.
func longAliases(names map[string]string) func(*pflag.FlagSet, string) pflag.NormalizedName {
	return func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
		if n, ok := names[name]; ok {
			name = n
		}
		return pflag.NormalizedName(name)
	}
}

func (a *attribute) run(p *program) error {
	if a.isPromotion {
		rsc := cmp.Or(strings.TrimSpace(a.promotion), p.Getenv("OCF_RESOURCE_INSTANCE"))
		if rsc == "" {
			return exit.Errorf(exit.Usage, "specify the resource after -p; only a resource agent may omit the resource name")
		}
		a.name = "master-" + rsc
		a.section = cmp.Or(a.section, "status")
	}
	if err := a.resolveSection(p); err != nil {
		return err
	}
	switch {
	case a.isDelete:
		return a.delete(p)
	case a.isUpdate:
		return a.update(p)
	}
	return a.query(p)
}

// resolveSection fills in the default section and node, and rejects options that contradict the section.
func (a *attribute) resolveSection(p *program) error {
	if a.section == "" {
		a.section = "crm_config"
		if a.node != "" || a.utilization {
			a.section = "nodes"
		}
	}
	switch a.section {
	case "nodes", "status":
		n, err := p.node(a.node)
		if err != nil {
			return err
		}
		a.node = n
	case "crm_config", "rsc_defaults", "op_defaults", "tickets":
	default:
		return exit.Errorf(exit.Usage, "%q is not a section with attributes; use crm_config, nodes, status, rsc_defaults, op_defaults or tickets", a.section)
	}
	isNodeSection, isWrite := a.section == "nodes" || a.section == "status", a.isUpdate || a.isDelete
	if !isWrite && a.node != "" && !isNodeSection {
		p.Ignore("--node, which does not apply to the section " + a.section)
		a.node = ""
	}
	if !isWrite && a.utilization && a.section != "nodes" {
		p.Ignore("--utilization, which does not apply to the section " + a.section)
		a.utilization = false
	}
	switch {
	case a.node != "" && !isNodeSection:
		return exit.Errorf(exit.Usage, "the section %s applies to the whole cluster, not to node %s: omit --node or --type", a.section, a.node)
	case a.utilization && a.section != "nodes":
		return exit.Errorf(exit.Usage, "utilization attributes are always permanent: omit --type and --lifetime")
	case a.id != "" && a.name == "" && a.section == "status":
		return exit.Errorf(exit.Usage, "transient attributes are identified by name, not by id: use --name")
	case a.pattern != "" && isWrite && a.section != "status":
		return exit.Errorf(exit.Usage, "--pattern can change only transient attributes (--lifetime reboot); change other attributes one at a time with --name")
	case a.pattern != "" && isWrite && a.set != "":
		return exit.Errorf(exit.Usage, "--pattern changes attributes in all sets, so it cannot be limited to one set: omit --set-name, or change the attributes one at a time with --name")
	case a.name == "" && a.id == "" && a.pattern == "" && isWrite:
		return exit.Errorf(exit.Usage, "specify the attribute with -n")
	}
	return nil
}

// source returns the CIB to use. It skips the large status section, except for tickets, which are stored there.
func (a *attribute) source(p *program) *source.Source {
	if a.section == "tickets" {
		return p.src
	}
	return p.src.Configuration()
}

// owner returns the element that holds the attribute, and the selector of the attribute in it. If that element is missing from
// the CIB, it is created, and newRoot is a copy of root that includes it.
func (a *attribute) owner(root *cib.Element) (newRoot, owner *cib.Element, at change.Attr, err error) {
	switch a.section {
	case "nodes":
		n, err := nodeElement(root, a.node)
		if err != nil {
			return root, nil, change.Attr{}, err
		}
		at = change.NodeAttr(n.ID(), a.name, a.utilization)
		owner, newRoot = n, root
	case "tickets":
		newRoot, owner = change.Tickets(root)
		at = change.Attr{Tag: "instance_attributes", Name: a.name, Default: "status-tickets"}
	default:
		newRoot, owner, at = change.Options(root, change.OptionSections[a.section], a.name)
	}
	if a.set != "" {
		at.Set = a.set
	}
	at.ID = a.id
	return newRoot, owner, at, nil
}

// ruleAttributes returns the node attributes for evaluating rules, or nil if the owner is not a node.
func (a *attribute) ruleAttributes(v *effective.View, owner *cib.Element) effective.Attributes {
	if a.section != "nodes" {
		return nil
	}
	return v.Node(owner.Get("uname"))
}

func (a *attribute) query(p *program) (err error) {
	var list []api.Attr
	switch {
	case a.section == "crm_config" && a.name == "dc-version" && p.src.Live():
		// Scripts poll dc-version to learn whether the cluster is up. Storing it would change the CIB on each election.
		st, err := p.status()
		if err != nil {
			return err
		}
		if st.DC != "" {
			list = []api.Attr{{Name: a.name, Value: options.Version}}
		}
	case a.section == "status" && (a.set != "" || a.id != ""):
		_, pairs, err := a.findTransient(p)
		if err != nil {
			return err
		}
		for _, f := range pairs {
			list = append(list, api.Attr{Name: f.Name, Value: f.Value})
		}
	case a.section == "status":
		if list, err = p.transient(a.node, a.name); err != nil {
			return err
		}
	default:
		c, err := a.source(p).Read(p.Ctx)
		if err != nil {
			return err
		}
		_, owner, at, err := a.owner(c.Root())
		if err != nil {
			return err
		}
		v := effective.Read(c.Root(), p.now)
		set, _ := v.Origin(owner, at.Tag, at.Name, a.ruleAttributes(v, owner))
		if set != nil && at.Set == "" && at.ID == "" { // no set was named, so use the one that is in effect
			values := map[string]string{}
			v.Pairs(values, set)
			list = []api.Attr{{Name: at.Name, Value: values[at.Name]}}
		} else {
			for _, f := range change.Find(owner, at) {
				list = append(list, api.Attr{Name: f.Name, Value: f.Value})
			}
		}
	}
	if list, err = matching(list, a.pattern); err != nil {
		return err
	}
	if len(list) == 0 {
		if !a.hasFallback {
			return exit.Errorf(exit.NoSuch, textNoDevice)
		}
		list = []api.Attr{{Name: a.name, Value: a.fallback}}
	}
	for _, f := range list {
		a.print(p, f.Name, f.Value)
	}
	return nil
}

func (a *attribute) print(p *program, name, value string) {
	switch {
	case p.XML != nil:
		p.XML.Add(cib.New("attribute", "name", name, "value", value, "scope", a.section))
	case a.quiet:
		p.Println(value)
	default:
		p.Printf(textAttribute, a.section, name, value)
	}
}

func (a *attribute) update(p *program) error {
	if a.section == "status" {
		if a.pattern != "" {
			return a.updateMatching(p, &a.value)
		}
		if err := a.resolveID(p); err != nil {
			return err
		}
		err := p.setTransient(api.AttrUpdate{Node: a.node, Name: a.name, Value: &a.value, Set: a.set})
		if exit.Of(err) == exit.NoSuch && !p.src.Live() {
			fmt.Fprintf(p.Err, "Error setting %s=%s (section=status, set=%s): No such device or address\n", a.name, a.value, a.set)
			return exit.Errorf(exit.NoSuch, textNoDevice)
		}
		return err
	}
	_, _, err := a.source(p).Update(p.Ctx, source.Change{Client: "crm_attribute"}, func(root *cib.Element) (*cib.Element, error) {
		newRoot, owner, at, err := a.owner(root)
		if err != nil {
			return nil, err
		}
		v := effective.Read(newRoot, p.now)
		at = at.Target(v, owner, a.ruleAttributes(v, owner))
		if a.name == "" && len(change.Find(owner, at)) == 0 {
			return nil, exit.Errorf(exit.NoSuch, "there is no attribute with the id %s; to create one, specify its name with -n", a.id)
		}
		changed, _, _ := change.Set(owner, at, applyIncrement(a.name, a.value, change.Find(owner, at)))
		return change.With(newRoot, owner, changed), nil
	})
	return err
}

// resolveID sets a.set to the set of the transient attribute that --id names. For a new attribute, it warns if --id is not the ID
// that the attribute gets anyway.
func (a *attribute) resolveID(p *program) error {
	if a.id == "" {
		return nil
	}
	state, pairs, err := a.findTransient(p)
	switch {
	case err != nil:
		return err
	case len(pairs) > 0:
		a.set = pairs[0].Set.ID()
	case a.id != cmp.Or(a.set, "status-"+state.ID())+"-"+cib.CleanID(a.name):
		p.Ignore("--id, because you cannot choose the id of a transient attribute")
	}
	return nil
}

// updateMatching changes all transient attributes whose names match.
func (a *attribute) updateMatching(p *program, value *string) error {
	attrs, err := p.transient(a.node, "")
	if err != nil {
		return err
	}
	if attrs, err = matching(attrs, a.pattern); err != nil {
		return err
	}
	for _, t := range attrs {
		if err := p.setTransient(api.AttrUpdate{Node: t.Node, Name: t.Name, Value: value}); err != nil {
			return err
		}
	}
	return nil
}

func (a *attribute) delete(p *program) error {
	if a.section == "status" {
		if a.pattern != "" {
			return a.updateMatching(p, nil)
		}
		return a.deleteTransient(p)
	}
	var deleted change.Found
	ok := false
	_, _, err := a.source(p).Update(p.Ctx, source.Change{Client: "crm_attribute"}, func(root *cib.Element) (*cib.Element, error) {
		newRoot, owner, at, err := a.owner(root)
		if err != nil {
			return nil, err
		}
		if err := checkUnambiguous(change.Find(owner, at), cmp.Or(a.node, a.section)); err != nil {
			return nil, err
		}
		var changed *cib.Element
		if changed, deleted, ok = change.Delete(owner, at); !ok {
			return root, nil
		}
		return change.With(newRoot, owner, changed), nil
	})
	if err == nil && ok && !a.quiet {
		what := "option"
		if a.section == "nodes" {
			what = "attribute"
		}
		p.Printf(textAttributeDeleted, a.section, what, deleted.Pair.ID(), deleted.Name)
	}
	return err
}

// checkUnambiguous refuses a deletion that matches several values. Deleting only one would silently put the next value into
// effect.
func checkUnambiguous(found []change.Found, owner string) error {
	if len(found) < 2 {
		return nil
	}
	var values []string
	for _, f := range found {
		values = append(values, fmt.Sprintf("%s in set %s", f.Pair.ID(), f.Set.ID()))
	}
	return exit.Errorf(exit.Multiple, "%s of %s is set more than once (%s), so nothing was deleted; select one value with -i ID, or use crm configure edit",
		found[0].Name, owner, strings.Join(values, ", "))
}

// deleteTransient deletes a transient attribute. It prints a confirmation only for a CIB file.
func (a *attribute) deleteTransient(p *program) (err error) {
	var existing []change.Found
	if a.id != "" || !p.src.Live() {
		if _, existing, err = a.findTransient(p); err != nil || len(existing) == 0 {
			return err
		}
		if err := checkUnambiguous(existing, a.node); err != nil {
			return err
		}
		a.set = existing[0].Set.ID()
	}
	err = p.setTransient(api.AttrUpdate{Node: a.node, Name: a.name, Set: a.set})
	if err == nil && !p.src.Live() && !a.quiet {
		p.Printf("Deleted status attribute: id=%s name=%s\n", existing[0].Pair.ID(), a.name)
	}
	return err
}

// findTransient returns the node's <node_state> and the selected attributes. It reads the CIB, because the daemon's
// attribute API has no sets and IDs.
func (a *attribute) findTransient(p *program) (state *cib.Element, pairs []change.Found, err error) {
	c, err := p.src.Read(p.Ctx)
	if err != nil {
		return nil, nil, err
	}
	state = command.RecordOf(c, a.node).Element()
	return state, change.Find(state.Child("transient_attributes"), change.Attr{Tag: "instance_attributes", Name: a.name, Set: a.set, ID: a.id}), nil
}

// applyIncrement evaluates "value++" and "value+=N", also written with the attribute's name, against the first existing
// value. Any other text is returned unchanged, and so is an increment of an attribute that is not set.
func applyIncrement(name, value string, existing []change.Found) string {
	if len(existing) == 0 || existing[0].Value == "" {
		return value
	}
	for _, prefix := range []string{name, "value"} {
		rest, ok := strings.CutPrefix(value, prefix)
		if !ok {
			continue
		}
		step := int64(1)
		if n, found := strings.CutPrefix(rest, "+="); found {
			var err error
			if step, err = strconv.ParseInt(n, 10, 64); err != nil {
				continue
			}
		} else if rest != "++" {
			continue
		}
		was, err := score.Parse(existing[0].Value)
		if err != nil {
			was = 0
		}
		return was.Add(score.Of(step)).String()
	}
	return value
}
