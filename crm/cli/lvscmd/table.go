package lvscmd

import (
	"bytes"
	"context"
	"io"

	"github.com/spf13/pflag"

	"systole/crm/api/exit"
	"systole/crm/cli/shell"
	"systole/crm/cli/tools/ipvsadm"
)

// This file has the commands for this node's IPVS table. They translate their options for the built-in ipvsadm.

func numericFlag(fs *pflag.FlagSet) {
	fs.BoolP("numeric", "n", false, "print numeric addresses and ports instead of names")
}

// lvsViews are the options of crm lvs list, which have the same names as ipvsadm's.
var lvsViews = []struct{ name, short, help string }{
	{"stats", "", "show traffic counters"}, {"rate", "", "show traffic rates per second"}, {"connection", "c", "list the connections"}, {"timeout", "", "show the connection timeouts"},
	{"daemon", "", "show the connection sync daemons"}, {"thresholds", "", "show the connection thresholds of the real servers"},
	{"persistent-conn", "", "show persistent connection counts"}, {"exact", "", "print exact values instead of rounded ones"},
}

func lvsListFlags(fs *pflag.FlagSet) {
	numericFlag(fs)
	for _, v := range lvsViews {
		fs.BoolP(v.name, v.short, false, v.help)
	}
}

func lvsTable(ctx context.Context, c *shell.Call) (ipvsadm.State, error) {
	conns, _ := c.Flags.GetBool("connection")
	return ipvsadm.OnThisNode(ctx).State(conns)
}

func lvsList(ctx context.Context, c *shell.Call) error {
	args := []string{"--list"}
	c.Flags.Visit(func(f *pflag.Flag) {
		if f.Name != "output" {
			args = append(args, "--"+f.Name)
		}
	})
	return runIPVSAdm(ctx, c, c.IO.In, args...)
}

// runIPVSAdm runs the built-in ipvsadm, and maps its exit status to one of crm's.
func runIPVSAdm(ctx context.Context, c *shell.Call, in io.Reader, args ...string) error {
	stdio := *c.IO
	stdio.Name, stdio.In = "crm lvs", in
	if code := ipvsadm.OnThisNode(ctx).Run(&stdio, args); code != 0 {
		return exit.With(ipvsadm.CRMExit(code), shell.ErrReported)
	}
	return nil
}

func lvsSave(ctx context.Context, c *shell.Call) error {
	args := []string{"--save"}
	if n, _ := c.Flags.GetBool("numeric"); n {
		args = append(args, "-n")
	}
	return runIPVSAdm(ctx, c, c.IO.In, args...)
}

func lvsRestore(ctx context.Context, c *shell.Call) error {
	if len(c.Args) == 0 {
		c.Args = []string{"-"}
	}
	text, err := c.ReadInput(c.Args[0])
	if err != nil {
		return err
	}
	return runIPVSAdm(ctx, c, bytes.NewReader(text), "--restore")
}

func lvsZero(ctx context.Context, c *shell.Call) error {
	args := []string{"--zero"}
	if len(c.Args) > 0 {
		option, ok := map[string]string{"tcp": "-t", "udp": "-u", "sctp": "--sctp-service", "fwmark": "-f"}[c.Args[0]]
		if !ok || len(c.Args) != 2 {
			return exit.Errorf(exit.Usage, "expected tcp, udp or sctp ADDRESS:PORT, or fwmark NUMBER")
		}
		args = append(args, option, c.Args[1])
	}
	return runIPVSAdm(ctx, c, c.IO.In, args...)
}
