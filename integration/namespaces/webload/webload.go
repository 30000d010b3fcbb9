// Package webload visits a web site as people do: with a long timeout, and with connections that are kept open.
package webload

import (
	"context"
	"errors"
	"io"
	"net/http"
	"sync"
	"time"
)

const (
	requestTimeout = 30 * time.Second
	reading        = time.Second // between two pages
)

// Crowd is a stream of visitors. Each has a connection of its own. Like a browser, it repeats a request only if a kept
// connection ends before the first byte of the answer.
type Crowd struct {
	URL       string
	PerSecond int
	Pages     int           // for each visitor
	Linger    time.Duration // how long the connection stays open after the last page
}

// Tally is what the visitors have seen.
type Tally struct {
	Requests int
	Failures []error
	Slowest  time.Duration // of the pages that have arrived
}

// Start sends visitors until ctx is done or stop is called. stop waits for the last of them, and may be called again.
func (c Crowd) Start(ctx context.Context) (stop func() Tally) {
	arriving, cancel := context.WithCancel(ctx)
	var (
		all   sync.WaitGroup
		mu    sync.Mutex
		tally Tally
	)
	note := func(took time.Duration, err error) {
		mu.Lock()
		defer mu.Unlock()
		if tally.Requests++; err != nil {
			tally.Failures = append(tally.Failures, err)
		} else {
			tally.Slowest = max(tally.Slowest, took)
		}
	}
	all.Go(func() {
		for next := time.Now(); arriving.Err() == nil; time.Sleep(time.Until(next)) {
			next = next.Add(time.Second / time.Duration(c.PerSecond))
			all.Go(func() { c.visit(ctx, note) })
		}
	})
	return func() Tally {
		cancel()
		all.Wait()
		return tally
	}
}

func (c Crowd) visit(ctx context.Context, note func(time.Duration, error)) {
	client := &http.Client{Timeout: requestTimeout, Transport: &http.Transport{}}
	defer client.CloseIdleConnections()
	for page := range c.Pages {
		if page > 0 {
			time.Sleep(reading)
		}
		began := time.Now()
		_, err := Get(ctx, client, c.URL)
		if note(time.Since(began), err); err != nil {
			return
		}
	}
	time.Sleep(c.Linger)
}

// Get returns a whole page with the status 200.
func Get(ctx context.Context, client *http.Client, url string) (string, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return "", err
	}
	response, err := client.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return "", errors.New(response.Status)
	}
	page, err := io.ReadAll(response.Body)
	return string(page), err
}
