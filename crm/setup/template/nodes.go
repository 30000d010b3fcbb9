package template

import (
	"slices"
	"strings"

	"systole/crm/setup/template/form"
	"systole/resources/plaintext"
)

const (
	NodesVariable = "nodes"
	// CloneVariable names a clone of another site that this one relies on.
	CloneVariable = "clone"
)

// CloneKind parses the variable [CloneVariable]. "new" stands for none.
var CloneKind = form.ZeroAs("new", form.Matching[string]("a resource", `^[A-Za-z_][\w.-]*$`, "web"))

// Nodes are the machines that can have a site's address. They are two, unless the template is [Template.AnyNumber].
type Nodes struct {
	form.Both[string] // Second is empty if there is only one
	More              []string
}

func (n Nodes) List() []string { return Without(slices.Concat(n.Both.List(), n.More), []string{""}) }

// String is "a and b", or "a, b and c".
func (n Nodes) String() string { return plaintext.And(n.List()) }

// nodesKind parses a list of exactly count nodes, or of any length if count is 0.
func nodesKind(count int) form.Kind[Nodes] {
	list := form.ListOf(count, "nodes", form.Exclusive(form.Node))
	return form.Kind[Nodes]{
		What: list.What,
		Parse: func(s string) (n Nodes, err error) {
			all, err := list.Parse(s)
			if err != nil {
				return Nodes{}, err
			}
			n.First = all[0]
			if len(all) > 1 {
				n.Second, n.More = all[1], all[2:]
			}
			return n, nil
		},
		Format: func(n Nodes) string { return list.Format(n.List()) },
		Claims: func(n Nodes) []string { return list.Claims(n.List()) },
	}
}

func (p *Pair) nodesVariable(c Cluster, update form.Update) form.Variable {
	v := form.Variable{
		Name: NodesVariable, Value: form.Bind(&p.Nodes, nodesKind(2)),
		Meaning: "the two machines",
		Default: "a,b", Asked: form.Required, Update: update,
		Find: func() string { return p.findNodes(c) }, FoundBy: "detected: the cluster's members",
	}
	if p.anyNumber {
		v.Value = form.Bind(&p.Nodes, nodesKind(0))
		v.Meaning = "the machines that can have the virtual IP"
	}
	return v
}

func (p *Pair) findNodes(c Cluster) string {
	if len(c.Machines) != 2 && !p.anyNumber {
		return ""
	}
	return strings.Join(c.names(), ",")
}

// FitsOneMachine reports whether the site may be set up in a one-node cluster: the template allows any number of machines, and
// either nodes= names only this machine or a site of this template already exists.
func (t *Template) FitsOneMachine(given form.Answers, c Cluster) bool {
	return t.AnyNumber && (given[NodesVariable] == c.Here || t.siteNames(c) != nil)
}
