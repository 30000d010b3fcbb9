package agents

import (
	"cmp"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"systole/agents/mysql"
	"systole/agents/support/process"
	"systole/resources"
)

// cibClient reads and writes the CIB (node attributes, promotion scores, status) for the native agents. Outside the
// daemon it runs tools such as crm_attribute, as a script would, so it works under any cluster manager that has them.
type cibClient struct{ cfg Config }

// Score sets the promotion score on this node; a negative one removes it.
func (r cibClient) Score(ctx context.Context, op resources.Op, score int) error {
	return r.ScoreLater(ctx, op, score, 0)
}

// ScoreLater is like Score, but waits for a delay first. Outside the daemon, the delay is ignored.
func (r cibClient) ScoreLater(ctx context.Context, op resources.Op, score int, delay time.Duration) (err error) {
	value := ""
	if score >= 0 {
		value = strconv.Itoa(score)
	}
	switch {
	case r.cfg.Attribute != nil: // crm_attribute --promotion uses the same name
		err = r.cfg.Attribute(ctx, "master-"+cmp.Or(op.Instance, op.Resource), value, delay)
	case value == "":
		_, err = r.tool(ctx, op, "crm_attribute", "--promotion", "-D")
	default:
		_, err = r.tool(ctx, op, "crm_attribute", "--promotion", "-v", value)
	}
	return err
}

// Set sets a transient attribute of this node, or removes it when value is "".
func (r cibClient) Set(ctx context.Context, op resources.Op, name, value string) error {
	return r.SetLater(ctx, op, name, value, 0)
}

// SetLater is like Set, but waits for a delay first. Outside the daemon, the delay is ignored.
func (r cibClient) SetLater(ctx context.Context, op resources.Op, name, value string, delay time.Duration) error {
	if r.cfg.Attribute != nil {
		return r.cfg.Attribute(ctx, name, value, delay)
	}
	args := []string{"--lifetime", "reboot", "--name", name}
	if op.Node != "" {
		args = append(args, "--node", op.Node)
	}
	if value == "" {
		args = append(args, "--delete")
	} else {
		args = append(args, "--update", value)
	}
	_, err := r.tool(ctx, op, "crm_attribute", args...)
	return err
}

// Keep sets a permanent attribute of this node: one that survives a reboot.
func (r cibClient) Keep(ctx context.Context, op resources.Op, name, value string) error {
	_, err := r.tool(ctx, op, "crm_attribute", "--lifetime", "forever", "--node", op.Node, "--name", name, "--update", value)
	return err
}

// Kept returns the permanent attributes of all nodes, by node and name.
func (r cibClient) Kept(ctx context.Context, op resources.Op) (map[string]map[string]string, error) {
	doc, err := r.tool(ctx, op, "cibadmin", "--query", "--scope", "nodes")
	if err != nil {
		return nil, err
	}
	return nodeAttributes(doc)
}

// Transient returns the transient attributes of all nodes.
func (r cibClient) Transient(ctx context.Context, op resources.Op) (map[string]map[string]string, error) {
	doc, err := r.tool(ctx, op, "cibadmin", "--query", "--scope", "status")
	if err != nil {
		return nil, err
	}
	return transientAttributes(doc)
}

// Active returns the nodes on which op's resource may be running, because the CIB does not record it as stopped there.
func (r cibClient) Active(ctx context.Context, op resources.Op) ([]string, error) {
	doc, err := r.tool(ctx, op, "cibadmin", "--query", "--scope", "status")
	if err != nil {
		return nil, err
	}
	return activeNodes(doc, cmp.Or(op.Instance, op.Resource))
}

var _ mysql.Roster = cibClient{}

// Offline returns the cluster nodes that are not online.
func (r cibClient) Offline(ctx context.Context, op resources.Op) (offline []string, err error) {
	doc, err := r.tool(ctx, op, "crm_mon", "--output-as=xml", "--exclude=all", "--include=nodes")
	if err != nil {
		return nil, err
	}
	var result struct {
		Nodes []struct {
			Name   string `xml:"name,attr"`
			Type   string `xml:"type,attr"`
			Online bool   `xml:"online,attr"`
		} `xml:"nodes>node"`
	}
	if err := xml.Unmarshal(doc, &result); err != nil {
		return nil, fmt.Errorf("cannot parse the output of crm_mon: %w", err)
	}
	for _, n := range result.Nodes {
		if n.Type == "member" && !n.Online {
			offline = append(offline, n.Name)
		}
	}
	return offline, nil
}

// Fencing reports whether the cluster fences nodes. crm_mon knows the option's other names, its rules and its default.
func (r cibClient) Fencing(ctx context.Context, op resources.Op) (bool, error) {
	doc, err := r.tool(ctx, op, "crm_mon", "--output-as=xml", "--exclude=all", "--include=options")
	if err != nil {
		return false, err
	}
	var result struct {
		Options struct {
			Fencing bool `xml:"stonith-enabled,attr"`
		} `xml:"summary>cluster_options"`
	}
	if err := xml.Unmarshal(doc, &result); err != nil {
		return false, fmt.Errorf("cannot parse the output of crm_mon: %w", err)
	}
	return result.Options.Fencing, nil
}

// tool runs one of the cluster's command-line tools, and returns its standard output.
func (r cibClient) tool(ctx context.Context, op resources.Op, name string, args ...string) ([]byte, error) {
	op.Params = nil // the tool has no use for passwords
	path, env := filepath.Join(cmp.Or(r.cfg.OCF.SbinDir, "/usr/sbin"), name), r.cfg.OCF.Environ(op)
	var exit process.Exit
	var err error
	if r.cfg.Tool != nil {
		exit = r.cfg.Tool(ctx, name, args, env)
	} else {
		exit, err = process.Run(ctx, process.Command{Path: path, Args: args, Env: env})
	}
	switch {
	case err != nil, exit.Code == 0:
	case exitStatus(exit.Code) == errNoQuorum: // the daemon's own message is clear enough
		err = errors.New(strings.TrimSuffix(strings.TrimPrefix(exit.Text(), name+": "), "."))
	default:
		err = fmt.Errorf("%s: %w: %s", path, exitStatus(exit.Code), exit.Text())
	}
	return exit.Stdout, err
}

// exitStatus is the exit status of a failed tool, as an error.
type exitStatus int

const (
	errNoSuch   exitStatus = 105
	errNoQuorum exitStatus = 106
)

func (e exitStatus) Error() string { return fmt.Sprintf("exit status %d", int(e)) }

// attributeSet is an instance_attributes element.
type attributeSet struct {
	Pairs []struct {
		Name  string `xml:"name,attr"`
		Value string `xml:"value,attr"`
	} `xml:"nvpair"`
}

// values merges attribute sets into a map. The first value of a name wins.
func values(sets []attributeSet) map[string]string {
	out := map[string]string{}
	for _, s := range sets {
		for _, p := range s.Pairs {
			if _, seen := out[p.Name]; !seen {
				out[p.Name] = p.Value
			}
		}
	}
	return out
}

// nodeAttributes reads the nodes section of a CIB.
func nodeAttributes(doc []byte) (map[string]map[string]string, error) {
	var section struct {
		Nodes []struct {
			Name string         `xml:"uname,attr"`
			Sets []attributeSet `xml:"instance_attributes"`
		} `xml:"node"`
	}
	if err := xml.Unmarshal(doc, &section); err != nil {
		return nil, fmt.Errorf("cannot parse the nodes section of the CIB: %w", err)
	}
	out := map[string]map[string]string{}
	for _, n := range section.Nodes {
		out[n.Name] = values(n.Sets)
	}
	return out, nil
}

// transientAttributes parses the status section of a CIB into attributes by node and name.
func transientAttributes(doc []byte) (map[string]map[string]string, error) {
	var section struct {
		Nodes []struct {
			Name string         `xml:"uname,attr"`
			Sets []attributeSet `xml:"transient_attributes>instance_attributes"`
		} `xml:"node_state"`
	}
	if err := xml.Unmarshal(doc, &section); err != nil {
		return nil, fmt.Errorf("cannot parse the status section of the CIB: %w", err)
	}
	out := map[string]map[string]string{}
	for _, n := range section.Nodes {
		out[n.Name] = values(n.Sets)
	}
	return out, nil
}

// activeNodes parses the status section, and returns the nodes on which a resource may be active: those whose newest
// operation is neither a successful stop nor a monitor that returned "not running".
func activeNodes(doc []byte, resource string) (active []string, err error) {
	var section struct {
		Nodes []struct {
			Name      string `xml:"uname,attr"`
			Resources []struct {
				ID  string `xml:"id,attr"`
				Ops []struct {
					Operation string `xml:"operation,attr"`
					Call      string `xml:"call-id,attr"`
					Code      string `xml:"rc-code,attr"`
					Status    string `xml:"op-status,attr"`
				} `xml:"lrm_rsc_op"`
			} `xml:"lrm>lrm_resources>lrm_resource"`
		} `xml:"node_state"`
	}
	if err := xml.Unmarshal(doc, &section); err != nil {
		return nil, fmt.Errorf("cannot parse the status section of the CIB: %w", err)
	}
	for _, n := range section.Nodes {
		for _, rsc := range n.Resources {
			if id, _, _ := strings.Cut(rsc.ID, ":"); id != resource {
				continue
			}
			newest, stopped := -2, true
			for _, op := range rsc.Ops {
				call, err := strconv.Atoi(op.Call)
				if op.Status == "-1" || err != nil { // pending
					newest, stopped = math.MaxInt, false
					break
				}
				if op.Operation == "notify" || call < newest {
					continue
				}
				newest = call
				completed := op.Status == "0"
				stopSucceeded := op.Operation == "stop" && op.Code == "0"
				foundNotRunning := op.Operation == "monitor" && op.Code == "7"
				stopped = completed && (stopSucceeded || foundNotRunning)
			}
			if !stopped {
				active = append(active, n.Name)
				break
			}
		}
	}
	return active, nil
}
