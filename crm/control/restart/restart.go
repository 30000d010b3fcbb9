// Package restart has the marks by which "crm resource restart" stops a resource for a moment.
//
// A mark is an extra element in the configuration: a meta attribute target-role=Stopped, or a ban of a clone from one
// node. Its ID ends in "-systole-restart", which distinguishes it from a stop that is meant to last. Deleting the mark
// starts the resource again. So any daemon can finish a restart once the cluster is idle (crm/service/restarter),
// whatever has become of the command, or of the node on which it ran.
package restart

import (
	"slices"
	"strings"

	"systole/crm/config/cib"
)

// A mark's ID ends with markSuffix. That of the attribute set around it has setSuffix added.
const (
	markSuffix = "-systole-restart"
	setSuffix  = "-set"
)

// WithStop returns a resource with a mark that overrides its target-role.
func WithStop(resource *cib.Element) *cib.Element {
	id := resource.ID() + markSuffix
	if cib.FindID(resource, id) != nil { // another restart is under way
		return resource
	}
	set := cib.New("meta_attributes", "id", id+setSuffix)
	if at := resource.IndexFunc(func(e *cib.Element) bool { return e.ID() == set.ID() }); at >= 0 {
		// The set has stayed, because somebody added to it during an earlier restart. It moves to the end.
		set, resource = resource.Children()[at], resource.RemoveChild(at)
	}
	set = set.Append(cib.New("nvpair", "id", id, "name", "target-role", "value", "Stopped"))
	mayOutrank := func(e *cib.Element) bool {
		return e.Name() == "meta_attributes" && (e.Get("score") != "" || e.Get("id-ref") != "")
	}
	// The score is set only if it is needed, because an ACL that allows target-role does not allow a score.
	if slices.ContainsFunc(resource.Children(), mayOutrank) {
		set = set.With("score", "INFINITY")
	}
	return resource.Append(set) // of sets with the same score, the last one wins
}

// Ban returns the mark that stops a clone on one node. id must be that of an ordinary ban.
func Ban(id, clone, node string) *cib.Element {
	return cib.New("rsc_location", "id", id+markSuffix, "rsc", clone, "node", node, "score", "-INFINITY")
}

// IsMark reports whether an element is a mark.
func IsMark(e *cib.Element) bool {
	return (e.Name() == "nvpair" || e.Name() == "rsc_location") && strings.HasSuffix(e.ID(), markSuffix)
}

// Marks returns the IDs of the marks in a configuration.
func Marks(configuration *cib.Element) (ids []string) {
	for e := range cib.All(configuration) {
		if IsMark(e) {
			ids = append(ids, e.ID())
		}
	}
	return ids
}

// Without returns a CIB, or a part of one, without some marks. It returns e itself if it has none of them.
func Without(e *cib.Element, ids []string) *cib.Element {
	if len(ids) == 0 || e.Name() == "status" {
		return e
	}
	for i, child := range slices.Backward(e.Children()) {
		changed := Without(child, ids)
		isSetOfMark := strings.HasSuffix(child.ID(), markSuffix+setSuffix)
		isEmptiedSet := isSetOfMark && changed != child && len(changed.Children()) == 0
		isListedMark := IsMark(child) && slices.Contains(ids, child.ID())
		switch {
		case isEmptiedSet, isListedMark:
			e = e.RemoveChild(i)
		case changed != child:
			e = e.ReplaceChild(i, changed)
		}
	}
	return e
}

// Finished returns a CIB without any mark.
func Finished(root *cib.Element) *cib.Element {
	return Without(root, Marks(root.Child("configuration")))
}
