package oncall

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"systole/crm/api"
	"systole/crm/service/alerts/alerttest"
	"systole/integration/namespaces/console/chromium"
	"systole/integration/namespaces/netlab"
	"systole/integration/namespaces/nscluster"
	"systole/integration/waittest"
)

// This file builds the site, and reads all outputs.

const (
	// waitTimeout is how long an incident may take on a busy machine.
	waitTimeout = 3 * time.Minute
	// calm is a long detect-within, so that healthy nodes do not count as lost on a busy machine.
	calm = 3 * time.Second
	// alikeWithin is how long after crm health has first named a problem all other outputs must name it.
	alikeWithin = 5 * time.Second
)

// site is a cluster whose alerts go to the test. Its address and nginx run on a.
type site struct {
	*testing.T
	*nscluster.Cluster
	ctx             context.Context
	dir, mailServer string
	mails, hooks    inbox
	page            *chromium.Page
	watched         string // the node whose console the page shows
}

// inbox is all that a receiver has taken.
type inbox struct {
	mu   sync.Mutex
	text string
}

func (b *inbox) add(text string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.text += text
}

func (b *inbox) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text
}

// begin starts the site with more configuration, and opens the console of one node.
func begin(t *testing.T, nodes int, watched, more string) *site {
	t.Helper()
	if os.Getenv("SYSTOLE_LONG") == "" {
		t.Skip("a long test: make long runs it")
	}
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	t.Cleanup(cancel)
	s := &site{T: t, ctx: ctx}
	var err error
	s.dir, err = os.MkdirTemp("/tmp", "i") // the path must be short, because it has sockets
	s.must(err)
	t.Cleanup(func() { os.RemoveAll(s.dir) })
	s.Cluster, err = nscluster.Start(ctx, nscluster.Options{Dir: s.dir, Bin: nscluster.Bin(), Nodes: nodes, DetectWithin: calm, Web: nscluster.FindWeb(ctx), Console: true, Crowded: true})
	if s.Cluster != nil {
		t.Cleanup(s.Lab.Close)
	}
	s.must(err)
	t.Cleanup(s.showLogs)
	s.must(s.AwaitOnline(ctx))
	s.openBrowser()
	s.must(s.Configure(ctx, s.GroupText()+"location first web 50: a\n"))
	s.eventually("crm health", func() string { return s.crm("a", "health") }, "OK: There are no problems")
	s.must(s.Configure(ctx, fmt.Sprintf("alert people mail attributes server=%s select problems to root@example.org\nalert chat webhook select problems to %s\n%s\n",
		s.takeMails(), s.takeHooks(), more)))
	s.watch(watched)
	return s
}

// showLogs adds the end of each daemon's log to a test that has failed.
func (s *site) showLogs() {
	for _, n := range s.Nodes {
		if log, _ := os.ReadFile(filepath.Join(n.Dir, "systoled.log")); s.Failed() {
			s.Logf("%s:\n%s", n.Name, log[max(0, len(log)-4000):])
		}
	}
}

func (s *site) takeMails() (server string) {
	var mails <-chan alerttest.Mail
	s.mailServer, mails = alerttest.Mails(s.T, netlab.ClientPrefix.Addr().String()+":0")
	go func() {
		for {
			select {
			case m := <-mails:
				s.mails.add(strings.ReplaceAll(m.Transcript, "=\n", "")) // quoted-printable breaks long lines
			case <-s.ctx.Done():
				return
			}
		}
	}()
	return s.mailServer
}

func (s *site) takeHooks() (url string) {
	l, err := net.Listen("tcp", netlab.ClientPrefix.Addr().String()+":0")
	s.must(err)
	server := &http.Server{Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var message struct{ Text string }
		if json.NewDecoder(r.Body).Decode(&message) == nil {
			s.hooks.add(message.Text + "\n")
		}
	})}
	go server.Serve(l)
	s.Cleanup(func() { server.Close() })
	return "http://" + l.Addr().String() + "/"
}

func (s *site) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// crm returns all that a command has printed, whatever its exit status.
func (s *site) crm(node string, args ...string) string {
	out, err := s.Node(node).Run(s.ctx, nscluster.Env(nscluster.Bin(), s.Node(node).Dir), append([]string{"sh", "-c", `crm "$@" 2>&1; echo "exit status $?"`, "-"}, args...)...)
	return fmt.Sprint(out, err)
}

func (s *site) metrics(node string) string {
	client := api.NewClient(s.Socket(s.Node(node)))
	defer client.Close()
	body, err := client.Open(s.ctx, http.MethodGet, api.PathMetrics, nil)
	if err != nil {
		return err.Error()
	}
	defer body.Close()
	text, _ := io.ReadAll(body)
	return strings.Join(slices.DeleteFunc(strings.Split(string(text), "\n"), func(line string) bool { return !strings.HasPrefix(line, "systole_problem") }), "\n")
}

// monitor returns what the screen has above its events, on a terminal that is wide enough for every sentence. Without
// quorum the first picture takes a second, in which the daemon asks who is there.
func (s *site) monitor(node string) string {
	n := s.Node(node)
	screen, _ := n.Run(s.ctx, append(nscluster.Env(nscluster.Bin(), n.Dir), "TERM=dumb"), "sh", "-c", `(sleep 2.5; echo q) | script -qc 'stty cols 600 rows 60; crm monitor' /dev/null`)
	screen, _, _ = strings.Cut(screen, "-- lately")
	return strings.Join(strings.Fields(screen), " ")
}

// wantedReport is what must be reported of a problem.
type wantedReport struct {
	summary, cause, remedy string
	status                 int    // of crm health
	resource               string // that is affected, if any
}

// views are the outputs that show what is wrong now.
func (s *site) views(node string, p wantedReport) map[string]func() string {
	all := map[string]func() string{
		"crm health":  func() string { return s.crm(node, "health") },
		"crm status":  func() string { return s.crm(node, "status") },
		"the metrics": func() string { return s.metrics(node) },
		"the console": func() string { return s.console(node) },
		"crm monitor": func() string { return s.monitor(node) },
	}
	if p.resource != "" {
		all["crm explain"] = func() string { return s.crm(node, "explain", p.resource) }
	}
	return all
}

// records are the outputs that keep what was announced.
func (s *site) records(node string) map[string]func() string {
	return map[string]func() string{"the history": func() string { return s.crm(node, "history", "events") }, "the mails": s.mailText, "the webhook": s.hooks.String}
}

// mailText is the mails without their line breaks, and without the services before a headline about a node.
func (s *site) mailText() string {
	return strings.ReplaceAll(strings.Join(strings.Fields(s.mails.String()), " "), "web may be down: Node", "Node")
}

// expect waits until crm health names a problem. All outputs must then do so within seconds.
func (s *site) expect(node string, p wantedReport) {
	s.Helper()
	s.eventually("crm health", func() string { return s.crm(node, "health") }, p.summary, p.cause, p.remedy, fmt.Sprint("exit status ", p.status))
	began := time.Now()
	s.crm(node, "status")
	most := alikeWithin + 10*time.Since(began) // and the time that this machine needs to ask
	all := s.views(node, p)
	maps.Copy(all, s.records(node))
	var wait sync.WaitGroup
	for name, read := range all {
		wait.Go(func() {
			if s.await(name, read, p.summary, p.cause, p.remedy); time.Since(began) > most {
				s.Errorf("%s has named %q only after %v", name, p.summary, time.Since(began))
			}
		})
	}
	if wait.Wait(); s.Failed() {
		s.FailNow()
	}
	s.Logf("%q was in all outputs after %v", p.summary, time.Since(began).Round(100*time.Millisecond))
	s.shoot(p.summary)
}

// resolved waits until all records say that a problem is over. All views must drop it within seconds.
func (s *site) resolved(node string, p wantedReport) {
	s.Helper()
	for name, read := range s.records(node) {
		s.eventually(name, read, " s: "+p.summary)
	}
	for name, read := range s.views(node, p) {
		text := read()
		for began := time.Now(); strings.Contains(text, p.summary) && time.Since(began) < alikeWithin; text = read() {
			time.Sleep(200 * time.Millisecond)
		}
		if strings.Contains(text, p.summary) {
			s.Errorf("%s still has the problem:\n%s", name, text)
		}
	}
}

func (s *site) eventually(name string, read func() string, wants ...string) {
	s.Helper()
	if s.await(name, read, wants...); s.Failed() {
		s.FailNow()
	}
}

// await reads an output until it has all that is wanted. If the time is over before that, the test has failed.
func (s *site) await(name string, read func() string, wants ...string) {
	s.Helper()
	var last string
	complete := func() bool {
		text := read()
		if s.ctx.Err() == nil { // a read that was cut off explains nothing
			last = text
		}
		return !slices.ContainsFunc(wants, func(want string) bool { return !strings.Contains(text, want) })
	}
	if !waittest.Until(s.ctx, 200*time.Millisecond, complete) {
		s.Errorf("%s lacks one of %q:\n%s", name, wants, last)
	}
}
