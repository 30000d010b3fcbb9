package fencing

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"systole/crm/config/effective"
	"systole/crm/config/isotime"
)

// Device is one stonith primitive, as some nodes run it. It travels between nodes as JSON.
type Device struct {
	ID    string
	Agent string // "fence_ipmilan"
	// Params are those that the device's monitor has on the Nodes, pcmk_* ones included.
	Params map[string]string
	// Nodes may run it, the preferred one first.
	Nodes []string `json:"-"`
	// BannedFrom are the nodes that a constraint bans this device from. Constraints that also cover other resources do not count.
	BannedFrom []string `json:"Banned"`

	corrected     bool // Params include a [Correction]
	caseSensitive bool // node names are compared case-sensitively
	storage       bool // it only cuts its target off from shared disks
}

// Knows is the configuration's answer to whether a device can fence a target.
type Knows uint8

// The answers. Those that begin with Ask mean that the device must be queried.
const (
	No Knows = iota
	Yes
	AskList   // by its list of ports
	AskStatus // by asking for the target's status
	AskAgent  // by the best way that its agent offers
)

// Knows reports whether the device can fence a target, going by pcmk_host_list, pcmk_host_map and pcmk_host_check.
func (d Device) Knows(target string) Knows {
	list, mapped := names(d.Params["pcmk_host_list"]), hostMap(d.Params["pcmk_host_map"])
	check := strings.ToLower(d.Params["pcmk_host_check"])
	if check == "" && (len(list) > 0 || len(mapped) > 0) {
		check = "static-list"
	}
	switch check {
	case "none":
		return Yes
	case "status":
		return AskStatus
	case "dynamic-list":
		return AskList
	case "static-list":
		_, inMap := d.mapped("pcmk_host_map", target)
		if inMap || slices.ContainsFunc(list, func(name string) bool { return sameNode(name, target, d.caseSensitive) }) {
			return Yes
		}
		return No
	}
	if d.isSBD() { // every node gets a slot
		return Yes
	}
	return AskAgent
}

// Port is what the device calls the target: pcmk_host_map's name, else the node's.
func (d Device) Port(target string) string {
	port, _ := d.mapped("pcmk_host_map", target)
	return cmp.Or(port, target)
}

// mapped finds the target's entry in a parameter that has one for each node.
func (d Device) mapped(param, target string) (value string, ok bool) {
	entries := hostMap(d.Params[param])
	for _, name := range append([]string{target}, slices.Sorted(maps.Keys(entries))...) {
		if value, ok := entries[name]; ok && sameNode(name, target, d.caseSensitive) {
			return value, true
		}
	}
	return "", false
}

// names reads "a b,c;d": pcmk_host_list, and what devices answer to "list".
func names(s string) []string {
	return strings.FieldsFunc(s, func(r rune) bool { return strings.ContainsRune(" ,;\t\r\n", r) })
}

// hostMap parses "node:port;node:port1,port2", also with "=" and with blanks between pairs. A backslash escapes the
// next character.
func hostMap(s string) map[string]string {
	out := map[string]string{}
	var node string
	var text []byte
	named := false
	for i := 0; i <= len(s); i++ {
		switch {
		case i == len(s) || strings.IndexByte("; \t\r\n", s[i]) >= 0:
			if named {
				out[node] = string(text)
			}
			text, named = nil, false
		case !named && (s[i] == ':' || s[i] == '='):
			node, text, named = string(text), nil, true
		case s[i] == '\\' && i+1 < len(s):
			i++
			text = append(text, s[i])
		default:
			text = append(text, s[i])
		}
	}
	return out
}

// Defaults of the tunables (pacemaker-fenced(7)).
const (
	DefaultTimeout = 60 * time.Second
	defaultRetries = 2
)

// Action is the device's own word for an action (pcmk_reboot_action…).
func (d Device) Action(action string) string {
	return cmp.Or(d.Params["pcmk_"+action+"_action"], action)
}

// Timeout returns the timeout of an action, such as pcmk_reboot_timeout; whole is the request's default.
func (d Device) Timeout(action string, requestTimeout time.Duration) time.Duration {
	return cmp.Or(interval(d.Params["pcmk_"+action+"_timeout"]), max(0, requestTimeout), DefaultTimeout)
}

// Tries is how often an action is tried (pcmk_reboot_retries…), at least once.
func (d Device) Tries(action string) int {
	n, err := strconv.Atoi(d.Params["pcmk_"+action+"_retries"])
	if err != nil {
		return defaultRetries
	}
	return max(1, n)
}

// Limit is how many actions the device takes at once (pcmk_action_limit).
func (d Device) Limit() int {
	n := effective.Number(d.Params["pcmk_action_limit"])
	if n < 0 {
		return math.MaxInt
	}
	return max(1, n)
}

// Delay returns the wait before the device is used on the target: pcmk_delay_base, which may differ by node ("a:1s;b:5s"), plus
// the fraction share, in [0, 1), of the rest up to pcmk_delay_max. Two nodes that fence each other need different shares.
func (d Device) Delay(target string, share float64) time.Duration {
	base := d.Params["pcmk_delay_base"]
	if strings.ContainsAny(base, ":=") {
		base, _ = d.mapped("pcmk_delay_base", target)
	}
	delay := interval(base)
	if most := interval(d.Params["pcmk_delay_max"]); most > delay {
		delay += time.Duration(share * float64(most-delay))
	}
	return delay
}

func interval(s string) time.Duration {
	d, err := isotime.ParseInterval(s)
	if err != nil || d < 0 {
		return 0
	}
	return d
}
