package node

import (
	"context"
	"errors"
	"fmt"

	"systole/crm/api"
	"systole/crm/api/exit"
	"systole/crm/service/apiserver"
	"systole/resources"
)

// backend implements the API on this node by embedding the parts that answer it. They forward to the DC where needed.
type backend struct {
	*attributes
	*history
	*documents
	*overview
	*problemMonitor
	*fences
	*intake
	*inputs
	agentList
}

var _ apiserver.Backend = backend{}

// asAPIError turns an error of the CIB into one of the API. nil stays nil.
func asAPIError(err error) error {
	if err == nil {
		return nil
	}
	if e, ok := errors.AsType[*api.Error](err); ok {
		return e
	}
	return &api.Error{Code: int(exit.Of(err)), Message: err.Error()}
}

// agentList answers the API's requests about the installed agents.
type agentList struct{ catalog Catalog }

// Agents implements apiserver.Backend. It lists the classes of agents, or the agents of one class. Those of OCF are written
// provider:type, unless a provider is given.
func (a agentList) Agents(_ context.Context, class, provider string) ([]string, error) {
	if a.catalog == nil {
		return nil, nil
	}
	switch {
	case class == "":
		return a.catalog.Classes(), nil
	case class != string(resources.ClassOCF) || provider != "":
		return a.catalog.List(class, provider)
	}
	var out []string
	for _, p := range a.catalog.Providers("") {
		types, err := a.catalog.List(class, p)
		if err != nil {
			return nil, err
		}
		for _, t := range types {
			out = append(out, p+":"+t)
		}
	}
	return out, nil
}

func (a agentList) AgentMeta(ctx context.Context, agent string) ([]byte, error) {
	id, err := agentID(agent)
	if err != nil {
		return nil, err
	}
	if a.catalog == nil {
		return nil, &api.Error{Code: api.CodeNoSuch, Message: "this node cannot list agents"}
	}
	meta, err := a.catalog.MetaData(ctx, id)
	if err != nil {
		return nil, &api.Error{Code: api.CodeNoSuch, Message: err.Error()}
	}
	return meta, nil
}

// agentID reads "ocf:heartbeat:Dummy" or "systemd:nginx".
func agentID(s string) (resources.AgentID, error) {
	id, ok := resources.ParseAgentID(s)
	if !ok {
		return resources.AgentID{}, &api.Error{Code: api.CodeUsage, Message: fmt.Sprintf("agent %q is not of the form ocf:PROVIDER:TYPE or CLASS:TYPE", s)}
	}
	return id, nil
}
