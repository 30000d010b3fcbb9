package lvscmd

import (
	"context"
	"encoding/json"
	"errors"
	"io"

	"systole/agents/ipvs/director"
	"systole/crm/admin/source"
	"systole/crm/api/exit"
	"systole/crm/cli/shell"
	"systole/crm/service/alerts"
)

// lvsNotify implements crm lvs tell: it passes a director's reports about real servers from stdin to the alerts.
func lvsNotify(ctx context.Context, c *shell.Call) error {
	client, err := c.Source.Client()
	if err != nil {
		return err
	}
	r := alerts.Report{Resource: c.Args[0]}
	in := json.NewDecoder(io.LimitReader(c.IO.In, maxInputBytes))
	for {
		var change director.Change
		err := in.Decode(&change)
		if errors.Is(err, io.EOF) {
			return source.WithExitCode(alerts.ReportServers(ctx, client, r))
		}
		if err == nil && (change.Service == "" || change.Time.IsZero()) {
			err = errors.New("the key \"time\" or \"service\" is missing")
		}
		if err != nil {
			return exit.Errorf(exit.DataErr, "entry %d on standard input is not in the expected format (see crm help lvs tell): %v", len(r.Changes)+1, err)
		}
		r.Changes = append(r.Changes, change)
	}
}

// maxInputBytes limits the input. One change has about 300 bytes.
const maxInputBytes = 1 << 20
