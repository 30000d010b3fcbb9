package cluster

import (
	"crypto/ecdsa"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"time"

	"systole/crm/api"
	"systole/crm/config/cib"
)

// InitOptions are the arguments of [Init].
type InitOptions struct {
	Dir     string   // cluster directory; must hold no cluster yet
	Cluster string   // name of the cluster, for people
	Node    string   // this node's name
	Addr    string   // "ip:port" others reach it at
	More    []string // the addresses of further links
	User    string   // who does it, for the audit record
	Now     time.Time
}

// Init creates the files of a new one-node cluster: CA, certificate, cluster key, identity and first CIB. It starts nothing;
// systoled reads the files when it starts. The report says what was created and what to do next.
func Init(o InitOptions) (Report, error) {
	if err := CheckName(o.Cluster); err != nil {
		return Report{}, refuse(api.CodeUsage, "cluster name: %v", err)
	}
	return createCluster(o, firstCIB(o.Cluster, o.Node), "init", func(*Dir, Trust) error { return nil })
}

// createCluster writes the files of a one-node cluster that starts with the given CIB. addFiles runs before the identity is
// written. action is the verb for the audit log.
func createCluster(o InitOptions, cib []byte, action string, addFiles func(*Dir, Trust) error) (Report, error) {
	own := append([]string{o.Addr}, o.More...)
	if err := (Addresses{o.Node: own}).check(); err != nil {
		return Report{}, err
	}
	ca, err := newAuthority(o.Cluster, o.Now)
	if err != nil {
		return Report{}, err
	}
	caKey, err := encodeKey(ca.key)
	if err != nil {
		return Report{}, err
	}
	trust := Trust{
		ClusterID: randomHex(16), Generation: 1,
		Keys: []Secret{random(32)}, KeyMade: o.Now.UTC().Truncate(time.Second),
		Authorities: [][]byte{ca.cert.Raw},
	}
	key, err := newKey()
	if err != nil {
		return Report{}, err
	}
	csr, err := request(o.Node, key)
	if err != nil {
		return Report{}, err
	}
	der, err := ca.issue(csr, o.Node, trust.Generation, o.Now)
	if err != nil {
		return Report{}, err
	}
	d, err := makeDir(o.Dir)
	if err != nil {
		return Report{}, err
	}
	if err := d.write(fileFirstCIB, cib); err != nil {
		return Report{}, err
	}
	if err := d.setAddresses(Addresses{o.Node: own}); err != nil {
		return Report{}, err
	}
	if err := addFiles(d, trust); err != nil {
		return Report{}, err
	}
	id := Identity{
		Cluster: o.Cluster, ClusterID: trust.ClusterID, Node: o.Node, ID: randomHex(8), Addr: o.Addr,
		Joined: o.Now.UTC().Truncate(time.Second), Bootstrap: true,
	}
	if err := d.writeMembership(id, trust, der, key, caKey); err != nil {
		return Report{}, err
	}
	if err := d.audit(Audit{o.Now.UTC(), o.User, action, fmt.Sprintf("cluster %s on node %s", o.Cluster, o.Node)}); err != nil {
		return Report{}, err
	}
	return Report{Done: []string{
		fmt.Sprintf("Created cluster %s with CA, certificates and keys in %s.", o.Cluster, o.Dir),
		fmt.Sprintf("Start the daemon: systemctl enable --now systoled. Node %s will then listen on %s (TCP and UDP).", o.Node, strings.Join(own, " and ")),
		"To add a node, run \"crm cluster token\" here, then \"crm cluster join " + JoinHost(o.Addr) + "\" on the new node.",
		"Two nodes form a pair: if one fails, the other fences it and takes over. If you have no fence device, set the property stonith-enabled=false and choose a value for the property two-node-takeover.",
	}}, nil
}

// writeMembership writes a new member's files. The identity comes last, because its presence marks the node as a member.
func (d *Dir) writeMembership(id Identity, t Trust, certDER []byte, key *ecdsa.PrivateKey, caKey Secret) error {
	if err := d.write(fileTrust, t.encode()); err != nil {
		return err
	}
	d.trust = t
	if err := d.setCertificate(certDER, key); err != nil {
		return err
	}
	if caKey != nil {
		if err := d.setCAKey(caKey); err != nil {
			return err
		}
	}
	if err := d.writeJSON(fileIdentity, id); err != nil {
		return err
	}
	d.identity = id
	return d.remove(fileFormToken)
}

// makeDir prepares the directory of a node that is in no cluster, and deletes the remains of a cluster that it has left.
func makeDir(path string) (*Dir, error) {
	d := &Dir{path: path}
	switch _, err := os.Lstat(d.file(fileIdentity)); {
	case err == nil:
		return nil, refuse(api.CodeExists, "%s already contains a cluster. %s", path, howToLeave(path))
	case !errors.Is(err, fs.ErrNotExist):
		return nil, fmt.Errorf("cannot read %s: %w", path, err)
	}
	if err := os.MkdirAll(path, 0o700); err != nil {
		return nil, withDiskFullHint(fmt.Errorf("cannot create %s: %w", path, err))
	}
	if err := os.Chmod(path, 0o700); err != nil {
		return nil, fmt.Errorf("cannot restrict the permissions of %s: %w", path, err)
	}
	// Unless the node has left its cluster in good order, an existing store may still be valuable.
	if _, err := os.Lstat(d.file(fileLeft)); errors.Is(err, fs.ErrNotExist) {
		if _, err := os.Lstat(d.StorePath()); err == nil {
			return nil, refuse(api.CodeExists, "%s contains cluster data but no node identity. The data was left untouched, because it may be the only copy of a cluster's CIB. To continue, move %s out of the way", path, d.StorePath())
		}
	}
	if err := d.rescueSavedConfigurations(); err != nil {
		return nil, fmt.Errorf("cannot keep a configuration that this node has saved in its previous cluster: %w", err)
	}
	if err := os.RemoveAll(d.StorePath()); err != nil {
		return nil, fmt.Errorf("cannot remove the store left over from this node's previous cluster: %w", err)
	}
	// An interrupted restore may also have left some of these files.
	return d, d.remove(fileFirstEvents, fileFormer, dirSecrets, fileLinks, fileFormPeer, fileTokens, fileLeft)
}

// rescueSavedConfigurations moves the files of store.Discard out of the store. They have changes that no other node has had.
func (d *Dir) rescueSavedConfigurations() error {
	names, err := fs.Glob(os.DirFS(d.StorePath()), "overruled-*.xml")
	for _, name := range names {
		err = errors.Join(err, os.Rename(filepath.Join(d.StorePath(), name), d.file(name)), d.sync())
	}
	return err
}

// howToLeave returns the remedy for a node that is in the wrong cluster.
func howToLeave(path string) string {
	return "If this machine is a copy of a member, never finished joining, or is the cluster's last node, " +
		"stop systoled and delete " + path +
		`. Otherwise, run "crm cluster leave" to take this node out of that cluster`
}

func checkNode(name, addr string) error {
	if err := CheckName(name); err != nil {
		return refuse(api.CodeUsage, "node name: %v", err)
	}
	a, err := netip.ParseAddrPort(addr)
	if err != nil || a.Port() == 0 || a.Addr().IsUnspecified() {
		return refuse(api.CodeUsage, "invalid address %q: expected the IP:PORT at which other nodes can reach this one, such as 192.168.1.11:%d", addr, DefaultPort)
	}
	return nil
}

// firstCIB returns the configuration a cluster begins with: its name and its node.
func firstCIB(clusterName, node string) []byte {
	const set = "cib-bootstrap-options"
	property := func(name, value string) *cib.Element {
		return cib.New("nvpair", "id", set+"-"+name, "name", name, "value", value)
	}
	root := cib.Empty().Root().With("epoch", "1")
	return root.WithChildren(
		cib.New("configuration").WithChildren(
			cib.New("crm_config").WithChildren(
				cib.New("cluster_property_set", "id", set).WithChildren(
					property("cluster-name", clusterName),
					property("cluster-infrastructure", "systole"))),
			cib.New("nodes").WithChildren(cib.New("node", "id", "1", "uname", node)),
			cib.New("resources"),
			cib.New("constraints")),
		cib.New("status")).AppendXML(nil)
}
