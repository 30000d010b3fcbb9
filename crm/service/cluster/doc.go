// Package cluster forms a cluster and keeps its identity: certificates, the cluster key, join tokens, backup and recovery.
//
// The crm shell calls [Init], [Join], [Restore] and [Recover] while the daemon is stopped, and uses the [Admin] client
// while it runs. The daemon opens a [Dir] and mounts a [Server], which renews certificates and fetches newer keys
// ([Trust]). The Server changes the cluster only through a [Host]. crm/consensus/store decides who votes.
//
// [Dir] owns the state on disk. No key, token or secret is ever logged, printed by %v, or part of an error.
package cluster

import (
	"fmt"
	"strings"

	"systole/crm/api"
)

// Protocol is the version of all messages between nodes. A node accepts the versions from ProtocolMin to Protocol.
const (
	Protocol    = 1
	ProtocolMin = 1
)

// Compatible returns an error unless a node with this protocol version can be in one cluster with this node.
func Compatible(protocol int) error {
	if protocol < ProtocolMin || protocol > Protocol {
		return fmt.Errorf("the other node uses protocol %d, but this node supports %d to %d: install the same release on all nodes", protocol, ProtocolMin, Protocol)
	}
	return nil
}

// DefaultPort is the default TCP and UDP port of a node (the setting bind). No service that clusters usually run has it.
const DefaultPort = 7737

const (
	maxName     = 63
	nameLetters = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
)

// CheckName refuses what cannot be a node's name: it appears in certificates, URLs, the CIB and file names.
func CheckName(name string) error {
	if name == "" || len(name) > maxName || strings.ContainsRune("._-", rune(name[0])) || strings.Trim(name, nameLetters+"._-") != "" {
		return fmt.Errorf("%q is not a valid node name: use up to 63 letters, digits, dots, dashes and underscores, starting with a letter or digit", name)
	}
	return nil
}

// refuse returns an *[api.Error] with the given exit status.
func refuse(code int, format string, args ...any) error {
	return &api.Error{Code: code, Message: fmt.Sprintf(format, args...)}
}
