package change

import (
	"slices"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/consensus/command"
)

// This file supports the migration from another cluster manager, such as Pacemaker, whose CIB is loaded into Systole.

// WithoutOldManager removes the old manager's dc-version property, and sets its cluster-infrastructure to "systole".
// Nothing else would ever update them.
func WithoutOldManager(root *cib.Element) *cib.Element {
	options, version := property(root, "dc-version")
	cleared, _, found := Delete(options, version)
	if !found {
		return root
	}
	if _, stack := property(root, "cluster-infrastructure"); len(Find(cleared, stack)) > 0 {
		cleared, _, _ = Set(cleared, stack, "systole")
	}
	return With(root, options, cleared)
}

func property(root *cib.Element, name string) (section *cib.Element, a Attr) {
	_, section, a = Options(root, OptionSections["crm_config"], name)
	return section, a
}

// CanAdoptServices reports whether the status in old describes services that still run: the other manager has left them
// in maintenance mode, and the current cluster has no resources yet. In any other document the status is out of date.
func CanAdoptServices(current, old *cib.Element, now time.Time) bool {
	fromOtherManager := len(Find(property(old, "dc-version"))) > 0
	return fromOtherManager && effective.Read(old, now).Options().Maintenance() &&
		len(current.Path("configuration", "resources").Children()) == 0
}

// managerAttrs lists the transient attributes that concern the cluster manager, and not the services.
var managerAttrs = []string{"shutdown", "terminate", "probe_complete", "#feature-set"}

// WithAttributesOf copies the transient attributes of the online nodes from old to root, without overwriting any. Rules
// and promotions depend on them, and agents set some only at a start or after a delay.
func WithAttributesOf(root, old *cib.Element) (*cib.Element, error) {
	c, err := cib.FromRoot(root)
	if err != nil {
		return nil, err
	}
	for oldNode := range command.RecordsIn(old) {
		newNode := command.RecordOf(c, oldNode.Name)
		if !newNode.Online || !oldNode.Online {
			continue
		}
		attrs := &command.Attrs{Node: oldNode.Name}
		for name, value := range oldNode.Attributes() {
			if newNode.Attribute(name) == "" && !slices.Contains(managerAttrs, name) {
				attrs.Changes = append(attrs.Changes, command.AttrChange{Name: name, Value: value})
			}
		}
		var reply command.Reply
		c, reply = command.Apply(c, command.Entry{Kind: command.KindAttrs, Attrs: attrs})
		if reply.Err() != nil {
			return nil, reply.Err()
		}
	}
	return With(root, root.Child("status"), c.Status()), nil
}
