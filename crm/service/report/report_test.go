package report

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"systole/crm/api"
	"systole/crm/service/apiserver"
	"systole/crm/service/rpc/rpctest"
)

const document = `<cib epoch="1" num_updates="0" admin_epoch="0"><configuration><crm_config/><nodes/><resources>
<primitive id="db" class="ocf" provider="p" type="t"><instance_attributes id="i"><nvpair id="p1" name="password" value="hunter&quot;22"/><nvpair id="p2" name="login" value="marked-one"/><nvpair id="p3" name="dir" value="/srv"/></instance_attributes></primitive>
</resources><constraints/><alerts><alert id="chat" path="webhook"><instance_attributes id="j"><nvpair id="p4" name="authorization" value="Bearer hunter-header"/></instance_attributes>
<recipient id="to" value="https://example.org/hunter-url"/></alert></alerts></configuration><status><node_state id="1" uname="a"><lrm id="1"><lrm_resources><lrm_resource id="db" class="ocf" provider="p" type="t"><lrm_rsc_op id="o" op-secure-params=" login " exit-reason="no login with hunter&quot;22"/></lrm_resource></lrm_resources></lrm></node_state></status></cib>`

var at = time.Date(2026, 3, 9, 3, 0, 0, 0, time.UTC)

// talker is a node that says its secrets wherever it can.
type talker struct{ apiserver.Backend }

func (talker) CIB(context.Context, bool) (api.CIBReply, error) {
	return api.CIBReply{XML: document}, nil
}
func (talker) Events(context.Context, api.EventQuery) ([]api.HistoryEvent, error) {
	return []api.HistoryEvent{{ID: "1.0", Time: at, Text: `said hunter"22 and marked-one`}}, nil
}
func (talker) Status(context.Context) (api.Status, error) {
	return api.Status{Warnings: []string{`hunter"22`}}, errors.New(`no DC, but hunter"22`)
}
func (talker) Timing(context.Context) (api.Timing, error) { return api.Timing{}, nil }
func (talker) History(context.Context) ([]api.Change, error) {
	return []api.Change{{Version: "0.1.0"}}, nil
}
func (talker) HistoryShow(context.Context, string) (api.CIBReply, error) {
	return api.CIBReply{XML: strings.ReplaceAll(document, "&quot;22", "-former")}, nil
}
func (talker) Inputs(context.Context) ([]api.InputFile, error) {
	return []api.InputFile{{Name: "old", Time: at.Add(-2 * time.Hour)}, {Name: "new", Time: at}, {Name: "before", Time: at.Add(-time.Hour)}, {Name: "after", Time: at.Add(time.Hour)}}, nil
}

// Input has an earlier password.
func (talker) Input(context.Context, string) ([]byte, error) {
	return []byte(strings.ReplaceAll(document, "&quot;22", "-old")), nil
}

func local(node string) Local {
	return Local{Node: node, Backend: talker{}, Log: func(context.Context, Span, int) ([]byte, error) {
		return []byte(`{"err":"hunter\"22"}` + "\nhunter\"22 marked-one hunter-former\n"), nil
	}}
}

var span = Span{From: at.Add(-time.Minute), To: at.Add(time.Minute)}

func TestNoSecretLeavesANode(t *testing.T) {
	var packed bytes.Buffer
	if err := local("a").Pack(t.Context(), span, &packed); err != nil {
		t.Fatal(err)
	}
	names, files := unpack(t, &packed)
	for name, text := range files {
		if strings.Contains(text, "hunter") || strings.Contains(text, "marked-one") {
			t.Errorf("%s tells a secret: %s", name, text)
		}
	}
	if want := "cib.xml events.txt events.json status.json timing.json changes.json version.txt systoled.log inputs/new.xml inputs/before.xml missing.txt "; names != want {
		t.Errorf("packed %s, want %s", names, want)
	}
	if missing := files["missing.txt"]; strings.Count(missing, "\n") != 1 || !strings.HasPrefix(missing, "status.json: no DC") {
		t.Errorf("missing %q", missing)
	}
	if !strings.Contains(files["cib.xml"], `value="/srv"`) {
		t.Errorf("what is not secret is gone: %s", files["cib.xml"])
	}
}

// One node answers, one breaks off, one does not answer: the archive has what there is, and says what is missing.
func TestReportOfHalfACluster(t *testing.T) {
	b := httptest.NewServer(rpctest.Handler(NewServer(ServerOptions{Local: local("b")}).Mount))
	defer b.Close()
	broken := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		p := packer{out: tar.NewWriter(w), at: at}
		p.add("../../etc/passwd", []byte("x"), nil)
		_ = p.out.WriteHeader(&tar.Header{Name: "systoled.log", Size: 9})
		w.(http.Flusher).Flush()
		panic(http.ErrAbortHandler)
	}))
	defer broken.Close()
	at := map[string]string{"b": b.URL, "c": broken.URL}
	peers := &http.Client{Transport: roundTrip(func(r *http.Request) (*http.Response, error) {
		if at[r.URL.Host] == "" {
			return nil, errors.New("no route")
		}
		r.URL.Host = strings.TrimPrefix(at[r.URL.Host], "http://")
		return http.DefaultTransport.RoundTrip(r)
	})}
	admin := NewServer(ServerOptions{Local: local("a"), Peers: peers}).AdminHandler()
	a := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		admin.ServeHTTP(w, r.WithContext(api.WithPeer(r.Context(), api.Peer{User: "root"})))
	}))
	defer a.Close()
	client := api.NewClientDialer("a", func(ctx context.Context) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", a.Listener.Addr().String())
	})
	defer client.Close()
	var archive bytes.Buffer
	parts, err := Write(&archive, "night", []string{"a", "b", "c", "d"}, func(node string) (io.ReadCloser, error) {
		return Ask(t.Context(), client, Question{span, node})
	}, span, time.Now())
	if err != nil || len(parts) != 4 || len(parts[0].Files) != 10 || len(parts[1].Files) != 10 {
		t.Fatalf("%v: %v", err, parts)
	}
	z, err := gzip.NewReader(&archive)
	if err != nil {
		t.Fatal(err)
	}
	names, found := unpack(t, z)
	if strings.Contains(names, "..") || found["night/c/etc/passwd"] != "x" {
		t.Errorf("something leads out of the directory: %s", names)
	}
	if list := found["night/contents.txt"]; !strings.Contains(list, "\n  MISSING the rest: ") || !strings.Contains(list, "\nd\n  MISSING everything: node d does not answer") || found["night/b/cib.xml"] == "" {
		t.Errorf("contents: %s", list)
	}
}

// unpack gives the names of an archive's files in their order, and what is in them.
func unpack(t *testing.T, from io.Reader) (names string, files map[string]string) {
	t.Helper()
	files = map[string]string{}
	for r := tar.NewReader(from); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return names, files
		}
		if err != nil {
			t.Fatal(err)
		}
		data, err := io.ReadAll(r)
		if err != nil {
			t.Fatal(err)
		}
		names += h.Name + " "
		files[h.Name] = string(data)
	}
}

type roundTrip func(*http.Request) (*http.Response, error)

func (f roundTrip) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// Of a long log the end counts.
func TestEndOfALog(t *testing.T) {
	path := filepath.Join(t.TempDir(), "log")
	if err := os.WriteFile(path, []byte("0123456789"), 0o600); err != nil {
		t.Fatal(err)
	}
	if b, err := fileTail(path, 4); err != nil || string(b) != "6789" {
		t.Errorf("%q, %v", b, err)
	}
	short := &tail{limit: 4}
	for _, s := range []string{"01", "2345", "6789"} {
		_, _ = short.Write([]byte(s))
	}
	if string(short.data()) != "6789" {
		t.Errorf("%q", short.data())
	}
}
