package alerts

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/google/renameio/v2"

	"systole/crm/consensus/wake"
)

// This file lets alerts survive the failure of a node, or of its way to a recipient. Nodes exchange their ledgers (the
// record of what each recipient has received; see ledger.go), and each saves its own on disk. A node that cannot reach
// a recipient asks another to relay the message.

const (
	// exchangeTimeout is how long a node may take to answer with its ledger. A message waits that long for a dead node.
	exchangeTimeout = time.Second
	// maxRelays is how many other nodes are asked in one round to deliver a message.
	maxRelays = 2
)

// Peers are the other nodes of the cluster.
type Peers interface {
	Names() []string
	// Exchange calls [Dispatcher.MergeLedger] on a node.
	Exchange(ctx context.Context, node string, own Ledger) (Ledger, error)
	// Relay calls [Dispatcher.DeliverForPeer] on a node.
	Relay(ctx context.Context, node string, m Message) (Attempt, error)
}

// Storage keeps the ledger across a restart of the daemon. Load returns nothing if nothing was saved.
type Storage interface {
	Load() ([]byte, error)
	Save([]byte) error
}

// LedgerFile is a Storage in the file of that name.
type LedgerFile string

// Load implements Storage.
func (f LedgerFile) Load() ([]byte, error) {
	text, err := os.ReadFile(string(f))
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	return text, err
}

// Save implements Storage.
func (f LedgerFile) Save(text []byte) error { return renameio.WriteFile(string(f), text, 0o600) }

// Message is a message about problems for one recipient. It has no address and no secret: each node uses its own configuration.
type Message struct {
	Recipient string        `json:"recipient"` // the key in the ledger
	Events    []Event       `json:"events"`
	Number    uint64        `json:"number"`
	Timeout   time.Duration `json:"timeout"`
}

// Attempt is the result of one node's attempt to deliver a Message.
type Attempt struct {
	Outcome    attemptOutcome `json:"outcome"`
	Error      string         `json:"error,omitempty"`
	RetryAfter time.Duration  `json:"retry_after,omitempty"` // if the outcome is busy
}

type attemptOutcome string

const (
	delivered   attemptOutcome = "delivered"
	failed      attemptOutcome = "failed"       // it has not arrived, but may later
	unconfirmed attemptOutcome = "unconfirmed"  // it may have arrived
	rejected    attemptOutcome = "rejected"     // the recipient has refused it for good
	busy        attemptOutcome = "busy"         // the recipient has asked for a pause
	badPassword attemptOutcome = "bad-password" // another node would only add a failed login
	outdated    attemptOutcome = "outdated"     // it was withdrawn before it was written
)

// attempt tries to deliver a message from this node. Once a connection is open, it goes on only if stillDue is true.
func (t *Dispatcher) attempt(ctx context.Context, to Target, m Message, stillDue func() bool) (Attempt, error) {
	ctx, cancel := context.WithTimeout(ctx, m.Timeout)
	defer cancel()
	to.Timeout = m.Timeout
	c := Call{Target: to, Event: m.Events[0], Later: m.Events[1:], Cluster: t.Cluster, Number: m.Number, logins: &t.logins}
	connection := &connectionCheck{stillDue: stillDue}
	c.Connected = connection.check
	err := t.Deliver(ctx, c)
	connected, withdrawn := connection.finish()
	if err == nil {
		return Attempt{Outcome: delivered}, nil
	}
	a := Attempt{Outcome: failed, Error: err.Error()}
	pause, isBusy := errors.AsType[busyError](err)
	switch {
	case withdrawn:
		a.Outcome = outdated
	case isBusy:
		a.Outcome, a.RetryAfter = busy, pause.wait
	case isA[passwordError](err):
		a.Outcome = badPassword
	case isA[permanentError](err):
		a.Outcome = rejected
	case connected && ctx.Err() != nil:
		a.Outcome = unconfirmed
	}
	return a, err
}

// connectionCheck asks whether a message is still due when its connection opens. Package http dials in a goroutine of its own,
// which can outlive the attempt, so the lock keeps the question within the attempt.
type connectionCheck struct {
	mu                  sync.Mutex
	stillDue            func() bool // nil after finish
	accepted, withdrawn bool
}

func (c *connectionCheck) check() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stillDue == nil || !c.stillDue() {
		c.withdrawn = true
		return errors.New("the message is outdated")
	}
	c.accepted = true
	return nil
}

func (c *connectionCheck) finish() (accepted, withdrawn bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stillDue = nil
	return c.accepted, c.withdrawn
}

// DeliverForPeer makes one attempt to deliver another node's message. A failure is that node's problem, and not recorded here.
func (t *Dispatcher) DeliverForPeer(ctx context.Context, m Message) Attempt {
	targets := t.builtinTargets()
	i := slices.IndexFunc(targets, func(to Target) bool { return to.ledgerKey() == m.Recipient })
	if i < 0 || len(m.Events) == 0 {
		return Attempt{Outcome: failed, Error: "node " + t.Node + " does not know the recipient"}
	}
	a, _ := t.attempt(ctx, targets[i], m, func() bool { return true })
	return a
}

// deliverThrough asks another node to deliver a message.
func (t *Dispatcher) deliverThrough(ctx context.Context, node string, m Message) Attempt {
	ctx, cancel := context.WithTimeout(ctx, m.Timeout+exchangeTimeout)
	defer cancel()
	a, err := t.Peers.Relay(ctx, node, m)
	if err != nil {
		return Attempt{Outcome: unconfirmed, Error: err.Error()}
	}
	return a
}

// route returns the nodes to try in this round: the one that has delivered the last message, this one, and then up to
// maxRelays others. After each failed round, the next ones of the others have their turn.
func (s *sender) route() []string {
	s.problems.mu.Lock()
	defer s.problems.mu.Unlock()
	var others []string
	for node, answered := range s.problems.answered {
		if answered && node != s.via {
			others = append(others, node)
		}
	}
	slices.Sort(others)
	route := []string{s.Node}
	if s.problems.answered[s.via] {
		route = []string{s.via, s.Node}
	}
	for i := range min(len(others), maxRelays) {
		route = append(route, others[(s.failures*maxRelays+i)%len(others)])
	}
	return route
}

// MergeLedger takes over another node's later receipts, and returns a copy of this node's ledger. With nil, it only
// returns the copy.
func (t *Dispatcher) MergeLedger(other Ledger) Ledger {
	ps := &t.problems
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if ps.ledger.merge(other) {
		wake.Nudge(ps.unsaved)
	}
	return ps.ledger.clone()
}

// exchange merges the ledger with those of all other nodes, and reports whether all have answered.
func (t *Dispatcher) exchange(ctx context.Context) (complete bool) {
	if t.Peers == nil {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, exchangeTimeout)
	defer cancel()
	own, names := t.MergeLedger(nil), t.Peers.Names()
	answers := make([]bool, len(names))
	var wait sync.WaitGroup
	for i, node := range names {
		wait.Go(func() {
			if theirs, err := t.Peers.Exchange(ctx, node, own); err == nil {
				t.MergeLedger(theirs)
				answers[i] = true
			}
		})
	}
	wait.Wait()

	ps := &t.problems
	ps.mu.Lock()
	defer ps.mu.Unlock()
	answered := map[string]bool{}
	for i, node := range names {
		if before, asked := ps.answered[node]; asked && !before && answers[i] {
			ps.reunited = time.Now()
		}
		answered[node] = answers[i]
	}
	ps.answered = answered
	return !slices.Contains(answers, false)
}

// shareLedger exchanges the ledger after each change, and again until every node has answered.
func (t *Dispatcher) shareLedger(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-t.problems.unshared:
		}
		for {
			if hasRecipients := t.expireReceipts(); !hasRecipients {
				break
			}
			if allAnswered := t.exchange(ctx); allAnswered || ctx.Err() != nil {
				break
			}
			wake.Doze(ctx, retryInterval, t.problems.unshared)
		}
	}
}

// expireReceipts drops old receipts, and reports whether any recipient needs a ledger.
func (t *Dispatcher) expireReceipts() (needed bool) {
	targets := t.builtinTargets()
	t.problems.mu.Lock()
	defer t.problems.mu.Unlock()
	t.problems.ledger.expire(targets, time.Now())
	return len(targets) > 0
}

// savedState is what a Storage holds. Only the receipts are shared with other nodes.
type savedState struct {
	Receipts      Ledger                  `json:"receipts"`
	Failures      map[string]failure      `json:"failures,omitempty"`       // by target ID
	RefusedLogins map[string]savedRefusal `json:"refused_logins,omitempty"` // by account
}

// loadLedger reads the saved ledger. Without it, the other nodes' receipts are used, and at worst some alerts are repeated.
func (t *Dispatcher) loadLedger() {
	var saved savedState
	text, err := t.Storage.Load()
	if err == nil && len(text) > 0 {
		err = json.Unmarshal(text, &saved)
	}
	if err != nil {
		t.Log.Warn("cannot read the record of delivered alerts, so some may be repeated", "err", err)
		return
	}
	t.logins.restore(saved.RefusedLogins)
	t.mu.Lock()
	maps.Copy(t.failing, saved.Failures)
	t.mu.Unlock()
	t.problems.mu.Lock()
	defer t.problems.mu.Unlock()
	t.problems.ledger.merge(saved.Receipts)
}

// saveLedger writes the ledger after each change, until finished is closed. No delivery waits for the disk.
func (t *Dispatcher) saveLedger(finished <-chan struct{}) {
	for {
		select {
		case <-t.problems.unsaved:
		case <-finished:
			if len(t.problems.unsaved) == 0 {
				return
			}
			<-t.problems.unsaved
		}
		text, err := json.Marshal(savedState{Receipts: t.MergeLedger(nil), Failures: t.failingTargets(), RefusedLogins: t.logins.saved()})
		if err == nil {
			err = t.Storage.Save(text)
		}
		if err != nil {
			t.Log.Warn("cannot save the record of delivered alerts, so a restart may repeat some", "err", err)
		}
	}
}
