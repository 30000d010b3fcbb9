package status

import (
	"time"

	"systole/crm/config/model"
)

// multipleActive applies the multiple-active policy to each primitive that is active on more than one node.
func (m *builder) multipleActive() {
	for i := range m.Resources {
		r := &m.Resources[i]
		if r.Kind != model.Primitive || !r.Managed || m.Places(r) < 2 {
			continue
		}
		if r.PartialTarget != NoNode && len(r.Active) == 2 && r.AllowMigrate && m.Nodes[r.PartialTarget].usable() {
			continue // the migration can go on
		}
		switch r.MultipleActive {
		case StopOnly:
			m.want(Want{Kind: WantBanAll, Res: r.Index, Node: NoNode, Score: banned, Reason: "active on several nodes with multiple-active=stop_only"})
		case BlockMultiple:
			m.block(r.Index)
		}
	}
}

// Places counts the nodes on which a resource is active. An offline or unclean node counts only if the resource requires fencing.
func (s *Status) Places(r *Resource) (count int) {
	for _, n := range r.Active {
		if s.Nodes[n].usable() || r.NeedsFencing {
			count++
		}
	}
	return count
}

// block marks r as blocked and unmanaged. If its group or bundle has multiple-active=block too, it blocks all members.
func (m *builder) block(r ResID) {
	m.Resources[r].Blocked, m.Resources[r].Managed = true, false
	if p := m.Resources[r].Parent; p != NoRes && m.Resources[p].Kind != model.Clone && m.Resources[p].MultipleActive == BlockMultiple {
		for _, member := range m.Resources[p].Children {
			m.Resources[member].Blocked, m.Resources[member].Managed = true, false
		}
	}
}

// shutdownLock reserves resource r for node n, which shut down cleanly at the Unix time since.
type shutdownLock struct {
	r     ResID
	n     NodeID
	since int64
}

// applyShutdownLocks sets Resource.Locked until shutdown-lock-limit has passed. An active resource is never locked.
func (m *builder) applyShutdownLocks() {
	for _, held := range m.shutdownLocks {
		r := &m.Resources[held.r]
		if r.IsActive() || !m.Lockable(r) {
			continue
		}
		since := time.Unix(held.since, 0).In(m.Now.Location())
		if limit := WholeSeconds(m.Options.Span("shutdown-lock-limit")); limit > 0 {
			end := since.Add(limit)
			if m.Now.After(end) {
				m.want(Want{Kind: WantForget, Res: held.r, Node: held.n})
				continue
			}
			m.ev.Recheck(end.Add(time.Second))
		}
		r.Locked = held.n
	}
}

// Lockable reports whether shutdown-lock applies: to primitives outside clones and bundles, except devices and connections.
func (s *Status) Lockable(r *Resource) bool {
	return s.Options.ShutdownLock && r.Kind == model.Primitive && !r.FenceDevice && !r.RemoteConnection &&
		s.Resources[s.Top(r.Index)].Kind != model.Clone && !s.Bundled(r.Index)
}
