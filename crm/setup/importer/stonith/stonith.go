// Package stonith translates the STONITH plugins of Heartbeat and cluster-glue into fence agents.
//
// The names and the order of the parameters are those that "stonith -t TYPE -n" and the agents' metadata print.
// No message of this package contains the value of a parameter.
package stonith

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"systole/crm/setup/importer"
)

// Device is a plugin's configuration for the fence agent that replaces it.
type Device struct {
	Agent  string
	Params []importer.Setting
	// Notes say what differs from the plugin.
	Notes []string
	// Missing says what the owner must supply before the device can fence.
	Missing []string
}

// IsPlugin reports whether a stonith resource's type is an old plugin rather than a fence agent.
func IsPlugin(kind string) bool { return !strings.HasPrefix(kind, "fence_") }

func find(kind string) (plugin, error) {
	p, ok := plugins[kind]
	if !ok {
		return p, fmt.Errorf("the plugin %s has no counterpart: configure a fence agent (crm cluster fencing setup)", kind)
	}
	return p, nil
}

// Translate converts a plugin and its parameters. It fails if no fence agent can replace the plugin.
func Translate(kind string, params map[string]string) (Device, error) {
	p, err := find(kind)
	if err != nil {
		return Device{}, err
	}
	t := &translation{Device: Device{Agent: p.agent}, old: maps.Clone(params)}
	p.translate(t)
	t.keepRest()
	for _, name := range strings.Fields(p.needs) {
		if t.index(name) < 0 {
			t.Missing = append(t.Missing, fmt.Sprintf("%s cannot fence until you add the parameter %s", p.agent, name))
		}
	}
	if strings.Contains(p.needs, "pcmk_host_list") && t.index("pcmk_host_list") < 0 {
		t.set("pcmk_host_check", "static-list") // otherwise a request to fence any node would reset this device's machine
	}
	if t.index("password") >= 0 || t.index("community") >= 0 {
		t.note("members of the haclient group can read the password in the CIB: store it as a secret instead (crm resource secret)")
	}
	return t.Device, nil
}

// translation is a device under construction. old has the plugin's parameters that have not been translated yet.
type translation struct {
	Device
	old map[string]string
}

func (t *translation) take(name string) string {
	value := t.old[name]
	delete(t.old, name)
	return value
}

func (t *translation) index(name string) int {
	return slices.IndexFunc(t.Params, func(s importer.Setting) bool { return s.Name == name })
}

func (t *translation) set(name, value string) {
	switch i := t.index(name); {
	case value == "":
	case i >= 0:
		t.Params[i].Value = value
	default:
		t.Params = append(t.Params, importer.Setting{Name: name, Value: value})
	}
}

func (t *translation) rename(pluginParam, agentParam string) { t.set(agentParam, t.take(pluginParam)) }

func (t *translation) note(text string) { t.Notes = append(t.Notes, text) }

// keepRest copies the remaining parameters that the cluster itself reads, and reports the others as left out.
func (t *translation) keepRest() {
	for _, name := range slices.Sorted(maps.Keys(t.old)) {
		switch {
		case name == "pcmk_host_check" && t.index("pcmk_host_list") >= 0: // dropped: the agent cannot list its hosts
		case strings.HasPrefix(name, "pcmk_"), name == "stonith-timeout", name == "priority", name == "provides":
			t.rename(name, name)
		default:
			t.note(fmt.Sprintf("the parameter %s is left out, because %s has no equivalent", name, t.Agent))
		}
	}
}
