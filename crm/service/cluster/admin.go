package cluster

import (
	"context"
	"io"
	"time"

	"systole/crm/api"
)

// Admin is the client of [Server.AdminHandler]. Its errors are *[api.Error], with the exit status for the command.
type Admin struct{ API *api.Client }

// TokenRequest asks for a join token.
type TokenRequest struct {
	// ValidSeconds until it expires; 0 means DefaultTokenLife, at most MaxTokenLife.
	ValidSeconds int `json:"valid_seconds,omitempty"`
}

// The default and the longest validity of a join token.
const (
	DefaultTokenLife = 30 * time.Minute // long enough to walk to the other machine
	MaxTokenLife     = 24 * time.Hour
)

// TokenReply is a new token. It is a secret: print it once, nowhere else.
type TokenReply struct {
	Token   string    `json:"token"`
	Expires time.Time `json:"expires"`
}

// RemoveRequest names a node to take out of the cluster.
type RemoveRequest struct {
	Node string `json:"node"`
	// Force removes a node that is online: it then stops its resources when its lease ends.
	Force bool `json:"force,omitempty"`
	// Distrust also replaces CA and cluster key, because the node may have kept copies.
	Distrust bool `json:"distrust,omitempty"`
}

// RotateRequest asks for a new cluster key.
type RotateRequest struct {
	// CA replaces the CA and every certificate too.
	CA bool `json:"ca,omitempty"`
	// Force goes on although some nodes do not answer; they fetch a new key when they return, but must join again after a new CA.
	Force bool `json:"force,omitempty"`
}

// Report lists what was done, one sentence each, in order.
type Report struct {
	Done []string `json:"done"`
}

// Status is the membership and certificate information shown by crm cluster status.
type Status struct {
	Cluster   string `json:"cluster"`
	ClusterID string `json:"cluster_id"`
	Node      string `json:"node"`
	// DC is the name of the DC; empty if there is none.
	DC string `json:"dc"`
	// Members are the cluster members, sorted by name.
	Members []Member `json:"members"`
	Voters  int      `json:"voters"`
	// Majority is the number of votes needed for quorum.
	Majority int `json:"majority"`
	Online   int `json:"voters_online"`
	// Outside are the nodes that have a valid certificate but are not members.
	Outside []string `json:"outside,omitempty"`
	// CertEnds is the expiry time of the queried node's certificate.
	CertEnds time.Time `json:"certificate_ends"`
	// CAEnds is the expiry time of the cluster's CA certificate.
	CAEnds time.Time `json:"ca_ends"`
	// KeyAge is the age of the cluster key, in days.
	KeyAge int `json:"key_age_days"`
	// Generation is the version number of the cluster's set of keys, CA certificates and revocations.
	Generation uint64 `json:"trust_generation"`
	HasCAKey   bool   `json:"has_ca_key"`
	// Warnings are the current warnings, as complete sentences that include the fix.
	Warnings []string `json:"warnings,omitempty"`
}

// Token makes a one-time token for one more node.
func (a Admin) Token(ctx context.Context, r TokenRequest) (TokenReply, error) {
	return call[TokenReply](ctx, a.API, pathToken, r)
}

// Status returns the membership and the certificates, as the local daemon knows them.
func (a Admin) Status(ctx context.Context) (Status, error) {
	return call[Status](ctx, a.API, pathStatus, struct{}{})
}

// Leave drains the answering node, takes it out of the cluster and ends its daemon.
func (a Admin) Leave(ctx context.Context) (Report, error) {
	return call[Report](ctx, a.API, pathLeave, struct{}{})
}

// Remove takes another node out of the cluster.
func (a Admin) Remove(ctx context.Context, r RemoveRequest) (Report, error) {
	return call[Report](ctx, a.API, pathRemove, r)
}

// RotateKeys replaces the cluster key on all nodes without a pause.
func (a Admin) RotateKeys(ctx context.Context, r RotateRequest) (Report, error) {
	return call[Report](ctx, a.API, pathRotate, r)
}

// Backup writes an archive for [Restore] to w. The resources' secrets are encrypted with the passphrase. Without a
// passphrase they are left out, and omitted is their number.
func (a Admin) Backup(ctx context.Context, w io.Writer, passphrase Secret) (omitted int, err error) {
	reply, err := call[backupReply](ctx, a.API, pathBackup, backupRequest{passphrase})
	if err != nil {
		return 0, err
	}
	_, err = w.Write(reply.Archive)
	return reply.Left, err
}

type backupRequest struct {
	Passphrase Secret `json:"passphrase,omitempty"`
}

// backupReply carries the archive through JSON; it is a few hundred KiB.
type backupReply struct {
	Archive []byte `json:"archive"`
	Left    int    `json:"left,omitempty"` // secrets that are not in it
}

// The administration's paths, below api.PathCluster; all POST.
const (
	pathToken  = api.PathCluster + "token"
	pathStatus = api.PathCluster + "status"
	pathLeave  = api.PathCluster + "leave"
	pathRemove = api.PathCluster + "remove"
	pathRotate = api.PathCluster + "rotate-keys"
	pathLinks  = api.PathCluster + "links"
	pathLink   = api.PathCluster + "link"
	pathBackup = api.PathCluster + "backup"
)

func call[Out any](ctx context.Context, c *api.Client, path string, in any) (Out, error) {
	var out Out
	err := c.Do(ctx, "POST", path, in, &out)
	return out, err
}
