package membership

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

// view keeps what memberlist reports about the nodes, and answers what memberlist asks about this one. memberlist
// calls its methods while it holds a lock, so they must never wait.
type view struct {
	compatible func(protocol int) error
	events     chan Event

	mu     sync.Mutex // protects the fields below; never held while waiting
	known  map[string]Member
	stated map[string]string // by node: its version in the latest exchange
	meta   Meta
	coded  []byte // meta as JSON
	closed bool
}

// eventQueue has room for a few changes of every node of the largest cluster.
const eventQueue = 256

func newView(compatible func(int) error) *view {
	return &view{compatible: compatible, events: make(chan Event, eventQueue), known: map[string]Member{}, stated: map[string]string{}}
}

func (v *view) setMeta(m Meta) error {
	b, err := json.Marshal(m)
	if err != nil {
		return fmt.Errorf("membership: metadata: %w", err)
	}
	if len(b) > MaxMeta {
		return fmt.Errorf("membership: metadata has %d bytes, more than %d", len(b), MaxMeta)
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.meta, v.coded = m, b
	return nil
}

func (v *view) ownMeta() Meta {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.meta
}

func (v *view) members() []Member {
	v.mu.Lock()
	defer v.mu.Unlock()
	return slices.Collect(maps.Values(v.known))
}

// alive reports whether there is a node at this address that is alive.
func (v *view) alive(addr string) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, m := range v.known {
		if m.Addr == addr && m.State == StateAlive {
			return true
		}
	}
	return false
}

// note records a change and queues its event. If the queue is full, the oldest event is dropped.
func (v *view) note(kind EventKind, n *memberlist.Node, state State) {
	m := Member{Name: n.Name, Addr: n.Address(), State: state, Since: time.Now(), Meta: decodeMeta(n.Meta)}
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.closed {
		return
	}
	if kind != EventConflict {
		if old := v.known[m.Name]; old.State == state {
			m.Since = old.Since
		}
		v.known[m.Name] = m
	}
	for {
		select {
		case v.events <- Event{kind, m}:
			return
		default:
		}
		select {
		case <-v.events:
		default:
		}
	}
}

func (v *view) ended() bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.closed
}

func (v *view) close() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.closed = true
	close(v.events)
}

// decodeMeta reads another node's metadata. If it cannot be read, it is ignored: the node may run a newer version.
func decodeMeta(b []byte) Meta {
	var m Meta
	if json.Unmarshal(b, &m) != nil {
		return Meta{}
	}
	return m
}

func (v *view) NotifyJoin(n *memberlist.Node) { v.note(EventJoined, n, StateAlive) }

func (v *view) NotifyUpdate(n *memberlist.Node) { v.note(EventUpdated, n, StateAlive) }

// NotifyLeave implements memberlist.EventDelegate. memberlist calls it for nodes that left and for nodes that failed;
// the metadata that the node sent last says which it is.
func (v *view) NotifyLeave(n *memberlist.Node) {
	if decodeMeta(n.Meta).Leaving {
		v.note(EventLeft, n, StateLeft)
		return
	}
	v.note(EventFailed, n, StateFailed)
}

// NotifyConflict implements memberlist.ConflictDelegate.
func (v *view) NotifyConflict(_, other *memberlist.Node) { v.note(EventConflict, other, StateAlive) }

// NotifyMerge implements memberlist.MergeDelegate. It gets the other end's list as it is. So it has the version of a node that
// has just restarted, whose metadata memberlist ignores until that node has caught up with its former count of changes.
func (v *view) NotifyMerge(nodes []*memberlist.Node) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, n := range nodes {
		v.stated[n.Name] = decodeMeta(n.Meta).Version
	}
	return nil
}

func (v *view) statedVersion(node string) (version string, ok bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	version, ok = v.stated[node]
	return version, ok
}

// NotifyAlive implements memberlist.AliveDelegate: its error keeps an incompatible node out.
func (v *view) NotifyAlive(n *memberlist.Node) error {
	if v.compatible == nil {
		return nil
	}
	return v.compatible(decodeMeta(n.Meta).Protocol)
}

func (v *view) NodeMeta(int) []byte {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.coded
}

// The rest of memberlist.Delegate carries user data, of which there is none.

func (v *view) NotifyMsg([]byte)                {}
func (v *view) GetBroadcasts(_, _ int) [][]byte { return nil }
func (v *view) LocalState(bool) []byte          { return nil }
func (v *view) MergeRemoteState([]byte, bool)   {}
