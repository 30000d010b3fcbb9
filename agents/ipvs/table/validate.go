package table

import (
	"errors"
	"fmt"
	"time"
)

// Bounds of the kernel and of ipvsadm.
const (
	MaxWeight     = 65535
	MaxPersistent = 31 * 24 * time.Hour // ip_vs.h has no bound; a timer must not overflow in jiffies
)

// Validate returns all errors of a service and its servers. Each names the service or server, and a remedy.
func (v Virtual) Validate() error {
	errs := []error{v.Service.Validate()}
	seen := map[string]bool{}
	for _, s := range v.Servers {
		if id := s.Addr.String(); seen[id] {
			errs = append(errs, fmt.Errorf("virtual %s: server %s is given twice: remove one", v.Key, s.Addr))
		} else {
			seen[id] = true
		}
		errs = append(errs, v.Service.ValidateServer(s))
	}
	return errors.Join(errs...)
}

// Validate returns all errors of a service.
func (s Service) Validate() error {
	var errs []error
	problem := func(format string, args ...any) {
		errs = append(errs, fmt.Errorf("virtual %s: "+format, append([]any{s.Key}, args...)...))
	}
	switch {
	case s.IsMark() && (s.Addr.IsValid() || s.Protocol != 0):
		problem("both a firewall mark and an address are set; use only one of them")
	case !s.IsMark() && !s.Addr.IsValid():
		problem("neither a firewall mark nor an address is set; specify one, such as tcp 192.0.2.10:80")
	case !s.IsMark() && s.Addr.Port() == 0 && s.Persistent == 0:
		problem("port 0 (all ports) requires a persistent service; add persistent=300")
	}
	if _, err := ParseScheduler(string(s.Scheduler)); err != nil {
		problem("%w", err)
	}
	if s.Persistent < 0 || s.Persistent > MaxPersistent || s.Persistent%time.Second != 0 {
		problem("persistent %s: expected whole seconds, at most %d", s.Persistent, MaxPersistent/time.Second)
	}
	if s.Persistent == 0 && s.Engine != "" {
		problem("the persistence engine %s requires a persistent service: add persistent=300", s.Engine)
	}
	if s.Persistent == 0 && s.Mask != 0 && s.Mask != FullMask(s.Family) {
		problem("a mask requires a persistent service: add persistent=300")
	}
	if s.Family == IPv6 && s.Mask > 128 {
		problem("mask %d: for IPv6, use a prefix length from 1 to 128", s.Mask)
	}
	if s.Flags&OnePacket != 0 && s.Protocol != UDP && !s.IsMark() {
		problem("one-packet scheduling is for UDP only; remove the ops option")
	}
	if extra := s.Flags &^ (OnePacket | SchedMask); extra != 0 {
		problem("flags %#x are reserved for the kernel; remove them", uint32(extra))
	}
	return errors.Join(errs...)
}

// ValidateServer returns all errors of one server of the service.
func (s Service) ValidateServer(r Server) error {
	var errs []error
	problem := func(format string, args ...any) {
		errs = append(errs, fmt.Errorf("virtual %s: server %s: "+format, append([]any{s.Key, r.Addr}, args...)...))
	}
	r.Forward = r.Forward.InKernel()
	if !r.Addr.IsValid() || r.Addr.Addr().Zone() != "" {
		problem("invalid address; expected IP or IP:PORT, such as 10.0.0.11:80 or [fd00::11]:80")
		return errors.Join(errs...)
	}
	if f := FamilyOf(r.Addr.Addr()); f != s.Family && r.Forward != Tunneling {
		problem("the server is %s but the service is %s; use forward=tun, or an address of the same family", f, s.Family)
	}
	switch port := s.Addr.Port(); {
	case s.IsMark() || port == 0:
		if r.Addr.Port() != 0 && r.Forward != Masquerade {
			problem("forward=%s cannot redirect traffic to a different port; omit the server's port", r.Forward)
		}
	case r.Addr.Port() == 0:
		problem("missing port; add :%d", port)
	case r.Addr.Port() != port && r.Forward != Masquerade:
		problem("forward=%s cannot redirect traffic to a different port; give the server the service's port (%d), or use forward=masq", r.Forward, port)
	}
	if r.Weight < 0 || r.Weight > MaxWeight {
		problem("weight %d: expected 0 to %d", r.Weight, MaxWeight)
	}
	if r.Lower > 0 && r.Upper == 0 {
		problem("a lower threshold has no effect without an upper threshold: add the upper= option")
	} else if r.Lower > r.Upper {
		problem("the lower threshold (%d) must not exceed the upper threshold (%d)", r.Lower, r.Upper)
	}
	if r.Forward != DirectRouting && r.Forward != Tunneling && r.Forward != Masquerade {
		problem("the forwarding method %s is reserved for the kernel; use dr, tun or masq", r.Forward)
	}
	if err := r.validateTunnel(); err != nil {
		problem("%w", err)
	}
	return errors.Join(errs...)
}

func (r Server) validateTunnel() error {
	t := r.Tunnel
	switch {
	case r.Forward != Tunneling && t != (Tunnel{}):
		return errors.New("the tunnel options require forward=tun")
	case t.Type == GUE && t.Port == 0:
		return errors.New("a gue tunnel needs a port: add tunnel-port=6080")
	case t.Type != GUE && t.Port != 0:
		return fmt.Errorf("a tunnel port applies only to gue tunnels, not to %s: remove the tunnel-port option", t.Type)
	case t.Type == IPIP && t.Flags != NoChecksum:
		return errors.New("an ipip tunnel has no checksums: remove the tunnel-checksum option")
	case t.Type == GRE && t.Flags == RemoteChecksum:
		return errors.New("a gre tunnel does not support remcsum: use csum or nocsum")
	}
	return nil
}
