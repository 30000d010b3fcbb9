package process

import (
	"strings"

	"systole/agents/internal/proc"
)

// Origin returns the systemd unit of a process, and the resource whose operation has started it. Either is "" if it is not known.
func Origin(pid int) (unit, resource string) {
	units, _ := proc.Systemd()
	unit = units.Of(pid)
	if _, _, mark, ok := parseMark(markOf(pid)); ok {
		return unit, mark[strings.LastIndexByte(mark, '/')+1:]
	}
	// A server may overwrite its environment, as nginx does.
	stem := strings.TrimSuffix(strings.TrimPrefix(unit, "systole-"), ".scope")
	if scopeName(stem, true) == unit {
		return unit, stem
	}
	return unit, ""
}
