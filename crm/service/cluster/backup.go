package cluster

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"systole/crm/api"
	"systole/crm/api/exit"
	"systole/crm/config/cib"
	"systole/crm/consensus/transport"
	"systole/crm/control/catalog"
)

// This file creates and restores backups. A backup holds the CIB, the events, and, encrypted with a passphrase, the secrets and
// console accounts. It has no certificates or keys: a restored cluster gets new ones, so it trusts no node of the old cluster.

type manifest struct {
	Format  int       `json:"format"`
	Cluster string    `json:"cluster"`
	Node    string    `json:"node"` // the node that made the backup
	Made    time.Time `json:"made"`
	// Nodes are all nodes and where they were reached; earlier releases did not write it.
	Nodes map[string]string `json:"nodes,omitempty"`
	// Events are the history of events; earlier releases did not write it.
	Events []api.HistoryEvent `json:"events,omitempty"`
	// Links are all addresses of all nodes; earlier releases did not write it.
	Links Addresses `json:"links,omitempty"`
}

const (
	backupFormat   = 1
	backupManifest = "manifest.json"
	backupCIB      = "cib.xml"
	backupSecrets  = "secrets.sealed" // absent if there are no secrets, or no passphrase was given
	maxBackup      = 64 << 20         // uncompressed
)

// backup answers [Admin.Backup].
func (s *Server) backup(ctx context.Context, r backupRequest) (backupReply, error) {
	xml, err := s.o.Host.CIB(ctx)
	if err != nil {
		return backupReply{}, err
	}
	var secrets []byte
	omitted := 0
	if s.o.Secrets != nil {
		var plain Secret
		if plain, omitted, err = s.o.Secrets(); err != nil {
			return backupReply{}, err
		}
		if omitted > 0 && len(r.Passphrase) > 0 {
			if secrets, err = seal(plain, r.Passphrase); err != nil {
				return backupReply{}, refuse(api.CodeUsage, "%v", err)
			}
			omitted = 0 // the secrets are in the backup, so none is omitted
		}
	}
	members, err := s.o.Host.Members(ctx)
	if err != nil {
		return backupReply{}, err
	}
	nodes := map[string]string{}
	for _, m := range members {
		nodes[m.Name] = m.Addr
	}
	var events []api.HistoryEvent
	if s.o.Events != nil {
		if events, err = s.o.Events(ctx, api.EventQuery{}); err != nil {
			return backupReply{}, err
		}
	}
	id := s.o.Dir.Identity()
	b, err := archive(manifest{backupFormat, id.Cluster, id.Node, s.o.Now().UTC().Truncate(time.Second), nodes, events, s.o.Dir.Addresses()}, xml, secrets)
	return backupReply{b, omitted}, err
}

func archive(m manifest, xml, secrets []byte) ([]byte, error) {
	head, err := json.MarshalIndent(m, "", " ")
	if err != nil {
		return nil, fmt.Errorf("cannot create the backup: %w", err)
	}
	var out bytes.Buffer
	z := gzip.NewWriter(&out)
	t := tar.NewWriter(z)
	for _, f := range []struct {
		name string
		data []byte
	}{{backupManifest, head}, {backupCIB, xml}, {backupSecrets, secrets}} {
		if f.data == nil {
			continue
		}
		h := &tar.Header{Name: f.name, Mode: 0o600, Size: int64(len(f.data)), ModTime: m.Made}
		if err := t.WriteHeader(h); err != nil {
			return nil, fmt.Errorf("cannot create the backup: %w", err)
		}
		if _, err := t.Write(f.data); err != nil {
			return nil, fmt.Errorf("cannot create the backup: %w", err)
		}
	}
	if err := errors.Join(t.Close(), z.Close()); err != nil {
		return nil, fmt.Errorf("cannot create the backup: %w", err)
	}
	return out.Bytes(), nil
}

// unpack reads and validates a backup archive. secrets is still encrypted, and nil if the backup has none.
func unpack(r io.Reader) (m manifest, doc *cib.Element, secrets []byte, err error) {
	z, err := gzip.NewReader(r)
	if err != nil {
		return m, nil, nil, fmt.Errorf("cannot read the backup: %w", err)
	}
	files := map[string][]byte{}
	bounded := io.LimitReader(z, maxBackup)
	for t := tar.NewReader(bounded); ; {
		h, err := t.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return m, nil, nil, fmt.Errorf("cannot read the backup: %w", err)
		}
		if files[h.Name], err = io.ReadAll(t); err != nil {
			return m, nil, nil, fmt.Errorf("cannot read the backup: %s: %w", h.Name, err)
		}
	}
	if _, err := io.Copy(io.Discard, bounded); err != nil { // the check sum of gzip is at its end
		return m, nil, nil, fmt.Errorf("cannot read the backup: %w", err)
	}
	if err := json.Unmarshal(files[backupManifest], &m); err != nil {
		return m, nil, nil, fmt.Errorf("cannot read the backup: %s: %w", backupManifest, err)
	}
	if m.Format != backupFormat {
		return m, nil, nil, fmt.Errorf("backup format %d is not supported by this release", m.Format)
	}
	doc, err = cib.Parse(files[backupCIB])
	if err != nil {
		return m, nil, nil, fmt.Errorf("cannot read the backup: %s: %w", backupCIB, err)
	}
	if doc.Name() != "cib" || doc.Child("configuration") == nil {
		return m, nil, nil, fmt.Errorf("the backup's %s contains no configuration", backupCIB)
	}
	return m, doc, files[backupSecrets], nil
}

// RestoreOptions are the arguments of [Restore].
type RestoreOptions struct {
	Dir  string // must hold no cluster
	Addr string // "ip:port" others reach this node at
	// More are the addresses of further links. If More is nil and the backup lists Addr for this node, the backup's are used.
	More []string
	Node string // this node's name
	User string // who does it, for the audit record
	Now  time.Time
	// Passphrase decrypts the secrets, which KeepSecrets then stores under the new cluster's keys. NoSecrets skips them.
	Passphrase  Secret
	KeepSecrets func(plain Secret, keys [][]byte) error
	NoSecrets   bool
	Force       bool // restore even if nodes of the old cluster respond, or a service has its data elsewhere by now
	// PreparedFor has the values of the sites for which crm template has prepared this machine, by their keys.
	PreparedFor map[string]catalog.Stored
}

// Restore creates a one-node cluster with the name and configuration of a backup, and with new certificates and keys. The
// other nodes must join again. The status section is dropped; probes find what is running. Restore refuses while a node of
// the old cluster responds, because that node's resources would run twice.
func Restore(ctx context.Context, r io.Reader, o RestoreOptions) (Report, error) {
	m, doc, sealed, err := unpack(r)
	if err != nil {
		return Report{}, refuse(int(exit.DataErr), "%v", err)
	}
	var secrets Secret
	switch {
	case sealed == nil || o.NoSecrets:
	case len(o.Passphrase) == 0:
		return Report{}, refuse(api.CodeUsage, "the backup contains secrets: specify the passphrase or key file that was used to create it (--key-file FILE, or --key-file - for standard input), or restore without them (--no-secrets)")
	default:
		if secrets, err = unseal(sealed, o.Passphrase); err != nil {
			return Report{}, refuse(int(exit.DataErr), "cannot decrypt the secrets in the backup: %v", err)
		}
	}
	if err := CheckName(m.Cluster); err != nil {
		return Report{}, refuse(int(exit.DataErr), "the backup has an invalid cluster name: %v", err)
	}
	knownLinks := m.Links[o.Node]
	if o.More == nil && slices.Contains(knownLinks, o.Addr) {
		o.More = slices.DeleteFunc(slices.Clone(knownLinks), func(a string) bool { return a == o.Addr })
	}
	if !o.Force {
		if err := checkOldClusterDown(ctx, m, append([]string{o.Addr}, o.More...)); err != nil {
			return Report{}, err
		}
		if err := checkDataPlaces(doc, o); err != nil {
			return Report{}, err
		}
	}
	doc, siteCommands := restoreSites(doc, o)
	doc, others := singleNodeCIB(doc, o.Node)
	report, err := createCluster(InitOptions{
		Dir: o.Dir, Cluster: m.Cluster, Node: o.Node, Addr: o.Addr, More: o.More, User: o.User, Now: o.Now,
	}, doc.AppendXML(nil), "restore", func(d *Dir, t Trust) error {
		if err := d.writeJSON(fileFirstEvents, renumberEvents(m.Events)); err != nil || secrets == nil {
			return err
		}
		return o.KeepSecrets(secrets, [][]byte{t.Keys[0]})
	})
	if err != nil {
		return report, err
	}
	if secrets != nil {
		report.Done = append(report.Done, "Resource secrets and console accounts were restored.")
	} else if strings.Contains(doc.String(), `value="lrm://"`) {
		report.Done = append(report.Done, "The values of secret parameters were not restored: set them again with cibsecret.")
	}
	report.Done = append([]string{fmt.Sprintf("Restored the configuration from the backup made at %s on node %s.", m.Made.Format(time.RFC3339), m.Node)}, report.Done...)
	for _, n := range others {
		report.Done = append(report.Done, fmt.Sprintf("Node %s must rejoin the cluster: move the contents of its cluster directory elsewhere, "+
			"then join it using a new token. Keep those files, because they may have changes and secrets that the backup lacks.", n))
	}
	for _, command := range siteCommands {
		report.Done = append(report.Done, "Once all machines have joined, run on one of them: "+command)
	}
	return report, nil
}

// checkOldClusterDown fails if a daemon responds at an address in the backup. This node has no certificate that the old
// nodes would accept, but the TLS handshake shows whether systoled is listening.
func checkOldClusterDown(ctx context.Context, old manifest, self []string) error {
	var others []Member
	for name, addr := range old.Nodes {
		others = append(others, Member{Name: name, Addr: addr})
	}
	others = slices.DeleteFunc(expandLinks(others, old.Links), func(m Member) bool { return m.Addr == "" || slices.Contains(self, m.Addr) })
	alive := responders(ctx, others, func(ctx context.Context, m Member) bool {
		_, err := transport.DialJoin(ctx, m.Addr, transport.Fingerprint{}) // a running daemon causes ErrWrongCA
		return errors.Is(err, transport.ErrWrongCA)
	})
	if len(alive) > 0 {
		return refuse(api.CodeUnsafe, "refused: nodes of the original cluster are still running (%s), so restoring the backup here would run their resources twice. To add this node to that cluster, run \"crm cluster join HOST\". To start over, stop systoled on those nodes first. To restore anyway, use crm -F", strings.Join(alive, ", "))
	}
	return nil
}

// renumberEvents gives restored events the IDs of entry 1 of the new Raft log. They cannot collide, as that entry has no events.
func renumberEvents(events []api.HistoryEvent) []api.HistoryEvent {
	for i := range events {
		events[i].ID = fmt.Sprintf("1.%d", i)
	}
	return events
}

// singleNodeCIB removes the status and all other nodes from a CIB. It also returns the removed nodes' names.
func singleNodeCIB(doc *cib.Element, node string) (*cib.Element, []string) {
	var others []string
	self := cib.New("node", "id", "1", "uname", node)
	for n := range doc.Path("configuration", "nodes").Each("node") {
		if n.Get("uname") == node {
			self = n
			continue
		}
		others = append(others, n.Get("uname"))
	}
	nodes := cib.New("nodes").WithChildren(self)
	conf := doc.Child("configuration")
	kept := slices.DeleteFunc(slices.Clone(conf.Children()), func(e *cib.Element) bool { return e.Name() == "nodes" })
	return doc.WithChildren(conf.WithChildren(append(kept, nodes)...), cib.New("status")), others
}

// hello answers another node's liveness probe, with this node's name and the DC's.
func (s *Server) hello(context.Context, struct{}) (helloReply, error) {
	dc, _ := s.o.Host.DC()
	return helloReply{s.o.Dir.Identity().Node, dc}, nil
}

type helloReply struct {
	Node string `json:"node"`
	DC   string `json:"dc"`
}
