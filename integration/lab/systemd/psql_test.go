package systemd

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// writer is psql, which connects to the address again and again to write.
type writer struct {
	done atomic.Int32

	mu       sync.Mutex
	refusals []refusal
}

// refusal is a write that met a read-only server.
type refusal struct {
	server string
	at     time.Time
}

func startWriter(t *testing.T) *writer {
	w := new(writer)
	var writing sync.WaitGroup
	t.Cleanup(writing.Wait)
	writing.Go(func() {
		for ; t.Context().Err() == nil; time.Sleep(200 * time.Millisecond) {
			w.write(t)
		}
	})
	w.await(t)
	return w
}

func (w *writer) write(t *testing.T) {
	const hostname = "select pg_read_file('/proc/sys/kernel/hostname')"
	const insert = "create table if not exists visits (at timestamp); insert into visits values (now())"
	var complaint strings.Builder
	psql := exec.CommandContext(t.Context(), "timeout", "3", "chroot", os.Getenv("SYSTOLE_ROOT"),
		"/usr/lib/postgresql/15/bin/psql", "host=10.77.0.10 user=postgres sslmode=disable connect_timeout=2",
		"-qtA", "-v", "ON_ERROR_STOP=1", "-c", hostname, "-c", insert)
	psql.Stderr = &complaint
	output, err := psql.Output()
	server := strings.TrimSpace(string(output))
	if err == nil {
		w.done.Add(1)
	} else if strings.Contains(complaint.String(), "read-only") {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.refusals = append(w.refusals, refusal{server: server, at: time.Now()})
	}
}

func (w *writer) await(t *testing.T) {
	t.Helper()
	before := w.done.Load()
	await(t, "a write", func() error {
		if w.done.Load() < before+2 { // one may have been under way
			return os.ErrDeadlineExceeded
		}
		return nil
	})
}

// excusePromotion forgets the writes that a new primary has refused since it was last seen as a replica. Patroni passes
// /primary as soon as it has the leader's lock, which is before PostgreSQL has left recovery.
func (w *writer) excusePromotion(t *testing.T, primary *machine, lastAsReplica time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	before := len(w.refusals)
	w.refusals = slices.DeleteFunc(w.refusals, func(r refusal) bool {
		return r.server == primary.name && r.at.After(lastAsReplica)
	})
	t.Logf("%s refused %d writes while it was being promoted", primary.name, before-len(w.refusals))
}

func (w *writer) refused() []refusal {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.refusals)
}
