package apiserver

import (
	"context"
	"iter"
	"time"

	"systole/crm/api"
	"systole/crm/api/problem"
	"systole/crm/service/lvs/directorstate"
)

// Backend answers the requests of the API. crm/node implements it. The errors are *[api.Error] values; any other error
// becomes one with code 1. The context says who asks: [api.PeerFrom].
type Backend interface {
	CIB(ctx context.Context, local bool) (api.CIBReply, error)
	// Configuration returns the newest CIB without the status section, which is the larger part.
	Configuration(ctx context.Context) (api.CIBReply, error)
	Propose(ctx context.Context, p api.Proposal) (api.ProposeReply, error)
	Status(ctx context.Context) (api.Status, error)
	Problems(ctx context.Context) ([]problem.Problem, error)
	Settle(ctx context.Context, timeout time.Duration) (api.Settled, error)
	Watch(ctx context.Context, after uint64) iter.Seq2[api.Event, error]

	UpdateAttr(ctx context.Context, u api.AttrUpdate) error
	Attrs(ctx context.Context, node, name string) ([]api.Attr, error)
	Resource(ctx context.Context, r api.ResourceRequest) (api.ResourceReply, error)
	Force(ctx context.Context, r api.ForceRequest) (api.ForceReply, error)
	Agents(ctx context.Context, class, provider string) ([]string, error)
	AgentMeta(ctx context.Context, agent string) ([]byte, error)

	Fence(ctx context.Context, r api.FenceRequest) (api.FenceEvent, error)
	ConfirmFence(ctx context.Context, target string) error
	FenceHistory(ctx context.Context, target string) ([]api.FenceEvent, error)
	ForgetFenceHistory(ctx context.Context, target string) error
	FenceDevices(ctx context.Context, target string) ([]api.FenceDevice, error)

	Directors(ctx context.Context) ([]directorstate.Node, error)
	Timing(ctx context.Context) (api.Timing, error)
	History(ctx context.Context) ([]api.Change, error)
	Events(ctx context.Context, q api.EventQuery) ([]api.HistoryEvent, error)
	FollowEvents(ctx context.Context, q api.EventQuery) iter.Seq2[api.HistoryEvent, error]
	HistoryShow(ctx context.Context, version string) (api.CIBReply, error)
	TransitionGraph(ctx context.Context) ([]byte, error)
	Inputs(ctx context.Context) ([]api.InputFile, error)
	Input(ctx context.Context, name string) ([]byte, error)
}
