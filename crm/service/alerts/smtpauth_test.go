package alerts

import (
	"context"
	"encoding/base64"
	"errors"
	"net"
	"net/netip"
	"net/smtp"
	"net/textproto"
	"strings"
	"testing"

	"systole/crm/service/alerts/alerttest"
)

// No test asks the DNS.
func init() {
	canonicalName = func(_ context.Context, host string) (string, error) {
		if name := map[string]string{"a": "a.example.org.", "b": "b.", "c": "localhost.localdomain."}[host]; name != "" {
			return name, nil
		}
		return "", errors.New("no such host")
	}
}

// loginAt logs in at a server that offers some mechanisms and sends the prompts, or refusals (5xx). It returns what the server heard.
func loginAt(t *testing.T, offers string, local bool, prompts ...string) (heard string, err error) {
	return talk(t, offers, prompts, func(s *smtp.Client) error { return login(s, "localhost", local, "tim", "tanstaaftanstaaf") })
}

func talk(t *testing.T, offers string, prompts []string, client func(*smtp.Client) error) (heard string, err error) {
	near, far := net.Pipe()
	done := make(chan struct{})
	go func() {
		defer close(done)
		c := textproto.NewConn(far)
		c.PrintfLine("220 here")
		for line, err := c.ReadLine(); err == nil; line, err = c.ReadLine() {
			if strings.HasPrefix(line, "EHLO ") {
				c.PrintfLine("250-here\r\n250 %s", offers)
				continue
			}
			if heard += line + "\n"; len(prompts) == 0 {
				c.PrintfLine("235 ok")
				continue
			}
			if strings.HasPrefix(prompts[0], "5") {
				c.PrintfLine("%s", prompts[0])
			} else {
				c.PrintfLine("334 %s", base64.StdEncoding.EncodeToString([]byte(prompts[0])))
			}
			prompts = prompts[1:]
		}
	}()
	s, err := smtp.NewClient(near, "mail.example.org")
	if err != nil {
		t.Fatal(err)
	}
	err = client(s)
	s.Close()
	<-done
	return heard, err
}

func TestLogin(t *testing.T) {
	for _, c := range []struct {
		offers  string
		prompts []string
		want    string
	}{
		{"AUTH LOGIN PLAIN", nil, "AUTH PLAIN AHRpbQB0YW5zdGFhZnRhbnN0YWFm\n"},
		{"AUTH XOAUTH2 login", []string{"User Name", "Kennwort"}, "AUTH LOGIN\ndGlt\ndGFuc3RhYWZ0YW5zdGFhZg==\n"},
		{"AUTH=LOGIN", []string{"u", "p"}, "AUTH LOGIN\ndGlt\ndGFuc3RhYWZ0YW5zdGFhZg==\n"},
		{"auth login", []string{"u", "p"}, "AUTH LOGIN\ndGlt\ndGFuc3RhYWZ0YW5zdGFhZg==\n"},
		{"AUTH PLAIN LOGIN", []string{"504 not this one", "u", "p"}, "AUTH PLAIN AHRpbQB0YW5zdGFhZnRhbnN0YWFm\nAUTH LOGIN\ndGlt\ndGFuc3RhYWZ0YW5zdGFhZg==\n"},
		// The example of RFC 2195.
		{"AUTH CRAM-MD5", []string{"<1896.697170952@postoffice.reston.mci.net>"}, "AUTH CRAM-MD5\ndGltIGI5MTNhNjAyYzdlZGE3YTQ5NWI0ZTZlNzMzNGQzODkw\n"},
	} {
		if heard, err := loginAt(t, c.offers, true, c.prompts...); err != nil || heard != c.want {
			t.Errorf("%s: %v, heard %q, want %q", c.offers, err, heard, c.want)
		}
		if heard, err := loginAt(t, c.offers, false, c.prompts...); err == nil || heard != "" {
			t.Errorf("%s, without TLS on another machine: %v, heard %q", c.offers, err, heard)
		}
	}
	if heard, err := loginAt(t, "AUTH PLAIN LOGIN", true, "535 wrong"); err == nil || !strings.Contains(err.Error(), "535") || strings.Contains(heard, "LOGIN") {
		t.Errorf("a wrong password: %v, heard %q", err, heard)
	}
	for offers, want := range map[string]string{"AUTH GSSAPI NTLM": "the server offers GSSAPI NTLM", "SIZE 1": "the server offers no authentication"} {
		if heard, err := loginAt(t, offers, true); err == nil || !strings.Contains(err.Error(), want) || heard != "" {
			t.Errorf("%s: %v, heard %q", offers, err, heard)
		}
	}
}

func TestTLSIsUsedWhenOffered(t *testing.T) {
	for offers, want := range map[string]string{"STARTTLS": "STARTTLS\n", "starttls": "STARTTLS\n", "SIZE 1": ""} {
		heard, err := talk(t, offers, []string{"554 not now"}, func(s *smtp.Client) error { return startTLS(s, "localhost", nil) })
		if heard != want || (err != nil) != (want != "") {
			t.Errorf("%s: %v, heard %q, want %q", offers, err, heard, want)
		}
	}
}

func TestNames(t *testing.T) {
	for _, c := range [][4]string{
		{"a", "192.0.2.1", "a.example.org", "a.example.org"},
		{"x.example.net", "192.0.2.1", "x.example.net", "x.example.net"},
		{"b", "::ffff:192.0.2.1", "b", "[192.0.2.1]"},
		{"c", "192.0.2.1", "c", "[192.0.2.1]"},
		{"d", "fe80::1%eth0", "d", "[IPv6:fe80::1]"},
	} {
		if sender, ehlo := localNames(t.Context(), "", c[0], netip.MustParseAddr(c[1])); sender != c[2] || ehlo != c[3] {
			t.Errorf("%q: got %s and %s", c, sender, ehlo)
		}
	}
	addr, mails := alerttest.Mails(t, "127.0.0.1:0")
	c := Call{Target: Target{Path: "mail", ID: "m", Recipient: "root@example.org", Params: map[string]string{"server": addr, "helo": "ha.example.org"}}, Event: lost}
	if err := (Deliverer{}).Deliver(t.Context(), c); err != nil {
		t.Fatal(err)
	}
	if output := (<-mails).Transcript; !strings.HasPrefix(output, "EHLO ha.example.org\nMAIL FROM:<systole@ha.example.org>") {
		t.Error(output)
	}
}
