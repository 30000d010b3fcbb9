package haresources

import (
	"strconv"
	"strings"

	"systole/crm/setup/importer"
)

// defaultSyncOn is the interface that LVSSyncDaemonSwap used, unless its script was edited.
const defaultSyncOn = "eth0"

// ldirectord imports the file of an ldirectord::FILE resource as the line's IPVS director.
func (p *lineBuilder) ldirectord(args []string) {
	name := "ldirectord.cf"
	if len(args) > 0 && args[0] != "" {
		name = strings.Join(args, "::")
	}
	remedy := "run crm import ldirectord on that file, and add the resulting primitive to this line's group, before the virtual IP"
	if p.src.Open == nil {
		p.unsupportedLine("this import does not read %s: %s", name, remedy)
		return
	}
	files, err := p.src.Open(p.src.Resources.Name, name)
	if err != nil || len(files) == 0 {
		p.unsupportedLine("%s cannot be read (%v): %s", name, err, remedy)
		return
	}
	for _, f := range files {
		p.report.Opened(p.line.at[0], f)
		d := p.directors.Director(f)
		p.director.Services = append(p.director.Services, d.Services...)
	}
	p.changed("ldirectord is replaced by Systole's IPVS director, which takes over the services defined in %s. The director starts before the virtual IPs, so that the IPVS table is ready when traffic arrives", name)
}

// syncDaemon imports LVSSyncDaemonSwap::master[::id].
func (p *lineBuilder) syncDaemon(args []string) {
	p.director.Sync = importer.Sync{At: p.line.at[0], Interface: defaultSyncOn}
	if len(args) > 1 {
		n, err := strconv.Atoi(args[1])
		if err != nil || n < 0 || n > 255 {
			p.unsupportedLine("LVSSyncDaemonSwap: %q is not a sync id", args[1])
			return
		}
		p.director.Sync.ID = n
	}
	p.changed("the director runs the IPVS connection sync daemons, on interface %s: master on the active node, backup on the others", defaultSyncOn)
}

// finishDirector defines the line's IPVS director as the group's first member. With connection sync, the director also runs on
// the standby node, so it becomes a promotable clone instead, and the group runs where that is promoted.
func (p *lineBuilder) finishDirector() {
	if len(p.director.Services) == 0 {
		if p.director.Sync.Interface != "" {
			p.unsupportedLine("LVSSyncDaemonSwap has no effect without an ldirectord on the same line")
		}
		return
	}
	id, promotable := p.director.Define(&p.config, p.report, p.nextID("ldirectord"))
	if promotable {
		p.clones = append(p.clones, id)
		return
	}
	p.members = append([]resource{{id: id, defined: true}}, p.members...)
}
