package nfs

import (
	"context"
	"fmt"
	"os"
	"runtime"
	"syscall"

	"golang.org/x/sys/unix"

	"systole/agents/support/process"
)

// ChildName is the value of SYSTOLE_CHILD with which agents.RunChild runs [Child].
const ChildName = "nfsd"

const envScope = "SYSTOLE_NFSD_SCOPE"

// nfsd runs rpc.nfsd. The kernel takes the NFS 4 server scope from the caller's host name, so with a scope it runs in a
// child process that sets that name in a UTS namespace of its own.
func (a *Server) nfsd(ctx context.Context, scope string, args ...string) error {
	c := process.Command{Path: tool("rpc.nfsd"), Args: args, Env: environment}
	if scope != "" {
		c.Path = a.self
		c.Env = append([]string{"SYSTOLE_CHILD=" + ChildName, envScope + "=" + scope}, environment...)
	}
	exit, err := process.Run(ctx, c)
	return exitError("rpc.nfsd", args, exit, err)
}

// Child sets the scope as its host name, and executes rpc.nfsd. It returns only if that fails.
func Child() int {
	runtime.LockOSThread() // unshare affects only this thread, so it must also be the one that calls exec
	err := unix.Unshare(unix.CLONE_NEWUTS)
	if err == nil {
		err = unix.Sethostname([]byte(os.Getenv(envScope)))
	}
	if err == nil {
		path := tool("rpc.nfsd")
		err = syscall.Exec(path, append([]string{path}, os.Args[1:]...), environment)
	}
	fmt.Fprintf(os.Stderr, "cannot start rpc.nfsd with the server scope %s: %v\n", os.Getenv(envScope), err)
	return 1
}
