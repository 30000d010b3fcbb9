package node

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

	"systole/crm/consensus/lease"
	"systole/crm/consensus/transport"
)

// This file tests the TCP path between the DC (the elected coordinator) and a node, in both directions. The heartbeats
// use UDP, so a node can seem alive although no order reaches it. A node that keeps failing these checks is treated as
// lost (rule W2 in crm/consensus/lease/DESIGN.md).
//
// The checker also watches this node's ordinary requests. One that fails or is slow is a reason for a check.

const pathCheck = "/rpc/check"

// checkMessage is the request and the answer of a check.
type checkMessage struct {
	// Within, in a request, asks the node to check the way back to the sender, and to give up after this time.
	Within time.Duration `json:"within_ns,omitempty"`

	// The answer describes the node that was checked.
	Incarnation uint64 `json:"incarnation,omitempty"` // the number of the current run of its daemon
	Idle        bool   `json:"idle,omitempty"`        // it runs no resources
	NoWayBack   bool   `json:"no_way_back,omitempty"` // it could not connect to the sender

	Padding string `json:"padding"`
}

// padding fills at least one packet, also a jumbo frame, because a wrong MTU lets small packets through.
var padding = strings.Repeat(" ", 10<<10)

// slowRequest is how long a request may be without an answer before that is a reason for a check.
const slowRequest = time.Second

// tcpChecker makes and answers checks. It is safe for concurrent use.
type tcpChecker struct {
	fabric      transport.Fabric
	incarnation uint64
	idle        func(context.Context) bool // reports whether no resource runs here

	mu            sync.Mutex
	inFlight      map[string]map[*watchedRequest]bool // by node, the set of requests without an answer
	lastFailed    map[string]bool                     // by node, whether the last request has failed
	lastAnyFailed bool                                // whether the last request has failed, whichever node it went to
}

// watchedRequest is a request to another node that is under way.
type watchedRequest struct{ began time.Time }

func (r *watchedRequest) isSlow() bool { return time.Since(r.began) >= slowRequest }

func newTCPChecker(fabric transport.Fabric, incarnation uint64, idle func(context.Context) bool) *tcpChecker {
	return &tcpChecker{
		fabric: fabric, incarnation: incarnation, idle: idle,
		inFlight: map[string]map[*watchedRequest]bool{}, lastFailed: map[string]bool{},
	}
}

// check sends full-sized packets to a node, and has the node do the same on the way back.
func (c *tcpChecker) check(ctx context.Context, node string, timeout time.Duration) (checkMessage, lease.Fault) {
	// The node must give up on the way back early enough for its answer to arrive.
	answer, err := c.exchange(ctx, node, timeout, checkMessage{Within: timeout * 3 / 4})
	if err != nil {
		return answer, lease.NoStreams
	}
	if answer.NoWayBack {
		return answer, lease.NoWayBack
	}
	return answer, lease.NoFault
}

// takeCheck answers a check.
func (c *tcpChecker) takeCheck(r *http.Request, m checkMessage) (int, any) {
	var wayBack error
	if m.Within > 0 {
		_, wayBack = c.exchange(r.Context(), transport.RequestPeer(r), m.Within, checkMessage{})
	}
	return http.StatusOK, checkMessage{
		Incarnation: c.incarnation, Idle: c.idle(r.Context()), NoWayBack: wayBack != nil, Padding: padding,
	}
}

// exchange sends one checkMessage. It uses a new connection, because a firewall may block only those.
func (c *tcpChecker) exchange(
	ctx context.Context, node string, timeout time.Duration, m checkMessage,
) (answer checkMessage, err error) {
	end := c.watch(node)
	defer func() { end(err) }()
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	conn, err := c.fabric.Dial(ctx, node, transport.ProtoRPC)
	if err != nil {
		return answer, err
	}
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { conn.Close() }) // interrupts the write or the read
	defer stop()

	m.Padding = padding
	body, _ := json.Marshal(m) // cannot fail: it has only numbers and text
	req, err := http.NewRequest(http.MethodPost, "http://"+node+pathCheck, bytes.NewReader(body))
	if err != nil {
		return answer, err
	}
	if err := req.Write(conn); err != nil {
		return answer, err
	}
	resp, err := http.ReadResponse(bufio.NewReader(conn), req)
	if err != nil {
		return answer, err
	}
	if resp.StatusCode != http.StatusOK {
		return answer, nil // an HTTP error still shows that TCP works
	}
	err = json.NewDecoder(io.LimitReader(resp.Body, maxMessage)).Decode(&answer)
	return answer, err
}

// watchedTransport is an HTTP transport whose requests the checker watches.
type watchedTransport struct {
	*http.Transport
	checker *tcpChecker
}

func (w watchedTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	end := w.checker.watch(r.URL.Hostname())
	resp, err := w.Transport.RoundTrip(r)
	end(err)
	return resp, err
}

// watch records the start of a request to a node. Call end with the outcome.
func (c *tcpChecker) watch(node string) (end func(error)) {
	req := &watchedRequest{began: time.Now()}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.inFlight[node] == nil {
		c.inFlight[node] = map[*watchedRequest]bool{}
	}
	c.inFlight[node][req] = true
	return func(err error) {
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.inFlight[node], req)
		if errors.Is(err, context.Canceled) && !req.isSlow() {
			return // the caller gave up early, which says nothing about the network
		}
		c.lastFailed[node] = err != nil
		c.lastAnyFailed = err != nil
	}
}

// noteFailure records a failed request to a node's API. Those may take any time, so they are not watched in flight.
func (c *tcpChecker) noteFailure(node string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lastFailed[node] = true
}

// requestsFail reports whether the last request to a node has failed, or one in flight is slow.
func (c *tcpChecker) requestsFail(node string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for req := range c.inFlight[node] {
		if req.isSlow() {
			return true
		}
	}
	return c.lastFailed[node]
}

// cannotReachDC is requestsFail for the DC. A failed request to any other node, such as the former DC, counts too until
// a request succeeds.
func (c *tcpChecker) cannotReachDC(dc string) bool {
	c.mu.Lock()
	lastAnyFailed := c.lastAnyFailed
	c.mu.Unlock()
	return lastAnyFailed || c.requestsFail(dc)
}
