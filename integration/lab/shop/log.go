package shop

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"slices"
	"strings"
	"syscall"
	"time"
)

// Kind is what a request does.
type Kind string

// The kinds of requests.
const (
	Static  Kind = "static page"
	Session Kind = "session read" // reads a session and the database
	Insert  Kind = "insert"
	Upload  Kind = "upload"
)

// Request is one request, and what became of it.
type Request struct {
	Kind  Kind
	Token string // what a write stores
	Sent  time.Time
	// Connected is when a server has accepted the connection, and zero if none has.
	Connected time.Time
	Machine   string    // the one that has answered
	Ended     time.Time // zero while it is under way
	Err       error
}

func (r Request) served() bool { return !r.Ended.IsZero() && r.Err == nil }

// content is the file of an upload, of about 8 KiB.
func (r Request) content() string { return strings.Repeat(r.Token, 8<<10/len(r.Token)) }

// stored is the line that stock.php has for a write, and "" for a read.
func (r Request) stored() string {
	switch r.Kind {
	case Insert:
		return r.Token
	case Upload:
		return fmt.Sprintf("%s %08x", r.Token, crc32.ChecksumIEEE([]byte(r.content())))
	}
	return ""
}

// failure says in a few words why a request has failed.
func (r Request) failure() string {
	network, _ := errors.AsType[net.Error](r.Err)
	switch {
	case errors.Is(r.Err, syscall.ECONNREFUSED):
		return "refused"
	case errors.Is(r.Err, syscall.ECONNRESET), errors.Is(r.Err, io.EOF):
		return "reset"
	case errors.Is(r.Err, syscall.EHOSTUNREACH):
		return "no answer to ARP"
	case network != nil && network.Timeout():
		return "timed out"
	}
	return r.Err.Error()
}

// Log is requests in the order in which they were sent.
type Log []Request

func (l Log) where(keep func(Request) bool) Log {
	return slices.DeleteFunc(slices.Clone(l), func(r Request) bool { return !keep(r) })
}

// Since returns the requests that had not ended at some time.
func (l Log) Since(t time.Time) Log {
	return l.where(func(r Request) bool { return r.Ended.IsZero() || r.Ended.After(t) })
}

// Failed returns the requests that got no good answer.
func (l Log) Failed() Log { return l.where(func(r Request) bool { return r.Err != nil }) }

// Refused returns the requests whose connection was refused.
func (l Log) Refused() Log {
	return l.where(func(r Request) bool { return errors.Is(r.Err, syscall.ECONNREFUSED) })
}

// calmRun is the requests of three rounds.
const calmRun = 3 * len(round)

// Calm says whether many requests in a row, all sent after since, were each served within a time.
func (l Log) Calm(since time.Time, within time.Duration) bool {
	run := 0
	for _, r := range l {
		run++
		if r.Sent.Before(since) || !r.served() || r.Ended.Sub(r.Sent) > within {
			run = 0
		}
		if run == calmRun {
			return true
		}
	}
	return false
}

// Outage returns the longest time in which no request of a kind was served, until the last request was sent.
func (l Log) Outage(kind Kind) time.Duration {
	return l.longestGap(func(r Request) bool { return r.Kind == kind })
}

// Downtime returns the longest time in which no request at all was served.
func (l Log) Downtime() time.Duration { return l.longestGap(func(Request) bool { return true }) }

func (l Log) longestGap(counts func(Request) bool) time.Duration {
	if len(l) == 0 {
		return 0
	}
	times := []time.Time{l[0].Sent, l[len(l)-1].Sent}
	for _, r := range l {
		if counts(r) && r.served() {
			times = append(times, r.Ended)
		}
	}
	slices.SortFunc(times, time.Time.Compare)
	var longest time.Duration
	for i := range times[1:] {
		longest = max(longest, times[i+1].Sub(times[i]))
	}
	return longest
}

// LongestWait returns how long the slowest request took, of those that have ended, whether it failed or not.
func (l Log) LongestWait() (longest time.Duration) {
	for _, r := range l {
		longest = max(longest, r.Ended.Sub(r.Sent))
	}
	return longest
}

// LongestConnect returns the longest time that a visitor has waited for a server to accept the connection.
func (l Log) LongestConnect() (longest time.Duration) {
	for _, r := range l {
		longest = max(longest, r.Connected.Sub(r.Sent))
	}
	return longest
}

// Late has a line for each request that has failed or taken longer than usual, with its times in seconds after since.
func (l Log) Late(since time.Time, usual time.Duration) string {
	var lines strings.Builder
	for _, r := range l.where(func(r Request) bool { return r.Err != nil || r.Ended.Sub(r.Sent) > usual }) {
		connected, result := "never", signature+strings.TrimSpace(r.Machine)
		if !r.Connected.IsZero() {
			connected = fmt.Sprintf("%.2f", r.Connected.Sub(since).Seconds())
		}
		if r.Err != nil {
			result = r.failure()
		}
		fmt.Fprintf(&lines, "sent %.2f, connected %s, ended %.2f: %s, %s\n",
			r.Sent.Sub(since).Seconds(), connected, r.Ended.Sub(since).Seconds(), r.Kind, result)
	}
	return lines.String()
}

// Failures has a line for each way in which requests have failed, with the seconds after since at which they were sent.
func (l Log) Failures(since time.Time) string {
	var lines strings.Builder
	for rest := l.Failed(); len(rest) > 0; {
		why := rest[0].failure()
		alike := rest.where(func(r Request) bool { return r.failure() == why })
		rest = rest.where(func(r Request) bool { return r.failure() != why })
		first, last := alike[0], alike[len(alike)-1]
		fmt.Fprintf(&lines, "%d %s, sent from %.1f s (%s) to %.1f s (%s)\n",
			len(alike), why, first.Sent.Sub(since).Seconds(), first.Kind, last.Sent.Sub(since).Seconds(), last.Kind)
	}
	return lines.String()
}

// missingFrom returns the acknowledged writes that the lines of stock.php lack.
func (l Log) missingFrom(stock []string) (missing []string) {
	for _, r := range l {
		if r.served() && r.stored() != "" && !slices.Contains(stock, r.stored()) {
			missing = append(missing, fmt.Sprintf("%s %s, acknowledged at %s",
				r.Kind, r.Token, r.Ended.UTC().Format("15:04:05.000")))
		}
	}
	return missing
}
