package cluster

import (
	"context"
	"time"
)

// Member is a configured node, described by data from the CIB, the Raft configuration and the DC's heartbeats.
type Member struct {
	Name string `json:"name"`
	// Addr is the address for cluster traffic, in the form "ip:port".
	Addr    string `json:"addr"`
	RaftID  string `json:"raft_id"`
	Voter   bool   `json:"voter"`
	Witness bool   `json:"witness,omitempty"`
	// Auxiliary says that the option voting-nodes keeps the node from getting a vote.
	Auxiliary bool `json:"auxiliary,omitempty"`
	// Online is true if the DC considers the node online, regardless of the gossip protocol.
	Online bool `json:"online"`
	// Since is the time when the node last went online or offline.
	Since time.Time `json:"since,omitzero"`
}

// Entrant describes a node that asks the DC for admission: a new node, or a member with a new address or Raft ID.
type Entrant struct {
	Name     string `json:"name"`
	Addr     string `json:"addr"`
	RaftID   string `json:"raft_id"`
	Version  string `json:"version"`
	Protocol int    `json:"protocol"`
	Witness  bool   `json:"witness,omitempty"`
}

// Host is the running node, as far as this package needs it. crm/node implements it. The methods marked (DC) are called only
// while this node is the DC, the node that coordinates the cluster.
type Host interface {
	// DC returns the name of the current DC. self is true if this node is the DC and has a valid lease.
	DC() (name string, self bool)
	// Waiting returns an error, with the remedy, while a node of a two-node cluster has lost its peer and has no proof that it is off.
	Waiting() error
	// Members lists all configured nodes by name, as this node knows them.
	Members(ctx context.Context) ([]Member, error)
	// CIB is the configuration as XML, for a backup.
	CIB(ctx context.Context) ([]byte, error)
	// Drain moves all resources off this node, and returns when none runs here. Calling stay cancels the drain.
	Drain(ctx context.Context) (stay func(), err error)
	// HandOver (DC) makes another node the DC.
	HandOver(ctx context.Context) error
	// Stop requests the daemon's shutdown, and does not wait for it.
	Stop(cause string)

	// Admit (DC) adds a node to the CIB, and to Raft as a non-voter. A known name with another Raft ID replaces the old Raft
	// server. A third node that could not vote is refused with api.CodeTemporary.
	Admit(ctx context.Context, e Entrant) error
	// Silence (DC) waits for proof that a node runs no resources, which may take minutes; an online node is drained. The
	// node gets no resources until release is called. If there is no proof, the error names the remedy.
	Silence(ctx context.Context, name string) (release func(), err error)
	// Remove (DC) takes a node out of raft and out of the CIB, with its status.
	Remove(ctx context.Context, name string) error
}
