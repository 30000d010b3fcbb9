package api

import (
	"context"
	"iter"
	"time"

	"systole/crm/problem"
)

// Backend answers the requests of the API. crm/node implements it. A [Client] has the same methods, so a node that is not
// the DC can pass a request on to the DC. The errors are *[Error] values; any other error becomes one
// with code 1. The context says who asks: [PeerFrom].
type Backend interface {
	CIB(ctx context.Context, local bool) (CIBReply, error)
	// Configuration returns the newest CIB without the status section, which is the larger part. A daemon of an older
	// release includes the status anyway.
	Configuration(ctx context.Context) (CIBReply, error)
	Propose(ctx context.Context, p Proposal) (ProposeReply, error)
	Status(ctx context.Context) (Status, error)
	Problems(ctx context.Context) ([]problem.Problem, error)
	Settle(ctx context.Context, timeout time.Duration) (Settled, error)
	Watch(ctx context.Context, after uint64) iter.Seq2[Event, error]

	UpdateAttr(ctx context.Context, u AttrUpdate) error
	Attrs(ctx context.Context, node, name string) ([]Attr, error)
	Resource(ctx context.Context, r ResourceRequest) (ResourceReply, error)
	Force(ctx context.Context, r ForceRequest) (ForceReply, error)
	Agents(ctx context.Context, class, provider string) ([]string, error)
	AgentMeta(ctx context.Context, agent string) ([]byte, error)

	Fence(ctx context.Context, r FenceRequest) (FenceEvent, error)
	ConfirmFence(ctx context.Context, target string) error
	FenceHistory(ctx context.Context, target string) ([]FenceEvent, error)
	ForgetFenceHistory(ctx context.Context, target string) error
	FenceDevices(ctx context.Context, target string) ([]FenceDevice, error)

	Directors(ctx context.Context) ([]NodeDirectors, error)
	Timing(ctx context.Context) (Timing, error)
	History(ctx context.Context) ([]Change, error)
	Events(ctx context.Context, q EventQuery) ([]HistoryEvent, error)
	FollowEvents(ctx context.Context, q EventQuery) iter.Seq2[HistoryEvent, error]
	HistoryShow(ctx context.Context, version string) (CIBReply, error)
	TransitionGraph(ctx context.Context) ([]byte, error)
	Inputs(ctx context.Context) ([]InputFile, error)
	Input(ctx context.Context, name string) ([]byte, error)
}

var _ Backend = (*Client)(nil)
