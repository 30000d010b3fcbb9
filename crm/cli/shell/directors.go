package shell

import (
	"context"
	"errors"

	"systole/crm/api"
	"systole/crm/cli/source"
	"systole/crm/service/lvs/directors"
)

// Directors are the LVS directors of all nodes, or those of this one; alone says why.
// Both crm monitor and crm lvs status show them.
func (c *Call) Directors(ctx context.Context) (nodes []api.NodeDirectors, alone string, err error) {
	if c.Source.Live() {
		client, err := c.Source.Client()
		if err != nil {
			return nil, "", err
		}
		nodes, err = client.Directors(ctx)
		refused, _ := errors.AsType[*api.Error](err)
		switch {
		case refused != nil && refused.Code == api.CodeNotConnected:
			alone = "only the directors on this node were queried: " + source.Message(err)
		case refused != nil && refused.Code == api.CodeSoftware: // its answer is 404
			alone = "only the directors on this node were queried: the running daemon is from an older release"
		default:
			return nodes, "", source.Coded(err)
		}
	}
	return []api.NodeDirectors{directors.Look(ctx, c.IO.Getenv("HA_RSCTMP"))}, alone, nil
}
