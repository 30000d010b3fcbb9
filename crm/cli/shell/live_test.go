package shell_test

import (
	"bytes"
	"context"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"systole/agents"
	"systole/crm/api"
	"systole/crm/api/problem"
	"systole/crm/cli"
	"systole/crm/cli/cmdtree"
	"systole/crm/cli/tools/cibtools"
	"systole/crm/service/apiserver"
	"systole/crm/service/cluster"
	"systole/crm/service/validate"
	"systole/resources"
)

// running is a cluster that has a configuration and counts what is committed.
type running struct {
	apiserver.Backend
	doc     string
	status  api.Status
	commits int
	// then is the CIB once the cluster has settled, and old the one in its history.
	then, old string
}

func (r *running) Settle(context.Context, time.Duration) (api.Settled, error) {
	r.doc = r.then
	return api.Settled{Settled: true}, nil
}

func (r *running) HistoryShow(context.Context, string) (api.CIBReply, error) {
	return api.CIBReply{XML: r.old}, nil
}

func (r *running) Status(context.Context) (api.Status, error) { return r.status, nil }

func (r *running) Problems(context.Context) ([]problem.Problem, error) { return nil, nil }

func (r *running) FenceHistory(context.Context, string) ([]api.FenceEvent, error) { return nil, nil }

func (r *running) UpdateAttr(context.Context, api.AttrUpdate) error {
	r.commits++
	return nil
}

func (r *running) CIB(context.Context, bool) (api.CIBReply, error) {
	return api.CIBReply{XML: r.doc}, nil
}

func (r *running) Propose(context.Context, api.Proposal) (api.ProposeReply, error) {
	r.commits++
	return api.ProposeReply{}, nil
}

// A running cluster gets no parameters that the agents refuse, and no data that nothing
// fences; crm -F does both. A daemon of an older release asks no agents.
func TestCommitToARunningCluster(t *testing.T) {
	registry := agents.New(agents.Config{})
	defer registry.Close()
	asking := validate.NewServer(validate.ServerOptions{Local: validate.Local{Node: "a", Lookup: registry.Lookup,
		Native: func(id resources.AgentID) bool { return id.Provider == agents.NativeProvider }}, Members: func() []cluster.Member { return nil }})
	root := func(options string) string {
		return `<cib validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0"><configuration><crm_config><cluster_property_set id="cib-bootstrap-options">` +
			`<nvpair id="s" name="stonith-enabled" value="false"/>` + options + `</cluster_property_set></crm_config>` +
			`<nodes><node id="1" uname="n1"/></nodes><resources><primitive id="up" class="ocf" provider="systole" type="Dummy"/></resources><constraints/></configuration>` +
			`<status><node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member"><lrm id="1"><lrm_resources><lrm_resource id="up" type="Dummy" class="ocf" provider="systole">` +
			`<lrm_rsc_op id="up_last_0" operation_key="up_start_0" operation="start" transition-key="4:1:0:a" transition-magic="0:0;4:1:0:a" call-id="5" rc-code="0" op-status="0" interval="0"/>` +
			`</lrm_resource></lrm_resources></lrm></node_state></status></cib>`
	}
	for _, c := range []struct {
		command string
		options string
		deaf    bool
		commits int
		says    string
	}{
		{"configure primitive p ocf:systole:Delay params startdelay=1", "", false, 1, ""},
		{"configure primitive p ocf:systole:IPaddr2 params ip=192.0.2.300", "", false, 0, `ERROR: p: ocf:systole:IPaddr2 cannot run with these parameters: parameter "ip" of IPaddr2: "192.0.2.300" is not an IP address`},
		{"-F configure primitive p ocf:systole:IPaddr2 params ip=192.0.2.300", "", false, 1, "commit forced"},
		{"configure primitive p ocf:systole:IPaddr2 params ip=192.0.2.300", "", true, 1, "WARNING: could not ask the resource agents to validate the parameters"},
		{"configure primitive db ocf:systole:mysql", "", false, 0, "ERROR: db: fencing is not in use, so two nodes may write this resource's shared data"},
		{"configure delete up", "", false, 0, "up is running on n1; stop it first"},
		{"-F configure primitive db ocf:systole:mysql", "", false, 1, "commit forced"},
		{"configure primitive db ocf:systole:mysql", `<nvpair id="w" name="accept-unfenced-data" value="2026-12-18"/>`, false, 1, "accepted on 2026-12-18"},
	} {
		r := &running{doc: root(c.options)}
		h := apiserver.Handler{Backend: r, Access: apiserver.Access{UID: os.Getuid()}, Cluster: asking.AdminHandler()}
		if c.deaf {
			h.Cluster = http.NotFoundHandler()
		}
		code, errs := crmAgainst(t, h, c.command)
		if (code == 0) != (c.commits > 0) || r.commits != c.commits || !strings.Contains(errs, c.says) {
			t.Errorf("crm %s: status %d, %d commits\n%s", c.command, code, r.commits, errs)
		}
	}
}

// crmAgainst runs a command against a daemon's API, and returns the exit status and the standard error.
func crmAgainst(t *testing.T, h apiserver.Handler, command string) (int, string) {
	code, _, errs := outputAgainst(t, h, command)
	return code, errs
}

// outputAgainst gives the command what follows its first line as standard input.
func outputAgainst(t *testing.T, h apiserver.Handler, command string) (status int, stdout, stderr string) {
	command, input, _ := strings.Cut(command, "\n")
	socket := filepath.Join(t.TempDir(), "s")
	l, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: h.Routes(), ConnContext: apiserver.ConnContext}
	go server.Serve(l)
	defer server.Close()
	var out, errs bytes.Buffer
	io := cli.IO{In: strings.NewReader(input), Out: &out, Err: &errs, Name: "crm", Env: func(name string) string {
		return map[string]string{"SYSTOLE_SOCKET": socket, "CIB_shadow_dir": filepath.Dir(socket), "HOME": t.TempDir(), "PATH": os.Getenv("PATH")}[name]
	}}
	run := cmdtree.Run
	if args, isTool := strings.CutPrefix(command, "cibadmin "); isTool {
		run, command = cibtools.Cibadmin, args
	}
	code := run(t.Context(), &io, strings.Fields(command))
	return int(code), out.String(), errs.String()
}

const fenced = `<cib validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0"><configuration><crm_config/>
<nodes><node id="1" uname="a"/><node id="2" uname="b"/><node id="3" uname="c"/></nodes>
<resources><primitive id="f" class="stonith" type="fence_x"/></resources><constraints/></configuration><status/></cib>`

func TestStatusNamesAMachineThatDoesNotWork(t *testing.T) {
	const fault = "Node b takes no TCP."
	h := apiserver.Handler{Backend: &running{doc: fenced, status: api.Status{Faults: []string{fault}}}, Access: apiserver.Access{UID: os.Getuid()}}
	for command, want := range map[string]string{"status": "WARNING: " + fault + "\n", "status xml": ""} {
		if code, errs := crmAgainst(t, h, command); code != 0 || errs != want {
			t.Errorf("crm %s: status %d and %q, want %q", command, code, errs, want)
		}
	}
}

func TestStatusSaysOnceHowThePairStands(t *testing.T) {
	const sentence = "a has lost b."
	r := &running{doc: strings.Replace(fenced, `<node id="3" uname="c"/>`, "", 1),
		status: api.Status{Pair: &api.PairStatus{Peer: "b", State: "waiting", Sentence: sentence, Trouble: true}, Faults: []string{sentence}, Warnings: []string{sentence}}}
	for command, want := range map[string]int{"status": 1, "cluster status": 1, "status xml": 0, "status simple": 0} {
		_, out, errs := outputAgainst(t, apiserver.Handler{Backend: r, Access: apiserver.Access{UID: os.Getuid()}, Cluster: http.NotFoundHandler()}, command)
		if strings.Count(out, "Pair: waiting") != want || strings.Count(out+errs, sentence) != want {
			t.Errorf("crm %s: want the sentence %d times:\n%s%s", command, want, out, errs)
		}
	}
}

func TestClusterStatusJustAfterAStart(t *testing.T) {
	for _, c := range []struct {
		status api.Status
		want   bool
	}{{api.Status{Uptime: 900}, true}, {api.Status{Uptime: 900, Quorum: true}, false}, {api.Status{Uptime: 60_000}, false}} {
		h := apiserver.Handler{Backend: &running{doc: fenced, status: c.status}, Access: apiserver.Access{UID: os.Getuid()}, Cluster: http.NotFoundHandler()}
		if _, errs := crmAgainst(t, h, "cluster status"); strings.Contains(errs, "only just started") != c.want {
			t.Errorf("after %v ms, quorum %v: %q", c.status.Uptime, c.status.Quorum, errs)
		}
	}
}

func TestExplainNamesAPairThatWaits(t *testing.T) {
	for state, want := range map[string]bool{"waiting": true, "alone": false} {
		r := &running{doc: strings.Replace(fenced, `<node id="3" uname="c"/>`, "", 1), status: api.Status{Pair: &api.PairStatus{State: state, Sentence: "A sentence.", Trouble: true}}}
		if code, out, errs := outputAgainst(t, apiserver.Handler{Backend: r, Access: apiserver.Access{UID: os.Getuid()}}, "explain f"); code != 0 || strings.HasPrefix(out, "A sentence.\n") != want {
			t.Errorf("%s: status %d\n%s%s", state, code, out, errs)
		}
	}
}

// The request would have no effect now, and might be carried out long after the peer has returned.
func TestFencingByHandIsRefusedWhileAPairWaits(t *testing.T) {
	for state, refused := range map[string]bool{"waiting": true, "alone without proof": true, "together": false} {
		r := &running{doc: fenced, status: api.Status{Pair: &api.PairStatus{State: state, Sentence: "A sentence."}}}
		code, errs := crmAgainst(t, apiserver.Handler{Backend: r, Access: apiserver.Access{UID: os.Getuid()}}, "-F node fence b")
		if (code != 0) != refused || (r.commits == 0) != refused || strings.Contains(errs, "A sentence.") != refused {
			t.Errorf("%s: status %d, %d commits\n%s", state, code, r.commits, errs)
		}
	}
}

func TestFencingByHandKeepsTheQuorum(t *testing.T) {
	for _, c := range []struct{ command, voters, online, says string }{
		{"node fence b", "abc", "abc", ""},
		{"node fence c", "abc", "ab", ""},
		{"node fence b", "abc", "ab", "bring back c first"},
		{"-F node fence b", "abc", "ab", ""},
		{"node fence b", "ab", "ab", "add a third voting node first"},
		{"node fence c", "ab", "abc", ""},
	} {
		r := &running{doc: fenced}
		for _, name := range []string{"a", "b", "c"} {
			r.status.Nodes = append(r.status.Nodes, api.NodeStatus{Name: name, Voter: strings.Contains(c.voters, name), Online: strings.Contains(c.online, name)})
		}
		code, errs := crmAgainst(t, apiserver.Handler{Backend: r, Access: apiserver.Access{UID: os.Getuid()}}, c.command)
		if refused := c.says != ""; (code == 107) != refused || (r.commits == 0) != refused || !strings.Contains(errs, c.says) {
			t.Errorf("%+v: status %d, %d commits\n%s", c, code, r.commits, errs)
		}
	}
}

func TestNodeServerPrintsWholeAddresses(t *testing.T) {
	r := &running{
		doc:    `<cib validate-with="pacemaker-3.9"><configuration><nodes><node id="1" uname="a"/><node id="2" uname="b"/></nodes></configuration></cib>`,
		status: api.Status{Nodes: []api.NodeStatus{{Name: "a", Address: "192.0.2.11:7737"}, {Name: "b", Address: "[2001:db8::12]:7737"}}},
	}
	_, got, errs := outputAgainst(t, apiserver.Handler{Backend: r, Access: apiserver.Access{UID: os.Getuid()}}, "node server")
	if want := "192.0.2.11\n2001:db8::12\n"; got != want {
		t.Errorf("got %q, want %q\n%s", got, want, errs)
	}
}
