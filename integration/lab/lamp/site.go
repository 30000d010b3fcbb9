package lamp

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"systole/agents/mysql/notetest"
	"systole/integration/lab"
	"systole/integration/lab/editor"
	"systole/integration/lab/labcluster"
	"systole/integration/lab/scenario"
)

const example = "../../../conf/examples/ha-lamp"

// The site's address, and the internal addresses of the pictures and the database.
var (
	address         = netip.MustParseAddr("10.77.0.100")
	storeAddress    = netip.MustParseAddr("10.77.0.101")
	databaseAddress = netip.MustParseAddr("10.77.0.102")
)

// site is the cluster of six machines.
type site struct {
	scenario.Site
	readme                  string
	directors, webs, stores []*lab.Node
}

// newSite defines the machines. They are still off.
func newSite(l *lab.Lab) (*site, error) {
	s := &site{Site: scenario.Site{
		Cluster: &labcluster.Cluster{Lab: l}, Name: "HA LAMP on six machines", Address: address, Inner: []netip.Addr{storeAddress, databaseAddress},
		Account: editor.Account{User: "editor"}, Installed: true,
		Services: []scenario.Service{scenario.Primary(), scenario.Mounted("/srv/site"), scenario.NFSServer(), scenario.Address(storeAddress), scenario.Address(databaseAddress)},
	}}
	add := func(part *[]*lab.Node, memory int, modules string, names ...string) {
		for _, name := range names {
			n := l.Node(name)
			n.Memory, n.Modules = memory, strings.Fields(modules)
			*part = append(*part, n)
			s.Nodes = append(s.Nodes, n)
		}
	}
	add(&s.directors, 192, "ip_vs ip_vs_wlc", "director-a", "director-b")
	add(&s.webs, 448, "nfs nfsv4", "web-1", "web-2")
	add(&s.stores, 576, "drbd nfsd", "store-a", "store-b")
	for _, n := range s.webs {
		n.Nice = 5 // PHP
	}
	for _, n := range s.stores {
		disk, err := l.SharedDisk(n.Name+"-site", 160) // not shared: DRBD mirrors it
		if err != nil {
			return nil, err
		}
		n.Disks = []string{disk}
	}
	// One web server must keep up while the other boots and all is read back. With the default pace, PHP's queue outgrows the editor's timeout.
	s.Pace = editor.Pace{Comment: 300 * time.Millisecond, Writers: 6}
	s.Owned = scenario.Owned{Webs: s.webs, Settings: "/srv/shared/settings.php"}
	s.Candidates, s.Repaired, s.Clean = s.stores, s.redundant, s.clean
	s.Compare = func(ctx context.Context) error { return scenario.SameRows(ctx, s.stores[0], s.stores[1]) }
	return s, nil
}

// fencing returns the configuration of the lab's power switch. It replaces the example's fencing.crm.
func (s *site) fencing() string {
	var names []string
	for _, n := range s.Nodes {
		names = append(names, n.Name)
	}
	return fmt.Sprintf(`primitive power stonith:fence_lab params pcmk_host_list=%q op start timeout=60s
property stonith-action=off stonith-timeout=60s
`, strings.Join(names, " "))
}

// quirks changes the example's files for these machines. Their address space is too small for MariaDB's
// default. DRBD must not send usage data to its makers. DRBD's handlers call our tools by the
// paths of an installed package.
const quirks = `echo innodb_buffer_pool_size_max=64M >> files/my-replication.cnf
echo 'global { usage-count no; }' > /etc/drbd.d/global_common.conf
ln -sf /lab/bin/drbd-fence-peer /lab/bin/drbd-unfence-peer /usr/sbin/`

// withoutSSH runs a remote command here: the machines have no sshd, and all have the same /usr.
const withoutSSH = `ssh() { shift; "$@"; }; `

// Build prepares the machines, forms the cluster and starts the site. It follows the steps of the README.
func (s *site) Build(ctx context.Context, say func(string, ...any)) error {
	text, err := os.ReadFile(filepath.Join(example, "README.md"))
	if err != nil {
		return err
	}
	s.readme = string(text)
	return labcluster.Do(ctx, say, []labcluster.Task{
		{Name: "machines booted", Do: func(ctx context.Context) error {
			if err := s.CopyExample(example, s.Nodes...); err != nil {
				return err
			}
			return s.Lab.Boot(ctx)
		}},
		{Name: "machines prepared", Do: func(ctx context.Context) error {
			return errors.Join(
				s.step(ctx, quirks, s.Nodes...),
				s.steps(ctx, "1. The web servers (both)", s.webs...),
				s.steps(ctx, "2. The storage pair (both)", s.stores...))
		}},
		{Name: "cluster formed", Do: s.Form},
		{Name: "fencing configured", Do: func(ctx context.Context) error { return s.Configure(ctx, s.Nodes[0], s.fencing()) }},
		{Name: "data made", Do: func(ctx context.Context) error {
			return errors.Join(
				s.steps(ctx, "4. The disk and the passwords (first installation only)", s.stores[0]),
				s.steps(ctx, "5. The databases (both machines of the storage pair)", s.stores...))
		}},
		{Name: "site in service", Do: func(ctx context.Context) error { return s.step(ctx, "crm -w -f site.crm", s.Nodes[0]) }},
		{Name: "password fetched", Do: func(ctx context.Context) error {
			password, err := s.Nodes[0].Run(ctx, "crm", "resource", "secret", "get", "wordpress", "admin_password")
			s.Account.Password = strings.TrimSpace(password)
			return err
		}},
	})
}

// steps runs the commands below a heading of the README on these machines.
func (s *site) steps(ctx context.Context, heading string, nodes ...*lab.Node) error {
	blocks, err := labcluster.Steps(s.readme, heading)
	if err != nil {
		return err
	}
	return s.step(ctx, strings.Join(blocks, "\n"), nodes...)
}

func (s *site) step(ctx context.Context, script string, nodes ...*lab.Node) error {
	return s.Each(nodes, func(n *lab.Node) error { return labcluster.Step(ctx, n, withoutSSH+script) })
}

// redundant returns an error unless the storage pair can lose either machine: the mirror of the disk is complete, each side
// of it may be promoted, and the second database has everything and confirms what is written.
func (s *site) redundant(ctx context.Context) error {
	out, err := s.stores[0].Shell(ctx, "grep -o 'ds:[A-Za-z/]*' /proc/drbd")
	if err == nil && strings.TrimSpace(out) != "ds:UpToDate/UpToDate" {
		err = fmt.Errorf("the mirror is not complete: %s", strings.TrimSpace(out))
	}
	if err != nil {
		return err
	}
	constraints, err := s.stores[0].Run(ctx, "cibadmin", "--query", "--scope", "constraints")
	if err == nil && strings.Contains(constraints, "drbd-fence-by-handler") {
		err = errors.New("one side of the mirror is still kept from a promotion")
	}
	if err != nil {
		return err
	}
	notes := map[string]string{}
	for _, n := range s.stores {
		out, err := s.stores[0].Run(ctx, "crm_attribute", "--node", n.Name, "--name", "db-lineage", "--query", "--quiet")
		if err != nil {
			return err
		}
		notes[n.Name] = strings.TrimSpace(out)
	}
	if caughtUp, err := notetest.HasCaughtUp(notes); caughtUp || err != nil {
		return err
	}
	return fmt.Errorf("the second database has not caught up: %v", notes)
}

// clean checks the databases and the file system with their own tools.
func (s *site) clean(ctx context.Context) error {
	if err := scenario.DatabasesSound(ctx, s.stores); err != nil {
		return err
	}
	out, err := s.Nodes[0].Run(ctx, "crm", "resource", "locate", "store-ip")
	if err != nil {
		return err
	}
	i := slices.IndexFunc(s.stores, func(n *lab.Node) bool { return strings.Contains(out, "running on: "+n.Name) })
	if i < 0 {
		return fmt.Errorf("no machine of the storage pair has the pictures: %s", strings.TrimSpace(out))
	}
	if _, err := s.stores[i].Shell(ctx, "crm -w resource stop store"); err != nil {
		return err
	}
	if _, err := s.stores[i].Shell(ctx, "e2fsck -fn /dev/drbd0"); err != nil {
		return fmt.Errorf("file system check: %w", lab.Damage(err))
	}
	return nil
}
