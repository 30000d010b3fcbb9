package drbd

import "systole/resources"

// Metadata describes the agent. The names are those of ocf:linbit:drbd, so that its configurations run unchanged.
var Metadata = resources.Metadata{
	Name: "drbd", Version: "1.0", API: "1.1",
	Short: "Manages a replicated DRBD device as a promotable clone",
	Long: "Brings up a DRBD resource on both nodes and makes one of them primary. Use it as a promotable clone. It never forces a promotion, so a node whose data may be outdated stays secondary. " +
		"This requires fencing in the cluster and, in the DRBD configuration, fencing resource-and-stonith with the handlers drbd-fence-peer and drbd-unfence-peer (as after-resync-target in DRBD 8.4, as unfence-peer in DRBD 9). " +
		"All volumes of the resource change role together, and the volume in the worst state determines the promotion score. " +
		"A node gets no score if it lacks DRBD quorum or its I/O is suspended for a reason other than fencing or drbdadm suspend-io; if that node is promoted, its monitor fails. " +
		"It needs no notifications. Disable the system's own unit (systemctl disable drbd).",
	Parameters: []resources.Parameter{
		{Name: "drbd_resource", Type: resources.ParamString, Required: true, Unique: true, Short: "Name of the resource",
			Long: "The name of the resource in the DRBD configuration."},
		{Name: "drbdconf", Type: resources.ParamString, Default: "/etc/drbd.conf", Short: "DRBD's configuration",
			Long: "The configuration file for the DRBD utilities."},
		{Name: "adjust_master_score", Type: resources.ParamString, Default: "0 10 1000 10000", Short: "Promotion scores",
			Long: "Four non-decreasing scores, used when: the data is consistent but may be outdated; only the peer is up to date; this node is up to date and cannot see the peer; this node is up to date and either sees the peer or is promoted. A score of 0 prevents promotion."},
		{Name: "wfc_timeout", Type: resources.ParamString, Default: "5", Short: "How long a start waits for the peer, in seconds",
			Long: "After this time the start succeeds without the peer. If empty, the start does not wait."},
		{Name: "stop_outdates_secondary", Type: resources.ParamBoolean, Default: "false", Short: "Mark the data as outdated when stopping",
			Long: "If the peer is promoted when this node stops, the local data is marked as outdated."},
		{Name: "remove_master_score_if_peer_primary", Type: resources.ParamString, Default: "false", Short: "No promotion score while the peer is promoted",
			Long: "If true, this node has no promotion score while DRBD sees the peer as promoted. The value unexpected is treated as false."},
		{Name: "fail_promote_early_if_peer_primary", Type: resources.ParamBoolean, Default: "false", Short: "Do not retry a promotion",
			Long: "While DRBD sees the peer as promoted, a promotion is retried until it times out. If true, it fails after the first attempt."},
		{Name: "require_drbd_module_version_ge", Type: resources.ParamString, Default: "8.0.0", Short: "Minimum version of the DRBD kernel module",
			Long: "The resource does not start with an older version. If empty, there is no minimum."},
		{Name: "require_drbd_module_version_lt", Type: resources.ParamString, Default: "10.0.0", Short: "First version of DRBD that is too new",
			Long: "The resource does not start with this version or a newer one. If empty, there is no limit."},
		{Name: "connect_only_after_promote", Type: resources.ParamBoolean, Default: "false", Short: "Not supported",
			Long: "Stacked resources that connect after a promotion need ocf:linbit:drbd; true is refused."},
		{Name: "ignore_missing_notifications", Type: resources.ParamBoolean, Default: "false", Deprecated: true, Short: "Not used",
			Long: "Accepted for compatibility with existing configurations: this agent needs no notifications."},
		{Name: "unfence_if_all_uptodate", Type: resources.ParamBoolean, Default: "false", Deprecated: true, Short: "Not used",
			Long: "Accepted for compatibility with existing configurations: the agent and the DRBD handler always do this."},
		{Name: "unfence_extra_args", Type: resources.ParamString, Deprecated: true, Short: "Not used",
			Long: "Accepted for compatibility with existing configurations."},
	},
	Actions: []resources.ActionSpec{
		{Name: "start", Timeout: "240s"},
		{Name: "reload", Timeout: "30s"},
		{Name: "promote", Timeout: "90s"},
		{Name: "demote", Timeout: "90s"},
		{Name: "notify", Timeout: "90s"},
		{Name: "stop", Timeout: "100s"},
		{Name: "monitor", Timeout: "20s", Interval: "20s", Role: "Unpromoted"},
		{Name: "monitor", Timeout: "20s", Interval: "10s", Role: "Promoted"},
		{Name: "meta-data", Timeout: "5s"},
		{Name: "validate-all", Timeout: "20s"},
	},
}
