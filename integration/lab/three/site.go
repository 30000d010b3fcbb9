package three

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"systole/integration/lab"
	"systole/integration/lab/editor"
	"systole/integration/lab/labcluster"
	"systole/integration/lab/scenario"
)

// The directory of the example, and that of ha-lamp, whose files it uses too.
const (
	example = "../../../conf/examples/ha-lamp-three"
	sixFold = "../../../conf/examples/ha-lamp"
)

// Headings of the README with the steps that all variants need.
const (
	machines         = "1. The machines (all three)"
	diskAndPasswords = "3. The disk and the passwords (first installation only)"
)

// site is the cluster of three machines for one variant.
type site struct {
	scenario.Site
	variant
}

// newSite defines the machines. They are still off.
func newSite(l *lab.Lab, v variant) (*site, error) {
	s := &site{variant: v, Site: scenario.Site{
		Cluster: &labcluster.Cluster{Lab: l, DetectWithin: l.DetectWithin(v.detect)}, Name: "HA LAMP on three machines, " + v.title, Address: address, Inner: v.inner,
		Account: editor.Account{User: "editor"}, Installed: true, Services: v.services,
	}}
	disk, err := l.SharedDisk("site", 192)
	if err != nil {
		return nil, err
	}
	for _, name := range []string{"n1", "n2", "n3"} {
		n := l.Node(name)
		n.Memory, n.Modules, n.Disks = 768, strings.Fields("ip_vs ip_vs_wlc nfs nfsv4 nfsd"), []string{disk}
		if err := n.WithDisk(512); err != nil {
			return nil, err
		}
		s.Nodes = append(s.Nodes, n)
	}
	s.Owned = scenario.Owned{Webs: s.Nodes, Settings: "/srv/shared/settings.php"}
	s.Candidates, s.Clean = s.Nodes, s.sound
	return s, nil
}

// fencing configures the lab's power switch. It replaces the example's stonith.crm.
const fencing = `primitive power stonith:fence_lab \
	params pcmk_host_list="n1 n2 n3" \
	op start timeout=60s
property stonith-action=off stonith-timeout=60s
`

// quirks changes the example's files for these machines: their address space is too small for MariaDB's default.
const quirks = "for f in files/my*.cnf; do echo innodb_buffer_pool_size_max=64M >> $f; done\n"

// Build prepares the machines, forms the cluster and starts the site. It follows the steps of the README.
func (s *site) Build(ctx context.Context, say func(string, ...any)) error {
	text, err := os.ReadFile(filepath.Join(example, "README.md"))
	if err != nil {
		return err
	}
	first, all := s.Nodes[:1], s.Nodes
	steps := func(on []*lab.Node, headings ...string) func(context.Context) error {
		return func(ctx context.Context) error { return s.steps(ctx, string(text), on, headings...) }
	}
	return labcluster.Do(ctx, say, []labcluster.Task{
		{Name: "machines booted", Do: func(ctx context.Context) error {
			return errors.Join(s.CopyExample(sixFold, all...), s.CopyExample(example, all...), s.Lab.Boot(ctx))
		}},
		{Name: "quirks", Do: func(ctx context.Context) error { return s.step(ctx, all, quirks+s.quirks) }},
		{Name: "machines prepared", Do: steps(all, machines)},
		{Name: "cluster formed", Do: s.Form},
		{Name: "fencing configured", Do: func(ctx context.Context) error { return s.Configure(ctx, s.Nodes[0], fencing+s.limits) }},
		{Name: "disk and passwords made", Do: steps(first, diskAndPasswords)},
		{Name: "variant prepared", Do: steps(all, s.further...)},
		{Name: "database made", Do: steps(first, s.making...)},
		{Name: "site in service", Do: func(ctx context.Context) error { return s.step(ctx, first, "crm -w -f "+s.config) }},
		{Name: "password fetched", Do: func(ctx context.Context) error {
			password, err := s.Nodes[0].Run(ctx, "crm", "resource", "secret", "get", "wordpress", "admin_password")
			s.Account.Password = strings.TrimSpace(password)
			return err
		}},
	})
}

// steps runs the commands below some headings of the README.
func (s *site) steps(ctx context.Context, readme string, on []*lab.Node, headings ...string) error {
	for _, h := range headings {
		blocks, err := labcluster.Steps(readme, h)
		if err != nil {
			return err
		}
		if err := s.step(ctx, on, strings.Join(blocks, "\n")); err != nil {
			return err
		}
	}
	return nil
}

func (s *site) step(ctx context.Context, on []*lab.Node, script string) error {
	return s.Each(on, func(n *lab.Node) error { return labcluster.Step(ctx, n, script) })
}

// sound checks the databases and the file system with their own tools.
func (s *site) sound(ctx context.Context) error {
	if err := scenario.DatabasesSound(ctx, s.Nodes); err != nil {
		return err
	}
	if _, err := s.Nodes[0].Shell(ctx, "crm -w resource stop store"); err != nil {
		return err
	}
	if _, err := s.Nodes[0].Shell(ctx, "e2fsck -fn /dev/ubdb"); err != nil {
		return fmt.Errorf("file system check: %w", lab.Damage(err))
	}
	return nil
}
