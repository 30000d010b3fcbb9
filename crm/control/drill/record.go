package drill

import (
	"maps"
	"slices"
	"strings"
	"time"

	"systole/crm/config/cib"
)

// This file stores the record of the current or last drill (a test failover) in a property set of the CIB.

// State is how far a drill has come.
type State string

// The states.
const (
	InProgress  State = "running"
	Passed      State = "passed"
	Failed      State = "failed"
	Interrupted State = "interrupted"
)

// Record is the current or last drill. It is zero if there has been none.
type Record struct {
	State State
	Node  string
	Began time.Time // in UTC and whole seconds
	// Detail is a few words for people.
	Detail string
	// Services are those that a passed drill has moved, separated by spaces. Release 1.1.0 did not record them.
	Services string
}

// RecordID is the ID of the property set that holds the record.
const RecordID = "systole-drill"

func isRecord(e *cib.Element) bool { return e.ID() == RecordID }

func recorded(root *cib.Element) map[string]string {
	values := map[string]string{}
	for set := range root.Path("configuration", "crm_config").Each("cluster_property_set") {
		if !isRecord(set) {
			continue
		}
		for pair := range set.Each("nvpair") {
			values[pair.Get("name")] = pair.Get("value")
		}
	}
	return values
}

func property(name, value string) *cib.Element {
	return cib.New("nvpair", "id", RecordID+"-"+name, "name", name, "value", value)
}

// Last reads the record of a CIB.
func Last(root *cib.Element) Record {
	values := recorded(root)
	began, err := time.Parse(time.RFC3339, values["drill-began"])
	if err != nil {
		return Record{}
	}
	return Record{State: State(values["drill-state"]), Node: values["drill-node"], Began: began.UTC(), Detail: values["drill-detail"],
		Services: values["drill-services"]}
}

// Into returns a CIB that has this record and these results, and no constraint of a drill.
func (r Record) Into(root *cib.Element, results Results) *cib.Element {
	set := cib.New("cluster_property_set", "id", RecordID)
	add := func(name, value string) {
		if value != "" {
			set = set.Append(property("drill-"+name, value))
		}
	}
	add("state", string(r.State))
	add("node", r.Node)
	add("began", r.Began.Format(time.RFC3339))
	add("detail", r.Detail)
	add("services", r.Services)
	set = set.Append(results.properties()...)
	values := recorded(root)
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if strings.HasPrefix(name, clearedName) {
			set = set.Append(property(name, values[name]))
		}
	}
	return replaceIn(Pinned(root, nil), "crm_config", isRecord, set)
}

// clearedName is the prefix of the properties that [Cleared] reads. The address follows it.
const clearedName = "drill-cleared-"

// Cleared returns the warnings about a virtual IP's standby nodes that drills have disproved, separated by "; ".
func Cleared(root *cib.Element, address string) string { return recorded(root)[clearedName+address] }

// Clear returns a CIB that records one more warning about an address as disproved. The CIB must have a drill record.
func Clear(root *cib.Element, address, suspicion string) *cib.Element {
	name, set := clearedName+address, cib.FindID(root, RecordID)
	others := slices.DeleteFunc(slices.Collect(set.Each("nvpair")), func(e *cib.Element) bool { return e.Get("name") == name })
	all := strings.TrimPrefix(Cleared(root, address)+"; "+suspicion, "; ")
	return replaceIn(root, "crm_config", isRecord, set.WithChildren(append(others, property(name, all))...))
}

// String is the record as the status shows it; "" if there has been no drill.
func (r Record) String() string {
	if r.State == "" {
		return ""
	}
	return strings.TrimSuffix(string(r.State)+", "+r.Began.Format("2006-01-02 15:04 MST")+" ("+r.Detail+")", " ()")
}
