package resources

import "strings"

// This file lists how the built-in agents differ from the OCF scripts that they replace when a script is not installed.

// Difference is one way in which a built-in agent behaves differently from the script of the same name.
type Difference struct {
	Agent string // the script, as in ocf:heartbeat:mysql
	// The difference matters to a resource that sets the parameter With, and does not set the parameter Without. With is empty if
	// the difference may matter to any resource.
	With, Without string
	// Ignored means that only the script has the parameter With.
	Ignored bool
	Text    string // a description for the user
}

func ignored(agent, parameter, why string) Difference {
	return Difference{Agent: agent, With: parameter, Ignored: true, Text: parameter + " is ignored" + why}
}

// Differences lists all known differences.
var Differences = []Difference{
	{Agent: "ocf:heartbeat:IPaddr2", Text: "the address fails without a link (link_check), and does not start while another host has it (duplicate_check)"},
	{Agent: "ocf:heartbeat:IPaddr2", Text: "nodad is true by default"},
	{Agent: "ocf:heartbeat:IPaddr2", Text: "mac, network_namespace and unique_clone_address are refused"},
	ignored("ocf:heartbeat:IPaddr2", "arp_sender", ", because the agent sends announcements itself, on Ethernet only"),
	ignored("ocf:heartbeat:IPaddr2", "send_arp_opts", ", because the agent sends announcements itself"),
	ignored("ocf:heartbeat:IPaddr2", "run_arping", "; use duplicate_check"),
	ignored("ocf:heartbeat:IPaddr2", "clusterip_hash", ", because nodes cannot share an address"),
	ignored("ocf:heartbeat:IPaddr2", "lvs_ipv6_addrlabel_value", ", because the address is deprecated instead of labelled"),
	{Agent: "ocf:heartbeat:apache", Text: "testregex has no default, and no status page is requested unless statusurl or testregex is set"},
	{Agent: "ocf:heartbeat:mysql", Text: "the server runs without mysqld_safe, and replicates by GTID, semi-synchronously"},
	{Agent: "ocf:heartbeat:mysql", With: "replication_passwd", Without: "replication_user", Text: "replication_user is repl by default, not root"},
	{Agent: "ocf:heartbeat:mysql", With: "test_user", Without: "test_passwd", Text: "test_user logs in at every check level, so it may need test_passwd"},
	{Agent: "ocf:heartbeat:nfsserver", Text: "grace and lease time are 10 s by default, and rpcpipefs_dir is /run/rpc_pipefs"},
	{Agent: "ocf:heartbeat:nfsserver", Text: "NFS 3 is served by default, but rpc.statd is monitored only if you set nfsv4_only=false"},
	{Agent: "ocf:heartbeat:nginx", With: "status10regex", Without: "status10url", Text: "status10url has no default, so set it to have a page checked"},
	{Agent: "ocf:heartbeat:nginx", With: "status10url", Without: "status10regex", Text: "status10regex has no default, so any successful response passes"},
	ignored("ocf:pacemaker:Dummy", "envfile", ""),
	ignored("ocf:pacemaker:Dummy", "passwd", ""),
	ignored("ocf:pacemaker:Stateful", "envfile", ""),
	ignored("ocf:pacemaker:Stateful", "notify_delay", "; use op_sleep"),
}

// StandInNote returns the sentence that begins the description of a built-in agent which replaces a missing script.
func StandInNote(script AgentID) string {
	return script.String() + " is not installed on this node; ocf:systole:" + script.Type + " is used instead."
}

// DifferencesFrom returns how this agent differs from script; nil unless m describes the built-in agent that stands in for it.
func (m *Metadata) DifferencesFrom(script AgentID) (found []Difference) {
	if !strings.Contains(m.Long, StandInNote(script)) {
		return nil
	}
	for _, d := range Differences {
		if d.Agent == script.String() {
			found = append(found, d)
		}
	}
	return found
}
