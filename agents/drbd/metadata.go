package drbd

import "systole/resources"

// Metadata describes the agent. The names are those of ocf:linbit:drbd, so that its configurations run unchanged.
var Metadata = resources.Metadata{
	Name: "drbd", Version: "1.0", API: "1.1",
	Short: "Manages a replicated DRBD device as a promotable clone",
	Long: "Brings up a DRBD resource on both nodes and makes one node primary. Run the agent as a promotable clone. A node whose data may be outdated stays secondary, until you run \"crm cluster mirror accept-loss\". " +
		"The cluster must have fencing. In the DRBD configuration, set \"fencing resource-and-stonith\" and use Systole's drbd-fence-peer program as the fence-peer handler. Use drbd-unfence-peer as the after-resync-target handler in DRBD 8.4, or as the unfence-peer handler in DRBD 9. " +
		"All volumes of the resource change role together, and the volume in the worst state determines the promotion score. " +
		"A node gets no promotion score if it lacks DRBD quorum or its I/O is suspended. If such a node is already promoted, its monitor operation fails. However, I/O that is suspended by fencing or by \"drbdadm suspend-io\" neither removes the score nor fails the monitor. " +
		"A recurring monitor reports the resource as degraded if the mirror is disconnected, syncing or without a disk, " +
		"if its settings can lose acknowledged writes, or if its resource file would fail the next start. " +
		"The disks are compared once a month, and at once if one returns without a clean stop; that needs DRBD's option verify-alg. " +
		"The agent does not need clone notifications. Disable DRBD's systemd unit (systemctl disable drbd).",
	Parameters: []resources.Parameter{
		{Name: "drbd_resource", Type: resources.ParamString, Required: true, Unique: true, Short: "DRBD resource",
			Long: "The name of the resource in the DRBD configuration."},
		{Name: "drbdconf", Type: resources.ParamString, Default: "/etc/drbd.conf", Short: "DRBD configuration file",
			Long: "The configuration file that the DRBD utilities read."},
		{Name: "adjust_master_score", Type: resources.ParamString, Default: "0 10 1000 10000", Short: "Promotion scores",
			Long: "Four promotion scores, each at least as high as the one before. The first score applies if the local data is consistent but may be outdated. The second applies if only the peer is up to date. The third applies if this node is up to date but cannot see the peer. The fourth applies if this node is up to date and either sees the peer or is promoted. A score of 0 prevents promotion. While a disk that has returned without a clean stop is being compared, the primary has the score INFINITY."},
		{Name: "wfc_timeout", Type: resources.ParamString, Default: "5", Short: "How long to wait for the peer when starting, in seconds",
			Long: "The start operation waits this long for the peer to connect, and then succeeds even without the peer. If the value is empty, the operation does not wait."},
		{Name: "stop_outdates_secondary", Type: resources.ParamBoolean, Default: "false", Short: "Mark the data as outdated when stopping",
			Long: "If true, stopping the resource on this node marks the local data as outdated, provided that the peer is primary at that time."},
		{Name: "remove_master_score_if_peer_primary", Type: resources.ParamString, Default: "false", Short: "No promotion score while the peer is promoted",
			Long: "If true, this node has no promotion score while DRBD reports that the peer is primary. The value \"unexpected\" is treated as false."},
		{Name: "fail_promote_early_if_peer_primary", Type: resources.ParamBoolean, Default: "false", Short: "Do not retry a promotion",
			Long: "A promotion cannot succeed while DRBD reports that the peer is primary. By default, the agent then retries until the operation times out. If this parameter is true, the promotion fails after the first attempt."},
		{Name: "require_drbd_module_version_ge", Type: resources.ParamString, Default: "8.0.0", Short: "Minimum version of the DRBD kernel module",
			Long: "The resource does not start if the module is older than this version. If empty, there is no minimum."},
		{Name: "require_drbd_module_version_lt", Type: resources.ParamString, Default: "10.0.0", Short: "Reject DRBD kernel modules of this version or newer",
			Long: "The resource does not start if the module is this version or newer. If empty, there is no limit."},
		{Name: "connect_only_after_promote", Type: resources.ParamBoolean, Default: "false", Short: "Not supported",
			Long: "This agent refuses the value \"true\". For stacked resources that connect only after a promotion, use ocf:linbit:drbd."},
		{Name: "ignore_missing_notifications", Type: resources.ParamBoolean, Default: "false", Deprecated: true, Short: "Not used",
			Long: "Accepted for compatibility with existing configurations: this agent needs no notifications."},
		{Name: "unfence_if_all_uptodate", Type: resources.ParamBoolean, Default: "false", Deprecated: true, Short: "Not used",
			Long: "Accepted for compatibility with existing configurations: the agent and drbd-unfence-peer always behave as if this parameter were true."},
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
