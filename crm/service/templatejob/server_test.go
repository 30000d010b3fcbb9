package templatejob

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"systole/crm/api"
)

// fakeCRM runs its order as a script, with the job's output as standard output. It gives up waiting after 30 s.
const fakeCRM = `#!/bin/sh
await() { for i in $(seq 600); do [ -e "$1" ] && return; sleep 0.05 4>&- >/dev/null; done; }
exec >&4
eval "$(cat <&3)"
`

func newServer(t *testing.T) *Server {
	program := filepath.Join(t.TempDir(), "crm")
	if err := os.WriteFile(program, []byte(fakeCRM), 0o700); err != nil {
		t.Fatal(err)
	}
	return &Server{
		Node: "a", Dir: filepath.Join(t.TempDir(), "jobs"), Env: []string{"PATH=/usr/bin:/bin"},
		Program: func() (string, error) { return program, nil },
	}
}

// clientOf returns a client whose requests reach s as those of a peer.
func clientOf(t *testing.T, s *Server, peer api.Peer) *api.Client {
	daemon := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.AdminHandler().ServeHTTP(w, r.WithContext(api.WithPeer(r.Context(), peer)))
	}))
	t.Cleanup(daemon.Close)
	client := api.NewClientDialer("test", func(context.Context) (net.Conn, error) {
		return net.Dial("tcp", daemon.Listener.Addr().String())
	})
	t.Cleanup(client.Close)
	return client
}

func TestOutputArrivesWhole(t *testing.T) {
	var output strings.Builder
	const order = `echo "$*"; head -c 600000 /dev/zero`
	err := Run(t.Context(), clientOf(t, newServer(t), api.Peer{}), "a", []byte(order), &output)
	if want := "template work\n" + strings.Repeat("\x00", 600000); err != nil || output.String() != want {
		t.Errorf("got %d bytes, beginning with %.20q: %v", output.Len(), &output, err)
	}
}

// onOutput calls a function as soon as a job has written something.
type onOutput struct {
	strings.Builder
	do func()
}

func (o *onOutput) Write(text []byte) (int, error) {
	if len(text) > 0 {
		o.do()
	}
	return o.Builder.Write(text)
}

func TestInterruptedJobCleansUp(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	output := onOutput{do: interrupt}
	const order = `trap 'sleep 0.3; echo cleaned; exit' TERM; echo working; await /nonexistent; echo finished`
	err := run(ctx, "a", []byte(order), &output, newServer(t).answer)
	if err != nil || output.String() != "working\ncleaned\n" {
		t.Errorf("got %q, %v", &output, err)
	}
}

func TestJobStartsOnceAlthoughTheAnswerIsLost(t *testing.T) {
	s, starts := newServer(t), 0
	var output strings.Builder
	err := run(t.Context(), "a", []byte("echo once"), &output, func(ctx context.Context, r request) (progress, error) {
		p, err := s.answer(ctx, r)
		if r.Order != nil {
			if starts++; starts < 3 {
				return progress{}, io.ErrUnexpectedEOF
			}
		}
		return p, err
	})
	if err != nil || starts != 3 || output.String() != "once\n" {
		t.Errorf("got %q after %d requests to start: %v", &output, starts, err)
	}
}

func TestNextDaemonAnswersForAJob(t *testing.T) {
	s, flag := newServer(t), filepath.Join(t.TempDir(), "go")
	output := onOutput{do: func() { s = &Server{Node: s.Node, Dir: s.Dir} }}
	order := "echo before; await " + flag + "; echo after"
	err := run(t.Context(), "a", []byte(order), &output, func(ctx context.Context, r request) (progress, error) {
		p, err := s.answer(ctx, r)
		if isNextDaemon := s.Program == nil; isNextDaemon && err == nil {
			err = os.WriteFile(flag, nil, 0o600)
		}
		return p, err
	})
	if err != nil || output.String() != "before\nafter\n" {
		t.Errorf("got %q, %v", &output, err)
	}
}

func TestBadRequestsStartNothing(t *testing.T) {
	s, order := newServer(t), []byte("echo started")
	for _, id := range []string{"", "../A", "A.pid", "a", strings.Repeat("A", 65)} {
		if _, err := s.answer(t.Context(), request{ID: id, Order: order}); api.ExitCode(err) != api.CodeUsage {
			t.Errorf("the ID %q: %v", id, err)
		}
	}
	if _, err := s.answer(t.Context(), request{ID: newID()}); api.ExitCode(err) != api.CodeNoSuch {
		t.Errorf("an unknown job: %v", err)
	}
	began := time.Now()
	err := Run(t.Context(), clientOf(t, s, api.Peer{UID: 54321, User: "operator"}), "a", order, io.Discard)
	if api.ExitCode(err) != api.CodePrivilege || time.Since(began) > silenceTimeout {
		t.Errorf("a user other than root: %v", err)
	}
	if jobs, _ := os.ReadDir(s.Dir); len(jobs) > 0 {
		t.Errorf("there are jobs: %v", jobs)
	}
}

func TestOnlyEndedJobsAreRemoved(t *testing.T) {
	s, flag := newServer(t), filepath.Join(t.TempDir(), "go")
	running := request{ID: "0", Order: []byte("await " + flag)}
	if _, err := s.answer(t.Context(), running); err != nil {
		t.Fatal(err)
	}
	ended := func(letter rune) string { return filepath.Join(s.Dir, string(letter)) }
	for letter := 'A'; letter <= 'A'+keptJobs; letter++ {
		for _, file := range []string{ended(letter), pidFile(ended(letter))} {
			if err := os.WriteFile(file, nil, 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
	s.removeEndedJobs()
	files, _ := os.ReadDir(s.Dir)
	if len(files) != 2*(keptJobs+1) || files[0].Name() != "0" || files[2].Name() != "B" {
		t.Errorf("the files are %v", files)
	}
	if err := os.WriteFile(flag, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	err := run(t.Context(), "a", nil, io.Discard, func(ctx context.Context, _ request) (progress, error) {
		return s.answer(ctx, request{ID: running.ID})
	})
	if err != nil {
		t.Error(err)
	}
}
