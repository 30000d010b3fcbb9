package lvs

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"systole/integration/lab"
)

// legacy is a load balancer's configuration for another program, to be imported.
type legacy struct {
	name, words string // words are the arguments of crm import
	files       []string
	// more is crm text for what the files do not have: where the directors run, and their address.
	more      string
	unwatched bool // the old configuration has no health checks
}

const address = `
primitive vip ocf:systole:IPaddr2 params ip=10.77.0.100 cidr_netmask=32 nic=eth0 op monitor interval=5s timeout=20s
group site director vip
location site-place site rule -inf: #uname ne director-a and #uname ne director-b
`

// legacies are like the configurations in tutorials: two directors, direct routing, round robin and a persistence of 50 s.
var legacies = []legacy{
	{name: "keepalived", words: "director-a=keepalived-a.conf director-b=keepalived-b.conf", files: []string{"keepalived-a.conf", "keepalived-b.conf"}},
	{name: "ldirectord", words: "ldirectord.cf", files: []string{"ldirectord.cf"}, more: address},
	{name: "ipvsadm", words: "ipvsadm.rules", files: []string{"ipvsadm.rules"}, more: address, unwatched: true},
	{name: "piranha", words: "lvs.cf" + piranhaNodes, files: []string{"lvs.cf"}},
	{name: "haresources", words: "haresources ha.cf", files: []string{"haresources", "ha.cf", "ldirectord.cf"},
		more: "location directors-place ldirectord_1s rule -inf: #uname ne director-a and #uname ne director-b\n"},
}

func imported(s site, l legacy) {
	on := s.directors[0]
	began := time.Now()
	s.loadImported(on, l, "vip=10.77.0.100 mode=dr")
	s.answers("web-")
	s.Logf("served after %v", time.Since(began).Round(100*time.Millisecond))
	s.serving("web-1", "web-2")
	if got := shares(s.oneByOne(url(vip, "80", "/"), 10)); len(got) != 1 || got["web-1"]+got["web-2"] != 10 {
		s.Errorf("a persistent client was served by %v", got)
	}
	active := s.active()
	status := s.sh(active, "crm lvs status")
	for _, want := range []string{": active, process", "tcp 10.77.0.100:80 rr: has quorum (total weight 2, required 1)", "10.77.0.13:80 dr: up, weight 1 of 1", "10.77.0.14:80 dr: up, weight 1 of 1"} {
		if !strings.Contains(status, want) || strings.Contains(status, "problem:") {
			s.Errorf("crm lvs status on %s lacks %q:\n%s", active.Name, want, status)
		}
	}
	s.healthy()
	web := s.webs[0]
	s.sh(on, "crm -w node maintenance "+web.Name) // otherwise a monitor may repair it before the doctor looks
	s.sh(web, "ip addr del "+vip+"/32 dev lo")
	if out, err := s.run(on, "crm", "lvs", "doctor"); err == nil || !strings.Contains(out, web.Name) {
		s.Errorf("crm lvs doctor does not report that %s lacks the address: %v\n%s", web.Name, err, out)
	}
	s.sh(web, "ip addr add "+vip+"/32 dev lo")
	s.sh(on, "crm -w node ready "+web.Name)
	if !l.unwatched {
		s.sh(on, "crm -w node standby web-1")
		s.serving("web-2")
		if got := shares(s.oneByOne(url(vip, "80", "/"), 5)); got["web-2"] != 5 {
			s.Errorf("without web-1: %v", got)
		}
		s.sh(on, "crm -w node online web-1")
		s.serving("web-1", "web-2")
	}
	s.sh(on, "crm -w node standby "+active.Name)
	s.eventually("the other director has the address", func() bool { return s.active() != active })
	s.answers("web-")
	s.healthy()
	s.sh(on, "crm -w node online "+active.Name)
	s.clear()
}

// loadImported imports the files, adds the text in more, and loads the result. With parameters
// for ocf:systole:realserver it adds the web servers too.
func (s site) loadImported(on *lab.Node, l legacy, real string) {
	s.Helper()
	for _, name := range l.files {
		text, err := os.ReadFile(filepath.Join("testdata", name))
		s.must(err)
		_, err = on.Write(filepath.Join("old", name), string(text), 0o600)
		s.must(err)
	}
	webs, err := os.ReadFile("testdata/webs.crm")
	s.must(err)
	if real != "" {
		l.more += strings.Replace(string(webs), "PARAMETERS", real, 1)
	}
	dir := filepath.Join("/lab", on.Name, "old")
	s.sh(on, "cd "+dir+" && crm import "+l.name+" "+l.words+" -o "+dir+"/site.crm")
	script := strings.TrimSuffix(on.Log("old/site.crm"), "commit\n")
	file, err := on.Write("old/whole.crm", s.Lab.WithLongerTimeouts(script+l.more)+"commit\n", 0o600)
	s.must(err)
	s.sh(on, "crm -f "+file)
}

// serving waits until the active director's table has exactly these web servers, with their full weight.
func (s site) serving(names ...string) {
	s.Helper()
	want := []string{"-A -t 10.77.0.100:80 -s rr -p 50"}
	for _, n := range s.webs {
		if slices.Contains(names, n.Name) {
			want = append(want, "-a -t 10.77.0.100:80 -r "+n.Addr.String()+":80 -g -w 1")
		}
	}
	s.eventually("the table has "+strings.Join(names, " and "), func() bool {
		got := slices.Sorted(slices.Values(strings.Split(strings.TrimSpace(s.sh(s.active(), "ipvsadm -Sn")), "\n")))
		return slices.Equal(got, want)
	})
}

// diagnosed waits until crm lvs doctor finds a fault.
func (s site) diagnosed(fault string) {
	s.Helper()
	s.eventually("crm lvs doctor finds "+fault, func() bool {
		out, _ := s.run(s.webs[0], "crm", "lvs", "doctor")
		return strings.Contains(out, fault)
	})
}

// healthy waits until crm lvs doctor finds no fault. After a move it may report one for a moment.
func (s site) healthy() {
	s.Helper()
	var output string
	s.eventually("crm lvs doctor finds nothing", func() bool {
		out, err := s.run(s.webs[0], "crm", "lvs", "doctor")
		if out != output && err != nil {
			s.Logf("the doctor says: %v\n%s", err, out)
		}
		output = out
		return err == nil && strings.TrimSpace(out) == "nothing is wrong"
	})
}
