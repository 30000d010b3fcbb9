package actions

// The words in which transition summaries give these reasons. Other programs read them, so they stay as they are.
const (
	deviceChanged     = "Device definition changed"
	parametersChanged = "Device parameters changed"
	unknownBehindLost = "resources are in unknown state and connection is unrecoverable"
	definitionChanged = "resource definition change"
	nodeUnclean       = "node is unclean"
	guestUnclean      = "guest is unclean"
	connectionLost    = "the connection is unrecoverable"
	activeBehindLost  = "resources are active but connection is unrecoverable"
	noNode            = "node availability"
	severalTimes      = "being multiply active"
	quorumFreeze      = "quorum freeze"
	noQuorum          = "no quorum"
	togetherWith      = "colocation with "
	requiredBy        = "required by "
)
