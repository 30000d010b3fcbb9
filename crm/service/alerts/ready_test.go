package alerts

import (
	"encoding/json"
	"io"
	"maps"
	"mime"
	"mime/quotedprintable"
	"net/http"
	"net/http/httptest"
	"net/mail"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"systole/crm/service/alerts/alerttest"
)

// rude is an event whose texts try to be more than text.
var rude = Event{Kind: Resource, Time: now, Node: "b", Resource: "web", Task: "start", Desc: "error", RC: 1,
	Reason: "no\r\nBcc: all@example.org\r\n\r\n\"quoted\" {node} ü"}

const rudeText = `start of web on b: error: no Bcc: all@example.org "quoted" {node} ü`

func TestMail(t *testing.T) {
	addr, mails := alerttest.Mails(t, "127.0.0.1:0")
	c := Call{Target: Target{Path: "mail", ID: "m", Recipient: "Root <root@example.org>", Params: map[string]string{"server": addr, "from": "ha@example.org"}},
		Event: rude, Later: []Event{lost}, Cluster: "c1"}
	if err := (Deliverer{}).Deliver(t.Context(), c); err != nil {
		t.Fatal(err)
	}
	envelope, letter, _ := strings.Cut((<-mails).Transcript, "\nDATA\n")
	if !strings.Contains(envelope, "MAIL FROM:<ha@example.org>") || !strings.Contains(envelope, "RCPT TO:<root@example.org>") || strings.Count(envelope, "RCPT") != 1 {
		t.Errorf("envelope\n%s", envelope)
	}
	m, err := mail.ReadMessage(strings.NewReader(letter))
	if err != nil {
		t.Fatal(err)
	}
	subject, err := new(mime.WordDecoder).DecodeHeader(m.Header.Get("Subject"))
	if want := "[c1] " + rudeText + " (and 1 more)"; err != nil || subject != want {
		t.Errorf("subject %q (%v), want %q", subject, err, want)
	}
	body, err := io.ReadAll(quotedprintable.NewReader(m.Body))
	if want := "2026-03-09 04:05:06 UTC  " + rudeText + "\n2026-03-09 04:05:06 UTC  Node b is lost\n\n"; err != nil || !strings.HasPrefix(strings.ReplaceAll(string(body), "\r", ""), want) {
		t.Errorf("%v: the mail says\n%s\nwant\n%s", err, body, want)
	}
	if len(m.Header["Bcc"]) != 0 || m.Header.Get("To") != `"Root" <root@example.org>` {
		t.Errorf("headers %v", m.Header)
	}
}

func TestMailRefused(t *testing.T) {
	addr, _ := alerttest.Mails(t, "127.0.0.1:0")
	c := Call{Target: Target{Path: "mail", ID: "m", Recipient: "nobody@example.org", Params: map[string]string{"server": addr}}, Event: lost}
	if err := (Deliverer{}).Deliver(t.Context(), c); err == nil || !strings.Contains(err.Error(), "no such user") {
		t.Errorf("got %v", err)
	}
}

func TestWebhook(t *testing.T) {
	var body, token string
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		b, _ := io.ReadAll(r.Body)
		body, token = string(b), r.Header.Get("Authorization")
		switch r.URL.Path {
		case "/refused":
			http.Error(w, "no such channel", http.StatusNotFound)
		case "/elsewhere":
			http.Redirect(w, r, "/hush", http.StatusFound)
		}
	}))
	defer server.Close()
	c := Call{Target: Target{Path: "webhook", ID: "w", Recipient: server.URL + "/hush", Format: "%s"}, Event: rude, Cluster: "c1"}
	if err := (Deliverer{}).Deliver(t.Context(), c); err != nil {
		t.Fatal(err)
	}
	var facts map[string]string
	if err := json.Unmarshal([]byte(body), &facts); err != nil || facts["text"] != rudeText || facts["rsc"] != "web" || facts["cluster"] != "c1" || facts["rc"] != "1" {
		t.Errorf("%v: %s", err, body)
	}

	c.Params = map[string]string{"template": `{"text": "*{cluster}* {text}", "tags": ["{node}", 1]}`, "authorization": "Bearer x"}
	if err := (Deliverer{}).Deliver(t.Context(), c); err != nil {
		t.Fatal(err)
	}
	var chat struct {
		Text string
		Tags []any
	}
	if err := json.Unmarshal([]byte(body), &chat); err != nil || chat.Text != "*c1* "+rudeText || len(chat.Tags) != 2 || chat.Tags[0] != "b" || token != "Bearer x" {
		t.Errorf("%v: %s, authorization %q", err, body, token)
	}

	for path, want := range map[string]string{"/refused": "404 Not Found: no such channel", "/elsewhere": "302 Found"} {
		c.Recipient = server.URL + path
		if err := (Deliverer{}).Deliver(t.Context(), c); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", path, err, want)
		}
	}
	server.Close()
	c.Recipient = server.URL + "/hush"
	if err := (Deliverer{}).Deliver(t.Context(), c); err == nil || strings.Contains(err.Error(), "hush") {
		t.Errorf("got %v, want an error without the path, which may be a secret", err)
	}
}

func TestFile(t *testing.T) {
	dir := t.TempDir()
	c := Call{Target: Target{Path: "file", ID: "f", Recipient: filepath.Join(dir, "log")}}
	for _, c.Event = range []Event{lost, rude} {
		if err := (Deliverer{}).Deliver(t.Context(), c); err != nil {
			t.Fatal(err)
		}
	}
	got, err := os.ReadFile(c.Recipient)
	if want := "2026-03-09T04:05:06Z Node b is lost\n2026-03-09T04:05:06Z " + rudeText + "\n"; err != nil || string(got) != want {
		t.Errorf("%v: %q, want %q", err, got, want)
	}
	c.Recipient = filepath.Join(dir, "pipe")
	if err := syscall.Mkfifo(c.Recipient, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := (Deliverer{}).Deliver(t.Context(), c); err == nil {
		t.Error("a pipe that nobody reads took the event")
	}
}

func TestCheck(t *testing.T) {
	for _, c := range []struct {
		path, recipient string
		params          map[string]string
		want            string
	}{
		{"mail", "root@example.org", nil, ""},
		{"mail", "lrm://", nil, ""},
		{"mail", "", nil, "needs a recipient: an address"},
		{"mail", "root at example", nil, `"root at example" is not a valid mail address`},
		{"mail", "a@b.c", map[string]string{"from": "x\ny"}, "is not a valid mail address"},
		{"mail", "a@b.c", map[string]string{"tls": "yes"}, "the only valid value is \"no\""},
		{"mail", "a@b.c", map[string]string{"helo": "a.example.org"}, ""},
		{"mail", "a@b.c", map[string]string{"helo": "a b"}, "is not a host name"},
		{"webhook", "https://example.org/x", map[string]string{"template": `{"text": "{text}"}`}, ""},
		{"webhook", "example.org", nil, "not a URL"},
		{"webhook", "https://example.org/x", map[string]string{"template": `{text}`}, `a valid example is {"text": "{text}"}`},
		{"webhook", "https://example.org/x", map[string]string{"templat": `{}`}, "did you mean template?"},
		{"file", "/var/log/x", nil, ""},
		{"file", "x", nil, "is not an absolute file path"},
		{"slack", "x", nil, "nor a built-in alert type (file, mail, snmp, webhook)"},
		{"snmp", "192.0.2.9", map[string]string{"community": "public", "oid": ".1.3.6.1.4.1.5", "inform": "yes"}, ""},
		{"snmp", "2001:db8::9", nil, ""},
		{"snmp", "nms.example.org:1162", nil, ""},
		{"snmp", "nms:snmptrap", nil, `invalid address "nms:snmptrap": expected HOST or HOST:PORT`},
		{"snmp", "http://nms", nil, "expected HOST or HOST:PORT"},
		{"snmp", "192.0.2.9", map[string]string{"oid": "1.3.6.x"}, `oid="1.3.6.x" is not a valid object identifier`},
		{"snmp", "192.0.2.9", map[string]string{"inform": "please"}, `use "yes"`},
		{"snmp", "192.0.2.9", map[string]string{"comunity": "x"}, "did you mean community?"},
		{"/bin/sh", "", map[string]string{"anything": "goes"}, ""},
	} {
		err := Target{Path: c.path, Recipient: c.recipient, Params: c.params}.Check()
		if c.want == "" && err != nil || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s to %q with %v: got %v, want %q", c.path, c.recipient, c.params, err, c.want)
		}
	}
}

func FuzzTemplate(f *testing.F) {
	f.Add(`{"text": "{text}", "x": [1, null, "{node}"]}`, `"}, {"`)
	f.Fuzz(func(t *testing.T, template, text string) {
		facts := map[string]string{"text": text, "node": "b"}
		body, err := fillTemplate(template, maps.Clone(facts))
		if err == nil && template != "" && !json.Valid(body) {
			t.Errorf("%s with %q became %s", template, text, body)
		}
	})
}
