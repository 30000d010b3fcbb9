package templatecmd

import (
	"context"
	"fmt"
	"slices"

	"systole/crm/exit"
	"systole/crm/setup/template"
	"systole/crm/setup/template/form"
)

// remove carries out crm template service --remove on this machine. It also works while the other machine is down.
func (s *session) remove(ctx context.Context, answers form.Answers) error {
	if len(answers) > 1 {
		return exit.Errorf(exit.Usage, "--remove takes only name=NAME; run it on the machine that is to keep the service")
	}
	site, err := s.template.SiteToRemove(s.Cluster)
	if err != nil {
		return err
	}
	agreed, err := s.planRemoval(ctx, site)
	if err != nil {
		return fmt.Errorf("%w\nnothing was changed", err)
	}
	s.printSteps("To do on "+s.Here, slices.Concat(agreed.Before, agreed.After))
	if s.DryRun() {
		return nil
	}
	if err := s.Confirm(ctx, "Run these steps on "+s.Here+" now (y/n)? "); err != nil {
		return err
	}
	r, err := s.planRemoval(ctx, site)
	if err != nil || !slices.EqualFunc(r.Before, agreed.Before, template.Step.Equal) {
		return exit.Errorf(exit.Old, "nothing was changed: the state of the machines has changed in the meantime; run the command again")
	}
	if err := s.runWork(ctx, r.Work, nil); err != nil {
		return err
	}
	s.IO.Printf("%s", r.Outcome)
	s.printNext(r.Next)
	return nil
}

func (s *session) planRemoval(ctx context.Context, site template.Site) (template.Removal, error) {
	if err := s.inspectCluster(ctx, site.Questions(s.Cluster)); err != nil {
		return template.Removal{}, err
	}
	if keep, _ := s.Flags.GetBool("keep-storage"); keep {
		return site.Removal(s.Cluster, template.ByMount)
	}
	return site.Removal(s.Cluster, template.ByCopy)
}
