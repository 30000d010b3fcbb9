package main

import (
	"maps"

	"systole/crm/cli"
	"systole/crm/cli/cmdtree"
	"systole/crm/cli/tools"
	"systole/crm/cli/tools/ipvsadm"
)

// exitUsage is CRM_EX_USAGE.
const exitUsage = 64

// programs maps each name of this binary to its program. Most of the installed links point to the smaller systole-tools.
var programs = func() map[string]cli.Program {
	all := maps.Clone(tools.Programs)
	all["crm"] = cmdtree.Run
	all["crm_report"] = cmdtree.CrmReport
	all["ipvsadm"] = ipvsadm.Run
	return all
}()
