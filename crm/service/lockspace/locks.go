package lockspace

import "slices"

// This file has the rules of fcntl(2) for the locks of one node. On GFS2, a file system that several nodes mount at
// once, the kernel leaves such locks to the daemon.

// Lock is a POSIX lock on the bytes from Start to End, inclusive. Owner means something only on the lock's node.
type Lock struct {
	Space     uint32 `json:"space"` // the ID of the file system's lockspace
	Inode     uint64 `json:"inode"`
	Start     uint64 `json:"start"`
	End       uint64 `json:"end"`
	Exclusive bool   `json:"exclusive"`
	Node      int32  `json:"node"`
	Owner     uint64 `json:"owner"`
	PID       uint32 `json:"pid"`
}

func (l Lock) overlaps(o Lock) bool {
	return l.Space == o.Space && l.Inode == o.Inode && l.Start <= o.End && o.Start <= l.End
}

// Meets reports whether two locks overlap and have the same owner.
func (l Lock) Meets(o Lock) bool { return l.overlaps(o) && l.Node == o.Node && l.Owner == o.Owner }

// Excludes reports whether two locks cannot both be held.
func (l Lock) Excludes(o Lock) bool {
	return l.overlaps(o) && !l.Meets(o) && (l.Exclusive || o.Exclusive)
}

// Locks is the set of locks that one node holds. Its methods return changed copies.
type Locks []Lock

// Conflict returns a lock that excludes l; nil if there is none.
func (all Locks) Conflict(l Lock) *Lock {
	if i := slices.IndexFunc(all, l.Excludes); i >= 0 {
		return new(all[i])
	}
	return nil
}

// Without returns the set after l's owner has unlocked l's range. A lock that covers more is shortened or split: 0-99
// without 10-19 leaves 0-9 and 20-99.
func (all Locks) Without(l Lock) (left Locks) {
	for _, held := range all {
		if !held.Meets(l) {
			left = append(left, held)
			continue
		}
		if held.Start < l.Start {
			before := held
			before.End = l.Start - 1
			left = append(left, before)
		}
		if held.End > l.End {
			after := held
			after.Start = l.End + 1
			left = append(left, after)
		}
	}
	return left
}

// With returns the set after l was granted. l absorbs its owner's adjacent and overlapping locks of the same mode.
func (all Locks) With(l Lock) Locks {
	// Widen l by one byte on each side, so that it overlaps its neighbours. min and max keep it from wrapping around.
	widened := l
	widened.Start, widened.End = l.Start-min(l.Start, 1), max(l.End, l.End+1)
	for _, held := range all {
		if held.Meets(widened) && held.Exclusive == l.Exclusive {
			l.Start, l.End = min(l.Start, held.Start), max(l.End, held.End)
		}
	}
	return append(all.Without(l), l)
}
