package bench

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"systole/crm/consensus/lease"
	"systole/integration/namespaces/netlab"
	"systole/integration/namespaces/nscluster"
)

// What an idle daemon costs is mostly what its beats cost. This file measures the beats alone: programs on the nodes send one another as
// many datagrams as often as the daemons do, and do nothing else.

const (
	beatsPort = "7001"
	beatsTime = 20 * time.Second
	question  = 0
	answer    = 1
)

// bareBeats notes the processor time of such programs, beside that of the daemons.
func (t *trial) bareBeats(ctx context.Context) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	dc := t.c.DC(ctx)
	type result struct {
		n     *netlab.Node
		share float64
		err   error
	}
	results := make(chan result, len(t.c.Nodes))
	for _, n := range t.c.Nodes {
		args := []string{self, "beats", n.Addr.String()}
		for _, peer := range t.c.Nodes {
			if n == dc && peer != dc {
				args = append(args, peer.Addr.String())
			}
		}
		go func() {
			out, err := n.Run(ctx, []string{nscluster.DirEnv + "="}, args...)
			if err != nil {
				results <- result{n, 0, err}
				return
			}
			share, err := strconv.ParseFloat(strings.TrimSpace(out), 64)
			results <- result{n, share, err}
		}()
	}
	var all []result
	for range t.c.Nodes {
		all = append(all, <-results)
	}
	slices.SortFunc(all, func(a, b result) int { return strings.Compare(a.n.Name, b.n.Name) })
	for _, r := range all {
		if r.err != nil {
			return r.err
		}
		t.note(figure{what: "CPU of the bare beats on " + r.n.Name, unit: "%", value: 100 * r.share})
	}
	return nil
}

// Beats prints which share of a core it takes to ask each peer every beat, and to answer its answer; or, without peers, to answer
// what asks.
func Beats(out io.Writer, own string, peers []string) error {
	c, err := net.ListenPacket("udp", net.JoinHostPort(own, beatsPort))
	if err != nil {
		return err
	}
	defer c.Close()
	go func() {
		b := make([]byte, 200)
		for {
			_, from, err := c.ReadFrom(b)
			if err != nil {
				return
			}
			if len(peers) == 0 && b[0] == question || len(peers) > 0 && b[0] == answer {
				b[0] = answer
				c.WriteTo(b, from)
			}
		}
	}()
	used := func() time.Duration {
		var u syscall.Rusage
		syscall.Getrusage(syscall.RUSAGE_SELF, &u)
		return time.Duration(u.Utime.Nano() + u.Stime.Nano())
	}
	var to []*net.UDPAddr
	for _, peer := range peers {
		a, err := net.ResolveUDPAddr("udp", net.JoinHostPort(peer, beatsPort))
		if err != nil {
			return err
		}
		to = append(to, a)
	}
	before, end := used(), time.After(beatsTime)
	beat := time.NewTicker(lease.Default().Beat)
	defer beat.Stop()
	if len(peers) == 0 {
		beat.Stop()
	}
	for {
		select {
		case <-end:
			_, err := fmt.Fprintln(out, float64(used()-before)/float64(beatsTime))
			return err
		case <-beat.C:
			for _, peer := range to {
				c.WriteTo(make([]byte, 200), peer)
			}
		}
	}
}
