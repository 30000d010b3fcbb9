package catalog

import (
	"cmp"
	"slices"
	"strings"
	"unicode"

	"systole/crm/config/model"
	"systole/crm/planning/status"
	"systole/resources"
	"systole/resources/plaintext"
)

// This file finds the words by which owners know their resources: the names of services, addresses and units.

// Label is the address of a virtual IP, or the name of a unit or an init script; "" for other resources.
func Label(ev *status.Evaluator, r *status.Resource) string {
	if !IsAddress(r) {
		return Unit(r)
	}
	address, valid := AddressOf(ev, r)
	if !valid {
		return ""
	}
	return address.WithZone("").String()
}

var unitClasses = []resources.Class{resources.ClassSystemd, resources.ClassService, resources.ClassLSB}

// Unit is the name of a resource's unit or init script; "" if it has another kind of agent.
func Unit(r *status.Resource) string {
	if r.Config == nil || !slices.Contains(unitClasses, resources.Class(r.Config.Class)) {
		return ""
	}
	return strings.Map(printable, strings.TrimSuffix(r.Config.Type, ".service"))
}

func printable(r rune) rune {
	if unicode.IsPrint(r) {
		return r
	}
	return unicode.ReplacementChar
}

// maxLabels keeps [Labels] short enough for a row of a table.
const maxLabels = 4

// Labels lists the addresses of some primitives, and then their units: "192.0.2.25, postfix, dovecot".
func Labels(ev *status.Evaluator, primitives []*status.Resource) string {
	var addresses, units []string
	for _, r := range primitives {
		list := &units
		if IsAddress(r) {
			list = &addresses
		}
		if label := Label(ev, r); label != "" && !slices.Contains(*list, label) {
			*list = append(*list, label)
		}
	}
	return plaintext.Some(append(addresses, units...), maxLabels)
}

// Caption is the service's name with its [Labels]: "mail (192.0.2.25, postfix, dovecot)".
func (v Service) Caption(ev *status.Evaluator) string {
	return qualified(v.Name, Labels(ev, v.Primitives()))
}

func qualified(name, detail string) string {
	if detail == "" || detail == name {
		return name
	}
	return name + " (" + detail + ")"
}

// Title returns a resource's name for headlines: "mail (postfix)" for mail-unit-postfix, and "mail (data)" for mail-data. If the
// resource's service has neither a template's name nor a group, it returns [Index.UnitOrID].
func (x Index) Title(id string) string {
	v, found := x.Of(id)
	if !found || !v.isNamed() {
		return x.UnitOrID(id)
	}
	return qualified(v.Name, v.memberName(id))
}

// UnitOrID returns the name of the systemd unit that a resource runs, such as "nginx", or else the resource's ID.
func (x Index) UnitOrID(id string) string {
	if v, found := x.Of(id); found {
		for _, r := range v.Primitives() {
			if r.BaseID == id {
				return cmp.Or(Unit(r), id)
			}
		}
	}
	return id
}

func (v Service) isNamed() bool {
	return v.Site.Name != "" || slices.ContainsFunc(v.Parts, func(p Part) bool { return p.Kind == model.Group })
}

// memberName returns a short name that is unique in the service. A clone of one primitive gets that primitive's.
func (v Service) memberName(id string) string {
	primitives := v.Primitives()
	i := slices.IndexFunc(primitives, func(r *status.Resource) bool {
		isCloned := r.Parent != status.NoRes && v.s.Resources[r.Parent].Kind == model.Clone
		return r.BaseID == id || isCloned && v.s.Resources[r.Parent].ID == id
	})
	if i < 0 {
		return strings.TrimPrefix(id, v.Name+"-")
	}
	r, ev := primitives[i], v.s.Evaluator()
	label := Label(ev, r)
	sameLabel := func(other *status.Resource) bool { return other.BaseID != r.BaseID && Label(ev, other) == label }
	if label == "" || slices.ContainsFunc(primitives, sameLabel) {
		return strings.TrimPrefix(r.BaseID, v.Name+"-")
	}
	return label
}
