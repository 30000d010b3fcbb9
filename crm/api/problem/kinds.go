package problem

// This file is the one place that describes the kinds of problem. A new kind needs a constant and a row here, and
// "make gen" for the manual.

// Kind is what sort of thing is wrong. [Kind.Traits] says what each one means.
type Kind string

// The kinds. Programs read these names.
const (
	NoQuorum     Kind = "no-quorum"
	PairWaits    Kind = "pair-waits"
	Unfenced     Kind = "unfenced"
	NodeOffline  Kind = "offline"
	Machine      Kind = "machine"
	Link         Kind = "link"
	Blocked      Kind = "blocked"
	Down         Kind = "down"
	Unclaimed    Kind = "unclaimed"
	NoPrimary    Kind = "no-primary"
	Primaries    Kind = "primaries"
	Unanswered   Kind = "unanswered"
	Unreachable  Kind = "unreachable"
	Duplicate    Kind = "duplicate"
	Certificate  Kind = "certificate"
	Undelivered  Kind = "alert"
	Failed       Kind = "failed"
	Busy         Kind = "busy"
	Degraded     Kind = "degraded"
	Stray        Kind = "stray"
	SeparateData Kind = "separate-data"
	NoFailover   Kind = "no-failover"
	Versions     Kind = "versions"
	NotReady     Kind = "not-ready"
	StandbyPorts Kind = "standby-ports"
	Unchecked    Kind = "unchecked"
	LeftBehind   Kind = "left-behind"
	Jobs         Kind = "jobs"
	Held         Kind = "held"
	Files        Kind = "files"
	Drill        Kind = "drill"
	Unwatched    Kind = "unwatched"
	NotEnabled   Kind = "not-enabled"
	Advisory     Kind = "advisory"
	Backup       Kind = "backup"
	Outdated     Kind = "outdated"
	Votes        Kind = "votes"
	Moved        Kind = "moved"
	Maintenance  Kind = "maintenance"
)

// table is in the order of rank: among problems of the same severity, causes come before their effects. Its rows have
// no field names, so that one that lacks a part does not compile.
var table = []Traits{
	{NoQuorum, Critical, "no quorum", OfNodes | OfResources, BarsDrill, AllowsMove, NoRisk,
		"This node is not part of a majority."},
	{PairWaits, Critical, "may be down", OfNodes | OfFencing | OfResources, BarsDrill, AllowsMove, NoRisk,
		"The peer is lost, without proof that it is off. This is a warning if no resource waits."},
	{Unfenced, Critical, "may be down", OfNodes | OfFencing | OfResources, BarsDrill, AllowsMove, RiskUnfenced,
		"A node has yet to be fenced, so its resources cannot fail over."},
	{NodeOffline, Warning, "", OfNodes, BarsDrill, AllowsMove, NoRisk,
		"A node is offline. A clean shutdown counts as [deliberate](../recovery.md#when-you-are-notified) for ten minutes."},
	{Machine, Warning, "", OfNodes, BarsDrill, AllowsMove, RiskMachine,
		"A node's disk or /run is full, its disk is hung, or the node is not working properly, is too slow, has lost its address, has a wrong clock, or keeps being fenced."},
	{Link, Warning, "", OfNodes, BarsDrill, AllowsMove, RiskMachine,
		"A [link](../security.md) has failed."},
	{Blocked, Critical, "blocked", OfResources, BarsDrill, AllowsMove, NoRisk,
		"A stop has failed without fencing, or `on-fail=block` or `multiple-active=block` applies."},
	{Down, Critical, "down", OfResources, BarsDrill | FailsDrill, AllowsMove, RiskRetried,
		"A resource runs nowhere, fails after every recovery, or is a web site that " +
			"[serves nobody](../website.md#what-health-reports). " +
			"In the first minute of a planned move, this is a warning."},
	{Unclaimed, Critical, "not claimed", OfResources, BarsDrill | FailsDrill, AllowsMove, NoRisk,
		"The [command](../virtual-ip.md#a-providers-floating-ip) that tells a provider where a virtual IP is has failed."},
	{NoPrimary, Critical, "no primary", OfResources, BarsDrill, AllowsMove, NoRisk,
		"A promotable clone has no promoted instance, for example because another one " +
			"[may still be promoted](../configuring.md#promotable-clones). " +
			"In the first minute of a planned move, this is a warning. " +
			"Or an address [follows a primary](../virtual-ip.md#follow-a-primary), and its check passes on no node."},
	{Primaries, Warning, "several primaries", OfResources, BarsDrill, AllowsMove, NoRisk,
		"An address [follows a primary](../virtual-ip.md#follow-a-primary), but its check passes on several nodes."},
	{Unanswered, Critical, "no answer", OfResources, BarsDrill, AllowsMove, NoRisk,
		"A virtual IP [has stopped answering](../monitoring.md#asking-as-a-client), fails a request that has worked before, refuses clients on its own node, or answers UDP from the wrong address."},
	{Unreachable, Warning, "unreachable", OfResources, BarsDrill, DiscouragesMove, NoRisk,
		"Nobody has [reached a port](../monitoring.md#asking-as-a-client) of a virtual IP, or it does not answer as before."},
	{Duplicate, Warning, "address in use", OfResources, BarsDrill, AllowsMove, NoRisk,
		"Another machine also answers for a virtual IP."},
	{Certificate, Critical, "certificate", OfResources, AllowsDrill, AllowsMove, NoRisk,
		"The certificate at a virtual IP has expired, is not valid yet, or is no longer for the site's name. If it only expires soon, this is a warning and allows a drill."},
	{Undelivered, Warning, "", OfNodes, AllowsDrill, AllowsMove, NoRisk,
		"An alert cannot be delivered."},
	{Failed, Warning, "has failed", OfResources, BarsDrill, AllowsMove, RiskRetried,
		"A resource is banned from a node by a failure, or keeps failing there. " +
			"A cleanup or `failure-timeout` ends this."},
	{Busy, Critical, "busy", OfResources, BarsDrill | DelaysReturn, AllowsMove, NoRisk,
		"A server does not answer its check, but [is not hung](../monitoring.md#busy-and-hung-servers). " +
			"This is a warning until it has served nobody for 30 s."},
	{Degraded, Warning, "degraded", OfResources, BarsDrill | FailsDrill | DelaysReturn, AllowsMove, RiskDegraded,
		"An agent reports a fault in a running service, such as a lagging replica, " +
			"or a promotable clone lacks an instance."},
	{Stray, Warning, "", OfResources, BarsDrill, DiscouragesMove, NoRisk,
		"A unit runs on a node where the cluster has not started it."},
	{SeparateData, Warning, "data not shared", OfResources, BarsDrill, AllowsMove, NoRisk,
		"A virtual IP moves between [databases that each have their own data](../virtual-ip.md#vip)."},
	{NoFailover, Warning, "no failover", OfResources, BarsDrill, AllowsMove, NoRisk,
		"A service [would not fail over](../monitoring.md#would-it-fail-over), " +
			"or a node with `needs-fencing=false` runs something that needs fencing."},
	{Versions, Warning, "versions differ", OfResources, BarsDrill, DiscouragesMove, RiskStandby,
		"The nodes have different releases of a server."},
	{NotReady, Warning, "standby not ready", OfResources, BarsDrill, DiscouragesMove, RiskStandbyOrDevice,
		"A [standby check](../monitoring.md#would-it-fail-over) fails."},
	{StandbyPorts, Warning, "standby not ready", OfResources, AllowsDrill, AllowsMove, RiskStandby,
		"A standby's firewall or server [may turn clients away](../monitoring.md#asking-as-a-client) after a failover."},
	{Unchecked, Warning, "not checked", OfResources, BarsDrill, AllowsMove, RiskUnchecked,
		"A [standby check](../monitoring.md#what-is-checked) hangs, or has had no result for ten minutes."},
	{LeftBehind, Warning, "data left behind", OfResources, BarsDrill, DiscouragesMove, RiskLeftBehind,
		"A service has [data that would not move](../service.md#data-that-would-stay-behind) with it."},
	{Jobs, Warning, "job left behind", OfResources, BarsDrill, AllowsMove, NoRisk,
		"A cron job or a timer uses a service's data, and does not [follow the service](../existing-server.md#jobs)."},
	{Held, Warning, "cannot unmount", OfResources, BarsDrill, AllowsMove, RiskHeld,
		"A container or another mount would keep a file system from being unmounted, " +
			"so a [move](../maintenance.md#moving-a-service) would fail."},
	{Files, Warning, "", OfResources, BarsDrill, DiscouragesMove, RiskFiles,
		"A resource's files differ between the nodes."},
	{Drill, Warning, "drill failed", OfResources, AllowsDrill, AllowsMove, RiskDrill,
		"The last drill of a service failed."},
	{Unwatched, Warning, "", OfResources, AllowsDrill, AllowsMove, NoRisk,
		"No monitor would notice that a unit's server has died."},
	{NotEnabled, Warning, "", OfResources, BarsFencingDrill, AllowsMove, NoRisk,
		"A node would not start `systoled` at boot."},
	{Advisory, Critical, "needs attention", OfResources, AllowsDrill, AllowsMove, NoRisk,
		"An agent reports something that does not affect a failover, such as a file system that is 90% full. This is a warning, unless the file system is full."},
	{Backup, Warning, "", OfResources, AllowsDrill, AllowsMove, NoRisk,
		"The site's [scheduled backup](../website.md#back-up-every-day) has failed or is overdue."},
	{Outdated, Warning, "", OfResources, AllowsDrill, AllowsMove, NoRisk,
		"A template's web site needs an [update](../website.md#update-a-site-from-an-earlier-release)."},
	{Votes, Warning, "", OfNodes, AllowsDrill, AllowsMove, NoRisk,
		"Machines without data still [have votes](../website.md#votes), " +
			"in a farm or in spite of `voting-nodes=data`."},
	{Moved, Warning, "moved", OfResources, BarsDrill, AllowsMove, NoRisk,
		"A `move` or `ban` without a time limit is in effect."},
	{Maintenance, Warning, "", OfResources, BarsDrill, AllowsMove, NoRisk,
		"`maintenance-mode` or `stop-all-resources` is set."},
}
