package samefiles

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"systole/crm/api"
	"systole/crm/config/cib"
	"systole/crm/service/cluster"
	"systole/crm/service/rpc/rpctest"
)

// The web server may run on a and b, and not on c.
const configuration = `<cib admin_epoch="0" epoch="1" num_updates="0"><configuration><crm_config/>
<nodes><node id="1" uname="a"/><node id="2" uname="b"/><node id="3" uname="c"/></nodes><resources>
<primitive id="web" class="ocf" provider="systole" type="apache">
<meta_attributes id="m"><nvpair id="m1" name="same-files" value="/etc/web/ /etc/php/*/web.ini /nowhere /srv except /etc/web/conf.d/local-*"/></meta_attributes></primitive>
<primitive id="data" class="ocf" provider="systole" type="Filesystem">
<instance_attributes id="i"><nvpair id="i1" name="directory" value="/srv/site/"/></instance_attributes></primitive>
</resources><constraints><rsc_location id="l" rsc="web" node="c" score="-INFINITY"/></constraints></configuration><status/></cib>`

// site is three nodes, each with a directory for its root.
type site struct {
	*testing.T
	nodes    map[string]*Server
	handlers map[string]http.Handler
}

func newSite(t *testing.T) site {
	doc, err := cib.ParseCIB([]byte(configuration))
	if err != nil {
		t.Fatal(err)
	}
	s := site{t, map[string]*Server{}, map[string]http.Handler{}}
	members := []cluster.Member{{Name: "a"}, {Name: "b"}, {Name: "c"}}
	for _, m := range members {
		s.nodes[m.Name] = &Server{Node: m.Name, StateDir: "/state", RunDir: "/run", root: t.TempDir(), Log: slog.New(slog.DiscardHandler),
			CIB: func() *cib.CIB { return doc }, Members: func() []cluster.Member { return members }, Peers: &http.Client{Transport: s}}
		s.nodes[m.Name].CatchUp = func(context.Context) {}
		s.nodes[m.Name].Services = services{}
		s.handlers[m.Name] = rpctest.Handler(s.nodes[m.Name].Mount)
		s.sh(m.Name, "mkdir -p etc/web srv/site state")
	}
	return s
}

// services name no files, and break on any change if there is an error.
type services struct{ broken error }

func (services) Files(context.Context, []string) ([]string, error)         { return nil, nil }
func (services) DocumentRoots(context.Context, []string) ([]string, error) { return nil, nil }
func (services) Upgrading(context.Context, string, string) string          { return "" }
func (s services) Try(context.Context, []string) (Trial, error)            { return s, nil }
func (s services) Adopt(context.Context) ([]string, error)                 { return nil, s.broken }
func (services) Revert(context.Context) error                              { return nil }

func (s site) RoundTrip(r *http.Request) (*http.Response, error) {
	if s.handlers[r.URL.Host] == nil {
		return nil, errors.New("it is off")
	}
	w := httptest.NewRecorder()
	s.handlers[r.URL.Host].ServeHTTP(w, r)
	return w.Result(), nil
}

func (s site) sh(node, script string) {
	s.Helper()
	cmd := exec.Command("sh", "-exc", "umask 022; "+script)
	cmd.Dir = s.nodes[node].root
	if out, err := cmd.CombinedOutput(); err != nil {
		s.Fatalf("on %s: %v\n%s", node, err, out)
	}
}

func (s site) diff(r Request) []Comparison {
	s.Helper()
	all, err := s.nodes["a"].diff(s.Context(), r)
	if err != nil {
		s.Fatal(err)
	}
	return all
}

func TestCopy(t *testing.T) {
	for name, c := range map[string]struct{ a, b, difference, after string }{
		"contents": {"echo new >f", "echo old >f; touch -d yesterday f", "contents differ, newer on a", "grep new f; grep old $kept/f; test $(ls -A) = f"},
		"mode":     {"touch f; chmod 4750 f", "touch f", "mode 4750 on a, 0644 on b", "test $(stat -c %a f) = 4750"},
		"link":     {"ln -s x f", "echo stays >../y; ln -s ../y f", "points to x on a, ../y on b", "test $(readlink f) = x; grep stays ../y; test -L $kept/f"},
		"extra":    {":", "mkdir -p d/e; touch d/e/f d/f~ g~", "only on b", "test ! -e d; ls $kept/d/e/f $kept/d/f~ g~"},
		"parents": {"mkdir -pm 700 ../php/8; touch ../php/8/web.ini ../php/8/x", ":", "missing on b",
			"test $(stat -c %a ../php/8) = 700; test ! -e ../php/8/x"},
		"link for directory": {"ln -s ../o d", "mkdir d ../o; touch d/f ../o/f", "symbolic link on a, directory on b",
			"test -L d; ls ../o/f $kept/d/f"},
		"directory for link": {"mkdir d; echo new >d/f", "mkdir ../o; echo stays >../o/f; ln -s ../o d", "directory on a, symbolic link on b",
			"grep new d/f; grep stays ../o/f"},
		"directory for file": {"mkdir d; touch d/f", "touch d", "directory on a, file on b", "ls d/f; test -f $kept/d"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			s.sh("a", "cd etc/web; "+c.a)
			s.sh("b", "cd etc/web; "+c.b)
			found := s.diff(Request{})[0]
			if len(found.Differences) == 0 || found.Describe(found.Differences[0]) != c.difference {
				t.Fatalf("got %+v, want %s", found, c.difference)
			}
			const list = `find etc -printf '%p %y %m %l\n' -type f -exec cksum {} + | sort`
			s.sh("b", list+" >before")
			s.nodes["b"].Services = services{errors.New("web fails")}
			if _, err := s.nodes["c"].copy(t.Context(), found); err == nil || !strings.Contains(err.Error(), "undone, because web fails") {
				t.Fatalf("a copy that breaks a service: %v", err)
			}
			s.sh("b", list+" | diff before -")

			s.nodes["b"].Services = services{}
			outcome, err := s.nodes["c"].copy(t.Context(), found)
			if err != nil {
				t.Fatal(err)
			}
			s.sh("b", "kept=$PWD"+outcome.Kept+"/etc/web; cd etc/web; "+c.after)
			if diff := cmp.Diff([]Comparison{{From: "a", To: "b"}}, s.diff(Request{})); diff != "" {
				t.Error(diff)
			}
		})
	}
}

func TestLogDirectories(t *testing.T) {
	s := newSite(t)
	s.sh("a", `mkdir -p var/log/apache2/shop srv/site/logs; mkdir -m 750 var/log/php; touch var/log/php/old
		printf '%s\n' 'CustomLog ${APACHE_LOG_DIR}/shop/access.log' 'log = /var/log/php/errors' /srv/site/logs/a.log /var/log/none/a.log >etc/web/f`)
	if _, err := s.nodes["a"].copy(t.Context(), s.diff(Request{})[0]); err != nil {
		t.Fatal(err)
	}
	s.sh("b", "test -d var/log/apache2/shop; test $(stat -c %a var/log/php) = 750")
	s.sh("b", "for path in var/log/php/old srv/site/logs var/log/none; do test ! -e $path; done")
}

func TestOwner(t *testing.T) {
	if os.Getuid() != 0 {
		t.Skip("only root can give files away")
	}
	s := newSite(t)
	s.sh("a", "cd etc/web; touch f; ln -s f l; chown -h daemon:54321 . f l")
	if _, err := s.nodes["a"].copy(t.Context(), s.diff(Request{})[0]); err != nil {
		t.Fatal(err)
	}
	s.sh("b", "cd etc/web; test $(stat -c %U:%g . f l | uniq) = daemon:54321")
}

func TestIgnored(t *testing.T) {
	s := newSite(t)
	s.sh("a", "touch srv/site/upload; cd etc/web; touch f~ .f.swp '#f#' f.dpkg-old f.ucf-dist; mkfifo pipe")
	if diff := cmp.Diff([]Comparison{{From: "a", To: "b"}}, s.diff(Request{})); diff != "" {
		t.Error(diff)
	}
}

func TestFailedCopyChangesNothing(t *testing.T) {
	for want, spoil := range map[string]func(site, Comparison){
		"/etc/web/g has changed":      func(s site, _ Comparison) { s.sh("a", "echo later >etc/web/g") },
		"/etc/web/l has changed":      func(s site, _ Comparison) { s.sh("b", "touch etc/web/l") },
		"a does not answer":           func(s site, _ Comparison) { delete(s.handlers, "a") },
		"no answer":                   func(s site, _ Comparison) { s.handlers["b"] = http.NotFoundHandler() },
		"old versions cannot be kept": func(s site, _ Comparison) { s.sh("b", "touch state/replaced") },
		"user no-such does not exist": func(_ site, c Comparison) { c.Differences[2].From.User = "no-such" },
	} {
		s := newSite(t)
		s.sh("a", "cd etc/web; echo new >f; touch g; ln -s g l")
		s.sh("b", "echo old >etc/web/f")
		found := s.diff(Request{})[0]
		spoil(s, found)
		if _, err := s.nodes["a"].copy(t.Context(), found); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
		s.sh("b", "grep old etc/web/f")
	}
}

func TestRequests(t *testing.T) {
	s := newSite(t)
	s.sh("a", "ln -s srv/site www; truncate -s 9M big")
	for _, c := range []struct {
		Request
		want string
	}{
		{Request{From: "b"}, "[b>a]"},
		{Request{Paths: []string{"/etc/web/f"}}, "[a>b]"},
		{Request{Paths: []string{"/etc/hosts"}}, "[a>b a>c]"},
		{Request{To: "c", Paths: []string{"/etc/web"}}, "[a>c]"},
		{Request{From: "c", Display: true}, "[a>b]"},
		{Request{From: "c"}, "c does not share"},
		{Request{To: "c"}, "a does not share"},
		{Request{To: "a"}, "both the source and the target"},
		{Request{To: "d"}, "no node"},
		{Request{Paths: []string{"/state/key"}}, "leave it out"},
		{Request{Paths: []string{"/www/upload"}}, "leave it out"},
		{Request{Paths: []string{"/etc/.."}}, "whole machine"},
		{Request{Paths: []string{"/etc/[a"}}, "not a valid pattern"},
		{Request{Paths: []string{"/big"}}, "larger than 8 MiB"},
	} {
		all, err := s.nodes["a"].diff(t.Context(), c.Request)
		var parts []string
		for _, found := range all {
			parts = append(parts, found.From+">"+found.To+found.Error)
		}
		got := "[" + strings.Join(parts, " ") + "]"
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%+v: got %s, want %s", c.Request, got, c.want)
		}
	}
}

func TestLinesHaveNoSecrets(t *testing.T) {
	s := newSite(t)
	for _, node := range []string{"a", "b"} {
		s.sh(node, "n="+node+`; cd etc/web; mkdir -m 700 closed
			echo "it is $n" | tee closed/f private htpasswd; chmod 640 private
			printf '%s\n' '-----BEGIN PRIVATE KEY-----' "it is $n" >site.pem
			printf '%s\n' 'Listen 80' "ServerName $n" "SetEnv DB_PASSWORD $n" "url mysql://me:$n@db" "hunter$n" >site.conf`)
	}
	var got []string
	for _, d := range s.diff(Request{Display: true})[0].Differences {
		got = append(got, d.Lines...)
	}
	want := []string{"a:2: ServerName a", "a:3: (hidden)", "a:4: (hidden)", "a:5: (hidden)",
		"b:2: ServerName b", "b:3: (hidden)", "b:4: (hidden)", "b:5: (hidden)"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

func TestRootOnly(t *testing.T) {
	ctx := api.WithPeer(t.Context(), api.Peer{User: "ann", UID: os.Getuid() + 1})
	for _, verb := range []string{"diff", "copy"} {
		w := httptest.NewRecorder()
		newSite(t).nodes["a"].AdminHandler().ServeHTTP(w, httptest.NewRequestWithContext(ctx, http.MethodPost, AdminPrefix+verb, strings.NewReader("{}")))
		if !strings.Contains(w.Body.String(), "run as root") {
			t.Errorf("%s: %s", verb, w.Body)
		}
	}
}
