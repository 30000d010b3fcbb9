package nfs

import (
	"context"
	"net"

	"systole/agents/support/process"
)

// rpcbindSocket is where rpcbind listens.
const rpcbindSocket = "/run/rpcbind.sock"

// beginV3 starts what NFS 3 needs before the server.
func (a *Server) beginV3(ctx context.Context, s server) error {
	if conn, err := net.Dial("unix", rpcbindSocket); err == nil {
		conn.Close()
	} else if err := spawn(ctx, "rpcbind", hasOpen("socket:"), "-f", "-w"); err != nil {
		return err
	}
	args := []string{"-F", "-L"}
	if len(s.ips) > 0 {
		args = append(args, "-n", s.ips[0])
	}
	return spawn(ctx, "rpc.statd", hasOpen("socket:"), args...)
}

// notifyV3 runs sm-notify for each address, so that NFS 3 clients reclaim their locks.
func (a *Server) notifyV3(ctx context.Context, s server) error {
	ips := s.ips
	if len(ips) == 0 {
		ips = []string{""}
	}
	for _, ip := range ips {
		args := []string{"-f", "-d"} // -f: notify even if that was already done since the boot; -d: stay in the foreground
		if ip != "" {
			args = append(args, "-v", ip)
		}
		if s.retry != "" {
			args = append(args, "-m", s.retry)
		}
		if s.wait {
			if err := run(ctx, "sm-notify", args...); err != nil {
				return err
			}
		} else if _, err := process.Spawn(ctx, process.Command{Path: tool("sm-notify"), Args: args, Env: environment, Service: true}); err != nil {
			return err
		}
	}
	return nil
}
