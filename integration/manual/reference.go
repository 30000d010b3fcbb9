package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"systole/agents"
	"systole/agents/ipvs/config"
	"systole/agents/support/check"
	"systole/conf"
	"systole/crm/api/exit"
	"systole/crm/cli/shell"
	"systole/crm/config/options"
	"systole/crm/service/metrics"
	"systole/resources"
)

// references returns the pages of docs/reference.
func references(bin string) (map[string]string, error) {
	commands, err := output(bin, "crm", "generate", "markdown")
	if err != nil {
		return nil, err
	}
	programs, err := toolsPage(bin)
	if err != nil {
		return nil, err
	}
	json, err := answers()
	if err != nil {
		return nil, err
	}
	problems, err := problemsPage()
	if err != nil {
		return nil, err
	}
	pages := map[string]string{
		"crm.md":          commands,
		"crmsh.md":        shell.CrmshPage(),
		"json.md":         json,
		"tools.md":        programs,
		"systole.conf.md": confPage(),
		"options.md":      optionsPage(),
		"lvs.md":          directorPage(),
		"checks.md":       checksPage(),
		"exit-status.md":  exitPage(),
		"metrics.md":      metricsPage(),
		"problems.md":     problems,
		"servers.md":      serversPage(),
	}
	if err := agentPages(pages); err != nil {
		return nil, err
	}
	all := map[string]string{}
	for name, text := range pages {
		all["docs/reference/"+name] = strings.TrimRight(text, "\n") + "\n"
	}
	return all, nil
}

// table writes rows of Markdown; the first is the heading.
func table(rows ...[]string) string {
	var b strings.Builder
	for i, row := range rows {
		for _, cell := range row {
			b.WriteString("| " + strings.ReplaceAll(strings.ReplaceAll(cell, "\n", " "), "|", `\|`) + " ")
		}
		b.WriteString("|\n")
		if i == 0 {
			b.WriteString(strings.Repeat("|---", len(row)) + "|\n")
		}
	}
	return b.String()
}

// code formats text as code; "" stays "".
func code(s string) string {
	if s == "" {
		return ""
	}
	return "`" + s + "`"
}

func confPage() string {
	rows := [][]string{{"key", "default", "meaning"}}
	for _, o := range conf.Options() {
		rows = append(rows, []string{code(o.Key + " = " + o.Value), code(o.Default), o.Help})
	}
	return "# systole.conf\n\nThe daemon reads " + code(conf.Path) + " when it starts. The file is optional, and so is every setting in it. " +
		"Cluster-wide settings are listed under [cluster options](options.md).\n\n" + table(rows...) +
		"\nAfter you change the file, run `systemctl reload systoled`.\n"
}

// described returns the description of a parameter with its allowed values.
func described(p resources.Parameter) string {
	text := strings.TrimSuffix(p.Short, ".") + "."
	if p.Long != "" && p.Long != p.Short {
		text += " " + p.Long
	}
	// Only a choice is limited to its values: a time takes them besides any duration. A single value belongs in the description.
	values := slices.DeleteFunc(slices.Clone(p.Values), func(v string) bool { return v == "" })
	if p.Type == resources.ParamSelect && len(values) > 1 {
		text += " One of " + code(strings.Join(values, "`, `")) + "."
	}
	return text
}

func parameters(heading string, all []resources.Parameter) string {
	rows := [][]string{{heading, "default", "meaning"}}
	for _, p := range all {
		def := code(p.Default)
		if p.Required {
			def = "required"
		}
		rows = append(rows, []string{code(p.Name), def, described(p)})
	}
	return table(rows...)
}

func optionsPage() string {
	var properties []resources.Parameter
	for _, name := range options.Properties() {
		p, _ := options.Property(name)
		properties = append(properties, p)
	}
	return "# Configuration options\n\n## The cluster\n\nThese options apply to the whole cluster. Set them with `crm configure property NAME=VALUE`.\n\n" + parameters("option", properties) +
		"\n## Resources\n\nSet these meta attributes with `meta NAME=VALUE` in a resource's definition. To set a default for all resources, use `crm configure rsc_defaults NAME=VALUE`.\n\n" + parameters("attribute", options.MetaAttributeTable()) +
		"\n## Operations\n\nSet these attributes on an operation in a resource's definition, as in `op monitor NAME=VALUE`. To set a default for all operations, use `crm configure op_defaults NAME=VALUE`.\n\n" + parameters("attribute", options.OperationAttributeTable()) +
		"\n## Fence devices\n\nEvery fence device accepts these parameters; set them with `params NAME=VALUE`. To list the additional parameters of a specific agent, run `crm ra info stonith:AGENT`.\n\n" + parameters("parameter", options.DeviceParameters())
}

func directorPage() string {
	lines := map[string]string{
		"virtual":  "`virtual tcp ADDRESS:PORT` defines a virtual service. You can use `udp` or `sctp` instead of `tcp`, or match a firewall mark with `virtual fwmark NUMBER`",
		"real":     "`real ADDRESS:PORT` adds a real server to the preceding virtual service",
		"sorry":    "`sorry ADDRESS:PORT` defines a fallback server, which is used when too few real servers are up (see the `quorum` option)",
		"timeouts": "`timeouts` sets how long the kernel keeps idle connections in its table",
	}
	var b strings.Builder
	b.WriteString("# Services of the IPVS director\n\nVirtual services are defined in the `services` parameter of [ocf:systole:ipvs](agents/ipvs.md), or in a configuration file, with one statement per line. " +
		"A `check` line defines a [health check](checks.md) for the real servers. See [LVS](../lvs.md) for examples.\n")
	rows := [][]string{}
	line := ""
	flush := func() {
		if line != "" {
			b.WriteString("\n## " + line + "\n\n" + lines[line] + ". The statement accepts these options:\n\n" + table(rows...))
		}
	}
	for _, o := range config.Options() {
		if o.Line != line {
			flush()
			line, rows = o.Line, [][]string{{"option", "meaning"}}
		}
		rows = append(rows, []string{code(o.Name), o.Short})
	}
	flush()
	return b.String()
}

func checksPage() string {
	return "# Health checks\n\nThe [director](lvs.md) uses health checks to monitor its real servers, and so do [units](../configuring.md#check-that-the-server-answers) and the `check=` of [templates](../start.md#choose-a-template). Each check is a single line that gives the kind of check, followed by options in the form `name=value`:\n\n    check http path=/ interval=1s timeout=1s\n\n" + check.Reference() +
		strings.ReplaceAll(checkEffects, "~", "`")
}

// checkEffects is what TestPoliteToRealServers in agents/support/check/probe measures. A tilde stands for a backquote.
const checkEffects = `
## What the server notices

A plain ~tcp~ check resets the connection before the server sees it. Other checks appear in the server's log as ordinary clients, so raise ~interval~ if
that is too much. A healthy server complains only of these:

| check | effect | remedy |
|---|---|---|
| ~alive~, or ~tcp~ with ~expect~, on MariaDB or MySQL | A warning each time. After 100 in a row, the server blocks the machine, unless it asks on the loopback address. | Use ~mysql~. |
| ~alive~ on a mail, LDAP or SSH server | A lost connection each time, which fail2ban and sshd's ~PerSourcePenalties~ may count. | Use the protocol's own kind, or ~tcp~. |
| ~mysql~ without ~user~ | MariaDB warns of a denied login each time. It does not block the machine for that, but fail2ban may. | Run ~CREATE USER 'systole-check'@'ADDRESS'~ for the checking machine, or set ~user~. |
| ~pgsql~ without ~user~ | An error each time, unless ~pg_hba.conf~ asks the user ~systole-check~ for a password on the database ~postgres~. | Add such a line; the role need not exist. Or set ~user~. |
| ~page~ with the PROXY protocol | One error for the daemon's first request, and for each request while the page fails. | None is needed. |

With ~expect~, a wrong answer is certain only when the server closes the connection, or at the timeout. So end the request as the protocol does:

    check tcp send="PING\r\nQUIT\r\n" expect=PONG
`

func exitPage() string {
	rows := [][]string{{"status", "name", "meaning"}}
	for c := range exit.Codes() {
		rows = append(rows, []string{fmt.Sprint(int(c)), code(c.Name()), c.String()})
	}
	return "# Exit statuses\n\nThe command-line tools exit with one of the statuses below, except for `crm health`, which uses [the statuses of a Nagios plugin](../recovery.md#when-you-are-notified). To look up a status, run a command such as `crm_error --exit 105`.\n\n" +
		"`crm import`, `crm analyze failures` and `crm lvs doctor` exit with status 113 if they find a problem. `crm -w` exits with status 113 if [a change did not have the intended effect](../migrating.md#the-exit-status-with--w).\n\n" + table(rows...)
}

func metricsPage() string {
	rows := [][]string{{"metric", "labels", "meaning"}}
	all := metrics.Families()
	slices.SortFunc(all, func(a, b metrics.Family) int { return cmp.Compare(a.Name, b.Name) })
	for _, f := range all {
		rows = append(rows, []string{code(f.Name), code(strings.Join(f.Labels, "`, `")), f.Help})
	}
	return "# Metrics\n\nEach node serves Prometheus metrics at the path `/metrics`, on the address given by the `metrics` setting in [systole.conf](systole.conf.md). Metrics that begin with `ha_cluster_` have the same names as " +
		"in ha_cluster_exporter, so dashboards made for that exporter work with Systole. The standard Go runtime and process metrics are also exported.\n\n" + table(rows...)
}

// agentPages adds a page for each native agent, and a page that lists them.
func agentPages(pages map[string]string) error {
	registry := agents.New(agents.Config{})
	defer registry.Close()
	rows := [][]string{{"agent", "what it does"}}
	for _, name := range agents.Native() {
		doc, err := registry.MetaData(context.Background(), resources.AgentID{Class: resources.ClassOCF, Provider: agents.NativeProvider, Type: name})
		if err != nil {
			return err
		}
		m, err := resources.ParseMetadata(doc)
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		rows = append(rows, []string{"[ocf:systole:" + name + "](agents/" + name + ".md)", m.Short})
		pages["agents/"+name+".md"] = agentPage(name, m)
	}
	pages["agents.md"] = "# Agents\n\nThese agents are built into Systole. An agent that has the same name as an `ocf:heartbeat` agent is used in its place if " +
		"the `ocf:heartbeat` agent is not installed. You can also use any other OCF agent, LSB script or systemd unit. `crm ra list ocf` lists the available OCF agents, and `crm ra info AGENT` describes an agent.\n\n" + table(rows...)
	pages["agents.md"] += differences()
	return nil
}

func differences() string {
	rows := [][]string{{"in place of", "difference"}}
	for _, d := range resources.Differences {
		rows = append(rows, []string{d.Agent, d.Text})
	}
	return "\n## Differences from the scripts\n\nIn place of a script, a built-in agent takes the script's parameters and defaults, except as follows.\n\n" +
		table(rows...)
}

// keepLayout makes a code block of each paragraph that has indented lines, which Markdown would otherwise run together.
func keepLayout(text string) string {
	paragraphs := strings.Split(text, "\n\n")
	for i, p := range paragraphs {
		if strings.Contains(p, "\n  ") {
			paragraphs[i] = "    " + strings.ReplaceAll(p, "\n", "\n    ")
		}
	}
	return strings.Join(paragraphs, "\n\n")
}

func agentPage(name string, m *resources.Metadata) string {
	text := "# ocf:systole:" + name + "\n\n" + keepLayout(strings.TrimSpace(m.Long)) + "\n\n## Parameters\n\n"
	if len(m.Parameters) == 0 {
		text += "None.\n"
	} else {
		text += parameters("parameter", m.Parameters)
	}
	rows := [][]string{{"operation", "timeout", "interval"}}
	for _, a := range m.Actions {
		if a.Name == "meta-data" || a.Name == "validate-all" {
			continue
		}
		operation := strings.TrimSpace(a.Name + " " + a.Role)
		if a.Depth != "" && a.Depth != "0" {
			operation += " at check level " + a.Depth
		}
		rows = append(rows, []string{operation, a.Timeout, a.Interval})
	}
	return text + "\n## Operations\n\nThe agent supports these operations, and recommends the timeouts and intervals shown:\n\n" + table(rows...)
}
