package directorstate

import (
	"context"
	"net/http"

	"systole/agents/ipvs/control"
	"systole/crm/api"
)

// This file asks the daemon's API for the state of the IPVS directors (load balancers), and has the types of its reply.

// Node has the IPVS directors on one node.
type Node struct {
	Node string `json:"node"`
	// Error is why the node has not answered.
	Error     string           `json:"error,omitempty"`
	Directors []control.Status `json:"directors"`
	// Silent are directors whose processes do not answer.
	Silent []SilentDirector `json:"silent,omitempty"`
}

// SilentDirector is a director whose process does not answer.
type SilentDirector struct {
	Resource string `json:"resource"`
	Why      string `json:"why"`
}

// Ask has a running daemon query the directors of all nodes. The daemon's own node comes first.
func Ask(ctx context.Context, c *api.Client) (all []Node, err error) {
	err = c.Do(ctx, http.MethodGet, api.PathDirectors, nil, &all)
	return all, err
}
