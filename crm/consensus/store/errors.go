package store

import (
	"errors"
	"fmt"
	"strings"

	"systole/crm/consensus/command"
)

var (
	// ErrMaybe means that an entry may or may not be committed: the leader was lost, or the caller
	// did not wait long enough.
	ErrMaybe = errors.New("cannot tell whether the change was made; it may still take effect")
	// ErrLeaseLost refuses a read that must have the newest state: this node leads, but its DC lease
	// is not valid now.
	ErrLeaseLost = errors.New("the DC does not hold a valid lease, because a majority of the voters have not answered")
	// ErrTooLarge refuses an entry with more than command.MaxEntry bytes.
	ErrTooLarge = command.ErrTooLarge
	// ErrClosed is returned by all methods once the store has stopped.
	ErrClosed = errors.New("the store is closed")
	// ErrApart refuses a configuration change while a node of a two-node cluster works without its peer (see [Store.Branch]).
	ErrApart = errors.New("this machine refuses changes, because it has lost contact with its peer and has no proof that the peer is off")
	// ErrDiscarded ends Run after [Store.Discard]. The next Open finds an empty store.
	ErrDiscarded = errors.New("this node has discarded its copy of the replicated log and must restart")

	// ErrCorrupt means that raft.db or the snapshots cannot be read. The node must be removed from the cluster
	// and join again with an empty directory.
	ErrCorrupt = errors.New("the store is damaged")
	// ErrFull means that there is no room for the store.
	ErrFull = errors.New("the file system has too little free space for the store")
	// ErrLocked means that another process has the store open.
	ErrLocked = errors.New("the store is in use by another process")
	// ErrMissing means that raft.db is gone or empty although the directory was in use.
	ErrMissing = errors.New("the store's log is missing or empty")
)

// NotLeaderError says that this node does not lead. Leader and Addr name the leader, if this node knows it.
type NotLeaderError struct{ Leader, Addr string }

func (e *NotLeaderError) Error() string {
	if e.Leader == "" {
		return "there is currently no DC: the voters have not elected one yet"
	}
	return fmt.Sprintf("this node is not the DC; the DC is %s at %s", e.Leader, e.Addr)
}

// MajorityError refuses to take a node's vote away, because too many of the other voters are absent.
type MajorityError struct {
	Node   string
	Absent []string
}

func (e *MajorityError) Error() string {
	if len(e.Absent) == 0 {
		return fmt.Sprintf("node %s is the only voter: wait until \"crm cluster status\" shows another voter", e.Node)
	}
	return fmt.Sprintf("without node %s, the cluster would lose its quorum and stop all resources, because these voters are offline, shutting down or not working: %s. Bring them back, or remove them first (\"crm cluster remove %s\")",
		e.Node, strings.Join(e.Absent, ", "), e.Absent[0])
}

// EntryError means that this node cannot apply a committed entry. The node must stop, because its
// CIB would differ from that of the others.
type EntryError struct {
	Index uint64
	Err   error
}

func (e *EntryError) Error() string {
	return fmt.Sprintf("this version of systoled cannot apply log entry %d: %v; upgrade this node. "+
		"If no node has a newer release, %s is damaged. %s", e.Index, e.Err, logFile, joinAgain)
}

func (e *EntryError) Unwrap() error { return e.Err }
