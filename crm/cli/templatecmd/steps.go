package templatecmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"systole/crm/api/exit"
	"systole/crm/config/effective"
	"systole/crm/control/catalog"
	"systole/crm/service/operation"
	"systole/crm/setup/template"
	"systole/crm/setup/template/local"
	"systole/crm/view/lists"
)

const undoTimeout = 5 * time.Minute

// runWork runs w.Before, the steps that commit to the CIB, and w.After. Once the commit has succeeded, nothing is undone.
func (s *session) runWork(ctx context.Context, w template.Work, commit ...operation.Step) error {
	steps := append(s.stepsOf(w.Before...), commit...)
	if len(steps) > 0 && w.Undo != nil { // one undo takes all of them back
		steps[0].Undo = func(ctx context.Context) error { return s.undo(ctx, w.Undo) }
	}
	if err := runSteps(ctx, steps...); err != nil {
		return err
	}
	return runSteps(ctx, s.stepsOf(w.After...)...)
}

// runSteps runs steps, and adds the errors of any undo to that of the step that has failed.
func runSteps(ctx context.Context, steps ...operation.Step) error {
	undoing, err := operation.Run(ctx, steps...)
	return errors.Join(err, errors.Join(undoing.Errors...))
}

// undo runs the undo steps after a failure, even after an interrupt. A commit that reported an error may still have taken
// effect, and must then not be undone. So the steps run only if the CIB shows that the site has the same resources as before.
func (s *session) undo(ctx context.Context, steps []template.Step) error {
	ctx, cancel := context.WithTimeout(ctx, undoTimeout)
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
	return runSteps(ctx, s.stepsOf(steps...)...)
}

// stepsOf makes the steps of a plan for this machine runnable.
func (s *session) stepsOf(planned ...template.Step) []operation.Step {
	return lists.Map(planned, func(step template.Step) operation.Step {
		return operation.Step{Name: step.What, Do: func(ctx context.Context) error { return s.carryOut(ctx, step) }}
	})
}

func (s *session) carryOut(ctx context.Context, step template.Step) error {
	switch err := local.CarryOut(ctx, s.Source, step); {
	case err != nil && ctx.Err() != nil:
		return exit.Errorf(exit.Error, "%s: interrupted; to finish, run the command again", step.What)
	case err != nil:
		return exit.Errorf(exit.Error, "%s: %w\nthe earlier steps were completed; fix this error, and run the command again", step.What, err)
	}
	s.IO.Printf("Done: %s.\n", step.What)
	return nil
}
