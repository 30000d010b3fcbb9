package tools

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"systole/crm/api"
	"systole/crm/api/exit"
	"systole/crm/cli"
	"systole/crm/control/pair"
)

// CorosyncCmapctl emulates corosync-cmapctl for the keys that pcs and fence_scsi use. For example, "pcs quorum unblock" reads
// whether this node is waiting for its peer and which nodes have joined. It then confirms that the others are off, and sets
// quorum.cancel_wait_for_all. Setting that key changes nothing here; it only fails if the node is still waiting.
func CorosyncCmapctl(ctx context.Context, stdio *cli.IO, args []string) int {
	return runCorosyncTool(ctx, stdio, "corosync-cmapctl", args, func(st api.Status) error {
		option, names := "", args
		if len(args) > 0 && strings.HasPrefix(args[0], "-") {
			option, names = args[0], args[1:]
		}
		keys := cmapKeys(st)
		switch {
		case option == "":
			for _, k := range keys {
				if len(names) == 0 || slices.ContainsFunc(names, func(prefix string) bool { return strings.HasPrefix(k.name, prefix) }) {
					stdio.Printf("%s\n", k)
				}
			}
		case option == "-g":
			for _, name := range names {
				i := slices.IndexFunc(keys, func(k cmapKey) bool { return k.name == name })
				if i < 0 {
					return exit.Errorf(exit.Error, "there is no key %s: run corosync-cmapctl without arguments to list the keys", name)
				}
				stdio.Printf("%s\n", keys[i])
			}
		case option == "-s" && len(names) > 0 && names[0] == "quorum.cancel_wait_for_all":
			if pairWaits(st) {
				return refuseVotes(st)
			}
		default:
			return exit.Errorf(exit.Error, "%s is not supported: keys can only be listed, or read with -g", option)
		}
		return nil
	})
}

// pairWaits reports whether this node of a two-node cluster is waiting for proof that its peer is off.
func pairWaits(st api.Status) bool { return st.Pair != nil && pair.Waits(st.Pair.State) }

type cmapKey struct {
	name, kind string
	value      any
}

func (k cmapKey) String() string { return fmt.Sprintf("%s (%s) = %v", k.name, k.kind, k.value) }

// cmapKeys returns the keys, named as in cmap_keys(7). fence_scsi derives a node's reservation key from the cluster name and the
// node's index in nodelist, so the index comes from the node ID, and stays the same when other nodes are added or removed.
func cmapKeys(st api.Status) []cmapKey {
	var nodes, members []cmapKey
	for _, n := range st.Nodes {
		id, status := nodeID(st, n.Name), "left"
		if n.Name == st.Node || n.Online && !pairWaits(st) { // while a node waits, its record of the peer is stale
			status = "joined"
		}
		nodes = append(nodes, cmapKey{fmt.Sprintf("nodelist.node.%d.name", id-1), "str", n.Name}, cmapKey{fmt.Sprintf("nodelist.node.%d.nodeid", id-1), "u32", id})
		members = append(members, cmapKey{fmt.Sprintf("runtime.members.%d.status", id), "str", status})
	}
	waiting := 0
	if pairWaits(st) {
		waiting = 1
	}
	return append(slices.Concat(nodes, members), cmapKey{"runtime.votequorum.wait_for_all_status", "u8", waiting}, cmapKey{"totem.cluster_name", "str", st.Cluster})
}
