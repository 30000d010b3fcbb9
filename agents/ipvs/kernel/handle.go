package kernel

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"syscall"
	"time"

	"github.com/mdlayher/genetlink"
	"github.com/mdlayher/netlink"
	"github.com/moby/ipvs"

	"systole/agents/ipvs/table"
	"systole/agents/support/process"
)

// Handle is a connection to IPVS in one network namespace.
type Handle struct {
	moby   *ipvs.Handle    // writes services and timeouts
	raw    *netlink.Conn   // does everything else
	conn   *genetlink.Conn // raw, with the framing of generic netlink
	family uint16
}

// replyTimeout bounds one exchange with the kernel; netlink answers at once or never.
const replyTimeout = 10 * time.Second

// Open loads the module if need be and connects.
func Open() (*Handle, error) {
	h := &Handle{}
	if err := h.dial(); err != nil {
		return nil, fmt.Errorf("cannot open IPVS: %w", err)
	}
	family, err := h.conn.GetFamily(familyName)
	if errors.Is(err, fs.ErrNotExist) {
		loadModule()
		family, err = h.conn.GetFamily(familyName)
	}
	if errors.Is(err, fs.ErrNotExist) {
		err = ErrNoIPVS
	}
	if err == nil {
		h.family = family.ID
		h.moby, err = ipvs.New("") // only now, because moby/ipvs caches a missing family for good
	}
	if err != nil {
		h.conn.Close()
		return nil, fmt.Errorf("cannot open IPVS: %w", err)
	}
	return h, nil
}

func (h *Handle) dial() error {
	raw, err := netlink.Dial(genetlink.Protocol, nil)
	if err == nil {
		h.raw, h.conn = raw, genetlink.NewConn(raw)
	}
	return err
}

// reconnectOnTimeout replaces the connection after a timeout, because the late reply may still arrive on it.
func (h *Handle) reconnectOnTimeout(err error) error {
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		return err
	}
	h.conn.Close()
	return errors.Join(fmt.Errorf("the kernel did not answer within %s", replyTimeout), h.dial())
}

// loadModule runs modprobe. The caller finds out whether that has helped.
func loadModule() {
	path, err := exec.LookPath("modprobe")
	if err != nil {
		path = "/sbin/modprobe"
	}
	ctx, cancel := context.WithTimeout(context.Background(), replyTimeout)
	defer cancel()
	process.Run(ctx, process.Command{Path: path, Args: []string{"-q", "ip_vs"}})
}

// Close releases the sockets.
func (h *Handle) Close() {
	h.moby.Close()
	h.conn.Close()
}

// Apply carries out one operation. Its error may wrap ErrExists or ErrNotFound.
func (h *Handle) Apply(op table.Op) error {
	var err error
	s := mobyService(op.Service)
	switch op.Verb {
	case table.AddService:
		err = h.moby.NewService(s)
	case table.SetService:
		err = h.moby.UpdateService(s)
	case table.DeleteService:
		err = h.moby.DelService(s)
	case table.AddServer, table.SetServer, table.DeleteServer:
		err = h.do(encodeOp(op)) // moby/ipvs cannot give a server another address family than its service
	default:
		panic(fmt.Sprintf("no such verb: %d", op.Verb))
	}
	if err != nil {
		return fmt.Errorf("ipvs %s: %w", op, explain(err, op))
	}
	return nil
}

func mobyService(s table.Service) *ipvs.Service {
	m := &ipvs.Service{
		FWMark: s.Mark, AddressFamily: uint16(s.Family), SchedName: string(s.Scheduler), PEName: s.Engine,
		Flags: wireFlags(s), Timeout: uint32(s.Persistent / time.Second), Netmask: wireMask(s),
	}
	if !s.IsMark() {
		m.Protocol, m.Address, m.Port = uint16(s.Protocol), net.IP(s.Addr.Addr().AsSlice()), s.Addr.Port()
	}
	return m
}

// wireFlags returns a service's flags as the kernel expects them, including the flag for persistence.
func wireFlags(s table.Service) uint32 {
	f := s.Flags & (table.OnePacket | table.SchedMask)
	if s.Persistent > 0 {
		f |= table.FlagPersistent
	}
	return uint32(f)
}

// wireMask returns the mask in the kernel's order: IPv4 as the bytes of an address.
func wireMask(s table.Service) uint32 {
	m := cmp.Or(s.Mask, table.FullMask(s.Family))
	if s.Family == table.IPv6 {
		return m
	}
	return swap32(m)
}

// swap32 converts between host and network byte order.
func swap32(v uint32) uint32 {
	var b [4]byte
	binary.BigEndian.PutUint32(b[:], v)
	return binary.NativeEndian.Uint32(b[:])
}

// explain turns the kernel's errno into what happened (net/netfilter/ipvs/ip_vs_ctl.c).
func explain(err error, op table.Op) error {
	switch {
	case errors.Is(err, syscall.EEXIST):
		return ErrExists
	case errors.Is(err, syscall.ESRCH):
		return ErrNotFound
	case errors.Is(err, syscall.ENOENT) && (op.Verb == table.AddService || op.Verb == table.SetService):
		if engine := op.Service.Engine; engine != "" {
			return fmt.Errorf("the kernel has no scheduler %s or no persistence engine %s: load the modules ip_vs_%[1]s and ip_vs_pe_%[2]s", op.Service.Scheduler, engine)
		}
		return fmt.Errorf("the kernel has no %s scheduler: load the ip_vs_%[1]s module", op.Service.Scheduler)
	case errors.Is(err, syscall.ENOENT):
		return ErrNotFound
	case errors.Is(err, syscall.EPERM):
		return fmt.Errorf("%w: root privileges are required (CAP_NET_ADMIN)", err)
	}
	return err
}

// Clear deletes every service and server, whoever made them.
func (h *Handle) Clear() error {
	if err := h.moby.Flush(); err != nil {
		return fmt.Errorf("cannot clear the IPVS table: %w", explain(err, table.Op{}))
	}
	return nil
}

// Timeouts returns the timeouts of connections.
func (h *Handle) Timeouts() (table.Timeouts, error) {
	c, err := h.moby.GetConfig()
	if err != nil {
		return table.Timeouts{}, fmt.Errorf("cannot read IPVS timeouts: %w", err)
	}
	return table.Timeouts{TCP: c.TimeoutTCP, TCPFin: c.TimeoutTCPFin, UDP: c.TimeoutUDP}, nil
}

// SetTimeouts sets the timeouts of connections. The kernel leaves a timeout unchanged if its value is 0.
func (h *Handle) SetTimeouts(t table.Timeouts) error {
	err := h.moby.SetConfig(&ipvs.Config{TimeoutTCP: t.TCP, TimeoutTCPFin: t.TCPFin, TimeoutUDP: t.UDP})
	if err != nil {
		return fmt.Errorf("cannot set IPVS timeouts: %w", err)
	}
	return nil
}

// Services returns the whole table, sorted by key, servers in the kernel's order.
func (h *Handle) Services() ([]table.Entry, error) {
	msgs, err := h.request(cmdGetService, netlink.Dump, nil)
	if err != nil {
		return nil, fmt.Errorf("cannot read IPVS services: %w", err)
	}
	entries := make([]table.Entry, 0, len(msgs))
	for _, m := range msgs {
		e, err := decodeService(m.Data)
		if err != nil {
			return nil, fmt.Errorf("cannot read IPVS services: %w", err)
		}
		if e.Servers, err = h.servers(e.Key); err != nil {
			return nil, fmt.Errorf("cannot read the IPVS servers for %s: %w", e.Key, err)
		}
		entries = append(entries, e)
	}
	slices.SortFunc(entries, func(a, b table.Entry) int { return a.Key.Compare(b.Key) })
	return entries, nil
}

// servers returns the real servers of a service, or none if the service has gone meanwhile.
func (h *Handle) servers(k table.Key) ([]table.ServerEntry, error) {
	msgs, err := h.request(cmdGetDest, netlink.Dump, func(ae *netlink.AttributeEncoder) { encodeKey(ae, k) })
	if errors.Is(err, syscall.ESRCH) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	servers := make([]table.ServerEntry, len(msgs))
	for i, m := range msgs {
		if servers[i], err = decodeServer(m.Data, k.Family); err != nil {
			return nil, err
		}
	}
	return servers, nil
}

// Zero sets the counters of one service to 0, or of all when key is nil.
func (h *Handle) Zero(key *table.Key) error {
	err := h.do(message(cmdZero, func(ae *netlink.AttributeEncoder) {
		if key != nil {
			encodeKey(ae, *key)
		}
	}))
	if err != nil {
		return fmt.Errorf("cannot reset the IPVS counters: %w", explain(err, table.Op{}))
	}
	return nil
}

// Daemons returns the sync daemons that run, the master first.
func (h *Handle) Daemons() ([]table.Daemon, error) {
	msgs, err := h.request(cmdGetDaemon, netlink.Dump, nil)
	if err != nil {
		return nil, fmt.Errorf("cannot read IPVS sync daemons: %w", err)
	}
	daemons := make([]table.Daemon, len(msgs))
	for i, m := range msgs {
		if daemons[i], err = decodeDaemon(m.Data); err != nil {
			return nil, fmt.Errorf("cannot read IPVS sync daemons: %w", err)
		}
	}
	slices.SortFunc(daemons, func(a, b table.Daemon) int { return cmp.Compare(a.State, b.State) })
	return daemons, nil
}

// StartDaemon starts a sync daemon. It returns ErrExists if one with that state is running.
func (h *Handle) StartDaemon(d table.Daemon) error {
	err := h.do(message(cmdNewDaemon, func(ae *netlink.AttributeEncoder) { encodeDaemon(ae, d) }))
	switch {
	case errors.Is(err, syscall.ENODEV):
		err = fmt.Errorf("there is no interface %s", d.Interface)
	case errors.Is(err, syscall.EINVAL):
		err = errors.New("the kernel cannot synchronise connections while a service mixes IPv4 and IPv6 addresses")
	case err != nil:
		err = explain(err, table.Op{})
	}
	if err != nil {
		return fmt.Errorf("cannot start the IPVS sync daemon (%s) on %s: %w", d.State, d.Interface, err)
	}
	return nil
}

// StopDaemon stops the sync daemon of a state; ErrNotFound if none runs.
func (h *Handle) StopDaemon(s table.DaemonState) error {
	err := h.do(message(cmdDelDaemon, func(ae *netlink.AttributeEncoder) { encodeDaemon(ae, table.Daemon{State: s}) }))
	if err != nil {
		return fmt.Errorf("cannot stop the IPVS sync daemon (%s): %w", s, explain(err, table.Op{}))
	}
	return nil
}

// Info returns the version and the size of the connection table.
func (h *Handle) Info() (table.Info, error) {
	msgs, err := h.request(cmdGetInfo, 0, nil)
	if err == nil && len(msgs) == 0 {
		err = errors.New("the kernel did not answer")
	}
	if err != nil {
		return table.Info{}, fmt.Errorf("cannot read IPVS information: %w", err)
	}
	return decodeInfo(msgs[0].Data)
}

// interruptedTries bounds the repetitions of a dump during which the table changed.
const interruptedTries = 5

// request sends a query and returns the replies. It repeats an interrupted dump.
func (h *Handle) request(cmd uint8, flags netlink.HeaderFlags, attrs func(*netlink.AttributeEncoder)) ([]genetlink.Message, error) {
	m, err := message(cmd, attrs)
	if err != nil {
		return nil, err
	}
	for try := 1; ; try++ {
		if err := h.conn.SetDeadline(time.Now().Add(replyTimeout)); err != nil {
			return nil, err
		}
		msgs, err := h.conn.Execute(m, h.family, netlink.Request|flags)
		if !errors.Is(err, syscall.EINTR) || try == interruptedTries {
			return msgs, h.reconnectOnTimeout(err)
		}
	}
}

// do sends one command, if it could be encoded.
func (h *Handle) do(m genetlink.Message, err error) error {
	if err != nil {
		return err
	}
	return h.command(m)
}

// address decodes an address of a family. The kernel always sends 16 bytes.
func address(b []byte, f table.Family) (netip.Addr, error) {
	if f == table.IPv4 && len(b) >= 4 {
		return netip.AddrFrom4([4]byte(b[:4])), nil
	}
	if f == table.IPv6 && len(b) >= 16 {
		return netip.AddrFrom16([16]byte(b[:16])), nil
	}
	return netip.Addr{}, fmt.Errorf("the kernel sent only %d bytes for an %s address", len(b), f)
}
