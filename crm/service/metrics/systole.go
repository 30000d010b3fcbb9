package metrics

import (
	"hash/fnv"
	"maps"
	"slices"
	"strconv"
	"time"

	"systole/crm/consensus/quorum"
	"systole/crm/control/pair"
)

// These metrics have the names of ha_cluster_exporter's corosync collector. Their values come from Raft: each voter has one vote.
var (
	quorate     = gauge("ha_cluster_corosync_quorate", "Whether this node is part of a cluster with quorum.")
	quorumVotes = gauge("ha_cluster_corosync_quorum_votes", "The number of votes that are expected, present, and needed for quorum.", "type")
	memberVotes = gauge("ha_cluster_corosync_member_votes", "The number of votes that each node has.", "node_id", "node", "local")
	rings       = gauge("ha_cluster_corosync_rings", "Whether each node is online (1) or not (0). The address label holds the node's address.", "ring_id", "node_id", "number", "address")
	ringErrors  = gauge("ha_cluster_corosync_ring_errors", "The number of nodes that are not online.")

	scrapeSeconds = gauge("ha_cluster_scrape_duration_seconds", "How long a collector took.", "collector")
	scrapeSuccess = gauge("ha_cluster_scrape_success", "Whether a collector succeeded.", "collector")
)

// These metrics exist only in Systole.
var (
	info           = gauge("systole_info", "Information about this node; always 1.", "cluster", "node", "version")
	isDC           = gauge("systole_is_dc", "Whether this node is the DC.")
	leaseRemaining = gauge("systole_lease_remaining_seconds", "Time remaining on this node's lease (its permission to run resources).")
	term           = gauge("systole_term", "The current Raft election term, a number that increases with every change of DC.")
	commitIndex    = gauge("systole_commit_index", "The index of the latest entry in the replicated log that this node knows to be committed.")
	appliedIndex   = gauge("systole_applied_index", "The index of the latest entry in the replicated log that this node has applied to its CIB.")
	fsync          = gauge("systole_fsync_seconds", "How long recent writes to the replicated log took (99th percentile).")
	stall          = gauge("systole_write_stall_seconds", "How long the current write to the replicated log has been in progress; 0 if there is none.")
	datagrams      = counter("systole_datagrams_total", "The number of cluster datagrams since the daemon started, by result: sent, received, dropped (a queue was full) or refused (malformed, or not encrypted with a cluster key).", "result")
	handshakes     = counter("systole_failed_handshakes_total", "The number of incoming cluster connections that were refused or failed their handshake since the daemon started.")
	certificate    = gauge("systole_certificate_end_timestamp_seconds", "The expiry time of a node's certificate, in seconds since 1970.", "node")
	linkUp         = gauge("systole_link_up", "Whether this node can reach another node at the given address, using both TCP and full-sized UDP packets.", "node", "address")
	pairState      = gauge("systole_pair_state", "The state of this node in a two-node cluster (together, joining, waiting, alone, alone without proof, leaving): 1 for the current state, 0 for the others. Only two-node clusters report this metric.", "state")
	beatAge        = gauge("systole_beat_age_seconds", "Time since the DC last heard from each node; reported only by the DC.", "node")
)

func systoleMetrics(out *series, s Source) {
	out.add(info, 1, s.Cluster, s.Node, s.Version)
	out.add(isDC, boolValue(s.DC != "" && s.DC == s.Node))
	if s.Pair != "" {
		for _, state := range []string{pair.ShownTogether, pair.ShownJoining, pair.ShownWaiting, pair.ShownAlone, pair.ShownProvisional, pair.ShownLeaving} {
			out.add(pairState, boolValue(state == s.Pair), state)
		}
	}
	out.add(leaseRemaining, s.Lease.Seconds())
	out.add(term, float64(s.Term))
	out.add(commitIndex, float64(s.Commit))
	out.add(appliedIndex, float64(s.Applied))
	out.add(fsync, s.FsyncP99.Seconds())
	out.add(stall, s.Stalled.Seconds())
	out.add(datagrams, float64(s.Datagrams.Sent), "sent")
	out.add(datagrams, float64(s.Datagrams.Received), "received")
	out.add(datagrams, float64(s.Datagrams.Dropped), "dropped")
	out.add(datagrams, float64(s.Datagrams.Refused), "refused")
	out.add(handshakes, float64(s.FailedHandshakes))
	for _, node := range slices.Sorted(maps.Keys(s.CertificateEnds)) {
		out.add(certificate, float64(s.CertificateEnds[node].Unix()), node)
	}
	for _, l := range s.Links {
		out.add(linkUp, boolValue(l.Up), l.Node, l.Addr)
	}
	for _, node := range slices.Sorted(maps.Keys(s.BeatAge)) {
		out.add(beatAge, s.BeatAge[node].Seconds(), node)
	}
}

// corosync adds the quorum and membership series that dashboards for Corosync expect.
func corosync(out *series, s Source) {
	voters, present, faulty := 0, 0, 0
	ids := nodeIDs(s)
	for _, v := range s.Servers {
		id, votes := ids[v.Node], 0.0
		if v.Voter {
			voters++
			votes = 1
			if v.Online {
				present++
			}
		}
		if !v.Online {
			faulty++
		}
		local := strconv.FormatBool(v.Node == s.Node)
		out.add(memberVotes, votes, id, v.Node, local)
		out.add(rings, boolValue(v.Online), strconv.FormatUint(s.Term, 10), id, "0", v.Addr)
	}
	out.add(quorate, boolValue(s.Quorum))
	out.add(quorumVotes, float64(voters), "expected_votes")
	out.add(quorumVotes, float64(voters), "highest_expected")
	out.add(quorumVotes, float64(present), "total_votes")
	out.add(quorumVotes, float64(quorum.Of(voters)), "quorum")
	out.add(ringErrors, float64(faulty))
}

// nodeIDs returns the nodes' IDs from the CIB. A node that is not there yet gets a hash of its name, to keep its series distinct.
func nodeIDs(s Source) map[string]string {
	ids := map[string]string{}
	for _, v := range s.Servers {
		h := fnv.New32a()
		h.Write([]byte(v.Node))
		ids[v.Node] = strconv.FormatUint(uint64(h.Sum32()), 10)
	}
	if s.CIB == nil {
		return ids
	}
	for n := range s.CIB.Root().Path("configuration", "nodes").Each("node") {
		if _, ok := ids[n.Get("uname")]; ok {
			ids[n.Get("uname")] = n.ID()
		}
	}
	return ids
}

// scraped adds the exporter's own success and duration series. The collectors cannot fail, but dashboards expect these.
func scraped(out *series, took time.Duration) {
	for _, c := range []string{"pacemaker", "corosync"} {
		out.add(scrapeSeconds, took.Seconds(), c)
		out.add(scrapeSuccess, 1, c)
	}
}
