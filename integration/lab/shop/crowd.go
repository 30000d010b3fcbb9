package shop

import (
	"context"
	"fmt"
	"net/http/httptrace"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// round is what the visitors ask for, over and over.
var round = [...]Kind{Static, Insert, Session, Static, Upload, Insert, Session, Static}

// customers is the number of sessions. Each is used again after 15 rounds, mostly on another machine.
const customers = 30

// Crowd is the visitors of a shop. Safe for concurrent use.
type Crowd struct {
	url     URL
	name    string // begins each token, and differs from that of any other crowd
	leave   context.CancelFunc
	running sync.WaitGroup

	mu  sync.Mutex
	log Log
}

// Visit sends a round of eight requests in each period, until [Crowd.Leave], or until ctx ends.
func (u URL) Visit(ctx context.Context, period time.Duration) *Crowd {
	coming, leave := context.WithCancel(ctx)
	c := &Crowd{url: u, name: strconv.FormatInt(time.Now().UnixMilli(), 36), leave: leave}
	c.running.Go(func() {
		tick := time.Tick(period / time.Duration(len(round)))
		for i := 0; coming.Err() == nil; i++ {
			r := Request{Kind: round[i%len(round)], Token: fmt.Sprint(c.name, "-", i), Sent: time.Now()}
			c.mu.Lock()
			c.log = append(c.log, r)
			c.mu.Unlock()
			c.running.Go(func() { c.send(ctx, i, r) })
			<-tick
		}
	})
	return c
}

// send completes entry i of the log.
func (c *Crowd) send(ctx context.Context, i int, r Request) {
	var path, body string
	switch r.Kind {
	case Static:
		path = "/hours.txt"
	case Session:
		path = fmt.Sprint("/basket.php?customer=c", i/4%customers)
	case Insert:
		path = "/order.php?token=" + r.Token
	case Upload:
		path, body = "/upload.php?token="+r.Token, r.content()
	}
	trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { r.Connected = time.Now() }}
	_, r.Machine, r.Err = c.url.ask(httptrace.WithClientTrace(ctx, trace), path, body)
	r.Ended = time.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.log[i] = r
}

// Log returns the requests so far, also those that are under way.
func (c *Crowd) Log() Log {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.log)
}

// Leave sends no further request, and waits for those that are under way.
func (c *Crowd) Leave() Log {
	c.leave()
	c.running.Wait()
	return c.Log()
}

// Lost asks the shop what it has stored, and returns the acknowledged writes of the crowd that are missing or damaged.
func (c *Crowd) Lost(ctx context.Context) ([]string, error) {
	log := c.Log()
	stock, _, err := c.url.ask(ctx, "/stock.php?crowd="+c.name, "")
	if err != nil {
		return nil, fmt.Errorf("read the shop's stock: %w", err)
	}
	return log.missingFrom(strings.Split(stock, "\n")), nil
}
