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

// Entrant is a node that asks the DC to be taken into the cluster, or back
// with a new address or raft id.
type Entrant struct {
	Name     string `json:"name"`
	Addr     string `json:"addr"`
	RaftID   string `json:"raft_id"`
	Version  string `json:"version"`
	Protocol int    `json:"protocol"`
	Witness  bool   `json:"witness,omitempty"`
}

// Host is the running node, as the cluster's administration needs it; crm/node
// implements it. Methods marked DC are called only while DC reports this node.
type Host interface {
	// DC is the name of the current DC as known here; self says it is this node with a valid lease.
	DC() (name string, self bool)
	// Waiting returns an error that names the remedy while this machine of a pair has neither its peer nor proof that it is off.
	Waiting() error
	// Members lists all configured nodes by name, as this node knows them.
	Members(ctx context.Context) ([]Member, error)
	// CIB is the configuration as XML, for a backup.
	CIB(ctx context.Context) ([]byte, error)
	// Drain moves everything away from this node and returns when nothing runs here; stay has it used again.
	Drain(ctx context.Context) (stay func(), err error)
	// HandOver (DC) makes another node the DC.
	HandOver(ctx context.Context) error
	// Stop ends this daemon soon; it returns before.
	Stop(cause string)

	// Admit (DC) puts the node into the CIB and into raft as a non-voter. A
	// known name with another raft id replaces the old raft server. A third node that
	// could not vote is refused with api.CodeTemporary.
	Admit(ctx context.Context, e Entrant) error
	// Silence (DC) returns when a node is proved to run nothing, which may take minutes: it empties
	// one that is online. Until release is called the node is given nothing to run. A node of which
	// there is no proof is an error that names the remedy.
	Silence(ctx context.Context, name string) (release func(), err error)
	// Remove (DC) takes a node out of raft and out of the CIB, with its status.
	Remove(ctx context.Context, name string) error
}
