package attrs

import (
	"cmp"
	"context"
	"errors"
	"strconv"
)

// This file has the transient node attributes. They guide the scheduler, but the safety of a promotion never relies on them.

// The promotion scores.
const (
	ScorePrimary = 1000     // the primary
	ScoreIn      = 100      // a replica that has every acknowledged write
	ScoreBehind  = 10       // a replica that may lack some
	ScoreNever   = -1000000 // -INFINITY: unlike a missing score, it overrides every location constraint
)

// ScoreAttr returns the attribute that crm_attribute --promotion sets.
func (a Store) ScoreAttr() string { return "master-" + a.Resource() }

// SetScore sets the promotion score. A negative one other than [ScoreNever] removes it.
func (a Store) SetScore(ctx context.Context, score int) error {
	if score == ScoreNever {
		return a.cluster.Set(ctx, a.op, a.ScoreAttr(), strconv.Itoa(score))
	}
	return a.cluster.Score(ctx, a.op, score)
}

// Publish sets the promotion score, the lag and whether clients may read here. It skips the values that are unchanged.
func (a Store) Publish(ctx context.Context, score int, lag string, readable bool) error {
	all, err := a.cluster.Transient(ctx, a.op)
	if err != nil {
		return err
	}
	now := all[a.op.Node]
	var errs []error
	if cmp.Or(now[a.ScoreAttr()], "-1") != strconv.Itoa(score) { // -1 stands for no score
		errs = append(errs, a.SetScore(ctx, score))
	}
	reader := "0"
	if readable {
		reader = "1"
	}
	for name, value := range map[string]string{a.Resource() + "-lag": lag, a.reader: reader} {
		if now[name] != value {
			errs = append(errs, a.cluster.Set(ctx, a.op, name, value))
		}
	}
	return errors.Join(errs...)
}
