package tools

// crmsh, pcs, agents and users' scripts parse these messages, so they must not change. All other messages may.
const (
	textNoObject   = "Error performing operation: No such object"
	textNoResource = "Resource '%s' not found\n" + textNoObject
	textNoNode     = "Node '%s' not found\n" + textNoObject
	textNoDevice   = "Error performing operation: No such device or address"
	textTimeout    = "Error performing operation: Timeout occurred"
	textNoCluster  = "%s: Could not connect to the CIB: Transport endpoint is not connected\n"
	textNoFencer   = "Could not connect to fencer: %w"

	textRunning    = "resource %s is running on: %s\n"
	textPromoted   = "resource %s is running on: %s Promoted\n"
	textNotRunning = "resource %s is NOT running\n"
	textSet        = "Set '%s' option: id=%s"
	textDeleted    = "Deleted '%s' option: id=%s name=%s\n"
	textNotFound   = "Attribute '%s' not found for '%s'"
	textCleaned    = "Cleaned up %s on %s\n"
	textCleared    = "Removing constraint: %s\n"
	textXML        = "Resource XML:\n%s\n"
	textForced     = "Operation %s for %s (%s) returned %d (%s)\n"

	textAttribute        = "scope=%s  name=%s value=%s\n"
	textAttributeDeleted = "Deleted %s %s: id=%s name=%s\n"

	textDC         = "Designated Controller is: %s\n"
	textController = "Controller on %s in state %s: ok\n"
	textNode       = "%s node: %s (%s)\n"
	textDaemon     = "Status of pacemakerd: 'Pacemaker is running' (last updated %s)\n"
)
