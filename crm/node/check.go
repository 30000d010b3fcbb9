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

// This file tests the TCP path between the DC and a node in both directions. Beats use UDP, so a node can seem alive
// although no order reaches it (rule W2 in crm/consensus/lease/DESIGN.md).

const pathCheck = "/rpc/check"

// checkMessage is the request and the answer of a check.
type checkMessage struct {
	// Within asks the node to check the way back to the sender, and to give up after this time.
	Within time.Duration `json:"within_ns,omitempty"`

	// The answer names the run of the daemon, and says whether it runs no resources and whether the way back has failed.
	Incarnation uint64 `json:"incarnation,omitempty"`
	Idle        bool   `json:"idle,omitempty"`
	NoWayBack   bool   `json:"no_way_back,omitempty"`

	Padding string `json:"padding"`
}

// padding fills at least one packet, also a jumbo frame.
var padding = strings.Repeat(" ", 10<<10)

// slowRequest is after how long a request without an answer is a reason for a check.
const slowRequest = time.Second

// checker makes and answers checks, and watches this node's other requests for a reason to make one.
type tcpChecker struct {
	fabric      transport.Fabric
	incarnation uint64
	idle        func(context.Context) bool // no resource runs here

	mu     sync.Mutex
	open   map[string]map[*time.Time]bool // by node: when each request without an answer began
	failed map[string]bool                // by node: the last request has failed
	last   bool                           // the last request to any node has failed
}

func newTCPChecker(f transport.Fabric, incarnation uint64, idle func(context.Context) bool) *tcpChecker {
	return &tcpChecker{fabric: f, incarnation: incarnation, idle: idle, open: map[string]map[*time.Time]bool{}, failed: map[string]bool{}}
}

// begin records the start of a request to a node. Call end with the outcome; a request that is cancelled early is no failure.
func (c *tcpChecker) begin(node string) (end func(error)) {
	began := time.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.open[node] == nil {
		c.open[node] = map[*time.Time]bool{}
	}
	c.open[node][&began] = true
	return func(err error) {
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.open[node], &began)
		if !errors.Is(err, context.Canceled) || time.Since(began) >= slowRequest {
			c.failed[node], c.last = err != nil, err != nil
		}
	}
}

// noteFailure notes a failed request to a node's API. Those may take any time, so they are not watched while they are open.
func (c *tcpChecker) noteFailure(node string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.failed[node] = true
}

// requestsFail reports whether requests to a node fail or are slow.
func (c *tcpChecker) requestsFail(node string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for began := range c.open[node] {
		if time.Since(*began) >= slowRequest {
			return true
		}
	}
	return c.failed[node]
}

// cannotReachDC reports whether requests to the DC fail or are slow. After a change of DC, the last failure counts until a request
// succeeds.
func (c *tcpChecker) cannotReachDC(dc string) bool {
	c.mu.Lock()
	last := c.last
	c.mu.Unlock()
	return last || c.requestsFail(dc)
}

// watchedTransport is a transport whose requests the checker watches.
type watchedTransport struct {
	*http.Transport
	by *tcpChecker
}

func (w watchedTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	end := w.by.begin(r.URL.Hostname())
	resp, err := w.Transport.RoundTrip(r)
	end(err)
	return resp, err
}

// check sends full-sized packets to a node and back. It uses new connections, because a firewall may block only those.
func (c *tcpChecker) check(ctx context.Context, node string, within time.Duration) (checkMessage, lease.Fault) {
	a, err := c.exchange(ctx, node, within, checkMessage{Within: within * 3 / 4})
	switch {
	case err != nil:
		return a, lease.NoStreams
	case a.NoWayBack:
		return a, lease.NoWayBack
	}
	return a, lease.NoFault
}

// exchange sends one checkMessage over a new connection. An HTTP error still shows that TCP works.
func (c *tcpChecker) exchange(ctx context.Context, node string, within time.Duration, m checkMessage) (a checkMessage, err error) {
	end := c.begin(node)
	defer func() { end(err) }()
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	conn, err := c.fabric.Dial(ctx, node, transport.ProtoRPC)
	if err != nil {
		return a, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	m.Padding = padding
	body, _ := json.Marshal(m) // it has only numbers and text
	req, err := http.NewRequest(http.MethodPost, "http://"+node+pathCheck, bytes.NewReader(body))
	if err == nil {
		err = req.Write(conn)
	}
	if err != nil {
		return a, err
	}
	resp, err := http.ReadResponse(bufio.NewReader(conn), req)
	if err != nil || resp.StatusCode != http.StatusOK {
		return a, err
	}
	err = json.NewDecoder(io.LimitReader(resp.Body, maxMessage)).Decode(&a)
	return a, err
}

// takeCheck answers a check.
func (c *tcpChecker) takeCheck(r *http.Request, m checkMessage) (int, any) {
	var err error
	if m.Within > 0 {
		_, err = c.exchange(r.Context(), transport.RequestPeer(r), m.Within, checkMessage{})
	}
	return http.StatusOK, checkMessage{Incarnation: c.incarnation, Idle: c.idle(r.Context()), NoWayBack: err != nil, Padding: padding}
}
