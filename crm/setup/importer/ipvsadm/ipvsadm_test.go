package ipvsadm_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"systole/agents/ipvs/config"
	"systole/crm/setup/importer"
	"systole/crm/setup/importer/importertest"
	"systole/crm/setup/importer/ipvsadm"
)

func TestGolden(t *testing.T) {
	for golden, name := range map[string]string{"saved": "saved.rules", "script": "script.sh"} {
		f := importertest.File(t, name)
		r := ipvsadm.Import(f, nil)
		importertest.Check(t, r, f)
		importertest.Golden(t, r, golden)
	}
}

// The director is to make the table that was saved: written as ipvsadm writes
// it, its services are the lines of the source.
func TestTableIsTheSavedOne(t *testing.T) {
	f := importertest.File(t, "saved.rules")
	var got []string
	for _, text := range importertest.Services(t, ipvsadm.Import(f, nil)) {
		c, err := config.Parse(text, config.Defaults{})
		if err != nil {
			t.Fatal(err)
		}
		for _, v := range c.Virtuals {
			got = append(got, strings.Join(append([]string{"-A"}, v.Service.Args()...), " "))
			for _, r := range v.Reals {
				got = append(got, strings.Join(slices.Concat([]string{"-a"}, v.Key.Args(), r.Server.Args()), " "))
			}
		}
	}
	want := slices.DeleteFunc(f.Lines(), func(l string) bool { return strings.HasPrefix(l, "#") })
	for i := range want {
		want[i] = strings.Replace(want[i], " ops", " -o", 1) // what 1.26 wrote
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("the table (-saved +made):\n%s", diff)
	}
}

// Each keeps the meaning that ipvsadm's manual gives it, or says what is lost.
func TestMeaning(t *testing.T) {
	for name, c := range map[string]struct {
		text string
		want []string
	}{
		"FULLNAT":                      {"-A -t 192.0.2.1:80 -s sh -b sh-port\n-a -t 192.0.2.1:80 -r 10.0.0.1:81 -b -w 2\n-P -t 192.0.2.1:80 -z 10.1.0.1\n-P -t 192.0.2.1:80 -z 10.1.0.2\n-P -t 192.0.2.1:80 -z 10.1.0.3\n-Q -t 192.0.2.1:80 -z 10.1.0.2\n", []string{"flags=sh-port panic=off local=10.1.0.1,10.1.0.3;", "real 10.0.0.1:81 forward=fullnat weight=2", " 0 not supported"}},
		"sync daemon without a device": {"--start-daemon master --syncid 7\n-A -t 192.0.2.1:80\n", []string{"sync_interface=eth0 sync_id=7"}},
		"IPv6 mark":                    {"-A -f 3 -6\n-a -f 3 -6 -r [2001:db8::1] -g\n", []string{"virtual fwmark 3 family=ipv6"}},
		"IPv6 mark by servers":         {"-A -f 3\n-a -f 3 -r [2001:db8::1] -g\n", []string{"virtual fwmark 3 family=ipv6"}},
		"netmask alone":                {"-A -t 192.0.2.1:80 -M 255.255.255.0\n", []string{"virtual tcp 192.0.2.1:80 scheduler=wlc panic=off"}},
		"listing":                      {"-A -t 192.0.2.1:80\nTCP  192.168.0.10:80 wlc\n", []string{`not supported +TCP`, "import the output of ipvsadm -S -n"}},
		"comment after a command":      {"-A -t 192.0.2.1:80 -s rr # the shop\n", []string{"scheduler=rr", "0 not supported"}},
	} {
		t.Run(name, func(t *testing.T) {
			f := importer.File{Name: "rules", Text: c.text}
			r := ipvsadm.Import(f, nil)
			importertest.Check(t, r, f)
			importertest.Expect(t, r, c.want...)
		})
	}
}

func FuzzImport(f *testing.F) {
	for _, name := range []string{"saved.rules", "script.sh"} {
		f.Add(importertest.File(&testing.T{}, name).Text)
	}
	f.Add("-A -t\n-a -t 1.2.3.4:1 -r\n-A -A\n--set 1 -2\n-A -f 0x10 -6 -p -1\n-E -f 16 -s\n")
	f.Fuzz(func(t *testing.T, text string) {
		file := importer.File{Name: "rules", Text: text}
		importertest.Check(t, ipvsadm.Import(file, nil), file)
	})
}
