package tools

import (
	"systole/crm/cli"
	"systole/crm/cli/tools/cibtools"
	"systole/crm/cli/tools/crmmon"
	"systole/crm/cli/tools/crmsimulate"
)

// Programs are the tools by name.
var Programs = map[string]cli.Program{
	"attrd_updater":        AttrdUpdater,
	"cibadmin":             cibtools.Cibadmin,
	"cibsecret":            Cibsecret,
	"corosync-cfgtool":     CorosyncCfgtool,
	"corosync-cmapctl":     CorosyncCmapctl,
	"corosync-quorumtool":  CorosyncQuorumtool,
	"crm_attribute":        CrmAttribute,
	"crm_diff":             cibtools.CrmDiff,
	"crm_error":            cibtools.CrmError,
	"crm_failcount":        CrmFailcount,
	"crm_master":           CrmMaster,
	"crm_mon":              crmmon.Run,
	"crm_node":             CrmNode,
	"crm_resource":         CrmResource,
	"crm_rule":             cibtools.CrmRule,
	"crm_shadow":           cibtools.CrmShadow,
	"crm_simulate":         crmsimulate.Run,
	"crm_standby":          CrmStandby,
	"crm_ticket":           CrmTicket,
	"crm_verify":           cibtools.CrmVerify,
	"crmadmin":             Crmadmin,
	"drbd-fence-peer":      DRBDFencePeer,
	"drbd-unfence-peer":    DRBDUnfencePeer,
	"iso8601":              cibtools.ISO8601,
	"pacemaker-based":      Based,
	"pacemaker-controld":   Controld,
	"pacemaker-fenced":     Fenced,
	"pacemaker-schedulerd": Schedulerd,
	"pacemakerd":           Pacemakerd,
	"stonith_admin":        StonithAdmin,
}
