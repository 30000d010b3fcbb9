package keepalived

import (
	"fmt"
	"strings"
	"time"
)

// This file has the configurations. A line that begins with @a or @b is for that machine only.

// site is a keepalived.conf with what the steps may do to it.
type site struct {
	name    string
	text    string
	devices []string // that may fail
	scripts []string // that may fail
	files   map[string][]int
	// oneCable says that eth0, on which the cluster talks, loses its link whenever eth1 fails.
	oneCable bool
	// weighted says that priorities vary. Then the last argument of notify is not compared: Systole gives the configured one.
	weighted bool
	// delay is the preempt_delay of machine a, in the instance WEB.
	delay time.Duration
}

// instance is a vrrp_instance with the address 10.N.0.(100+id) on ethN, and every kind of notify script.
func instance(name string, id, n int, lines ...string) string {
	return fmt.Sprintf("vrrp_instance %s {\ninterface eth%d\nvirtual_router_id %d\nvirtual_ipaddress {\n10.%[2]d.0.%[4]d/24\n}\n%s\n%s}\n",
		name, n, id, 100+id, strings.Join(lines, "\n"), notifications(name))
}

func notifications(name string) (lines string) {
	for _, event := range []string{"master", "backup", "fault", "stop"} {
		lines += fmt.Sprintf("notify_%s \"%s/notify %s %[1]s\"\n", event, siteDir, name)
	}
	return lines + fmt.Sprintf("notify \"%s/notify any-%s\"\n", siteDir, name)
}

func script(name string, lines ...string) string {
	return fmt.Sprintf("vrrp_script %s {\nscript \"%s/check %[1]s\"\ninterval 1\ntimeout 5\n%[3]s\n}\n", name, siteDir, strings.Join(lines, "\n"))
}

func block(keyword string, lines ...string) string {
	return keyword + " {\n" + strings.Join(lines, "\n") + "\n}\n"
}

const (
	preferA = "@a priority 110\n@b priority 100"
	preferB = "@a priority 100\n@b priority 110"
)

var sites = []site{
	{
		name:    "plain",
		text:    instance("WEB", 1, 1, preferA, "@a state MASTER", "@b state BACKUP"),
		devices: []string{"eth1"},
	},
	{
		name:    "one-cable",
		text:    instance("WEB", 1, 1, preferA),
		devices: []string{"eth1"}, oneCable: true,
	},
	{
		name: "nopreempt",
		text: script("alive", "init_fail", "fall 2", "rise 2") +
			instance("DB", 1, 1, preferA, "nopreempt", block("track_script", "alive"), block("track_interface", "eth2")),
		devices: []string{"eth1", "eth2"}, scripts: []string{"alive"},
	},
	{
		name: "weights",
		text: script("proxy", "weight -20") + script("cache", "weight 10") + script("busy", "weight 15 reverse") +
			instance("WEB", 1, 1, preferA, block("track_script", "proxy", "cache", "busy"), block("track_interface", "eth1 weight -5", "eth2 weight -30")),
		devices: []string{"eth1", "eth2"}, scripts: []string{"proxy", "cache", "busy"}, weighted: true,
	},
	{
		name: "router",
		text: script("uplink") + script("ignored", "weight -50") +
			block("vrrp_sync_group BOTH", block("group", "OUT", "IN"), block("track_script", "uplink"), notifications("BOTH")) +
			instance("OUT", 1, 1, preferA, block("track_script", "ignored"),
				block("virtual_routes", "0.0.0.0/0 via 10.1.0.1 dev eth1 protocol static", "203.0.113.0/24 via 10.2.0.1 metric 7", "198.51.100.0/24 dev eth2 scope link")) +
			instance("IN", 2, 2, preferA),
		devices: []string{"eth1", "eth2"}, scripts: []string{"uplink", "ignored"},
	},
	{
		name: "delay",
		text: script("alive") + script("proxy", "weight -20") +
			instance("WEB", 1, 1, preferA, "@a preempt_delay 4", block("track_script", "alive", "proxy")),
		devices: []string{"eth1"}, scripts: []string{"alive", "proxy"}, weighted: true, delay: 4 * time.Second,
	},
	{
		name: "files",
		text: block("track_file offset", "file "+siteDir+"/offset", "weight 2") + block("track_file drain", "file "+siteDir+"/drain", "init_file 0") +
			instance("WEB", 1, 1, preferA, block("track_file", "offset", "drain weight 0")),
		devices: []string{"eth1"}, files: map[string][]int{"offset": {4, 20, -3, -20, -200}, "drain": {1, -1}}, weighted: true,
	},
	{
		name: "both-active",
		text: script("alive") +
			instance("ONE", 1, 1, preferA, block("virtual_ipaddress_excluded", "2001:db8::101/64", "10.2.0.111/24 dev eth2")) +
			instance("TWO", 2, 1, preferB, "@b track_script {\n@b alive\n@b }",
				block("virtual_routes", "@a 203.0.113.0/24 via 10.1.0.1", "@b 203.0.113.0/24 via 10.1.0.2", "@b 198.51.100.0/24 via 10.1.0.1")),
		devices: []string{"eth1", "eth2"}, scripts: []string{"alive"},
	},
	{
		name: "one-nopreempt",
		text: script("proxy", "weight -20") +
			instance("WEB", 1, 1, preferA, "@a nopreempt", block("track_script", "proxy")),
		devices: []string{"eth1"}, scripts: []string{"proxy"}, weighted: true,
	},
}

// conf is the keepalived.conf of one machine.
func (s site) conf(machine string) string {
	var b strings.Builder
	b.WriteString(block("global_defs", "dynamic_interfaces", "script_user root"))
	for line := range strings.Lines(s.text) {
		if own, ok := strings.CutPrefix(line, "@"+machine+" "); ok || line[0] != '@' {
			b.WriteString(own)
		}
	}
	return b.String()
}

// The programs of every site. A notify script goes on for longer than any step: nothing may wait for it.
const (
	checkProgram  = "#!/bin/sh\ntest ! -e " + siteDir + "/fails-$1\n"
	notifyProgram = "#!/bin/sh\necho \"$*\" >>" + siteDir + "/told\nexec sleep 30\n"
)
