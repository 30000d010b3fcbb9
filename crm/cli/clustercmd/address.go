package clustercmd

import (
	"context"
	"errors"
	"net"

	"github.com/spf13/pflag"
	"golang.org/x/sys/unix"

	"systole/conf"
	"systole/crm/api/exit"
	"systole/crm/cli/shell"
	"systole/crm/consensus/transport"
	"systole/crm/service/cluster"
)

// This file determines the addresses at which other nodes reach a new node.

func bindFlag(fs *pflag.FlagSet) {
	fs.StringArray("bind", nil, "address at which other nodes reach this node, `IP[:PORT]`; repeat for up to 4 links")
}

// ownAddresses returns the address of the first link, and those of any further --bind options.
func ownAddresses(ctx context.Context, c *shell.Call, cfg conf.Config) (first string, more []string, err error) {
	binds, _ := c.Flags.GetStringArray("bind")
	if len(binds) == 0 {
		first, err = ownAddress(ctx, c, cfg, "")
		return first, nil, err
	}
	for i := range binds {
		if binds[i], err = ownAddress(ctx, c, cfg, binds[i]); err != nil {
			return "", nil, err
		}
	}
	return binds[0], binds[1:], nil
}

// ownAddress returns this node's IP:PORT: from bind, or else from systole.conf, or else as detected by [cluster.OwnAddr].
func ownAddress(ctx context.Context, c *shell.Call, cfg conf.Config, bind string) (string, error) {
	if bind == "" {
		switch {
		case cfg.Advertise.IsValid():
			return cfg.Advertise.String(), nil
		case cfg.Bind.IsValid() && !cfg.Bind.Addr().IsUnspecified():
			return cfg.Bind.String(), nil
		}
		return cluster.OwnAddr(ctx)
	}
	bind, err := transport.ParseAddr(bind, cluster.DefaultPort)
	if err != nil {
		return "", exit.Errorf(exit.Usage, "--bind %w", err)
	}
	ip, _, _ := net.SplitHostPort(bind)
	if isNonLocal(ip) {
		c.Warn("this machine does not have the address %s, so other nodes will not be able to reach it there (unless you use NAT); set the correct address in systole.conf (advertise = IP) before systoled starts", ip)
	}
	return bind, nil
}

// isNonLocal reports whether no interface has the address, by trying to bind a socket to it. Nothing is sent.
func isNonLocal(ip string) bool {
	s, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.ParseIP(ip)})
	if err == nil {
		s.Close()
	}
	return errors.Is(err, unix.EADDRNOTAVAIL)
}
