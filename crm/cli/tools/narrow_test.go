package tools

import (
	"os"
	"strings"
	"testing"

	"systole/crm/cli/tools/cibtools"
	"systole/crm/cli/tools/crmmon"
	"systole/crm/cli/tools/crmsimulate"
)

// What cannot be done as it is written changes nothing.
func TestRefusalsChangeNothing(t *testing.T) {
	for _, line := range []string{
		"crm_attribute -P ^none$ -D", "crm_attribute -P enabled -v 1", "crm_attribute -N a -t crm_config -n x -v 1", "crm_attribute -l reboot -i ms -D",
		"crm_attribute -z -l reboot -n cpu -v 1", "crm_attribute -n x -v 1 -G", "crm_attribute -i none -v 1", "crm_master web -v 1", "crm_resource -r web -B -M -N b",
		"crm_resource -r web --delete-parameter=", "crm_resource -C -I 10s", "cibadmin -E -f -o constraints", "cibadmin -D -o resorces -X <primitive/>",
		"corosync-cfgtool -R", "corosync-quorumtool -f",
	} {
		s := newStory(t)
		tool, args, _ := strings.Cut(line, " ")
		if strings.HasPrefix(tool, "corosync") {
			s.serve()
		}
		s.env["OCF_RESOURCE_INSTANCE"] = "idle"
		if code, _, errs := s.call(Programs[tool], args); code != 64 && code != 105 || errs == "" || s.cib() != twoNodes {
			t.Errorf("%s: status %d, %q, changed: %v", line, code, errs, s.cib() != twoNodes)
		}
	}
}

func TestPatternMatchesAPart(t *testing.T) {
	newStory(t).play(CrmAttribute,
		step{"-l reboot -P ^fail- -D", 0, ""},
		step{"-l reboot -G", 0, "scope=status  name=master-web value=7\n"},
	)
}

func TestPatchWithoutVersion(t *testing.T) {
	s := newStory(t)
	old, patch := s.path+".old", s.path+".patch"
	save := func(path, doc string) {
		if err := os.WriteFile(path, []byte(doc), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	save(old, twoNodes)
	s.play(cibtools.Cibadmin, step{"-B", 0, ""})
	s.play(CrmAttribute, step{"-n x -v 1", 0, ""})
	_, out, _ := s.call(cibtools.CrmDiff, "-u -o "+old+" -n "+s.path)
	save(patch, out)
	s.write(strings.Replace(twoNodes, `epoch="5"`, `epoch="50"`, 1))
	s.play(cibtools.Cibadmin, step{"-P -x " + patch, 0, ""})
	s.play(CrmAttribute, step{"-n x -q", 0, "1\n"})
}

func TestModify(t *testing.T) {
	s := newStory(t)
	for _, c := range []struct{ args, data, want string }{
		{"-M -o op_defaults", `<op_defaults><meta_attributes id="d"/></op_defaults>`, `<meta_attributes id="d"/>`},
		{"-M", `<primitive id="idle"><instance_attributes id="own"/><instance_attributes id-ref="web-i"/></primitive>`, `<instance_attributes id="own"/><instance_attributes id-ref="web-i"/></primitive>`},
		{"-M", `<primitive id="idle" description="again"><instance_attributes id-ref="web-i"/></primitive>`, `<instance_attributes id="own"/><instance_attributes id-ref="web-i"/></primitive>`},
		{"-C -A //primitive[@id='idle']", `<instance_attributes id-ref="d"/>`, `<instance_attributes id="own"/><instance_attributes id-ref="web-i"/><instance_attributes id-ref="d"/></primitive>`},
	} {
		if err := os.WriteFile(s.path+".data", []byte(c.data), 0o600); err != nil {
			t.Fatal(err)
		}
		s.play(cibtools.Cibadmin, step{c.args + " -x " + s.path + ".data", 0, ""})
		if got := strings.ReplaceAll(strings.Join(strings.Fields(s.cib()), " "), "> <", "><"); !strings.Contains(got, c.want) {
			t.Errorf("%s %s: no %s in\n%s", c.args, c.data, c.want, got)
		}
	}
}

// A role can be tried on a file.
func TestRolesOnAFile(t *testing.T) {
	s := newSite(t, `primitive web ocf:test:Toy params $id=secret passwd=hunter2
primitive db ocf:test:Toy
role keeper read cib write ref:web deny ref:secret
acl_target joe keeper
property enable-acl=true
`)
	if _, out, _ := s.call(cibtools.Cibadmin, "-Q -U joe --show-access"); !strings.Contains(out, "vvv---[ ~DENIED~ ]---vvv\n        <instance_attributes id=\"secret\">") {
		t.Errorf("the rights are not marked:\n%s", out)
	}
	if _, out, _ := s.call(cibtools.Cibadmin, "-Q -U joe --show-access -o resources"); !strings.Contains(out, "-->\nvvv---[ READABLE ]---vvv\n<resources>\n  vvv---[ WRITABLE ]") {
		t.Errorf("the section lacks the right that it inherits:\n%s", out)
	}
	s.play(cibtools.Cibadmin, step{"-U joe -D -A //primitive[@id='db']", 4, "Permission denied"}, step{"-U joe -B", 4, "Permission denied"})
	s.env["CIB_user"] = "joe"
	s.play(CrmResource, step{"-r web -g passwd", 0, ""}, step{"-r db -p x -v 1", 4, "joe"}, step{"-r web -m -p priority -v 1 -Q", 0, ""})
	s.env["CIB_user"] = "stranger"
	s.play(CrmResource, step{"-l", 4, "no role"})
	s.env["CIB_user"] = "root"
	s.play(CrmResource, step{"-r web -g passwd", 0, "hunter2\n"}, step{"-r web -m -g priority", 0, "1\n"})
}

const elsewhere = `primitive far ocf:pacemaker:remote
primitive vm ocf:test:Toy meta remote-node=guest
`

func TestNodesByKind(t *testing.T) {
	newSite(t, elsewhere).play(Crmadmin,
		step{"-N -q", 0, "a\nb\nguest\nfar\n"},
		step{"--nodes remote", 0, "remote node: far (far)\n"},
		step{"-N guest,cluster -q", 0, "a\nb\nguest\n"},
		step{"-N member -q", 0, "a\nb\nguest\nfar\n"},
	)
}

// What will not work here is named without -V, and is no error.
func TestVerifyNamesWhatIsNotKept(t *testing.T) {
	s := newSite(t, elsewhere)
	code, _, errs := s.call(cibtools.CrmVerify, "-x "+s.path)
	if code != 0 || !strings.Contains(errs, "not kept: far: ") || !strings.Contains(errs, "not kept: vm: ") || !strings.Contains(errs, "two-node-takeover") {
		t.Errorf("status %d\n%s", code, errs)
	}
}

func TestSimulateInPlaceWithANewNode(t *testing.T) {
	s := newStory(t)
	if code, _, errs := s.call(crmsimulate.Run, "-L -X -u c"); code != 0 {
		t.Fatalf("status %d: %s", code, errs)
	}
	s.play(CrmNode, step{"-l", 0, "1 a member\n2 b member\nc c member\n"})
	s.serve()
	s.play(crmsimulate.Run, step{"-L -X", 64, "needs a file"})
}

func TestMonitorFilters(t *testing.T) {
	s := newSite(t, shop+"primitive u ocf:test:Toy\nclone us u meta globally-unique=true\nbundle box docker image=i replicas=2 network ip-range-start=192.0.2.1\n")
	for _, c := range []struct{ args, want, not string }{
		{"--resource www", "www", `id="ip"`}, {"--resource mail", "packs", `id="log"`}, {"--resource u:1", "u:1", "u:0"}, {"--resource box-docker-1", "box-docker-1", "192.0.2."},
	} {
		for _, format := range []string{"text", "xml"} {
			if _, out, _ := s.call(crmmon.Run, "-1 -U all -I resources --output-as="+format+" "+c.args); !strings.Contains(out, c.want) || strings.Contains(out, c.not) {
				t.Errorf("%s:\n%s", c.args, out)
			}
		}
	}
	if _, out, _ := s.call(crmmon.Run, "-1 --resource box --node b"); strings.Count(out, "192.0.2.") != 1 {
		t.Errorf("--node b:\n%s", out)
	}
}

// The tools note in a file who has changed it, and when. That is part of its version.
func TestDiffWithoutVersion(t *testing.T) {
	s := newSite(t, "")
	before := newStory(t)
	before.write(s.cib())
	s.play(cibtools.Cibadmin, step{"--bump", 0, ""})
	s.play(cibtools.CrmDiff, step{"-u -o " + before.path + " -n " + s.path, 0, ""}, step{"-o " + before.path + " -n " + s.path, 1, ""})
}

func TestStateBesideTheAnswer(t *testing.T) {
	s := newSite(t, "primitive web ocf:test:Toy\nprimitive old ocf:test:Toy\ngroup site web\n")
	if _, out, _ := s.call(CrmResource, "-r web -q --output-as=xml"); !strings.Contains(out, `<resource_config>`+"\n"+`    <resource id="web" resource_agent="ocf:test:Toy" role="Started"`) {
		t.Errorf("the state of the resource is missing:\n%s", out)
	}
	s.play(CrmResource, step{"-r old -D -t primitive", 0, ""})
	if _, out, _ := s.call(CrmResource, "-r old -O"); !strings.Contains(out, "ORPHANED Started: old_start_0") {
		t.Errorf("a deleted resource is not marked:\n%s", out)
	}
}

// Of two targets, none may be dropped silently.
func TestTwoTargets(t *testing.T) {
	s := newSite(t, "primitive web ocf:test:Toy\nprimitive db ocf:test:Toy\nlocation near web 1: b\norder first Mandatory: db web\n")
	before := s.cib()
	const twice = "is given twice"
	s.play(CrmResource, step{"-r web -r db --meta -p target-role -v Stopped", 64, twice}, step{"-r web --ban -N a --host-uname b", 64, twice},
		step{"-r web -r web --clear", 0, ""})
	s.play(cibtools.Cibadmin, step{"-D -A //rsc_location -X <rsc_order/>", 64, "nothing was deleted"}, step{"-D -A //rsc_location -A //rsc_order", 64, twice})
	if s.cib() != before {
		t.Errorf("the CIB has changed:\n%s", s.cib())
	}
}

// An unset variable in a script must not let the default step in.
func TestEmptyNames(t *testing.T) {
	s := newSite(t, "primitive web ocf:test:Toy\nlocation cli-ban-web-on-b web role=Started -inf: b\n")
	before := s.cib()
	const empty = "is empty, so nothing was done"
	s.play(CrmResource, step{"-r web --ban --node=", 64, empty}, step{"-r web --clear --host-uname=", 64, empty}, step{"--refresh --resource=", 64, empty})
	s.play(Programs["crm_attribute"], step{"--node= -n stonith-enabled -D", 64, empty})
	s.play(Programs["crm_standby"], step{"--node= -v on", 64, empty})
	s.play(cibtools.Cibadmin, step{"-D --xpath= -X <rsc_location/>", 64, empty})
	if s.cib() != before {
		t.Errorf("the CIB has changed:\n%s", s.cib())
	}
}
