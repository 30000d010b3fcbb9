package fabric

// Defect is what is wrong with the network of one machine, while the rest of it works. "" is nothing.
type Defect string

// The defects. What they lose is dropped without an error, as by a firewall.
const (
	NoDatagramsIn  Defect = "no UDP in"
	NoDatagramsOut Defect = "no UDP out"
	NoStreamsIn    Defect = "no new TCP in"
	NoStreamsOut   Defect = "no new TCP out"
	NoStreams      Defect = "no TCP"
	SmallPackets   Defect = "wrong MTU" // a stream stands still at the first write of more than smallPacket bytes
)

const smallPacket = 1400

// Impair sets the defect of an address. It outlasts a reboot.
func (n *Network) Impair(addr string, d Defect) {
	n.mu.Lock()
	n.defects[addr] = d
	n.mu.Unlock()
	n.wake()
}

// spared says whether the sender is free of the defect out, and the receiver of the defect in. The caller holds the lock.
func (n *Network) spared(from, to string, out, in Defect) bool {
	return from == to || n.defects[from] != out && n.defects[to] != in
}

// fits says whether a write of this size gets through.
func (c *conn) fits(size int) bool {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	return size <= smallPacket || c.net.spared(c.peer.addr, c.owner.addr, SmallPackets, SmallPackets)
}
