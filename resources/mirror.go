package resources

// MirrorFact is something that the agent drbd tells the cluster about one node's disk of a mirror (a DRBD resource),
// in a transient node attribute.
type MirrorFact string

// The facts. Times are in RFC 3339.
const (
	// MirrorUnverified is "true" until a disk that has returned without a clean stop has been compared with its peer.
	// It is "rolled-back" until one that was restored from a snapshot is being copied from its peer.
	MirrorUnverified MirrorFact = "unverified"
	// MirrorApart is the time since which a standby's disk may lack its peer's writes.
	MirrorApart MirrorFact = "apart"
	// MirrorEqual is the time at which the disks were last found equal.
	MirrorEqual MirrorFact = "equal"
	// MirrorLossAccepted is set by an administrator to the value of MirrorApart, to have the disk promoted all the same.
	MirrorLossAccepted MirrorFact = "loss-accepted"
)

// Attribute returns the name of the fact's attribute for a DRBD resource, such as "drbd-r0-apart".
func (f MirrorFact) Attribute(mirror string) string { return "drbd-" + mirror + "-" + string(f) }
