// Command systole-demo runs Systole on machines that are made of namespaces:
//
//	systole-demo run [--keep]        the demo: three nodes, then a pair
//	systole-demo exec NODE CMD…      run a command on a node of a kept demo
//	systole-demo cut NODE            cut the power of one; boot NODE switches it on again
//	systole-demo down                end it
//	systole-demo chaos               random faults; never may two nodes have the address
//	systole-demo failover            outages by cause, measured
//	systole-demo load                tools, many resources, idle daemons, cold start
//	systole-demo growth              more and more nodes and resources: nothing else notices
//	systole-demo quiet               false alarms while nothing happens
//
// It expects systoled and crm in its own directory. It needs no root if the kernel allows unprivileged user namespaces,
// and leaves nothing behind.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"systole/crm/consensus/lease"
	"systole/integration/namespaces/bench"
	"systole/integration/namespaces/chaos"
	"systole/integration/namespaces/failover"
	"systole/integration/namespaces/netlab"
	"systole/integration/namespaces/nscluster"
)

func main() {
	if err := command().Execute(); err != nil {
		if !errors.Is(err, errSilent) {
			fmt.Fprintln(os.Stderr, "systole-demo:", err)
		}
		os.Exit(1)
	}
}

const builtinFlag = "builtin"

// errSilent ends the program with code 1 and without another message.
var errSilent = errors.New("")

func command() *cobra.Command {
	root := &cobra.Command{Use: "systole-demo", SilenceUsage: true, SilenceErrors: true}
	if os.Getenv(nscluster.DirEnv) != "" || netlab.Inside() {
		netlab.Enter(false) // in a node's first process this call never returns
	}

	root.PersistentFlags().Bool(builtinFlag, false, "use the built-in web server even where nginx is installed")

	run := &cobra.Command{Use: "run", Short: "the demo", Args: cobra.NoArgs}
	keep := run.Flags().Bool("keep", false, "leave the cluster up")
	broken := run.Flags().String("break", "", "break it on purpose: announce (no announcements) or owners (two owners); the demo must then fail")
	picture := run.Flags().String("picture", "", "draw the pair's power cut into this SVG file")
	run.RunE = staged(keep, func(ctx context.Context, o nscluster.Options) error {
		return (&story{keep: *keep, broken: *broken, picture: *picture}).run(ctx, o)
	})

	chaosCmd := &cobra.Command{Use: "chaos", Short: "seeded faults against real daemons", Args: cobra.NoArgs}
	var chaosOpts chaos.Options
	chaosCmd.Flags().Int64Var(&chaosOpts.Seed, "seed", 0, "seed of the faults; 0 draws one")
	chaosCmd.Flags().DurationVar(&chaosOpts.Time, "time", time.Minute, "how long to inject faults")
	chaosCmd.Flags().BoolVar(&chaosOpts.Pair, "pair", false, "two nodes instead of three")
	chaosWithin := chaosCmd.Flags().Duration("detect-within", 0, "the cluster's detect-within; 0 is the default")
	chaosCmd.RunE = staged(nil, func(ctx context.Context, o nscluster.Options) error {
		o.DetectWithin = *chaosWithin
		return chaos.Run(ctx, os.Stdout, o, chaosOpts)
	})

	failoverCmd := &cobra.Command{Use: "failover", Short: "client outages by cause", Args: cobra.NoArgs}
	var failoverOpts failover.Options
	failoverCmd.Flags().IntVar(&failoverOpts.Trials, "trials", 20, "trials of each cause")
	failoverCmd.Flags().DurationVar(&failoverOpts.DetectWithin, "detect-within", lease.DefaultDetectWithin, "the cluster's detect-within")
	failoverCmd.Flags().BoolVar(&failoverOpts.Peers, "peers", false, "the address alone, beside keepalived and Pacemaker")
	failoverCmd.Flags().BoolVar(&failoverOpts.Pairs, "pairs", false, "like --peers, but only the pairs")
	failoverCmd.Flags().BoolVar(&failoverOpts.Fencing, "fencing", false, "like --peers, but only an address and data in clusters with fencing")
	failoverCmd.Flags().StringSliceVar(&failoverOpts.Only, "only", nil, "only these causes")
	failoverCmd.RunE = staged(nil, func(ctx context.Context, o nscluster.Options) error {
		return failover.Run(ctx, os.Stdout, o, failoverOpts)
	})

	quietCmd := &cobra.Command{Use: "quiet", Short: "count false alarms while nothing happens", Args: cobra.NoArgs}
	var quietOpts failover.QuietOptions
	quietCmd.Flags().DurationVar(&quietOpts.Time, "time", 10*time.Minute, "how long")
	quietCmd.Flags().DurationVar(&quietOpts.DetectWithin, "detect-within", lease.DefaultDetectWithin, "the cluster's detect-within")
	quietCmd.Flags().IntVar(&quietOpts.Burn, "burn", 0, "busy processes beside it")
	quietCmd.RunE = staged(nil, func(ctx context.Context, o nscluster.Options) error {
		return failover.Quiet(ctx, os.Stdout, o, quietOpts)
	})

	loadCmd := &cobra.Command{Use: "load", Short: "tools, many resources, idle daemons and a cold start, measured", Args: cobra.NoArgs}
	var loadOpts bench.Options
	loadCmd.Flags().IntVar(&loadOpts.Resources, "resources", 100, "resources of the node that dies")
	loadCmd.Flags().IntVar(&loadOpts.Calls, "calls", 50, "calls of each tool")
	loadCmd.Flags().DurationVar(&loadOpts.Idle, "idle", 20*time.Second, "how long the idle daemons are watched")
	loadCmd.Flags().BoolVar(&loadOpts.Native, "native", false, "measure only how fast resources with native agents start")
	loadCmd.Flags().BoolVar(&loadOpts.Pair, "pair", false, "measure only the cold start and the idle daemons of a pair")
	loadCmd.RunE = staged(nil, func(ctx context.Context, o nscluster.Options) error {
		return bench.Run(ctx, os.Stdout, o, loadOpts)
	})

	growthCmd := &cobra.Command{Use: "growth", Short: "clusters of several sizes, with more and more resources", Args: cobra.NoArgs}
	growthOpts := bench.GrowthOptions{Timeout: 30 * time.Minute}
	within := growthCmd.Flags().Duration("detect-within", 2*time.Second, "the clusters' detect-within")
	growthCmd.Flags().IntSliceVar(&growthOpts.Nodes, "nodes", []int{3, 7, 15, 24}, "sizes of the clusters")
	growthCmd.Flags().IntSliceVar(&growthOpts.Resources, "resources", []int{50, 500, 2000, 5000}, "resources of each, added step by step")
	growthCmd.Flags().DurationVar(&growthOpts.Idle, "idle", 10*time.Second, "how long the daemons are watched after each step")
	growthCmd.RunE = staged(nil, func(ctx context.Context, o nscluster.Options) error {
		o.DetectWithin, o.Crowded = *within, true
		return bench.Growth(ctx, os.Stdout, o, growthOpts)
	})

	root.AddCommand(run, loadCmd, growthCmd, chaosCmd, failoverCmd, quietCmd,
		&cobra.Command{Use: "beats ADDRESS [PEER…]", Hidden: true, Args: cobra.MinimumNArgs(1),
			RunE: func(_ *cobra.Command, args []string) error { return bench.Beats(os.Stdout, args[0], args[1:]) }},
		&cobra.Command{Use: "down", Short: "end a demo left up", Args: cobra.NoArgs, RunE: func(*cobra.Command, []string) error { return down() }},
		&cobra.Command{Use: "cut NODE", Short: "cut the power of a node of a demo left up", Args: cobra.ExactArgs(1), RunE: func(_ *cobra.Command, args []string) error { return power("cut", args[0]) }},
		&cobra.Command{Use: "boot NODE", Short: "switch it on again", Args: cobra.ExactArgs(1), RunE: func(_ *cobra.Command, args []string) error { return power("boot", args[0]) }},
		&cobra.Command{Use: "exec NODE COMMAND…", Short: "run a command on a node of a demo left up", Args: cobra.MinimumNArgs(2),
			DisableFlagParsing: true, RunE: func(_ *cobra.Command, args []string) error { return execOn(args[0], args[1:]) }},
	)
	return root
}

// staged runs play inside the lab. Outside it cleans up and checks that nothing is left.
func staged(keep *bool, play func(context.Context, nscluster.Options) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, _ []string) error {
		if !netlab.Inside() {
			return outside(keep != nil && *keep)
		}
		ctx, cancel := netlab.Context()
		defer cancel()
		bin, err := binDir()
		if err != nil {
			return err
		}
		web := nscluster.Builtin()
		if builtin, _ := cmd.Flags().GetBool(builtinFlag); !builtin {
			web = nscluster.FindWeb(ctx)
		}
		return play(ctx, nscluster.Options{Dir: os.Getenv(nscluster.DirEnv), Bin: bin, Web: web})
	}
}

func binDir() (string, error) {
	self, err := os.Executable()
	if err != nil {
		return "", err
	}
	for _, name := range []string{"systoled", "crm"} {
		if _, err := os.Stat(filepath.Join(filepath.Dir(self), name)); err != nil {
			return "", fmt.Errorf("%s is not in the directory of %s: run make build", name, self)
		}
	}
	return filepath.Dir(self), nil
}
