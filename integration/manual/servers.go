package main

// This file writes the reference page of the known servers.

import (
	"cmp"
	"strings"

	"systole/resources/servers"
)

const serversIntro = "# Known servers\n\n" +
	"Any systemd unit can be a resource. For the servers below, the [standby check](../monitoring.md#would-it-fail-over)\n" +
	"also compares and tests the configuration. They are recognised with a version or an instance in the name too,\n" +
	"as in `php8.2-fpm` and `postgresql@15-main`.\n\n"

const serversRisks = "\nWhether a server may fail over without fencing depends on the harm of a split brain:\n\n" +
	"| if it runs twice | without fencing |\n|---|---|\n" +
	"| harmless | It moves [at once](../concepts.md#what-moves-at-once), unless it is tied to data. |\n" +
	"| wrong answers | `two-node-takeover=addresses` moves it. A larger cluster waits for its stop timeout. |\n" +
	"| corruption | The configuration needs `accept-unfenced-data`. |\n" +
	"| unknown | Like any other unit, it may hold shared data, unless you set `shared-data=false`. |\n"

func serversPage() string {
	rows := [][]string{{"server", "units", "if it runs twice", "data", "configuration", "test"}}
	for _, s := range servers.All() {
		risk := cmp.Or(string(s.Risk), "unknown")
		rows = append(rows, []string{
			s.Title, codeList(s.Units...), risk, codeList(s.Data...), codeList(s.Config...), codeList(s.Test.Flag),
		})
	}
	return serversIntro + table(rows...) + serversRisks
}

// codeList writes words as code, separated by commas.
func codeList(words ...string) string {
	list := strings.Join(words, "`, `")
	if list == "" {
		return ""
	}
	return "`" + list + "`"
}
