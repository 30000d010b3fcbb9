package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"systole/agents"
	"systole/agents/check"
	"systole/agents/ipvs/config"
	"systole/conf"
	"systole/crm/exit"
	"systole/crm/metrics"
	"systole/crm/options"
	"systole/crm/shell"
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
	return "# systole.conf\n\nThe daemon reads " + code(conf.Path) + " when it starts. The file may be missing, and so may every key. " +
		"Cluster-wide settings are listed under [cluster options](options.md).\n\n" + table(rows...) +
		"\nAfter a change: `systemctl reload systoled`.\n"
}

// described returns the description of a parameter with its allowed values.
func described(p resources.Parameter) string {
	text := strings.TrimSuffix(p.Short, ".") + "."
	if p.Long != "" && p.Long != p.Short {
		text += " " + p.Long
	}
	if values := slices.DeleteFunc(slices.Clone(p.Values), func(v string) bool { return v == "" }); len(values) > 0 {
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
	return "# Options in the configuration\n\n## The cluster\n\n`crm configure property NAME=VALUE` sets them for all nodes.\n\n" + parameters("option", properties) +
		"\n## Resources\n\n`meta NAME=VALUE` in a resource, or `crm configure rsc_defaults NAME=VALUE` for all.\n\n" + parameters("attribute", options.MetaAttributeTable()) +
		"\n## Operations\n\n`op monitor NAME=VALUE` in a resource, or `crm configure op_defaults NAME=VALUE` for all.\n\n" + parameters("attribute", options.OperationAttributeTable()) +
		"\n## Fence devices\n\n`params NAME=VALUE` of any fence device, besides those of its agent (`crm ra info stonith:AGENT`).\n\n" + parameters("parameter", options.DeviceParameters())
}

func directorPage() string {
	lines := map[string]string{
		"virtual":  "`virtual tcp ADDRESS:PORT`, `udp`, `sctp` or `fwmark NUMBER` begins a service",
		"real":     "`real ADDRESS:PORT` adds a server to the service above it",
		"sorry":    "`sorry ADDRESS:PORT` names the server that answers when no other does",
		"timeouts": "`timeouts` sets how long the kernel remembers connections",
	}
	var b strings.Builder
	b.WriteString("# Services of the IPVS director\n\nThe parameter `services` of [ocf:systole:ipvs](agents/ipvs.md), or the file it names, has one line for each thing. " +
		"A line `check …` asks the servers for their [health](checks.md). [LVS](../lvs.md) has examples.\n")
	rows := [][]string{}
	line := ""
	flush := func() {
		if line != "" {
			b.WriteString("\n## " + line + "\n\n" + lines[line] + ". Its options:\n\n" + table(rows...))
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
	return "# Health checks\n\nA check is one line, for servers of the [director](lvs.md): a kind, and options as `name=value`.\n\n    check http path=/ interval=1s timeout=1s\n\n" + check.Reference()
}

func exitPage() string {
	rows := [][]string{{"status", "name", "meaning"}}
	for c := range exit.Codes() {
		rows = append(rows, []string{fmt.Sprint(int(c)), code(c.Name()), c.String()})
	}
	return "# Exit statuses\n\nAll command line tools end with one of these. `crm_error --exit 105` prints the meaning of one.\n" +
		"`crm health` has [the statuses of a Nagios plugin](../operating/problems.md#for-nagios-and-scripts). `crm import`, `crm analyze failures` and `crm lvs doctor` end with 113 when they have found something, and `crm -w` when [a change did not have its effect](../operating/crmsh-pcs.md#the-exit-status-with--w).\n\n" + table(rows...)
}

func metricsPage() string {
	rows := [][]string{{"metric", "labels", "meaning"}}
	all := metrics.Families()
	slices.SortFunc(all, func(a, b metrics.Family) int { return cmp.Compare(a.Name, b.Name) })
	for _, f := range all {
		rows = append(rows, []string{code(f.Name), code(strings.Join(f.Labels, "`, `")), f.Help})
	}
	return "# Metrics\n\nEach node serves them to Prometheus at the address of `metrics` in [systole.conf](systole.conf.md), path `/metrics`. The names that begin with `ha_cluster_` are " +
		"those of ha_cluster_exporter, so its dashboards work. The usual series of Go programs and processes come with them.\n\n" + table(rows...)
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
	pages["agents.md"] = "# Agents\n\nThese are part of the program. They take the parameters of the agents of the same name in `ocf:heartbeat`, and stand in for them where " +
		"those are not installed. Any other agent of OCF, LSB or systemd works too: `crm ra list ocf` shows what is there, `crm ra info AGENT` explains it.\n\n" + table(rows...)
	return nil
}

func agentPage(name string, m *resources.Metadata) string {
	text := "# ocf:systole:" + name + "\n\n" + strings.TrimSpace(m.Long) + "\n\n## Parameters\n\n"
	if len(m.Parameters) == 0 {
		text += "None.\n"
	} else {
		text += parameters("parameter", m.Parameters)
	}
	rows := [][]string{{"operation", "time-out", "interval"}}
	for _, a := range m.Actions {
		if a.Name == "meta-data" || a.Name == "validate-all" {
			continue
		}
		rows = append(rows, []string{strings.TrimSpace(a.Name + " " + a.Role), a.Timeout, a.Interval})
	}
	return text + "\n## Operations\n\nWith the times that the agent advises:\n\n" + table(rows...)
}
