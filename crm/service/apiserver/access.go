package apiserver

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/user"
	"slices"
	"strconv"

	"golang.org/x/sys/unix"

	"systole/crm/api"
	"systole/crm/config/cib"
	"systole/crm/config/redact"
)

// This file finds out who sends a request to the API, and whether they may use it. The sender (the peer) is a local
// user, another node, or an account of the web console, on whose behalf the console's process asks.

// ConnContext must be set as http.Server.ConnContext. It finds out who is at the other end of a new connection. If that is not
// known, the peer has UID -1 and no node, and [Access] refuses it.
func ConnContext(ctx context.Context, c net.Conn) context.Context {
	if n, ok := c.(interface{ PeerName() string }); ok {
		return api.WithPeer(ctx, api.Peer{UID: -1, GID: -1, Node: n.PeerName()})
	}
	peer := api.Peer{UID: -1, GID: -1}
	if u, ok := c.(*net.UnixConn); ok {
		if raw, err := u.SyscallConn(); err == nil {
			_ = raw.Control(func(fd uintptr) {
				if cred, err := unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED); err == nil {
					peer.UID, peer.GID = int(cred.Uid), int(cred.Gid)
				}
			})
		}
	}
	peer.User = userName(peer.UID)
	return api.WithPeer(ctx, peer)
}

// Access says which local users may use the API. Other nodes always may, because they have a
// certificate.
type Access struct {
	// UID is the daemon's own user, allowed beside root.
	UID int
	// Group is the name of the group whose members are allowed ("haclient");
	// empty or unknown means none.
	Group string
	// CIB returns this node's copy of the CIB, which has the access lists (see limits.go); nil means no limits.
	CIB func() *cib.CIB
	// Node is this node's name.
	Node string
	// Private reports which parameters agents mark as private; it may be nil.
	Private redact.Source
}

// limits reports whether the access lists apply to a peer. They always apply to console accounts, and never to root, the daemon's
// user and hacluster. They do not apply to another node, which has already checked the requests that it forwards.
func (a Access) limits(p api.Peer) bool {
	privileged := p.UID == 0 || p.UID == a.UID || p.User == "hacluster"
	isOrdinaryLocalUser := p.Node == "" && !privileged
	return p.Account || (a.CIB != nil && isOrdinaryLocalUser)
}

// Allows reports whether a peer may use the API. It reads the members of the group from the system each time, so a change needs
// no restart.
func (a Access) Allows(p api.Peer) bool {
	switch {
	case p.Node != "":
		return true
	case p.Account: // only where access lists can limit it
		return a.CIB != nil
	case p.UID < 0: // the peer is unknown
		return false
	case p.UID == 0 || p.UID == a.UID:
		return true
	case a.Group == "":
		return false
	}
	g, err := user.LookupGroup(a.Group)
	return err == nil && slices.Contains(groupIDs(p), g.Gid)
}

// groupIDs returns the groups of a local peer: that of its process, and those of its user. An account of the console has the
// groups of the system's user with the same name, if there is one.
func groupIDs(p api.Peer) []string {
	var ids []string
	u, err := user.Lookup(p.User)
	if !p.Account {
		ids = append(ids, strconv.Itoa(p.GID))
		u, err = user.LookupId(strconv.Itoa(p.UID))
	}
	if err == nil {
		more, _ := u.GroupIds() // if the groups cannot be read, the user has no rights from them
		ids = append(ids, more...)
	}
	return ids
}

func groupNames(p api.Peer) (names []string) {
	for _, id := range groupIDs(p) {
		if g, err := user.LookupGroupId(id); err == nil {
			names = append(names, g.Name)
		}
	}
	return names
}

func userName(uid int) string {
	if uid < 0 {
		return ""
	}
	if u, err := user.LookupId(strconv.Itoa(uid)); err == nil {
		return u.Username
	}
	return strconv.Itoa(uid)
}

// requester returns who a request is for. A node passes requests of its users on. On the local socket, root and
// hacluster may ask in the name of somebody else; then the rights of that user count.
func requester(r *http.Request) (api.Peer, error) {
	p, name := api.PeerFrom(r.Context()), r.Header.Get(api.UserHeader)
	p.Caller, _ = url.QueryUnescape(r.Header.Get(api.CallerHeader)) // empty if it cannot be read
	switch {
	case p.Node != "":
		p.User = name
	case r.Header.Get(api.AccountHeader) != "":
		isRootOrDaemon := p.UID == 0 || p.UID == os.Getuid()
		if !isRootOrDaemon || name == "" {
			return p, &api.Error{Code: api.CodePrivilege, Message: fmt.Sprintf("user %s may not act on behalf of a console account", p.User)}
		}
		return api.Peer{User: name, UID: -1, GID: -1, Account: true}, nil
	case name == "" || name == p.User: // the peer asks for itself
	case p.UID != 0 && p.User != "hacluster":
		return p, &api.Error{Code: api.CodePrivilege, Message: fmt.Sprintf("user %s may not act on behalf of %s: only root and hacluster may do that", p.User, name)}
	default:
		u, err := user.Lookup(name)
		if err != nil {
			return p, &api.Error{Code: api.CodePrivilege, Message: fmt.Sprintf("cannot act on behalf of %s: this machine has no such user", name)}
		}
		uid, uidErr := strconv.Atoi(u.Uid)
		gid, gidErr := strconv.Atoi(u.Gid)
		return api.Peer{User: u.Username, UID: uid, GID: gid, Caller: p.Caller}, errors.Join(uidErr, gidErr)
	}
	return p, nil
}
