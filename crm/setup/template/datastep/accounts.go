package datastep

import (
	"context"

	"systole/crm/readiness/accounts"
)

// CopyAccounts makes a service's accounts on To the same as on From. It never reverts a change that was made later.
type CopyAccounts struct {
	From, To string
	Storage  accounts.Storage
}

func (c CopyAccounts) Run(ctx context.Context, h Host) error { return h.CopyAccounts(ctx, c) }
