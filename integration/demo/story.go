package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"systole/integration/namespaces/netlab"
	"systole/integration/namespaces/nscluster"
)

// This file has the scenes of the demo, in the order in which they are played, and the texts that explain them.

const (
	// waitTimeout is the longest outage; a longer one is a failure.
	waitTimeout = 10 * time.Second
	// comingUp is how long a start may take on a busy machine.
	comingUp = time.Minute
)

// story is the demo: four things happen to a cluster of three nodes, and four to a pair. After each it shows how long
// the page was away, and what the cluster says.
type story struct {
	keep    bool
	broken  string
	picture string // the file for a drawing of the pair's power cut, if any

	out   io.Writer
	bold  func(string) string
	scene int // the number of the present one

	// These belong to the present cluster.
	c       *nscluster.Cluster
	comment func(context.Context, *netlab.Node) (string, error) // asks the serving node after each event
	outages []string
	cut     blackout
}

func (s *story) run(ctx context.Context, o nscluster.Options) error {
	s.out, s.bold = os.Stdout, boldOnTerminal(os.Stdout)
	switch s.broken {
	case "", "owners":
	case "announce":
		o.Mute = true
	default:
		return fmt.Errorf("--break %s: it can be announce or owners", s.broken)
	}
	ctx, cancel := context.WithTimeoutCause(ctx, 2*time.Minute, errors.New("the demo took longer than two minutes"))
	defer cancel()

	s.say("Three nodes, one virtual address (%s), %s.", nscluster.VIP.Addr(), o.Web.Note())
	if err := s.play(ctx, o, 3, s.acts); err != nil {
		return err
	}
	s.say("\nNow two machines without a fence device, with two-node-takeover=addresses.")
	if err := s.play(ctx, o, 2, s.pairActs); err != nil {
		return err
	}
	s.say("\ndemo: ok")
	if s.keep {
		return s.stayUp(ctx, o)
	}
	return nil
}

// play forms a cluster, watches its address during the acts, and ends the cluster.
func (s *story) play(ctx context.Context, o nscluster.Options, nodes int, acts func(context.Context) error) error {
	o.Dir, o.Nodes = filepath.Join(o.Dir, fmt.Sprint(nodes)), nodes
	start := time.Now()
	c, err := nscluster.Start(ctx, o)
	if c != nil {
		defer c.Lab.Close()
	}
	if err != nil {
		return err
	}
	s.c, s.outages = c, nil
	s.say("The cluster formed in %v.", round(time.Since(start)))

	watch, stopWatch := context.WithCancel(ctx)
	watched := make(chan error, 1)
	go func() { watched <- c.Wire.Run(watch) }()
	asked := make(chan struct{})
	go func() { c.Client.Run(watch); close(asked) }()
	err = acts(ctx)
	stopWatch()
	<-asked
	err = errors.Join(err, <-watched, s.verdict())
	if err != nil {
		return err
	}
	s.say("outages: %s", strings.Join(s.outages, ", "))
	return nil
}

// stayUp forms the three nodes again, because the pair has used their network, and leaves them to the user.
func (s *story) stayUp(ctx context.Context, o nscluster.Options) error {
	o.Console = true
	c, err := nscluster.Start(ctx, o)
	if c != nil {
		defer c.Lab.Close()
	}
	if err != nil {
		return err
	}
	s.c = c
	if err := c.Configure(ctx, c.GroupText()); err != nil {
		return err
	}
	if err := s.openConsole(ctx); err != nil {
		return err
	}
	s.howToTalk()
	return serveUntilDown(context.WithoutCancel(ctx), o.Dir, s.power)
}

func (s *story) acts(ctx context.Context) error {
	s.comment = s.explain
	if err := s.serve(ctx, ""); err != nil {
		return err
	}
	status, err := s.c.Crm(ctx, s.c.Nodes[0], "status")
	if err != nil {
		return err
	}
	s.say("\n%s", indent(status))
	for _, act := range []func(context.Context) error{s.standby, s.killWeb, s.powerCut, s.bootAgain} {
		if err := act(ctx); err != nil {
			return err
		}
		if s.broken == "owners" {
			return s.forceSecondOwner(ctx)
		}
	}
	return nil
}

// serve configures the group with more properties, and waits for its page.
func (s *story) serve(ctx context.Context, properties string) error {
	start := time.Now()
	if err := s.c.Configure(ctx, s.c.GroupText()+properties); err != nil {
		return err
	}
	if !s.c.Client.Await(ctx, start, comingUp, anyBody) {
		return errors.New("the page was not served after the group was configured")
	}
	s.say("The group was configured and served %v later.", round(time.Since(start)))
	return nil
}

func (s *story) standby(ctx context.Context) error {
	active := s.c.Owner()
	s.act("Planned standby of %s, which is serving.", active.Name)
	err := s.event(ctx, "standby", func() error {
		return s.c.Change(ctx, active, "node", "standby", active.Name)
	}, func(body string) bool { return body != active.Name })
	if err != nil {
		return err
	}
	return s.c.Change(ctx, active, "node", "online", active.Name)
}

func (s *story) killWeb(ctx context.Context) error {
	active := s.c.Owner()
	s.act("The web server on %s is killed.", active.Name)
	return s.event(ctx, "web server killed", func() error { return s.c.KillWeb(active) }, anyBody)
}

func (s *story) powerCut(ctx context.Context) error {
	active := s.c.Owner()
	s.act("The power of %s is cut.", active.Name)
	s.cut = blackout{time.Now(), active.Name, nscluster.Other(s.c.Nodes, active).Name}
	return s.event(ctx, "power cut", func() error { active.PowerCut(); return nil },
		func(body string) bool { return body != active.Name })
}

func (s *story) bootAgain(ctx context.Context) error {
	for _, n := range s.c.Nodes {
		if n.Running() {
			continue
		}
		s.act("%s is switched on again.", n.Name)
		if err := s.event(ctx, "boot", func() error { return s.boot(ctx, n) }, anyBody); err != nil {
			return err
		}
	}
	return nil
}

// boot switches a node on and waits until it is a member again.
func (s *story) boot(ctx context.Context, n *netlab.Node) error {
	if err := s.c.Boot(n); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, comingUp, fmt.Errorf("%s did not come back within %v", n.Name, comingUp))
	defer cancel()
	return s.c.AwaitOnline(ctx)
}

// event makes something happen and waits until the page is served again. It prints how long the page was away, which
// node serves it now, and what that node says.
func (s *story) event(ctx context.Context, what string, happen func() error, served func(body string) bool) error {
	since := time.Now()
	if err := happen(); err != nil {
		return err
	}
	if !s.c.Client.Await(ctx, since, waitTimeout, served) {
		return fmt.Errorf("%s: the page was not served again within %v", what, waitTimeout)
	}
	time.Sleep(settle)
	outage := s.c.Client.Outage(since)
	last, _ := s.c.Client.Last()
	s.outages = append(s.outages, fmt.Sprintf("%s %d ms", what, outage.Milliseconds()))
	fmt.Fprintf(s.out, "   outage %s, served by %s\n", s.bold(fmt.Sprintf("%d ms", outage.Milliseconds())), last.Body)
	comment, err := s.comment(ctx, s.c.Node(last.Body))
	fmt.Fprintln(s.out, indent(comment))
	return err
}

// explain returns why the group runs where it does.
func (s *story) explain(ctx context.Context, n *netlab.Node) (string, error) {
	why, err := s.c.Crm(ctx, n, "explain", nscluster.Group)
	return firstLines(why, 4), err
}

// settle is a pause before the next event, in case the outage begins late.
const settle = 300 * time.Millisecond

// verdict checks the whole run: no two nodes may have answered for the address, and there must have been enough answers.
func (s *story) verdict() error {
	if v := s.c.Wire.Violations(); len(v) > 0 {
		return fmt.Errorf("SAFETY: two nodes answered for %s:\n  %s", nscluster.VIP.Addr(), strings.Join(v, "\n  "))
	}
	probes, answered := s.c.Wire.Asked()
	questions, pages := s.c.Client.Counts()
	if answered == 0 || pages == 0 {
		return fmt.Errorf("too few answers to check anything: %d of %d probes and %d of %d pages were answered", answered, probes, pages, questions)
	}
	s.say("\nThe wire was asked %d times who has the address: never two answers. The client got %d of %d pages.", probes, pages, questions)
	return nil
}

// forceSecondOwner gives the address to a second node, so that tests can see verdict fail.
func (s *story) forceSecondOwner(ctx context.Context) error {
	owner := s.c.Owner()
	for _, n := range slices.Backward(s.c.Nodes) { // the last node never had the address, so its kernel guard does not silence it
		if n != owner {
			if err := n.AddAddress(netip.PrefixFrom(nscluster.VIP.Addr(), nscluster.VIP.Bits())); err != nil && !errors.Is(err, syscall.EEXIST) {
				return err
			}
			break
		}
	}
	select {
	case <-ctx.Done():
	case <-time.After(settle):
	}
	return nil
}

func (s *story) howToTalk() {
	s.say(`
A cluster of three nodes stays up. Talk to it:
   bin/systole-demo exec a crm status
   bin/systole-demo exec a crm
   bin/systole-demo exec b bash

Or open it in a browser, which will warn about the certificate: https://%s/
   name %s, password %s
Then cut a node's power and watch:
   bin/systole-demo cut b
   bin/systole-demo boot b

End it: make demo-down`, controlAddr(), account, password)
}

func (s *story) say(format string, args ...any) { fmt.Fprintf(s.out, format+"\n", args...) }

func (s *story) act(format string, args ...any) {
	s.scene++
	fmt.Fprintf(s.out, "\n%s\n", s.bold(fmt.Sprintf("%d. ", s.scene)+fmt.Sprintf(format, args...)))
}

func anyBody(string) bool { return true }

func boldOnTerminal(f *os.File) func(string) string {
	if st, err := f.Stat(); err != nil || st.Mode()&os.ModeCharDevice == 0 {
		return func(text string) string { return text }
	}
	return func(text string) string { return "\x1b[1m" + text + "\x1b[0m" }
}

func round(d time.Duration) time.Duration { return d.Round(10 * time.Millisecond) }

func indent(text string) string {
	return "   " + strings.ReplaceAll(strings.TrimRight(text, "\n"), "\n", "\n   ")
}

func firstLines(text string, n int) string {
	lines := strings.SplitN(text, "\n", n+1)
	return strings.Join(lines[:min(n, len(lines))], "\n")
}
