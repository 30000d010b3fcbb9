package filesystem

import (
	"cmp"
	"context"
	"slices"

	"systole/agents/internal/mounts"
	"systole/agents/internal/ocferr"
	"systole/resources"
)

// drift warns of a mount that works, but not as configured, or that could not be made again.
func (a *Agent) drift(ctx context.Context, c config, op resources.Op, m mounts.Mount) error {
	const lost = "%s is mounted without the configured option %s, so a power failure can lose acknowledged writes; run %q"
	switch c.unsynced(m) {
	case "sync":
		return ocferr.NeedsAdminf(lost, c.dir, "sync", "mount -o remount,sync "+c.dir)
	case "dirsync": // a remount does not change it
		return ocferr.NeedsAdminf(lost, c.dir, "dirsync", "crm resource restart "+cmp.Or(op.Instance, op.Resource))
	}
	return ocferr.NextStart(a.validate(ctx, c, op))
}

// unsynced returns "sync" or "dirsync" if that option is configured but the mount lacks it, and otherwise "".
func (c config) unsynced(m mounts.Mount) string {
	if c.kind() == onBind || !c.writable() || slices.Contains(m.Super, "sync") { // sync includes dirsync
		return ""
	}
	sync := false
	for _, o := range c.options {
		if o == "sync" || o == "async" {
			sync = o == "sync"
		}
	}
	switch {
	case sync:
		return "sync"
	case c.has("dirsync") && !slices.Contains(m.Super, "dirsync"):
		return "dirsync"
	}
	return ""
}
