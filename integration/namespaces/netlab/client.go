package netlab

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"systole/integration/waittest"
)

// The client opens a new connection for each request. Each has answerWithin to answer, and a hanging one does not delay the
// others.
const (
	askEvery     = 5 * time.Millisecond
	answerWithin = 250 * time.Millisecond
	maxAnswer    = 4096
)

// Answer is a page that the client got, with the time of its arrival.
type Answer struct {
	Sent, At time.Time
	Body     string
}

// Client requests a page again and again and notes every good answer.
type Client struct {
	Interval time.Duration // between requests; change it only before Run

	url  string
	http *http.Client

	mu      sync.Mutex
	answers []Answer // in order of arrival
	asked   int
	failed  int
}

// NewClient asks http://address:port/.
func NewClient(at netip.AddrPort) *Client {
	dialer := &net.Dialer{Timeout: answerWithin}
	return &Client{
		Interval: askEvery,
		url:      "http://" + at.String() + "/",
		http: &http.Client{
			Timeout:   answerWithin,
			Transport: &http.Transport{DisableKeepAlives: true, DialContext: dialer.DialContext, Proxy: nil},
		},
	}
}

// Run sends requests until ctx is done, and returns after the last ones have ended.
func (c *Client) Run(ctx context.Context) {
	tick := time.NewTicker(c.Interval)
	defer tick.Stop()
	var asking sync.WaitGroup
	defer asking.Wait()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			asking.Go(func() { c.ask(ctx) })
		}
	}
}

func (c *Client) ask(ctx context.Context) {
	sent := time.Now()
	c.mu.Lock()
	c.asked++
	c.mu.Unlock()
	body, ok := c.get(ctx)
	c.mu.Lock()
	defer c.mu.Unlock()
	if ok {
		c.answers = append(c.answers, Answer{sent, time.Now(), body})
	} else if ctx.Err() == nil {
		c.failed++
	}
}

func (c *Client) get(ctx context.Context) (page string, ok bool) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, c.url, nil)
	if err != nil {
		return "", false
	}
	resp, err := c.http.Do(req)
	if err != nil {
		return "", false
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer))
	return strings.TrimSpace(string(body)), err == nil && resp.StatusCode == http.StatusOK
}

// Failed returns the number of requests that have ended without a good answer. Those under way do not count.
func (c *Client) Failed() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.failed
}

// Answers returns the good answers, in order of arrival.
func (c *Client) Answers() []Answer {
	c.mu.Lock()
	defer c.mu.Unlock()
	return append([]Answer(nil), c.answers...)
}

// Last returns the newest good answer; false if there was none.
func (c *Client) Last() (Answer, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.answers) == 0 {
		return Answer{}, false
	}
	return c.answers[len(c.answers)-1], true
}

// Counts returns the number of requests and of good answers.
func (c *Client) Counts() (asked, good int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.asked, len(c.answers)
}

// Outage returns the length of the [Client.Gap] after since.
func (c *Client) Outage(since time.Time) time.Duration {
	from, to := c.Gap(since)
	return to.Sub(from)
}

// Gap returns the beginning and the end of the longest time without a good answer. Only gaps that end after since
// count, and also one that lasts until now.
func (c *Client) Gap(since time.Time) (from, to time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	first := slices.IndexFunc(c.answers, func(a Answer) bool { return a.At.After(since) })
	if first < 0 {
		return since, time.Now()
	}
	from, to = c.answers[len(c.answers)-1].At, time.Now()
	for i := max(first, 1); i < len(c.answers); i++ {
		if a, b := c.answers[i-1].At, c.answers[i].At; b.Sub(a) > to.Sub(from) {
			from, to = a, b
		}
	}
	return from, to
}

// Await waits until an answer that was sent after since is accepted by want. It returns false after timeout.
func (c *Client) Await(ctx context.Context, since time.Time, timeout time.Duration, want func(body string) bool) bool {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return waittest.Until(ctx, askEvery, func() bool {
		a, ok := c.Last()
		return ctx.Err() == nil && ok && a.Sent.After(since) && want(a.Body)
	})
}
