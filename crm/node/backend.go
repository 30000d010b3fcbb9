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

// This file puts together what answers the HTTP API on this node, and has the helpers for its errors. It also answers
// the requests about the installed agents, the programs that start and stop resources.

// backend implements the API by embedding the parts that answer it. Where necessary, they forward a request to the DC,
// the elected coordinator.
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

// apiErrorf makes an error of the API. code is one of the api.Code constants, and becomes the tool's exit status.
func apiErrorf(code int, format string, args ...any) error {
	return &api.Error{Code: code, Message: fmt.Sprintf(format, args...)}
}

// agentList answers the API's requests about the installed agents.
type agentList struct {
	catalog Catalog // nil if this node cannot list agents
}

// Agents lists the classes of agents if class is "", and otherwise the agents of that class. OCF agents are grouped by
// provider. Unless one is given, they are listed as "PROVIDER:TYPE".
func (a agentList) Agents(_ context.Context, class, provider string) ([]string, error) {
	switch {
	case a.catalog == nil:
		return nil, nil
	case class == "":
		return a.catalog.Classes(), nil
	case class == string(resources.ClassOCF) && provider == "":
		return a.ofAllProviders(class)
	}
	return a.catalog.List(class, provider)
}

func (a agentList) ofAllProviders(class string) ([]string, error) {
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

// AgentMeta returns the XML in which an agent describes its parameters.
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
		return resources.AgentID{}, apiErrorf(api.CodeUsage,
			"agent %q is not of the form ocf:PROVIDER:TYPE or CLASS:TYPE", s)
	}
	return id, nil
}
