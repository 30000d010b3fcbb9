package mysql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"systole/agents/internal/ocferr"
	"systole/agents/nofollow"
	"systole/resources"
)

// When an instance's data is replaced with a copy of the primary's: unasked if it is empty, and otherwise by a command.

// needsRebuild says why this instance cannot rejoin, and what to do.
func (r *replica) needsRebuild(why error) error {
	return ocferr.WithAdvice(resources.AdviceRebuild, ocferr.Errorf(resources.ErrPerm, "%w; %s", why, r.rebuilding()))
}

// rebuilding words the advice. A node of release 1.2 or earlier looks for the quoted command.
func (r *replica) rebuilding() string {
	return fmt.Sprintf(`replace its data with "crm database rebuild %s %s"`, r.name(), r.op.Node)
}

func (r *replica) seeding() (_ Seeding, due bool) {
	if r.daemon == nil {
		return Seeding{}, false
	}
	return r.daemon.seedings.of(r.name())
}

// awaitsCopy tells whether a copy is on its way, or the server has nothing to lose by one. One that has not helped is enough.
func (r *replica) awaitsCopy(ctx context.Context) bool {
	last, _ := r.seeding()
	if last.running() || last.Stage == StageReady {
		return true
	}
	c := r.local()
	defer c.Close()
	has, err := r.hasTables(ctx, c)
	return err == nil && !has && r.managed() && last.Stage != StageInstalled
}

// cannotRejoin is the monitor's answer for an instance that cannot follow the primary.
func (r *replica) cannotRejoin(ctx context.Context, why error, primary string) error {
	untold := r.publish(ctx, scoreNever, lagText(""), false)
	now, due := r.seeding()
	if !r.awaitsCopy(ctx) {
		return errors.Join(r.needsRebuild(why), untold)
	}
	if due || now.From != primary {
		r.beginSeeding(primary)
	}
	if now.Stage == StageFailed {
		return ocferr.Lastingf("this instance is empty, and cannot be seeded: %s", now.Error)
	}
	now, _ = r.seeding()
	return ocferr.Errorf(resources.Degraded, "this instance is being seeded (%v)", now)
}

func (r *replica) beginSeeding(from string) {
	if now, _ := r.seeding(); now.From != from { // a primary that has died never ends its stream
		r.abandonSeeding()
	}
	own := *r // it outlives the operation
	r.daemon.seedings.begin(r.name(), from, func(ctx context.Context, report reporter) error { return own.fetchCopy(ctx, from, report) })
}

func (r *replica) abandonSeeding() {
	if r.daemon != nil {
		r.daemon.seedings.abandon(r.name())
	}
}

// planRebuild is [TaskPlan].
func (r *replica) planRebuild(ctx context.Context) (Seeding, error) {
	if !r.managed() {
		return Seeding{}, fmt.Errorf("%s is unmanaged or in maintenance mode; end that first", r)
	}
	primary, err := r.livePrimary(ctx)
	return Seeding{From: primary}, err
}

// rebuild is [TaskRebuild].
func (r *replica) rebuild(ctx context.Context) (Seeding, error) {
	plan, err := r.planRebuild(ctx)
	if err != nil {
		return Seeding{}, err
	}
	if now, _ := r.seeding(); now.Stage != StageReady || !r.hasCopy() {
		r.beginSeeding(plan.From)
	}
	return r.seedingNow(ctx)
}

// seedingNow is [TaskProgress].
func (r *replica) seedingNow(ctx context.Context) (Seeding, error) {
	now, _ := r.seeding()
	if now.Stage != StageInstalled || r.starting() {
		return now, nil
	}
	notes, _, err := r.notes(ctx) // the command asks again
	_, last, _ := Latest(notes)
	if err == nil && (!r.semiSync || last.relies(r.op.Node, notes)) && r.obstacleToSwitch(ctx) == nil {
		now.Stage = StageDone
	}
	return now, nil
}

// livePrimary is the other node whose server acts as the primary at this moment. It has every acknowledged write, so this
// instance's data can be spared.
func (r *replica) livePrimary(ctx context.Context) (string, error) {
	notes, kept, err := r.notes(ctx)
	node, last, _ := Latest(notes)
	switch {
	case err != nil:
		return "", err
	case last.Role != RolePrimary:
		return "", fmt.Errorf(`%s has no primary to copy from; see "crm health"`, r.name())
	case node == r.op.Node:
		return "", fmt.Errorf("%s is the primary, and only a replica can be rebuilt", r)
	}
	if err := r.learnDialect(ctx); err != nil {
		return "", err
	}
	primary, err := r.askNode(ctx, node, kept)
	if err != nil {
		return "", fmt.Errorf("the primary on %s does not answer: %w", node, err)
	}
	return node, actsAsPrimary(primary, last)
}

func (r *replica) hasCopy() bool {
	w, err := r.workspace()
	if err != nil {
		return false
	}
	defer w.Close()
	return w.has(copyReady)
}

// mayInstallCopy tells whether a complete copy waits, and may replace the data now.
func (r *replica) mayInstallCopy(ctx context.Context) bool {
	if !r.hasCopy() {
		return false
	}
	_, err := r.livePrimary(ctx)
	return err == nil
}

// installCopy runs before each launch, so that no server ever sees half of a copy.
func (r *replica) installCopy(ctx context.Context, set settings, notes map[string]Note) error {
	w, err := r.workspace()
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, nofollow.ErrLink) { // no copy can be there
		return nil
	}
	if err != nil {
		return err
	}
	defer w.Close()
	owner, err := r.owner()
	if err != nil {
		return err
	}
	finish := func() error {
		now := time.Now()
		if w.has(copyClearing) {
			if err := r.retireLog(set, owner, now); err != nil {
				return err
			}
		}
		old, err := w.swap(owner, now)
		if old != "" && r.daemon != nil {
			r.log.Info("replaced the data with a copy of the primary's", "old", old)
			r.daemon.seedings.installed(r.name(), old)
		}
		return err
	}
	if err := finish(); err != nil || !r.mayInstallCopy(ctx) {
		return err
	}
	if err := r.resign(ctx, notes); err != nil {
		return err
	}
	if err := w.rename(copyReady, copyClearing); err != nil {
		return err
	}
	return finish()
}

// discardCopy is for a promotion, after which this instance has what the copy lacks.
func (r *replica) discardCopy() error {
	r.abandonSeeding()
	w, err := r.workspace()
	if err != nil {
		return err
	}
	defer w.Close()
	return cmp.Or(w.retire(), w.sweep())
}

// placeCopy tells a server that begins with a copy made by mariadb-backup where that ends. The copy
// has it in a file, of one name before MariaDB 11 and another since; its tables say where the
// server it was made of had been as a replica.
func (r *replica) placeCopy(ctx context.Context) error {
	files, err := filepath.Glob(filepath.Join(r.datadir, "*_binlog_info"))
	if err != nil || len(files) == 0 || r.dialect != mariaDB {
		return err
	}
	c := r.local()
	defer c.Close()
	if logged, err := c.word(ctx, "SELECT @@global.gtid_binlog_pos"); err != nil || logged != "" { // it has gone on since
		return err
	}
	text, err := nofollow.ReadFile(files[0])
	if err != nil {
		return err
	}
	fields := strings.Fields(string(text)) // file, offset, position
	end, err := ParsePosition(strings.Join(fields[min(2, len(fields)):], ""))
	if err != nil {
		return fmt.Errorf("%s: %w", files[0], err)
	}
	if err := c.exec(ctx, "SET GLOBAL gtid_slave_pos="+quote(end.String()), "SET GLOBAL gtid_binlog_state="+quote(end.String())); err != nil {
		return err
	}
	return os.Remove(files[0])
}
