package crmshpcs

// crmshAlertsAndACLs configures alerts and access lists with crmsh.
func (p *play) crmshAlertsAndACLs() {
	p.run([]string{crmshPath, "-D", "plain"}, []step{
		{do: "configure alert page /bin/true attributes room=7 meta timeout=10s select nodes fencing to ops", ask: "cibadmin -Q -o alerts", shows: `(?s)<alert id="page" path="/bin/true">.*name="room" value="7".*<select_nodes/>.*<recipient [^>]*value="ops"`},
		{do: "configure show page", says: `(?s)alert page "?/bin/true"?.*attributes room=7.*select nodes fencing.*to ops`},
		{do: "configure role viewer read xpath:/cib", ask: "cibadmin -Q -o acls", shows: `(?s)<acl_role id="viewer">.*kind="read"[^>]*xpath="/cib"`},
		{do: "configure role mover write xpath://constraints read ref:ping", ask: "cibadmin -Q -o acls", shows: `reference="ping"`},
		{do: "configure role switcher write meta:ping:target-role read status", ask: "cibadmin -Q -o acls", shows: `(?s)<acl_role id="switcher">.*kind="write"[^>]*xpath="[^"]*target-role.*kind="read"[^>]*xpath="/cib/status"`},
		{do: "configure acl_target hacluster viewer mover", ask: "cibadmin -Q -o acls", shows: `(?s)<acl_target id="hacluster">.*<role id="viewer"/>.*<role id="mover"/>`},
		{do: "configure show", says: `(?s)role mover .*role viewer .*acl_target hacluster`},
		{do: "configure show hacluster", says: `(?s)acl_target hacluster .*viewer.*mover`},
		{do: "configure delete hacluster switcher mover viewer page", ask: "cibadmin -Q -o configuration", shows: `(?s)<alerts/>.*<acls/>`},
	})
}

// pcsAlertsAndACLs configures the same with pcs.
func (p *play) pcsAlertsAndACLs() {
	p.run([]string{pcsPath}, []step{
		{do: "alert create path=/bin/true id=page description=night options room=7 meta timeout=10s", ask: "cibadmin -Q -o alerts", shows: `<alert [^>]*id="page"`},
		{do: "alert recipient add page value=ops id=ops options room=8", ask: "cibadmin -Q -o alerts", shows: `<recipient [^>]*value="ops"`},
		{do: "alert config", says: `(?s)Alert: page \(path=/bin/true\).*Description: night.*room=7.*timeout=10s.*Recipient: ops \(value=ops\).*room=8`},
		{do: "alert update page path=/bin/false options room=9", ask: "cibadmin -Q -o alerts", shows: `path="/bin/false"`},
		{do: "alert recipient update ops value=boss", ask: "cibadmin -Q -o alerts", shows: `value="boss"`},
		{do: "alert recipient remove ops"},
		{do: "alert config", says: `room=9\n(?:.*\n)?.*timeout=10s\n$`},
		{do: "alert remove page", ask: "cibadmin -Q -o alerts", shows: `^<alerts/>`},
		{do: "acl role create viewer description=looks read xpath /cib", ask: "cibadmin -Q -o acls", shows: `<acl_role [^>]*id="viewer"`},
		{do: "acl role create mover write xpath //constraints read id ping"},
		{do: "acl user create hacluster viewer", ask: "cibadmin -Q -o acls", shows: `<acl_target id="hacluster">`},
		{do: "acl group create users viewer", ask: "cibadmin -Q -o acls", shows: `<acl_group id="users">`},
		{do: "acl role assign mover to user hacluster"},
		{do: "acl permission add viewer deny id vip", ask: "cibadmin -Q -o acls", shows: `kind="deny"[^>]*reference="vip"`},
		{do: "acl enable", ask: "crm_attribute -t crm_config -n enable-acl -G", shows: `value=true`},
		{do: "acl config", says: `(?s)ACLs are enabled.*User: hacluster.*Roles: viewer mover.*Group: users.*Roles: viewer.*Role: viewer.*Description: looks.*read xpath /cib.*deny id vip`},
		{do: "acl disable", ask: "crm_attribute -t crm_config -n enable-acl -G", shows: `value=false`},
		{do: "acl permission delete viewer-deny"},
		{do: "acl role unassign mover from user hacluster"},
		{do: "acl role delete mover"},
		{do: "acl user delete hacluster"},
		{do: "acl group delete users"},
		{do: "acl role delete viewer", ask: "cibadmin -Q -o acls", shows: `^<acls/>`},
	})
}
