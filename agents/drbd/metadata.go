package drbd

import "systole/resources"

// Metadata describes the agent. The names are those of ocf:linbit:drbd, so that its configurations run unchanged.
var Metadata = resources.Metadata{
	Name: "drbd", Version: "1.0", API: "1.1",
	Short: "Runs a mirrored disk (DRBD), one side of which is promoted",
	Long: "Brings up a resource of DRBD on both machines and makes one side primary. Use it as a promotable clone. It never forces a promotion: a side whose data may be old stays as it is. " +
		"That needs fencing in the cluster, and in DRBD's configuration fencing resource-and-stonith with the handlers drbd-fence-peer and drbd-unfence-peer (as after-resync-target in DRBD 8.4, as unfence-peer in DRBD 9). " +
		"All volumes of the resource change their role together, and the worst one decides the promotion score. " +
		"A side without DRBD's quorum, or whose I/O is suspended for another reason than fencing or drbdadm suspend-io, has no score; if it is promoted, its monitor fails. " +
		"It needs no notifications. Disable the system's own unit (systemctl disable drbd).",
	Parameters: []resources.Parameter{
		{Name: "drbd_resource", Type: resources.ParamString, Required: true, Unique: true, Short: "Name of the resource",
			Long: "The resource as DRBD's configuration names it."},
		{Name: "drbdconf", Type: resources.ParamString, Default: "/etc/drbd.conf", Short: "DRBD's configuration",
			Long: "The file that DRBD's programs read."},
		{Name: "adjust_master_score", Type: resources.ParamString, Default: "0 10 1000 10000", Short: "Promotion scores",
			Long: "Four numbers that do not fall: for data that are whole but perhaps old; for newest data on the other side only; for newest data here while the other side is not seen; for newest data here while it is, or while this side is promoted. With 0 this side is not promoted."},
		{Name: "wfc_timeout", Type: resources.ParamString, Default: "5", Short: "How long a start waits for the other side, in seconds",
			Long: "After that the start has succeeded without it. Empty: it does not wait."},
		{Name: "stop_outdates_secondary", Type: resources.ParamBoolean, Default: "false", Short: "Mark the data old at a stop",
			Long: "If the other side is promoted when this one stops, this one's data is marked as old."},
		{Name: "remove_master_score_if_peer_primary", Type: resources.ParamString, Default: "false", Short: "No promotion score while the other side is promoted",
			Long: "If true, this side has no promotion score as long as DRBD sees the other one promoted. unexpected means false here."},
		{Name: "fail_promote_early_if_peer_primary", Type: resources.ParamBoolean, Default: "false", Short: "Try a promotion once",
			Long: "While DRBD sees the other side promoted, a promotion is tried again until its timeout. If true, it fails after the first try."},
		{Name: "require_drbd_module_version_ge", Type: resources.ParamString, Default: "8.0.0", Short: "Oldest version of DRBD in the kernel",
			Long: "With an older one nothing is started. Empty: any."},
		{Name: "require_drbd_module_version_lt", Type: resources.ParamString, Default: "10.0.0", Short: "First version of DRBD that is too new",
			Long: "With this one or a newer one nothing is started. Empty: any."},
		{Name: "connect_only_after_promote", Type: resources.ParamBoolean, Default: "false", Short: "Not possible here",
			Long: "Stacked resources that connect after a promotion need ocf:linbit:drbd; true is refused."},
		{Name: "ignore_missing_notifications", Type: resources.ParamBoolean, Default: "false", Deprecated: true, Short: "Not used",
			Long: "Taken for the sake of existing configurations: this agent needs no notifications."},
		{Name: "unfence_if_all_uptodate", Type: resources.ParamBoolean, Default: "false", Deprecated: true, Short: "Not used",
			Long: "Taken for the sake of existing configurations: the agent and DRBD's handler always do it."},
		{Name: "unfence_extra_args", Type: resources.ParamString, Deprecated: true, Short: "Not used",
			Long: "Taken for the sake of existing configurations."},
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
