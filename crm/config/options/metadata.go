package options

import (
	"cmp"
	"slices"

	"systole/resources"
)

// Version is the Pacemaker release whose behaviour and vocabulary the tools follow.
const Version = "2.1.5"

// Daemon is the Pacemaker daemon under whose name crmsh and pcs ask for the metadata of a group of options.
type Daemon string

// The daemons with a metadata document.
const (
	Controller Daemon = "pacemaker-controld"
	Scheduler  Daemon = "pacemaker-schedulerd"
	Manager    Daemon = "pacemaker-based"
	Fencer     Daemon = "pacemaker-fenced"
)

// titles are the first lines of the documents.
var titles = map[Daemon]string{
	Controller: "Controller options",
	Scheduler:  "Scheduler options",
	Manager:    "Configuration store options",
	Fencer:     "Parameters available for every fence device",
}

// Metadata returns the document of one daemon: an OCF description of its options.
func Metadata(d Daemon) *resources.Metadata {
	m := &resources.Metadata{Name: string(d), Version: Version, API: "1.1", Short: titles[d], Long: titles[d] + "."}
	for _, p := range table(d) {
		p.Long = cmp.Or(p.Long, p.Short)
		m.Parameters = append(m.Parameters, p)
	}
	return m
}

func table(d Daemon) []resources.Parameter {
	switch d {
	case Controller:
		return controller
	case Scheduler:
		return scheduler
	case Manager:
		return manager
	}
	return DeviceParameters()
}

// Property returns a cluster property by its name, or a former or later one.
func Property(name string) (resources.Parameter, bool) {
	name = Name(name)
	for _, table := range properties {
		for i := range table {
			if Name(table[i].Name) == name {
				return table[i], true
			}
		}
	}
	return resources.Parameter{}, false
}

// Properties returns the names of all cluster properties, sorted.
func Properties() []string {
	var all []string
	for _, table := range properties {
		all = append(all, names(table)...)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// DeviceParameters returns the parameters every fence device takes besides its agent's.
func DeviceParameters() []resources.Parameter { return append(fencer, deviceActions()...) }
