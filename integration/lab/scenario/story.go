// Package scenario tests a web site in a cluster. A simulated editor writes to the site through its
// address. Meanwhile machines and programs fail. After each fault, everything that the site has
// acknowledged must still be there. The package measures how long readers and writers had to wait. It
// also checks, in the network and on the machines, that no service ever runs twice. The suites lamp,
// three and pair use it; they choose the site and the faults.
//
//	s := story.Begin(t, site)
//	s.Play(s.PowerCut("web-1", web, story.Targets{Reads: time.Second}))
//	s.End()
//
// A [Story] belongs to the goroutine of its test.
package scenario

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"systole/integration/lab"
	"systole/integration/lab/editor"
	"systole/integration/lab/labcluster"
	"systole/integration/namespaces/netlab"
	"systole/integration/waittest"
)

// waitTimeout is how long each wait may take on the reference machine. It only ends a story that is stuck; [Targets] say
// what is too slow.
const waitTimeout = 3 * time.Minute

// Site describes a running site.
type Site struct {
	*labcluster.Cluster
	Name    string     // the title of the table
	Address netip.Addr // the address that the editor and the visitors use
	URL     string     // the site's own, if it is not that of the Address
	// Inner are the other addresses for which never two machines may answer.
	Inner []netip.Addr
	// Services are the services that never two of the Candidates may run at the same time.
	Services   []Service
	Candidates []*lab.Node
	// Repaired returns an error while something is still broken after a fault, although the cluster has nothing left
	// to do: for example while a mirror is not complete. It may be nil.
	Repaired func(context.Context) error
	// Compare returns an error if the copies of the data differ. It runs after each fault, while the editor writes. It may be nil.
	Compare func(context.Context) error
	// Clean checks databases and file systems at the end, when nobody writes any more. It may be nil.
	Clean func(context.Context) error
	// Account is the editor's account. Unless the site is Installed, the editor installs it with this account.
	Account   editor.Account
	Installed bool
	Pace      editor.Pace
	Owned     Owned
}

// Story is one test: a running site, its editor and the monitors.
type Story struct {
	*testing.T
	Site
	Diary *editor.Diary

	writers  sync.WaitGroup
	watchers sync.WaitGroup
	rest     context.CancelFunc // stops the editor
	wires    []*netlab.Wire
	logs     []*nodeSamples // one for each of the Candidates
	rows     []row
	began    time.Time
}

// Begin starts the story: the editor installs the site if necessary, logs in and begins to write. If that
// fails, the test ends.
func Begin(t *testing.T, site Site) *Story {
	t.Helper()
	s := &Story{T: t, Site: site, began: time.Now()}
	s.Diary = editor.NewDiary(editor.New(cmp.Or(site.URL, "http://"+site.Address.String()), site.Account, site.Lab.Long(editor.DefaultTimeout)))
	watching := t.Context()
	writing, rest := context.WithCancel(t.Context())
	s.rest = rest
	t.Cleanup(func() { // also if the story ends halfway
		s.writers.Wait()
		s.watchers.Wait()
		for _, what := range s.twice() {
			lab.Broken(s, what)
		}
	})
	s.watch(watching)
	s.watchers.Go(func() {
		s.Attend(watching, func(_ *lab.Node, _ bool, err error) {
			if err != nil {
				s.Log(err)
			}
		})
	})
	if !site.Installed {
		s.Must("the editor", s.Diary.Install(writing, site.Name))
	}
	s.Must("the editor", s.Diary.Login(writing))
	s.Must("the owner", s.Owned.Customise(writing, s.Diary.Editor))
	s.writers.Go(func() { s.Diary.Write(writing, site.Pace.Slower(site.Lab.Slowness())) })
	s.Eventually("the first posts", func(context.Context) bool { return s.Diary.Posts.Since(time.Time{}) > 2 })
	s.Logf("%6.1f s  written to", time.Since(s.began).Seconds())
	return s
}

// End stops the editor, reads everything back, calls Clean, and prints the table.
func (s *Story) End() {
	s.Helper()
	s.rest()
	s.writers.Wait()
	s.Must("at the end, reading back", s.Diary.Verify(s.Context()))
	s.Must("at the end, the owner", s.Owned.Verify(s.Context(), s.Diary.Editor))
	if s.Clean != nil {
		ctx, cancel := s.waitContext()
		defer cancel()
		s.Must("at the end", s.Whole(ctx))
		s.compare("at the end")
		s.Must("at the end", s.Clean(ctx))
	}
	s.print()
}

// compare ends the test if the copies of the data differ.
func (s *Story) compare(when string) {
	s.Helper()
	if s.Compare == nil {
		return
	}
	ctx, cancel := s.Lab.Within(s.Context(), time.Minute)
	defer cancel()
	s.Must(when+", comparing the copies", s.Compare(ctx))
}

// Whole waits until all machines are members, the cluster has nothing left to do, and Repaired returns no error.
func (s *Story) Whole(ctx context.Context) error {
	if err := await(ctx, s.settled); err != nil {
		return err
	}
	if s.Repaired == nil {
		return nil
	}
	return await(ctx, s.Repaired)
}

// settled asks one machine whether the cluster has nothing left to do. It has a short time-out, because that machine
// may lose its power meanwhile.
func (s *Story) settled(ctx context.Context) error {
	ask := s.anyNode()
	ctx, cancel := context.WithTimeout(ctx, s.Lab.Long(time.Minute))
	defer cancel()
	if err := s.AwaitMembers(ctx, ask, len(s.Nodes)); err != nil {
		return err
	}
	_, err := ask.Run(ctx, "crm_resource", "--wait", "--timeout", fmt.Sprint(int(s.Lab.Long(time.Minute).Seconds())))
	return err
}

// anyNode returns a machine that is on, if there is one.
func (s *Story) anyNode() *lab.Node {
	return s.Nodes[max(0, slices.IndexFunc(s.Nodes, (*lab.Node).Running))]
}

// Active waits until a resource runs, and returns its machine. If the resource can be promoted, that is the
// machine where it is promoted.
func (s *Story) Active(resource string) *lab.Node {
	s.Helper()
	var found *lab.Node
	s.Eventually(resource+" runs", func(ctx context.Context) bool {
		out, err := s.anyNode().Run(ctx, "crm", "resource", "locate", resource)
		for line := range strings.Lines(out) {
			_, where, ok := strings.Cut(line, "running on: ")
			words := strings.Fields(where)
			if err != nil || !ok || len(words) == 0 {
				continue
			}
			for _, n := range s.Nodes {
				if n.Name == words[0] && (found == nil || len(words) > 1) { // "NODE Promoted"
					found = n
				}
			}
		}
		return found != nil
	})
	return found
}

// Other returns the other machine of a pair.
func Other(pair []*lab.Node, n *lab.Node) *lab.Node {
	if pair[0] == n {
		return pair[1]
	}
	return pair[0]
}

// pollEvery is the time between two checks of a condition.
const pollEvery = 200 * time.Millisecond

// await calls holds until it returns no error. When ctx ends, it returns the last error.
func await(ctx context.Context, holds func(context.Context) error) error {
	var err error
	if !waittest.Until(ctx, pollEvery, func() bool { err = holds(ctx); return err == nil }) {
		return fmt.Errorf("%w: %w", context.Cause(ctx), err)
	}
	return nil
}

// waitContext returns the context for one wait.
func (s *Story) waitContext() (context.Context, context.CancelFunc) {
	return s.Lab.Within(s.Context(), waitTimeout)
}

// Eventually waits until holds returns true. If that takes longer than waitTimeout, the test ends.
func (s *Story) Eventually(what string, holds func(context.Context) bool) {
	s.Helper()
	ctx, cancel := s.waitContext()
	defer cancel()
	s.Must(what, await(ctx, func(ctx context.Context) error {
		if !holds(ctx) {
			return errors.New("not yet")
		}
		return nil
	}))
}

// Must ends the test if err is not nil, and logs the state of the cluster to explain it.
func (s *Story) Must(what string, err error) {
	s.Helper()
	if err == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(s.Context()), s.Lab.Long(30*time.Second))
	defer cancel()
	for _, n := range s.Nodes {
		if !n.Running() {
			s.Logf("%s has no power", n.Name)
			continue
		}
		if out, err := n.Run(ctx, "crm", "status"); err == nil {
			s.Logf("crm status on %s:\n%s", n.Name, out)
			break
		}
	}
	for _, c := range s.Lab.Switch.Calls("off") {
		s.Log(c)
	}
	for _, r := range s.Diary.Refusals() {
		s.Log("the editor: ", r)
	}
	s.print()
	s.Lab.GiveUp(s.T, "%s: %v", what, err)
}
