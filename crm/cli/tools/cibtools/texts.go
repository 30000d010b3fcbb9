package cibtools

import "systole/crm/api/exit"

// crmsh, pcs, agents and users' scripts parse these messages, so they must not change. All other messages may.
const (
	textNoCluster = "Could not connect to the CIB: Transport endpoint is not connected"
	textMore      = "\n-V may provide more details"
)

// callTexts maps each exit status of cibadmin to the text that clients parse.
var callTexts = map[exit.Code]string{
	exit.NoSuch: "No such device or address", exit.Exists: "File exists", exit.Old: "Update was older than existing configuration",
	exit.Config: "Update does not conform to the configured schema", exit.Software: "Invalid argument", exit.Disconnect: "Transport endpoint is not connected",
	exit.InsufficientPriv: "Permission denied", exit.Timeout: "Timer expired", exit.Quorum: "Quorum required", exit.Error: "Application of update diff failed",
}
