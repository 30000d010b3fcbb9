package chaos

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	_ "github.com/go-sql-driver/mysql"

	"systole/integration/lab"
)

// history writes numbered rows into the database, one after the other, and records which were
// acknowledged. The database may or may not have the other ones.
type history struct {
	db *sql.DB

	mu    sync.Mutex
	acked []int64
	at    time.Time     // of the last acknowledgement
	gap   time.Duration // the longest time without one since the last call of outage
}

func newHistory() *history {
	db, err := sql.Open("mysql", fmt.Sprintf("chaos:chaos@tcp(%s:3306)/chaos?timeout=1s&readTimeout=5s&writeTimeout=5s", address))
	if err != nil {
		panic(err) // cannot happen: the address is a constant
	}
	db.SetConnMaxLifetime(time.Second) // so that it soon leaves a connection to a dead machine
	return &history{db: db}
}

// pace is the time between two rows.
const pace = 20 * time.Millisecond

func (h *history) write(ctx context.Context) error {
	defer h.db.Close()
	for id := int64(1); ctx.Err() == nil; id++ {
		_, err := h.db.ExecContext(ctx, "INSERT INTO history VALUES (?, @@hostname)", id)
		now := time.Now()
		h.mu.Lock()
		if !h.at.IsZero() {
			h.gap = max(h.gap, now.Sub(h.at))
		}
		if err == nil {
			h.acked, h.at = append(h.acked, id), now
		}
		h.mu.Unlock()
		time.Sleep(pace)
	}
	return nil
}

func (h *history) last() time.Time {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.at
}

// outage returns the longest time without an acknowledgement since the last call.
func (h *history) outage() time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	gap := h.gap
	h.gap = 0
	return gap
}

// lost returns the acknowledged rows that the database does not have.
func (h *history) lost(ctx context.Context) ([]int64, error) {
	h.mu.Lock()
	acked := slices.Clone(h.acked)
	h.mu.Unlock()
	for {
		lost, err := h.missing(ctx, acked)
		if err == nil || ctx.Err() != nil {
			return lost, err
		}
		time.Sleep(time.Second)
	}
}

func (h *history) missing(ctx context.Context, acked []int64) ([]int64, error) {
	rows, err := h.db.QueryContext(ctx, "SELECT id FROM history")
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	there := map[int64]bool{}
	for rows.Next() {
		var id int64
		if err := rows.Scan(&id); err != nil {
			return nil, err
		}
		there[id] = true
	}
	return slices.DeleteFunc(acked, func(id int64) bool { return there[id] }), rows.Err()
}

// mounts checks that the two machines never have the disk mounted at the same time.
type mounts struct {
	nodes []*lab.Node

	mu    sync.Mutex
	twice []string
}

func (m *mounts) sample(ctx context.Context) error {
	for ctx.Err() == nil {
		a, b := m.nodes[0], m.nodes[1]
		// Ask the first again: it may have unmounted the disk since it was asked.
		if mounted(ctx, a) && mounted(ctx, b) && mounted(ctx, a) {
			m.mu.Lock()
			m.twice = append(m.twice, fmt.Sprintf("%s: the disk is mounted on %s and on %s", time.Now().Format(time.TimeOnly), a.Name, b.Name))
			m.mu.Unlock()
		}
		time.Sleep(time.Second)
	}
	return nil
}

// mounted says whether a machine has the disk mounted. It returns false if the machine does not answer.
func mounted(ctx context.Context, n *lab.Node) bool {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	out, err := n.Run(ctx, "cat", "/proc/self/mountinfo")
	return err == nil && strings.Contains(out, " /data ")
}

func (m *mounts) found() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.twice)
}
