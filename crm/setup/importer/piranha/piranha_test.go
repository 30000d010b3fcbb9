package piranha_test

import (
	"bufio"
	"context"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"systole/agents/ipvs/config"
	"systole/agents/support/check"
	"systole/agents/support/check/probe"
	"systole/agents/support/process"
	"systole/crm/setup/importer"
	"systole/crm/setup/importer/importertest"
	"systole/crm/setup/importer/piranha"
)

func TestGolden(t *testing.T) {
	for _, name := range []string{"nat", "fos"} {
		f := importertest.File(t, name+".cf")
		r := piranha.Import(piranha.Source{File: f, Primary: "lb-a", Backup: "lb-b"})
		if r.Err != nil {
			t.Error(r.Err)
		}
		importertest.Check(t, r, f)
		importertest.Golden(t, r, name)
	}
}

func imported(t *testing.T, src piranha.Source, text string) importer.Result {
	t.Helper()
	src.File = importer.File{Name: "lvs.cf", Text: text}
	r := piranha.Import(src)
	importertest.Check(t, r, src.File)
	return r
}

func site(global, virtual, server string) string {
	return "primary = 192.0.2.11\nnetwork = direct\n" + global + "\nvirtual web {\naddress = 192.0.2.100 eth0:1\n" + virtual + "\nserver a {\naddress = 10.0.0.1\n" + server + "\n}\n}\n"
}

func failover(inside string) string {
	return "service = fos\nfailover web {\naddress = 127.0.0.1\nstart_cmd = /bin/a\nstop_cmd = /bin/b\n" + inside + "\n}\n"
}

// Each keeps its meaning, or says what is lost. A want that begins with ! must not be there.
func TestMeaning(t *testing.T) {
	for name, c := range map[string]struct {
		text string
		want []string
	}{
		"defaults":             {site("", "", ""), []string{"virtual tcp 192.0.2.100:80 forward=dr scheduler=wlc panic=off", "check tcp interval=10s timeout=10s rise=18 fall=1", "group site director web-vip ", "!location", "any node of the cluster", " 0 not supported"}},
		"tunnel":               {site("network = tunnel", "", ""), []string{"forward=tun", "overridden by line 3"}},
		"unknown network":      {site("network = bridge", "", ""), []string{"!primitive", "use nat, direct or tunnel"}},
		"router without NAT":   {site("nat_router = 10.0.0.254 eth1:1", "", ""), []string{"!nat-router", " 0 not supported"}},
		"empty router":         {site("network = nat\nnat_router = 0.0.0.0 eth1:1", "", ""), []string{"!nat-router", " 0 not supported"}},
		"port without NAT":     {site("", "", "port = 8080"), []string{"real 10.0.0.1:80;", "port=8080", "forwarded to their original port"}},
		"mask alone":           {site("", "persistent = 0\npmask = 255.255.255.0", ""), []string{"!netmask=255", "!persistent=", " 0 not supported"}},
		"no mark":              {site("", "fwmark = 0", ""), []string{"virtual tcp"}},
		"UDP":                  {site("", "protocol = udp", ""), []string{"virtual udp", "check udp", " 0 not supported"}},
		"unknown scheduler":    {site("", "scheduler = best", ""), []string{"real 10.0.0.1:80", "not supported +scheduler"}},
		"misspelt key":         {site("", "persistant = 60", ""), []string{"did you mean persistent"}},
		"wrong weight":         {site("", "", "weight = -1"), []string{"real 10.0.0.1:80;", "1 is used"}},
		"long reentry":         {site("", "timeout = 1\nreentry = 3600", ""), []string{"rise=1000 ", " 0 not supported"}},
		"wrong expression":     {site("", "expect = \"(\"\nuse_regex = 1", ""), []string{"check tcp", "not supported +expect"}},
		"program without path": {site("", "send_program = \"ask %h\"\nexpect = OK", ""), []string{"check tcp interval", "absolute path"}},
		"service twice":        {site("", "", "") + "virtual b {\naddress = 192.0.2.100\n}\n", []string{"it is already defined at", "!primitive b-vip", "taken over +network"}},
		"brace below":          {"network = direct\nvirtual web\n{\naddress = 192.0.2.100\n}\n", []string{"virtual tcp", " 0 not supported"}},
		"unit":                 {failover("start_cmd = \"systemctl start nginx.service\"\nstop_cmd = \"/sbin/service nginx stop\""), []string{"primitive web service:nginx "}},
		"two services":         {failover("start_cmd = \"/etc/init.d/a start\"\nstop_cmd = \"/etc/init.d/b stop\""), []string{"primitive web ocf:systole:script"}},
		"no stop":              {failover("stop_cmd ="), []string{"!primitive", "needs a start_cmd and a stop_cmd"}},
	} {
		t.Run(name, func(t *testing.T) { importertest.Expect(t, imported(t, piranha.Source{}, c.text), c.want...) })
	}
}

// A backup that has no name must not be kept out.
func TestMachines(t *testing.T) {
	for global, want := range map[string]string{
		"backup = 192.0.2.12":                    "!site-place",
		"backup = 192.0.2.12\nbackup_active = 0": "site-place site rule -inf: #uname ne a$",
		"backup = 0.0.0.0":                       "site-place site rule -inf: #uname ne a$",
	} {
		importertest.Expect(t, imported(t, piranha.Source{Primary: "a"}, site(global, "", "")), "site-on-a site 100: a", want)
	}
}

func TestBrokenSyntax(t *testing.T) {
	whole := site("", "", "")
	for text, want := range map[string]string{
		strings.TrimSuffix(whole, "}\n"): "lvs.cf:4: virtual web is not closed",
		whole + "}\n":                    "lvs.cf:12: ",
		"server a {\n":                   "lvs.cf:1: ",
		"primary = 192.0.2.1\n":          "no active virtual server",
	} {
		if err := imported(t, piranha.Source{}, text).Err; err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}

// Only an lvs.cf is taken for one: the inputs of all importers are asked.
func TestIs(t *testing.T) {
	files, _ := filepath.Glob("../*/testdata/*")
	found := 0
	for _, name := range files {
		text, _ := os.ReadFile(name)
		is := piranha.Is(string(text))
		if is {
			found++
		}
		if is != (strings.HasPrefix(name, "../piranha/") && strings.HasSuffix(name, ".cf")) {
			t.Errorf("%s is taken for an lvs.cf: %v", name, is)
		}
	}
	if found == 0 {
		t.Error("no lvs.cf was found")
	}
}

// The checks of a director and the monitors of a failover service are run against a server, which answers with the
// line that it is sent and keeps the connection open.
func TestSendAndExpect(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			defer conn.Close()
			go func() {
				line, _ := bufio.NewReader(conn).ReadString('\n')
				conn.Write([]byte(line))
			}()
		}
	}()
	at := netip.MustParseAddrPort(l.Addr().String())
	_, port, _ := strings.Cut(at.String(), ":")
	for keys, healthy := range map[string]bool{
		``:                                      true,
		`send = "220 ready\r\n"|expect = "220"`: true,
		`send = "554 not 220\r\n"|expect = "220"`:                      false,
		`send = "a.c\n"|expect = "*"`:                                  true,
		`send = "abc\n"|expect = "a.c"`:                                false,
		`send = "x abc\n"|expect = "a.c"|use_regex = 1`:                true,
		`send = "it's #$(x)\t\\n\"; \n"|expect = "it's #$(x)\t\\n\";"`: true,
		`send_program = "/bin/echo OK %h"|expect = "OK 127.0.0.1"`:     true,
		`send_program = "/bin/echo NOT OK"|expect = "OK"`:              false,
		`send_program = "/bin/echo FAIL"|expect = "O+K"|use_regex = 1`: false,
		`send_program = "/bin/false"`:                                  false,
	} {
		keys = strings.ReplaceAll(keys, "|", "\n") + "\ntimeout = 1\nport = " + port
		r := imported(t, piranha.Source{}, site("", keys, ""))
		cfg, err := config.Parse(importertest.Services(t, r)[0], config.Defaults{})
		if err != nil {
			t.Fatal(err)
		}
		ask, err := probe.New(check.Check{Target: at, Spec: cfg.Virtuals[0].Reals[0].Checks[0]})
		if err != nil {
			t.Fatal(err)
		}
		// A check waits for more of an answer that does not match yet.
		ctx, cancel := context.WithTimeout(t.Context(), map[bool]time.Duration{true: time.Minute, false: 100 * time.Millisecond}[healthy])
		defer cancel()
		if got := ask(ctx); got.OK != healthy {
			t.Errorf("check of %q: %+v, want healthy %v\n%s", keys, got, healthy, cfg)
		}

		var argv []string
		for p := range importertest.Load(t, imported(t, piranha.Source{}, failover(keys))).Path("resources", "group").Each("primitive") {
			if p.ID() == "web-check" {
				argv, err = process.Words(p.Path("instance_attributes", "nvpair").Get("value"))
			}
		}
		if err != nil || argv == nil {
			t.Fatalf("monitor of %q: %q, %v", keys, argv, err)
		}
		if out, err := exec.CommandContext(t.Context(), argv[0], argv[1:]...).CombinedOutput(); (err == nil) != healthy || len(out) > 0 {
			t.Errorf("monitor %q: %v %s, want healthy %v", argv, err, out, healthy)
		}
	}
}

func FuzzImport(f *testing.F) {
	for _, name := range []string{"nat.cf", "fos.cf"} {
		f.Add(importertest.File(&testing.T{}, name).Text)
	}
	f.Add(site("syncdaemon = 1\nsyncd_iface = \"a b\"", "fwmark = 1\nsend = \"\\\nexpect = hex:\nuse_regex = 1\nsorry_server = ::1", "port = 0"))
	f.Add("}\n{\nvirtual {\nserver {\n=\n")
	f.Fuzz(func(t *testing.T, text string) { imported(t, piranha.Source{Primary: "a"}, text) })
}
