package monitor

import (
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	"systole/crm/admin/preview"
	"systole/crm/consensus/wake"
	"systole/crm/service/lvs/directorstate"
)

// Cluster is the I/O that the screen needs. The shell implements it with the daemon's API.
type Cluster struct {
	Poll func(context.Context) (*Snapshot, error)
	// Watch calls back after every change, until the connection breaks.
	Watch func(ctx context.Context, changed func()) error
	// Directors polls the LVS directors of all nodes; missing explains an incomplete result. A lost node makes it slow.
	Directors func(context.Context) (nodes []directorstate.Node, missing string)
	// Command runs crm, and returns its output.
	Command func(ctx context.Context, args []string) (string, error)
	// Events returns the latest events as text, newest first.
	Events func(context.Context) (string, error)
	// Log returns the end of the daemon's log on this node.
	Log func(context.Context) (string, error)
}

const (
	maxPollInterval = time.Second            // poll even without a commit, because problems and pending actions change
	minPollInterval = 200 * time.Millisecond // limits polling while a busy cluster commits all the time
)

// terminal draws the model and delivers key presses. The empty key means that the window was resized.
type terminal interface {
	show(m Model)
	keys() <-chan Key
	close()
}

// Run shows the cluster until somebody quits, or ctx is done. term is $TERM.
func Run(ctx context.Context, c Cluster, term string) error {
	t, err := open(term)
	if err != nil {
		return err
	}
	defer t.close()
	ctx, cancel := context.WithCancel(ctx)
	loop := loop{Cluster: c, events: make(chan Event)}
	defer loop.workers.Wait()
	defer cancel()
	loop.workers.Go(func() { loop.poll(ctx) })
	loop.run(ctx, t)
	return nil
}

// loop is the event loop. Only its method run touches the model; effects run in other goroutines and send events.
type loop struct {
	Cluster
	events  chan Event
	workers sync.WaitGroup
}

func (l *loop) run(ctx context.Context, t terminal) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	m, _ := Model{}.Update(Tick(time.Now()))
	for {
		t.show(m)
		var effects []Effect
		select {
		case <-ctx.Done():
			return
		case k, open := <-t.keys():
			if !open {
				return
			}
			m, effects = m.Update(k)
		case event := <-l.events:
			m, effects = m.Update(event)
		case now := <-tick.C:
			m, effects = m.Update(Tick(now))
		}
		for _, e := range effects {
			if e.Quit {
				return
			}
			l.workers.Go(func() { l.do(ctx, e) })
		}
	}
}

func (l *loop) send(ctx context.Context, event Event) {
	select {
	case l.events <- event:
	case <-ctx.Done():
	}
}

func (l *loop) do(ctx context.Context, e Effect) {
	if e.Directors {
		nodes, missing := l.Directors(ctx)
		l.send(ctx, DirectorsPolled{Nodes: nodes, Why: missing})
		return
	}
	fetch := func(ctx context.Context) (string, error) { return l.Command(ctx, e.Command) }
	switch {
	case e.Confirmed != nil:
		fetch = func(ctx context.Context) (string, error) {
			return preview.RunAsShown(ctx, l.Command, e.Command, strings.Join(e.Confirmed, "\n"))
		}
	case e.Events:
		fetch = l.Events
	case e.Log:
		fetch = l.Log
	}
	text, err := fetch(ctx)
	if err != nil && text == "" {
		text = err.Error()
	}
	l.send(ctx, Answer{Number: e.Number, Text: text, Failed: err != nil, Outdated: errors.Is(err, preview.ErrOutdated)})
}

// poll polls the cluster after each change, and at least once in maxPollInterval.
func (l *loop) poll(ctx context.Context) {
	changes := make(chan struct{}, 1)
	l.workers.Go(func() {
		for ctx.Err() == nil {
			l.Watch(ctx, func() {
				select {
				case changes <- struct{}{}:
				default: // a notification is already pending
				}
			})
			wake.Sleep(ctx, maxPollInterval)
		}
	})
	for ctx.Err() == nil {
		snapshot, err := l.Poll(ctx)
		switch {
		case ctx.Err() != nil:
		case err != nil:
			l.send(ctx, PollFailed{Why: err.Error(), At: time.Now()})
		default:
			l.send(ctx, Polled{Snapshot: snapshot, At: time.Now()})
		}
		wake.Sleep(ctx, minPollInterval)
		wake.Doze(ctx, maxPollInterval-minPollInterval, changes)
	}
}
