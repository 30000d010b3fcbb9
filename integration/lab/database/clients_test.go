package database

import (
	"context"
	"database/sql"
	"slices"
	"sync"
	"time"

	driver "github.com/go-sql-driver/mysql"
)

// How many clients write at once, and how long each waits between two rows. A replica in the lab must keep up with them.
const (
	writers = 4
	pause   = 250 * time.Millisecond
	// longestPause is for a slow computer.
	longestPause = time.Second
)

// clients insert rows through the virtual IP, and remember which were acknowledged.
type clients struct {
	database string
	put      func(ctx context.Context, db *sql.DB, n int) error // writes row n of the table t
	pause    time.Duration
	db       *sql.DB

	mu    sync.Mutex
	next  int
	acked []int
	last  time.Time // when the newest acknowledged insert began
}

func insertRow(ctx context.Context, db *sql.DB, n int) error {
	_, err := db.ExecContext(ctx, "INSERT INTO t VALUES (?)", n)
	return err
}

func (c *clients) connect(host string) *sql.DB {
	cfg := driver.NewConfig()
	cfg.Net, cfg.Addr, cfg.User, cfg.Passwd, cfg.DBName = "tcp", host+":3306", "shop", "shop", c.database
	cfg.Timeout, cfg.InterpolateParams, cfg.Logger = time.Second, true, &driver.NopLogger{}
	connector, _ := driver.NewConnector(cfg) // it is valid
	db := sql.OpenDB(connector)
	db.SetMaxIdleConns(writers)
	return db
}

// write has the clients write until stop is called, which waits for them.
func (c *clients) write(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var all sync.WaitGroup
	for range writers {
		all.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(c.pause) {
				c.insert(ctx)
			}
		})
	}
	return func() { cancel(); all.Wait() }
}

func (c *clients) insert(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	c.mu.Lock()
	c.next++
	n, began := c.next, time.Now()
	c.mu.Unlock()
	if err := c.put(ctx, c.db, n); err != nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.acked = append(c.acked, n); began.After(c.last) {
		c.last = began
	}
}

// wroteAfter tells whether an insert that began after a moment was acknowledged.
func (c *clients) wroteAfter(t time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.last.After(t)
}

// acknowledged are the rows so far.
func (c *clients) acknowledged() []int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.acked)
}

// rows reads the table from one server.
func (c *clients) rows(ctx context.Context, host string) (map[int]bool, error) {
	db := c.connect(host)
	defer db.Close()
	found, err := db.QueryContext(ctx, "SELECT n FROM t")
	if err != nil {
		return nil, err
	}
	defer found.Close()
	all := map[int]bool{}
	for found.Next() {
		var n int
		if err := found.Scan(&n); err != nil {
			return nil, err
		}
		all[n] = true
	}
	return all, found.Err()
}
