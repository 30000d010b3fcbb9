package role

import (
	"context"

	"systole/agents/mysql/internal/attrs"
	"systole/agents/mysql/internal/lineage"
)

// updateScore sets the promotion score that fits the instance now.
func (o *Operation) updateScore(ctx context.Context) error {
	c := o.server.Connect()
	defer c.Close()
	self, err := o.peers.AskSelf(ctx, c)
	if err != nil {
		return err
	}
	notes, nodeAttrs, err := o.attrs.Notes(ctx)
	if err != nil {
		return err
	}
	switch err := o.checkEmpty(ctx, c, self, notes, nodeAttrs); {
	case isEmpty(err):
		return o.attrs.SetScore(ctx, attrs.ScoreNever)
	case err != nil:
		return err
	}
	return o.attrs.SetScore(ctx, scoreOf(self, notes))
}

// scoreOf returns the promotion score that an instance's state and the notes justify.
func scoreOf(self lineage.Instance, notes map[string]lineage.Note) int {
	_, last, known := lineage.Latest(notes)
	own := notes[self.Node]
	switch {
	case !self.ReadOnly:
		return attrs.ScorePrimary
	case self.Flaw != "", known && !lineage.DescendsFrom(self, last):
		return 1 // the lowest score: it can be promoted only with accept_data_loss
	case own.Role == lineage.RoleReplica && own.State == lineage.StateIn && last.Is(own.Term, own.Nonce):
		return attrs.ScoreIn // it has every write that the last primary acknowledged
	case own.Role != lineage.RoleReplica && own.Role != "" && last.Is(own.Term, own.Nonce):
		return attrs.ScoreIn // it was the last primary
	}
	return attrs.ScoreBehind
}
