package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"systole/crm/api"
	"systole/crm/consensus/transport"
	"systole/crm/consensus/wake"
)

// RecoverOptions are the arguments of [Recover].
type RecoverOptions struct {
	Dir string
	// Bind is where the daemon listens; empty means the node's address.
	Bind string
	// Lost must name every other voter. The administrator thereby declares them permanently lost.
	Lost []string
	// Servers lists the members in the stopped Raft store. Rebuild makes this node its only member (store.Recover).
	Servers func() ([]Member, error)
	Rebuild func() error
	User    string // who does it, for the audit record
	Now     time.Time
}

// probeTimeout is how long a supposedly lost node gets to respond.
const probeTimeout = 5 * time.Second

// datagramTimeout is how long to wait for a UDP answer after the TCP connection has failed. It covers one round of probes.
const datagramTimeout = time.Second

// Recover makes this node the only voter after the majority was permanently lost. The daemon must be stopped. Recover
// refuses unless all other voters are named in Lost and no node responds, so it never overrules a reachable majority. It
// cannot detect a voter that is running but unreachable, which is why the administrator must name them.
func Recover(ctx context.Context, o RecoverOptions) (Report, error) {
	d, err := OpenDir(o.Dir)
	if err != nil {
		return Report{}, err
	}
	others, err := o.Servers()
	if err != nil {
		return Report{}, err
	}
	self, ok := find(others, d.Identity().Node)
	if !ok {
		return Report{}, refuse(api.CodeNoSuch, "the cluster data on node %s does not list the node itself as a member: run the recovery on another node", d.Identity().Node)
	}
	if len(others) == 1 { // an interrupted recovery may have rebuilt the store already; the directory still lists the other nodes
		others = d.Members()
	}
	others = slices.DeleteFunc(slices.Clone(others), func(m Member) bool { return m.Name == self.Name })
	if err := checkLostList(others, o.Lost); err != nil {
		return Report{}, err
	}
	if err := checkNoneResponds(ctx, d, cmp.Or(o.Bind, d.Identity().Addr), others); err != nil {
		return Report{}, err
	}
	lost := strings.Join(o.Lost, ", ")
	// The audit record comes first, so that a crash half-way leaves a trace.
	if err := d.audit(Audit{o.Now.UTC(), o.User, "recover", "node " + d.Identity().Node + " alone; declared lost: " + lost}); err != nil {
		return Report{}, err
	}
	if err := o.Rebuild(); err != nil {
		return Report{}, err
	}
	var dropped []string
	for _, m := range others {
		dropped = append(dropped, m.Name)
	}
	if _, err := d.adopt(d.Trust().forSoleSurvivor(dropped, o.Now)); err != nil {
		return Report{}, err
	}
	if err := d.setMembers([]Member{self}); err != nil {
		return Report{}, err
	}
	done := []string{
		fmt.Sprintf("Node %s is now the only voter. These nodes are no longer voters: %s. The change is recorded in %s.", d.Identity().Node, lost, d.file(fileAudit)),
		"Start the daemon: systemctl start systoled. The resources of a lost node will start here when one of these conditions is met: the node has been fenced, it has had time to stop its resources, or you have confirmed that it is off (stonith_admin --confirm NODE).",
	}
	for _, n := range dropped {
		done = append(done, fmt.Sprintf("Node %s must not be started with its old data: move the contents of its cluster directory elsewhere, "+
			"then join it again with a new token. Keep those files, because they may have changes and secrets that this node lacks.", n))
	}
	return Report{Done: done}, nil
}

// checkLostList fails unless lost names exactly the voters among others.
func checkLostList(others []Member, lost []string) error {
	var names, missing []string
	for _, v := range others {
		if !v.Voter {
			continue
		}
		names = append(names, v.Name)
		if !slices.Contains(lost, v.Name) {
			missing = append(missing, v.Name)
		}
	}
	for _, n := range lost {
		if !slices.Contains(names, n) {
			return refuse(api.CodeNoSuch, "%s is not one of the other voters of this cluster (other voters: %s)", n, cmp.Or(strings.Join(names, ", "), "none"))
		}
	}
	if len(missing) > 0 {
		return refuse(api.CodeUnsafe, "recovery makes this node the only voter, so every other voter must be declared permanently lost, including %s (--lost %s). If any of those nodes is still running, stop systoled on it; that node can rejoin the cluster after the recovery",
			strings.Join(missing, ", "), strings.Join(missing, " --lost "))
	}
	if len(lost) == 0 {
		return refuse(api.CodeUnsafe, "this node is already the only voter: there is nothing to recover; start systoled")
	}
	return nil
}

// checkNoneResponds fails if any of the members answers. It tries TCP and UDP on all links, because a firewall may block only one.
func checkNoneResponds(ctx context.Context, d *Dir, bind string, members []Member) error {
	links := expandLinks(members, d.Addresses())
	mesh, err := probeLinks(d, bind, links)
	if err != nil {
		return fmt.Errorf("nothing was recovered, because the other nodes cannot be tried from %s: %w", bind, err)
	}
	defer mesh.Close()
	alive := responders(ctx, links, func(ctx context.Context, m Member) bool {
		heard := func() bool { return !mesh.Peer(m.Name).Heard.IsZero() }
		if respondsAt(ctx, d.Credentials(), m) {
			return true
		}
		ctx, cancel := context.WithTimeout(ctx, datagramTimeout)
		defer cancel()
		return wake.Until(ctx, datagramTimeout/20, heard) || heard()
	})
	if len(alive) > 0 {
		return refuse(api.CodeUnsafe, "refused: these nodes cannot be declared lost, because they are still responding: %s. If a majority of the nodes is up, no recovery is needed: start systoled here, and see \"crm cluster status\". Otherwise, stop systoled on those nodes first", strings.Join(alive, ", "))
	}
	return nil
}

// probeLinks sends the same UDP probes as a daemon would, from the daemon's port, until the returned mesh is closed.
func probeLinks(d *Dir, bind string, links []Member) (*transport.Mesh, error) {
	wire, err := transport.Open(transport.Options{Bind: bind, Credentials: d.Credentials(), Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		return nil, err
	}
	peers := map[string][]string{}
	for _, m := range links {
		peers[m.Name] = append(peers[m.Name], m.Addr)
	}
	id := d.Identity()
	return transport.OpenMesh(wire, transport.MeshOptions{Name: id.Node, Own: []string{id.Addr}, Peers: peers}), nil
}

// responders asks all members at once and names those that respond.
func responders(ctx context.Context, members []Member, responds func(context.Context, Member) bool) (alive []string) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, m := range members {
		wg.Go(func() {
			if responds(ctx, m) {
				mu.Lock()
				defer mu.Unlock()
				alive = append(alive, m.Name)
			}
		})
	}
	wg.Wait()
	slices.Sort(alive)
	return slices.Compact(alive)
}

// respondsAt reports whether a member's daemon answers at its address. Any other node of the cluster counts too, because
// the cluster is then running without this node.
func respondsAt(ctx context.Context, creds transport.Credentials, m Member) bool {
	c, err := transport.DialPeer(ctx, creds, m.Addr, m.Name, transport.ProtoRPC)
	if err == nil {
		c.Close()
	}
	return transport.Answered(err) || errors.Is(err, transport.ErrWrongNode)
}
