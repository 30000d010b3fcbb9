package main

import (
	"maps"

	"systole/crm/cli"
	"systole/crm/cli/commands"
	"systole/crm/cli/tools"
	"systole/crm/cli/tools/ipvsadm"
)

// exitUsage is CRM_EX_USAGE.
const exitUsage = 64

// programs is every name the binary answers to. Most of them are linked to the
// smaller systole-tools, which has the same ones.
var programs = func() map[string]cli.Program {
	all := maps.Clone(tools.Programs)
	all["crm"] = commands.Run
	all["crm_report"] = commands.CrmReport
	all["ipvsadm"] = ipvsadm.Run
	return all
}()
