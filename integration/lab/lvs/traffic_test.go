package lvs

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// request is one HTTP request to the site, over its own connection.
type request struct {
	began, ended time.Time
	from         string // the page, which is the server's name
	err          error
}

// ask gets a page over a new connection. If nobody answers for an address for 3 s, the client's kernel reports an error.
// On a slow machine a planned change may take that long. That is a delay and not a failed request, so ask tries again.
func ask(ctx context.Context, url string, timeout time.Duration) request {
	r := request{began: time.Now()}
	client := &http.Client{Timeout: timeout, Transport: &http.Transport{
		DisableKeepAlives: true, DialContext: (&net.Dialer{Timeout: timeout}).DialContext,
	}}
	for {
		r.from, r.err = get(ctx, client, url)
		r.ended = time.Now()
		if !errors.Is(r.err, syscall.EHOSTUNREACH) || r.ended.Sub(r.began) > timeout {
			break
		}
	}
	return r
}

func get(ctx context.Context, client *http.Client, url string) (string, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return "", err
	}
	resp, err := client.Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, 4096))
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("status %s", resp.Status)
	}
	return strings.TrimSpace(string(body)), err
}

// traffic opens new connections at a steady rate.
type traffic struct {
	stop context.CancelFunc
	done chan struct{}

	mu  sync.Mutex
	all []request // in the order they ended
}

// generate starts traffic: a request to url in each interval. timeout is how long a request may take.
func generate(url string, every, timeout time.Duration) *traffic {
	ctx, stop := context.WithCancel(context.Background())
	t := &traffic{stop: stop, done: make(chan struct{})}
	go func() {
		defer close(t.done)
		var asking sync.WaitGroup
		defer asking.Wait()
		tick := time.NewTicker(every)
		defer tick.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-tick.C:
				asking.Go(func() {
					r := ask(context.Background(), url, timeout) // end waits for requests that have begun
					t.mu.Lock()
					t.all = append(t.all, r)
					t.mu.Unlock()
				})
			}
		}
	}()
	return t
}

// end stops the traffic and returns all requests, in the order in which they began.
func (t *traffic) end() []request {
	t.stop()
	<-t.done
	slices.SortFunc(t.all, func(a, b request) int { return a.began.Compare(b.began) })
	return t.all
}

func (t *traffic) count() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.all)
}

// goodSince counts the successful requests that began after moment.
func (t *traffic) goodSince(moment time.Time) (good int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, r := range t.all {
		if r.err == nil && r.began.After(moment) {
			good++
		}
	}
	return good
}

// outage returns the longest time without a successful request that ends after moment.
func outage(all []request, moment time.Time) time.Duration {
	var good []time.Time
	for _, r := range all {
		if r.err == nil {
			good = append(good, r.ended)
		}
	}
	slices.SortFunc(good, time.Time.Compare)
	var longest time.Duration
	for i := 1; i < len(good); i++ {
		if good[i].After(moment) {
			longest = max(longest, good[i].Sub(good[i-1]))
		}
	}
	return longest
}

// failed returns the requests that failed.
func failed(all []request) (bad []request) {
	for _, r := range all {
		if r.err != nil {
			bad = append(bad, r)
		}
	}
	return bad
}

// shares counts the answers by server.
func shares(all []request) map[string]int {
	m := map[string]int{}
	for _, r := range all {
		if r.err == nil {
			m[r.from]++
		}
	}
	return m
}

// oneByOne sends a number of requests, one after the other. It stops early if nobody answers.
func (s site) oneByOne(url string, times int) (all []request) {
	timeout := s.Lab.Long(calm)
	for range times {
		r := ask(s.Context(), url, timeout)
		all = append(all, r)
		if r.err != nil && r.ended.Sub(r.began) > timeout*9/10 {
			break
		}
	}
	return all
}

// download is a download that takes some seconds.
type download struct {
	done chan struct{}
	err  error
	from atomic.Value // the client's address and port as a string, once it has connected
}

func startDownload(url string, want []byte, timeout time.Duration) *download {
	d := &download{done: make(chan struct{})}
	go func() {
		defer close(d.done)
		dial := func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := new(net.Dialer).DialContext(ctx, network, address)
			if err == nil {
				d.from.Store(conn.LocalAddr().String())
			}
			return conn, err
		}
		client := &http.Client{Timeout: timeout, Transport: &http.Transport{DisableKeepAlives: true, DialContext: dial}}
		resp, err := client.Get(url)
		if err != nil {
			d.err = err
			return
		}
		defer resp.Body.Close()
		got, err := io.ReadAll(resp.Body)
		switch {
		case err != nil:
			d.err = fmt.Errorf("after %d of %d bytes: %w", len(got), len(want), err)
		case !bytes.Equal(got, want):
			d.err = fmt.Errorf("got %d bytes; %d were sent", len(got), len(want))
		}
	}()
	return d
}
