package haresources

import (
	"fmt"
	"strings"

	"systole/crm/setup/importer"
)

// This file translates the resources on one line of haresources, each of which is a word such as SCRIPT::ARG::ARG.

// lineBuilder collects a line's group members in order, the promotable clones that they follow, and its IPVS director.
type lineBuilder struct {
	*translator
	line     logicalLine
	members  []resource
	clones   []string
	director importer.Director
}

func (p *lineBuilder) add(word string) {
	parts := strings.Split(word, "::")
	switch kind, args := parts[0], parts[1:]; kind {
	case "drbddisk":
		p.drbd(strings.Join(args, "::"))
	case "ldirectord":
		p.ldirectord(args)
	case "LVSSyncDaemonSwap":
		p.syncDaemon(args)
	default:
		p.script(kind, args)
	}
}

func (p *lineBuilder) changed(format string, args ...any) {
	p.report.Changed(p.line.at[0], format, args...)
}
func (p *lineBuilder) unsupportedLine(format string, args ...any) {
	p.report.Unsupported(p.line.at[0], format, args...)
}

func (p *lineBuilder) script(kind string, args []string) {
	r, err := translate(kind, args)
	if err != nil {
		p.unsupportedLine("%v", err)
		return
	}
	if r.id == "" {
		r.id = p.nextID(kind)
	}
	if r.agent == serviceClass+kind {
		p.service(kind)
	}
	p.members = append(p.members, r)
}

// service reports an init script that becomes a resource of the class service. Heartbeat ran resource.d/NAME instead, if that
// existed. Often that is only a link to the init script; if the two differ, the user is warned.
func (p *lineBuilder) service(name string) {
	p.changed("%s%s runs the same systemd unit or init script, and now monitors it; it must not start at boot", serviceClass, name)
	override, err := p.open(p.src.Resources.Name, "resource.d/"+name)
	if err != nil {
		return
	}
	if system, err := p.open(p.src.Resources.Name, "/etc/init.d/"+name); err != nil || system.Text != override.Text {
		p.unsupportedLine("Heartbeat ran %s, which %s%s does not: install that script as a systemd unit or in /etc/init.d", override.Name, serviceClass, name)
	}
}

func (p *lineBuilder) nextID(kind string) string {
	p.types[kind]++
	return importer.SanitizeID(fmt.Sprintf("%s_%d", kind, p.types[kind]))
}

// drbd defines a promotable clone for drbddisk. The rest of the line runs where that is promoted.
func (p *lineBuilder) drbd(disk string) {
	if disk == "" {
		p.unsupportedLine(noDRBDName)
		return
	}
	clone := defineDRBD(&p.config, "drbd_"+disk, disk)
	p.clones = append(p.clones, clone)
	p.changed("drbddisk::%s becomes the promotable clone %s, and the rest of the line runs where it is promoted; DRBD must not start at boot", disk, clone)
}
