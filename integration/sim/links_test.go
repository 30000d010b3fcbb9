package sim

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/node"
	"systole/crm/transport"
	"systole/integration/sim/fabric"
)

// Clusters with two links. Machine a has the addresses a:1 and a:2, and the real Mesh chooses between them.

// twoLinks is a transport.Wire that makes two networks of the simulated one. Its datagrams begin with link, channel, sender and length.
type twoLinks struct {
	*fabric.Node
	sender transport.Sender
	broken *atomic.Int32 // the link that is cut, '1' or '2'
}

const linkHead = 16

func (w twoLinks) SendTo(addr string, ch transport.Channel, payload []byte) error {
	link := addr[len(addr)-1]
	if w.broken.Load() == int32(link) {
		return nil
	}
	b := binary.BigEndian.AppendUint32([]byte{link, byte(ch)}, w.sender.Mark)
	b = binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint64(b, w.sender.Run), uint16(len(payload)))
	b = append(b, payload...)
	return w.Node.SendTo(addr[:len(addr)-1]+"1", transport.ChannelBeat, b[:min(len(b), transport.MaxDatagram)]) // only padding is cut
}

func (w twoLinks) Receive(take func([]transport.Datagram)) {
	go w.Serve(transport.ChannelBeat, func(all []transport.Datagram) {
		for i, d := range all {
			b := d.Payload
			all[i] = transport.Datagram{
				Addr: d.Addr[:len(d.Addr)-1] + string(b[:1]), Channel: transport.Channel(b[1]), Payload: make([]byte, binary.BigEndian.Uint16(b[14:])),
				Sender: transport.Sender{Mark: binary.BigEndian.Uint32(b[2:]), Run: binary.BigEndian.Uint64(b[6:])},
			}
			copy(all[i].Payload, b[linkHead:])
		}
		take(all)
	})
}

func (w twoLinks) DialAddr(ctx context.Context, addr, name string, p transport.Proto) (net.Conn, error) {
	link := int32(addr[len(addr)-1])
	if w.broken.Load() == link {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	c, err := w.Node.DialAddr(ctx, addr[:len(addr)-1]+"1", name, p)
	if err != nil {
		return nil, err
	}
	return &overLink{Conn: c, cut: func() bool { return w.broken.Load() == link }}, nil
}

// overLink is a stream that stands still for ever once it is written to while its link is cut.
type overLink struct {
	net.Conn
	cut   func() bool
	stuck atomic.Bool
}

func (c *overLink) Write(b []byte) (int, error) {
	if c.cut() {
		c.stuck.Store(true)
	}
	if c.stuck.Load() {
		return io.Discard.Write(b)
	}
	return c.Conn.Write(b)
}

// linked is a cluster of three machines with two links, at rest.
func linked(t *testing.T, seed uint64) (c *cluster, meshes map[string]*transport.Mesh, broken *atomic.Int32, end func()) {
	meshes, broken = map[string]*transport.Mesh{}, new(atomic.Int32)
	known := map[string][]string{"a": {"a:1", "a:2"}, "b": {"b:1"}, "c": {"c:1"}} // the rest must be announced
	c = newCluster(Options{Seed: seed, Nodes: 3, breakN: func(nc *node.Config) {
		w := twoLinks{nc.Fabric.(*fabric.Node), transport.Sender{Mark: transport.MarkOf(nc.Name), Run: 1}, broken}
		meshes[nc.Name] = transport.OpenMesh(w, transport.MeshOptions{Name: nc.Name, Own: []string{nc.Name + ":1", nc.Name + ":2"}, Peers: known})
		nc.Fabric = meshes[nc.Name]
	}})
	c.services = []service{{"ip", address, "10.0.0.1"}}
	c.fencing = false
	for _, m := range c.machines {
		m.old = false
	}
	c.net.SetFaults(fabric.Faults{Delay: 100 * time.Microsecond, Jitter: 100 * time.Microsecond})
	c.form(t.Context())
	time.Sleep(10 * time.Second)
	return c, meshes, broken, func() {
		c.close()
		for _, m := range meshes {
			m.Close()
		}
	}
}

func TestOneLinkOfTwoCostsNoLease(t *testing.T) {
	for seed := range setting(t, "SYSTOLE_LINK_SEEDS", 2) {
		synctest.Test(t, func(t *testing.T) {
			c, meshes, broken, end := linked(t, seed)
			defer end()
			dc, where := c.dc().up(), c.world.where("ip")
			term := dc.Store().DC().Term
			wantStates := func(want string) {
				t.Helper()
				for from, m := range meshes {
					for _, to := range m.Peers() {
						var got []string
						for _, l := range m.Peer(to).Links {
							got = append(got, string(l.State))
						}
						if strings.Join(got, " ") != want {
							t.Errorf("seed %d: the links from %s to %s are %v, want %s", seed, from, to, got, want)
						}
					}
				}
			}
			hold := func(d time.Duration) {
				t.Helper()
				if c.until(d, func() bool {
					return slices.ContainsFunc(c.names, func(n string) bool { return c.machines[n].up().Remaining() <= 0 })
				}) {
					t.Fatalf("seed %d: a lease has ended: %s\n%s", seed, c.describe(), c.trace)
				}
			}
			for round := range 6 {
				broken.Store('1' + int32(round%2))
				hold(time.Second)
				var write sync.WaitGroup
				write.Go(func() { // needs raft's streams
					ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
					defer cancel()
					if err := dc.Store().MarkDC(ctx); err != nil {
						t.Errorf("seed %d: nothing is committed a second after a link was cut: %v", seed, err)
					}
				})
				hold(4 * time.Second)
				write.Wait()
				wantStates([]string{"down up", "up down"}[round%2])
				broken.Store(0)
				hold(5*time.Second + time.Duration(c.rng.Int64N(int64(time.Second))))
				wantStates("up up")
			}
			if now := c.world.where("ip"); !slices.Equal(now, where) || dc.Store().DC().Term != term || c.failed() {
				t.Error(fmt.Sprint("seed ", seed, ": the address or the DC has moved: ", c.problems, c.describe()))
			}
		})
	}
}
