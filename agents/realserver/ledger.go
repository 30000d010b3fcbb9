package realserver

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/gofrs/flock"
	"github.com/google/renameio/v2"
)

// ledger records what the realserver resources of this node have changed in its kernel: which resources run, and the
// earlier value of each setting. The agent's start, stop and monitor use it, so that the last stop can restore the
// settings. It is a file in /run, because a reboot resets the settings too. The agent must never change a setting
// before the change is saved here.
type ledger struct {
	// Users has the running resources, and what each needs: the keys of settings, and the names of addresses and routes.
	Users map[string][]string `json:"users"`
	// Settings has the changed settings, by their path below /proc/sys.
	Settings map[string]change `json:"settings"`
	// Draining has the resources whose drain attribute is set. When they run again, the attribute must be removed.
	Draining map[string]bool `json:"told,omitempty"`
}

type change struct {
	Before string `json:"before"` // the original value
	Set    string `json:"set"`    // the value that the agent wrote
}

// enter records that the resource user needs some settings, and some items (addresses and routes, by name). current has the
// kernel's values of the settings. It returns the values that the caller must write to the kernel.
func (l *ledger) enter(user string, needs []sysctlRule, current map[string]string, items ...string) (write map[string]string) {
	write = map[string]string{}
	keys := append([]string{}, items...)
	for _, n := range needs {
		keys = append(keys, n.key)
		if slices.Contains(n.accepted, current[n.key]) {
			continue
		}
		write[n.key] = n.accepted[0]
		before := current[n.key]
		if known, ok := l.Settings[n.key]; ok {
			before = known.Before // somebody has changed our value; keep the one from before the first start
		}
		l.Settings[n.key] = change{Before: before, Set: n.accepted[0]}
	}
	l.Users[user] = keys
	return write
}

// runs reports whether the resource was started here and not stopped since.
func (l *ledger) runs(user string) bool { return l.Users[user] != nil }

// setDraining records whether the resource has asked for no new connections.
func (l *ledger) setDraining(user string, draining bool) {
	if !draining {
		delete(l.Draining, user)
		return
	}
	if l.Draining == nil {
		l.Draining = map[string]bool{}
	}
	l.Draining[user] = true
}

// onlyUser reports whether no resource other than user needs a setting, address or route.
func (l *ledger) onlyUser(user, item string) bool {
	for other, keys := range l.Users {
		if other != user && slices.Contains(keys, item) {
			return false
		}
	}
	return true
}

// leave removes a resource. It returns the earlier values that the caller must write back to the kernel: of settings that
// no other resource needs, and that nobody else has changed meanwhile.
func (l *ledger) leave(user string, current map[string]string) (write map[string]string) {
	write = map[string]string{}
	delete(l.Users, user)
	for key, c := range l.Settings {
		if !l.onlyUser(user, key) {
			continue
		}
		if current[key] == c.Set {
			write[key] = c.Before
		}
		delete(l.Settings, key)
	}
	return write
}

// lockedLedger is the ledger's file, opened and locked. The lock is needed because the daemon and stand-alone scripts may use the
// file at the same time.
type lockedLedger struct {
	path string
	lock *flock.Flock
	ledger
}

// errDamaged means that the earlier settings are not known any more. A stop still removes the addresses.
var errDamaged = errors.New("is damaged (remove the file, then restore the net.ipv4.conf settings with sysctl or by rebooting)")

const ledgerName = "systole-realserver.json"

// readLedger reads the ledger without a lock.
func readLedger(dir string) (ledger, error) {
	l := ledger{Users: map[string][]string{}, Settings: map[string]change{}}
	path := filepath.Join(dir, ledgerName)
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return l, nil
	}
	if err != nil {
		return l, err
	}
	l = ledger{}
	if err := json.Unmarshal(text, &l); err != nil {
		return l, fmt.Errorf("%s %w: %w", path, errDamaged, err)
	}
	if l.Users == nil || l.Settings == nil {
		return l, fmt.Errorf("%s %w: the list of resources or the list of settings is missing", path, errDamaged)
	}
	return l, nil
}

// lockLedger locks the ledger until close, and reads it.
func lockLedger(ctx context.Context, dir string) (*lockedLedger, error) {
	b := &lockedLedger{path: filepath.Join(dir, ledgerName)}
	var err error
	if b.lock, err = lockFile(ctx, b.path+".lock"); err != nil {
		return nil, err
	}
	if b.ledger, err = readLedger(dir); err != nil {
		b.close()
		return nil, err
	}
	return b, nil
}

// lockEvery is the time between two attempts to get the lock. Others hold it for a few milliseconds.
const lockEvery = 10 * time.Millisecond

// lockFile creates the file if necessary, and locks it. The lock ends when the result is closed.
func lockFile(ctx context.Context, path string) (*flock.Flock, error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return nil, err
	}
	lock := flock.New(path)
	isLocked, err := lock.TryLock() // also if ctx has ended, because an operation that is out of time may still clean up
	if !isLocked && err == nil {
		if _, err = lock.TryLockContext(ctx, lockEvery); err != nil && ctx.Err() != nil {
			err = fmt.Errorf("another process holds it: %w", context.Cause(ctx))
		}
	}
	if err != nil {
		return nil, fmt.Errorf("cannot lock %s: %w", path, err)
	}
	return lock, nil
}

func (b *lockedLedger) save() error {
	text, err := json.MarshalIndent(b.ledger, "", "  ")
	if err != nil {
		return err
	}
	return renameio.WriteFile(b.path, append(text, '\n'), 0o644)
}

// close releases the lock. It does not save: call save before.
func (b *lockedLedger) close() { b.lock.Close() }

func (l *ledger) clone() ledger {
	return ledger{Users: maps.Clone(l.Users), Settings: maps.Clone(l.Settings), Draining: maps.Clone(l.Draining)}
}
