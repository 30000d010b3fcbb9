package templatecmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"systole/crm/admin/source"
	"systole/crm/api/exit"
	"systole/crm/config/effective"
	"systole/crm/control/catalog"
	"systole/crm/service/inspect"
	"systole/crm/setup/template"
	"systole/crm/setup/template/local"
)

const undoTimeout = 5 * time.Minute

// runWork runs w.Before, commit (which may be nil) and w.After. Meanwhile, inspections report the machine as busy.
func (s *session) runWork(ctx context.Context, w template.Work, commit func() error) error {
	busy, err := inspect.HoldStepLock(ctx, inspect.AnswersDir)
	if err != nil {
		return source.WithExitCode(err)
	}
	defer busy.Close()
	err = s.runSteps(ctx, w.Before)
	if err == nil && commit != nil {
		err = commit()
	}
	if err != nil {
		return errors.Join(err, s.undo(ctx, w.Undo))
	}
	return s.runSteps(ctx, w.After)
}

// undo runs the undo steps after a failure, even after an interrupt. A commit that reported an error may still have taken
// effect, and must then not be undone. So the steps run only if the CIB shows that the site has the same resources as before.
func (s *session) undo(ctx context.Context, steps []template.Step) error {
	if steps == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), undoTimeout)
	defer cancel()
	doc, err := s.Source.Read(ctx)
	if err != nil {
		return fmt.Errorf("the service may be down until you run the command again: %w", err)
	}
	var ids []string
	for _, r := range effective.Read(doc.Root(), s.Now()).Resources() {
		ids = append(ids, r.ID)
	}
	sameResources := slices.Equal(s.template.OwnResources(ids), s.template.OwnResources(s.Resources))
	key := s.template.Names()
	hasEndedRebuild := s.Stored[key].IsRebuilding && !catalog.StoredSites(doc.Configuration())[key].IsRebuilding
	if !sameResources || hasEndedRebuild {
		return nil
	}
	return s.runSteps(ctx, steps)
}

func (s *session) runSteps(ctx context.Context, steps []template.Step) error {
	for _, step := range steps {
		switch err := local.CarryOut(ctx, s.Source, step); {
		case err != nil && ctx.Err() != nil:
			return exit.Errorf(exit.Error, "%s: interrupted; to finish, run the command again", step.What)
		case err != nil:
			return exit.Errorf(exit.Error, "%s: %w\nthe earlier steps were completed; fix this error, and run the command again", step.What, err)
		}
		s.IO.Printf("Done: %s.\n", step.What)
	}
	return nil
}
