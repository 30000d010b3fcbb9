package status

// The words in which transition summaries give these reasons. Other programs read them, so they stay as they are.
const (
	peerUnseen       = "peer has not been seen by the cluster"
	peerRefused      = "peer failed Pacemaker membership criteria"
	peerSilent       = "peer process is no longer available"
	peerUnknown      = "peer was in an unknown state"
	peerLost         = "peer is no longer part of the cluster"
	fencingAsked     = "fencing was requested"
	quorumLost       = "cluster does not have quorum"
	peerLate         = "peer pending timed out on joining the process group"
	connectionLost   = "remote connection is unrecoverable"
	thoughtActive    = " is thought to be active there"
	activeBehindLost = " is active there (fencing will be revoked if remote connection can be re-established elsewhere)"
)
