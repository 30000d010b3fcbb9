package chaos

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"

	"systole/crm/api"
	"systole/crm/config/cib"
	"systole/integration/atrest"
	"systole/integration/namespaces/netlab"
	"systole/integration/namespaces/nscluster"
	"systole/integration/waittest"
)

// This file observes the real machines for the checks of integration/atrest.

const (
	// runsWithin is how long the services may take after a repair. It is less than atrest.FailureTimeout, which would hide a ban.
	runsWithin = 90 * time.Second
	// notifiedWithin is how long the alerts may take after that. A problem that comes and goes is announced after a minute, and so is its end.
	notifiedWithin = 3 * time.Minute
	// holdsFor is how long a check must hold without a break.
	holdsFor = 3 * time.Second
	// reactsWithin is how long the cluster may go on stopping services because of a fault: twice the default ride-out, and the stops.
	reactsWithin = 20 * time.Second
	pollEvery    = 200 * time.Millisecond
)

var webhook = netip.AddrPortFrom(netlab.ClientPrefix.Addr(), 8099)

// receiveAlerts serves the webhook until the returned function is called.
func (s *site) receiveAlerts() (stop func() error, err error) {
	listener, err := net.Listen("tcp", webhook.String())
	if err != nil {
		return nil, err
	}
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var alert struct{ Problem, Summary, RC string }
		if err := json.NewDecoder(r.Body).Decode(&alert); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
		} else if err := s.recipient.Receive(alert.Problem, alert.Summary, alert.RC == "0"); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		} else {
			s.alerts.Add(1)
		}
	})}
	go server.Serve(listener)
	return server.Close, nil
}

// observe returns what really runs. An address has no process, so a stop of it shows only if it is missing at some call.
func (s *site) observe() atrest.Running {
	now := atrest.Running{}
	for _, n := range s.Nodes {
		if !n.Running() || s.frozen[n] {
			continue
		}
		web := atrest.Instance{Resource: nscluster.Server, Node: n.Name}
		for _, pid := range s.WebProcesses(n) {
			if run := fmt.Sprint("process ", pid); now[web] == "" || run == s.observed[web] {
				now[web] = run
			}
		}
		routes, _ := os.ReadFile(fmt.Sprintf("/proc/%d/net/fib_trie", n.PID())) // a node that cannot be read has no address
		if address := (atrest.Instance{Resource: nscluster.Address, Node: n.Name}); slices.Contains(strings.Fields(string(routes)), nscluster.VIP.Addr().String()) {
			if now[address] = s.observed[address]; now[address] == "" {
				now[address] = fmt.Sprint("since ", time.Now())
			}
		}
	}
	s.observed = now
	return now
}

// runningAlone waits until the cluster has reacted to the faults, and returns what their repair must not stop.
func (s *site) runningAlone(ctx context.Context) atrest.Running {
	observeFor := func(d time.Duration) atrest.Running {
		waittest.Within(d, pollEvery, func() bool { s.observe(); return ctx.Err() != nil })
		return s.observed
	}
	earlier := observeFor(reactsWithin / 2)
	return observeFor(reactsWithin/2).Alone(s.services(), earlier)
}

// checkAtRest makes the three checks.
func (s *site) checkAtRest(ctx context.Context, alone atrest.Running) error {
	err := s.holdsWithin(ctx, runsWithin, s.checkRunning)
	if err == nil {
		err = s.holdsWithin(ctx, notifiedWithin, s.checkNotified)
	}
	return errors.Join(alone.Survive(s.observe()), err)
}

// holdsWithin returns nil as soon as a check has passed for holdsFor, and its last error if it does not begin to within the limit.
func (s *site) holdsWithin(ctx context.Context, limit time.Duration, check func(context.Context, *api.Client) error) (last error) {
	waiting, cancel := context.WithTimeout(ctx, limit+holdsFor)
	defer cancel()
	failedAt := time.Now()
	held := waittest.Until(waiting, pollEvery, func() bool {
		s.observe()
		for _, n := range s.Nodes {
			client := api.NewClient(s.Socket(n))
			err := check(waiting, client)
			client.Close()
			if waiting.Err() != nil && last != nil { // keep the reason, instead of the end of the wait
				return false
			}
			if err != nil {
				last, failedAt = fmt.Errorf("on %s, %v after the repair: %w", n.Name, limit, err), time.Now()
			}
		}
		return time.Since(failedAt) >= holdsFor
	})
	if held {
		return nil
	}
	return errors.Join(last, context.Cause(ctx))
}

func (s *site) checkRunning(ctx context.Context, client *api.Client) error {
	reply, err := client.CIB(ctx, false)
	if err != nil {
		return err
	}
	current, err := cib.ParseCIB([]byte(reply.XML))
	if err != nil {
		return err
	}
	if err := s.observed.Matches(current, time.Now()); err != nil || s.webBroken {
		return err
	}
	if err := s.observed.Serves(s.services(), len(s.Nodes)); err != nil {
		return err
	}
	if !s.Client.Await(ctx, time.Now(), time.Second, func(string) bool { return true }) {
		return errors.New("the page is not served")
	}
	return nil
}

func (s *site) checkNotified(ctx context.Context, client *api.Client) error {
	open, err := client.Problems(ctx)
	if err != nil {
		return err
	}
	return s.recipient.Knows(open)
}
