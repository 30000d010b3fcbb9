package livecluster

import (
	"context"
	"errors"

	"systole/crm/readiness/accounts"
	"systole/crm/service/standby/samefiles"
	"systole/crm/setup/template/datastep"
)

func (c cluster) copyAccounts(ctx context.Context, step datastep.CopyAccounts) error {
	client, err := c.src.Client()
	if err != nil {
		return err
	}
	request := samefiles.Request{From: step.From, To: step.To, Accounts: []accounts.Storage{step.Storage}}
	all, err := samefiles.Diff(ctx, client, request)
	if err != nil {
		return err
	}
	found := all[0]
	switch {
	case found.Error != "":
		return errors.New(found.Error)
	case found.UncheckedAccounts() != nil && step.Storage.Holder != "":
		return errors.New(found.UncheckedAccounts()[0])
	}
	found.Withhold(false) // the plan has refused those, or has warned of them
	_, err = samefiles.Copy(ctx, client, found)
	return err
}
