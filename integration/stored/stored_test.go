package stored

import (
	"bytes"
	"encoding/json"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"systole/crm/api"
	"systole/crm/config/cib"
	"systole/crm/consensus/store"
	"systole/crm/control/catalog"
	"systole/crm/service/cluster"
	"systole/crm/service/events"
	"systole/crm/service/inspect"
	"systole/crm/service/secret"
	"systole/crm/setup/template/form"
	"systole/crm/setup/template/vip"
)

// releases has each release's commit, and the kinds of data that it could store besides the CIB and the secrets.
var releases = map[string]string{
	"fe024cc":  "",
	"0d195e4":  "events account sealed",
	"f9698dc9": "events account sealed site",
	"6f01983f": "events account sealed site",
	"ecd31c2f": "events account sealed site",
	"42957be9": "events account sealed site",
	"d7d975ca": "events account sealed site",
	"b47f156f": "events account sealed site values",
}

func TestEveryReleaseOpens(t *testing.T) {
	for commit, kinds := range releases {
		t.Run(commit, func(t *testing.T) {
			t.Parallel()
			s := saved{t, t.TempDir(), strings.Fields(kinds)}
			if out, err := exec.Command("tar", "-xzf", "testdata/"+commit+".tar.gz", "--no-same-owner", "-C", s.dir).CombinedOutput(); err != nil {
				t.Fatalf("%v: %s", err, out)
			}
			s.checkNode("a")
			s.checkNode("b")
			s.checkBackup()
			if s.has("site") {
				s.checkSite()
			}
		})
	}
}

// saved is the unpacked archive of one release.
type saved struct {
	*testing.T
	dir   string
	kinds []string
}

func (s saved) has(kind string) bool { return slices.Contains(s.kinds, kind) }

func (s saved) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s saved) read(name string) []byte {
	s.Helper()
	text, err := os.ReadFile(filepath.Join(s.dir, name))
	s.must(err)
	return text
}

func (s saved) checkNode(node string) {
	dir, err := cluster.OpenDir(filepath.Join(s.dir, node))
	s.must(err)
	if id := dir.Identity(); id.Cluster != "stored" || id.Node != node || len(dir.Addresses()) != 2 || dir.Ignored() != nil {
		s.Errorf("%s is %+v, with the addresses %v; ignored: %v", node, id, dir.Addresses(), dir.Ignored())
	}
	c, err := store.ReadCIB(dir.StorePath())
	s.must(err)
	s.checkConfiguration(node, c, "crm_config", "nodes", "resources", "constraints")
	s.checkSecrets(node, dir)
	if s.has("values") {
		s.checkValues(node, c)
	}
	if s.has("events") {
		history, err := events.File(dir.EventsPath()).Load()
		s.must(err)
		s.checkEvents(node, history)
	}
}

func (s saved) checkBackup() {
	path := filepath.Join(s.dir, "restored")
	options := cluster.RestoreOptions{Dir: path, Node: "a", Addr: "127.0.0.1:7737", More: []string{}, Now: time.Now(), Force: true,
		KeepSecrets: func(plain cluster.Secret, keys [][]byte) error { return secret.Import(path, plain, keys) }}
	if s.has("sealed") {
		options.Passphrase = bytes.TrimSpace(s.read("backup.key"))
	}
	_, err := cluster.Restore(s.Context(), bytes.NewReader(s.read("backup")), options)
	s.must(err)
	dir, err := cluster.OpenDir(path)
	s.must(err)
	doc, err := dir.FirstCIB()
	s.must(err)
	c, err := cib.ParseCIB(doc)
	s.must(err)
	s.checkConfiguration("the backup", c, "resources", "constraints")
	if s.has("sealed") {
		s.checkSecrets("the backup", dir)
	}
	if s.has("values") {
		s.checkValues("the backup", c)
	}
}

// checkValues checks that the cluster has the values with which the template was applied.
func (s saved) checkValues(where string, c *cib.CIB) {
	got := catalog.StoredSites(c.Configuration())[vip.Template.Names()].Values
	if want := form.Read(string(s.read("templates/vip"))); got["service"] != "nginx" || !maps.Equal(got, want) {
		s.Errorf("%s has the template's values %v, want %v", where, got, want)
	}
}

func (s saved) checkConfiguration(where string, c *cib.CIB, sections ...string) {
	shown, err := cib.Parse(s.read("expected/configuration.xml"))
	s.must(err)
	if inner := shown.Child("configuration"); inner != nil {
		shown = inner
	}
	for _, section := range sections {
		got, want := c.Configuration().Child(section), shown.Child(section)
		if len(want.Children()) == 0 || !cib.Equal(got, want) {
			s.Errorf("%s has\n%v\nbut its release has shown\n%v", where, got, want)
		}
	}
}

func (s saved) checkSecrets(where string, dir *cluster.Dir) {
	vault := secret.Read(secret.Dir(dir.Path()), dir.VaultKeys())
	if value, _ := vault.Get(secret.Key{Resource: "kept", Parameter: "fake"}); string(value) != "to-be-hidden" {
		s.Errorf("%s lacks the secret", where)
	}
	if _, found := vault.Get(secret.Key{Resource: secret.Accounts, Parameter: "keepsake"}); found != s.has("account") {
		s.Errorf("%s has the console's account: %v", where, found)
	}
}

func (s saved) checkEvents(where string, history []api.HistoryEvent) {
	var shown []api.HistoryEvent
	s.must(json.Unmarshal(s.read("expected/events.json"), &shown))
	if len(shown) == 0 {
		s.Error("the release has shown no events")
	}
	for _, want := range shown {
		if !slices.ContainsFunc(history, func(e api.HistoryEvent) bool { return reflect.DeepEqual(e, want) }) {
			s.Errorf("%s lacks the event %+v", where, want)
		}
	}
}

// checkSite checks that the base of an update is what the release has loaded.
func (s saved) checkSite() {
	record, _ := os.ReadFile(filepath.Join(s.dir, "templates/rendered/vip")) // the releases up to 1.2.0 have none
	site, err := vip.Template.SiteOn(inspect.Machine{Node: "a", Answers: string(s.read("templates/vip")), Rendered: new(string(record))})
	s.must(err)
	loaded := string(s.read("expected/configuration.xml"))
	primitives := regexp.MustCompile(`(?m)^primitive (\S+)`).FindAllStringSubmatch(site.Rendered.Configuration, -1)
	if len(primitives) < 2 || !strings.Contains(site.Rendered.Configuration, "ip=10.77.0.10") {
		s.Fatalf("the site is read as\n%s", site.Rendered.Configuration)
	}
	for _, p := range primitives {
		if !strings.Contains(loaded, `id="`+p[1]+`"`) {
			s.Errorf("the release has not loaded %s:\n%s", p[0], loaded)
		}
	}
}
