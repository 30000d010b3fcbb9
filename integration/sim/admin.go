package sim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"systole/crm/admin/change"
	"systole/crm/api"
	"systole/crm/api/exit"
	"systole/crm/config/cib"
)

// admin simulates an administrator who uses the command line tools on any node. It calls the API
// that serves the tools, and changes the CIB with the functions that the tools use.
type admin struct {
	c      *cluster
	rng    *rand.Rand
	saved  []*cib.CIB // backups, for putBack
	number int        // of the last new address, disk …; see fresh
}

func newAdmin(c *cluster) *admin {
	return &admin{c: c, rng: rand.New(rand.NewPCG(c.opts.Seed, 0xad317)), number: 10}
}

// work does one act after the other until ctx is done.
func (a *admin) work(ctx context.Context) {
	total := 0
	weights := make([]int, len(acts))
	for i, act := range acts {
		weights[i] = act.weight * a.rng.IntN(3) // the seed decides which acts are frequent
		if act.pairs && !a.c.paired() {
			weights[i] = 0
		}
		total += weights[i]
	}
	for total > 0 && wait(ctx, time.Duration(100+a.rng.IntN(3000))*time.Millisecond) && !a.c.failed() {
		if a.c.quiet.Load() {
			continue
		}
		draw, i := a.rng.IntN(total), 0
		for draw >= weights[i] {
			draw -= weights[i]
			i++
		}
		a.perform(ctx, acts[i])
	}
}

// perform does one act and records the result.
func (a *admin) perform(ctx context.Context, act act) error {
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(act.timeout, actTimeout))
	defer cancel()
	words, err := act.do(a, ctx)
	if words == "" {
		return errNothing
	}
	if err != nil {
		a.c.trace.add("", "administrator: %s, %s: refused: %v", act.name, words, err)
		return err
	}
	a.c.trace.add("", "administrator: %s, %s", act.name, words)
	a.c.world.note("administrator: " + act.name)
	return nil
}

// actTimeout is how long the administrator waits for a command before he interrupts it.
const actTimeout = 4 * time.Second

var (
	errNothing = errors.New("the act does not apply now")
	errNoNode  = errors.New("no daemon is running")
)

// at returns a running daemon of any node.
func (a *admin) at() (*daemon, error) {
	up := a.c.upNames()
	if len(up) == 0 {
		return nil, errNoNode
	}
	if d := a.c.machines[up[a.rng.IntN(len(up))]].up(); d != nil {
		return d, nil
	}
	return nil, errNoNode
}

// root makes a request come from the user root, as the local socket reports it.
func root(ctx context.Context) context.Context { return api.WithPeer(ctx, api.Peer{User: "root"}) }

// read returns the newest CIB. It asks any node.
func (a *admin) read(ctx context.Context) (*cib.CIB, error) {
	d, err := a.at()
	if err != nil {
		return nil, err
	}
	ctx, cancel := d.while(root(ctx))
	defer cancel()
	r, err := d.Backend().CIB(ctx, false)
	if err != nil {
		return nil, err
	}
	return cib.ParseCIB([]byte(r.XML))
}

// propose commits operations through any node.
func (a *admin) propose(ctx context.Context, p api.Proposal) error {
	d, err := a.at()
	if err != nil {
		return err
	}
	ctx, cancel := d.while(root(ctx))
	defer cancel()
	reply, err := d.Backend().Propose(ctx, p)
	if err == nil && reply.Code != 0 {
		err = exit.Errorf(exit.Code(reply.Code), "%s", reply.Message)
	}
	return err
}

// edit changes the configuration as the tools do: it reads the CIB, changes it and commits the
// difference. If somebody else changed the CIB meanwhile, it tries again.
func (a *admin) edit(ctx context.Context, edit func(root *cib.Element) *cib.Element) error {
	for {
		c, err := a.read(ctx)
		if err != nil {
			return err
		}
		patch := cib.Diff(c.Root(), edit(c.Root()))
		if patch.Empty() {
			return nil
		}
		patch.Source, patch.Target = nil, nil
		v := c.Version()
		err = a.propose(ctx, api.Proposal{
			Operations:    []api.CIBOperation{{Op: api.OpPatch, XML: string(patch.XML().AppendCompact(nil))}},
			ExpectVersion: fmt.Sprintf("%d.%d", v.AdminEpoch, v.Epoch), Origin: "crm",
		})
		if exit.Of(err) != exit.Old {
			return err
		}
	}
}

// some returns one of several values at random, or the zero value if there are none.
func some[T any](a *admin, of []T) (one T) {
	if len(of) == 0 {
		return one
	}
	return of[a.rng.IntN(len(of))]
}

// fresh returns the name of an address, a disk … that nothing has used yet.
func (a *admin) fresh(k kind) string {
	a.number++
	if k == address {
		return fmt.Sprintf("10.0.0.%d", a.number)
	}
	return fmt.Sprintf("%s-%d", param[k], a.number)
}

// putInOrder puts the configuration in order after the last fault: all resources
// of the beginning exist, with the addresses and disks they have now, and old failures are
// cleaned up. It tries until the cluster has accepted it.
func (a *admin) putInOrder(ctx context.Context) bool {
	for end := time.Now().Add(convergeWithin / 2); time.Now().Before(end); time.Sleep(200 * time.Millisecond) {
		err := a.edit(ctx, func(root *cib.Element) *cib.Element {
			c, err := cib.FromRoot(root)
			if err != nil {
				return root
			}
			now := configured(c)
			for i, s := range a.c.services {
				if j := slices.IndexFunc(now, func(n service) bool { return n.id == s.id && n.of != "" && n.of != typo }); j >= 0 {
					a.c.services[i].of = now[j].of
				}
			}
			return a.c.withFirstConfiguration(root)
		})
		if err == nil {
			err = a.forget(ctx)
		}
		if err == nil {
			return true
		}
		a.c.trace.add("", "administrator: not in order yet: %v", err)
	}
	a.c.fail("all faults have ended, but the administrator cannot put the configuration in order: %s", a.c.describe())
	return false
}

// forget cleans up all resources: the cluster forgets their failures.
func (a *admin) forget(ctx context.Context) error {
	return a.ask(ctx, api.ResourceRequest{Verb: api.ResourceCleanup})
}

// ask sends a request about resources to any node.
func (a *admin) ask(ctx context.Context, r api.ResourceRequest) error {
	d, err := a.at()
	if err != nil {
		return err
	}
	ctx, cancel := d.while(root(ctx))
	defer cancel()
	_, err = d.Backend().Resource(ctx, r)
	return err
}

// withFirstConfiguration returns the CIB with the configuration that the cluster is to have at the end.
func (c *cluster) withFirstConfiguration(root *cib.Element) *cib.Element {
	meant := c.firstCIB().Root()
	for _, name := range []string{"resources", "constraints"} {
		root = change.With(root, root.Path("configuration", name), meant.Path("configuration", name))
	}
	// The clients' register stays among the options.
	options := meant.Path("configuration", "crm_config")
	for set := range root.Path("configuration", "crm_config").Each("cluster_property_set") {
		if set.ID() == "reg" {
			options = options.Append(set)
		}
	}
	root = change.With(root, root.Path("configuration", "crm_config"), options)
	for _, node := range root.Path("configuration", "nodes").Children() {
		if !slices.Contains(c.auxiliaries, node.Get("uname")) {
			root = change.With(root, node, node.WithChildren())
		}
	}
	return root
}
