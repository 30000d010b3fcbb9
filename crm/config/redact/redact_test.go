package redact

import (
	"os/exec"
	"strings"
	"testing"

	"systole/crm/config/cib"
	"systole/resources"
)

// In this CIB exactly the values that begin with "S-" are secret.
func TestBlotter(t *testing.T) {
	b := Blotter(`a"b<c`, "no", "Bearer Kq7-long-enough", "https://chat.example.org/hooks/T0K3N")
	for text, want := range map[string]string{
		`a"b<c, a&quot;b&lt;c, a\"b<c`: "(hidden), (hidden), (hidden)",
		"no such file":                 "no such file",
		"bad token Kq7-long-enough":    "bad token (hidden)",
		"Cannot POST /hooks/T0K3N":     "Cannot POST /(hidden)",
	} {
		if got := b.Replace(text); got != want {
			t.Errorf("%s became %s, want %s", text, got, want)
		}
	}
}

// The real shell writes the value, as an agent does that traces its commands.
func TestBlotterKnowsTheShell(t *testing.T) {
	for _, v := range []string{"it's 4711", `47$11 & (a|b), "c"; \d*`, "4711{x}[y]<z>!?^`#~=%+@:/"} {
		output, err := exec.Command("bash", "-xc", `printf '%q\n' "$1"`, "-", v).CombinedOutput()
		if got := Blotter(v).Replace(string(output)); err != nil || strings.Count(got, Blotted) != 2 || strings.Contains(got, "47") {
			t.Errorf("%s became %s (%v)", output, got, err)
		}
	}
	if got := Blotter("a b&c").Replace("?pw=a+b%26c /a%20b&c"); got != "?pw=(hidden) /(hidden)" {
		t.Errorf("in a URL: %s", got)
	}
}

func TestResult(t *testing.T) {
	const output, want = "joe, hunter2, 4711, lrm://", "joe, (hidden), (hidden), lrm://"
	got := Result(resources.Result{Reason: output, Output: output}, Among(map[string]string{"user": "joe", "password": "hunter2", "pin": "4711", "token": Reference}, []string{"pin"}))
	if got.Reason != want || got.Output != want {
		t.Errorf("%+v, want %s", got, want)
	}
}

func TestPasswordsInsideValues(t *testing.T) {
	const password = "Zq7x"
	for _, value := range []string{
		`http path=/ header="Authorization: Basic Zq7x" port=81`, `https header=\"proxy-authorization:Zq7x\"`, `http header='X-Api-Key: Zq7x'`,
		`http header=X-Auth-Token:Zq7x`, `http header="Cookie: Zq7x"`, `http path=/up?a=1&access_token=Zq7x&b=2`, `{"password": "Zq7x"}`,
		"vers=3,pass=Zq7x,ro", "name=admin,secret=Zq7x", "user=joe%Zq7x", "password2=Zq7x",
		"redis://:Zq7x@cache:6379", "https://joe:Zq7x@[2001:db8::1]/", "joe:Zq7x@tcp(db)/shop",
		"host=db password = 'Zq7x' port=1", "Server=db;Pwd=Zq7x;", "/usr/bin/env PGPASSWORD=Zq7x psql",
		"/bin/probe --password Zq7x", "script path=/bin/probe arg=--api-key arg=Zq7x", "/usr/bin/curl -fs -u joe:Zq7x localhost",
		"http header='X-Auth-Key: Zq7x'", "curl -sfu joe:Zq7x localhost", "sshpass -p Zq7x ssh -p 22 db", "/up?key=Zq7x", "/up?a=1&pw=Zq7x",
		"curl -d up https://hooks.slack.com/services/Zq7x",
		"/usr/bin/mysqladmin -P 3307 -pZq7x ping", "redis-cli -a Zq7x ping", `tcp send="AUTH Zq7x\r\n"`, `tcp send="USER a\r\nPASS Zq7x\r\n"`,
	} {
		root := cib.New("configuration").WithChildren(cib.New("nvpair", "name", "x", "value", value))
		secrets := Find(root, nil)
		if shown := secrets.Mask(root).String() + Value("x", value); strings.Contains(shown, password) {
			t.Errorf("%s is shown as %s", value, shown)
		}
		if got, want := Text(value), strings.Replace(value, password, Masked, 1); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
		if got := Blotter(Among(map[string]string{"x": value}, nil)...).Replace("refused Zq7x."); got != "refused (hidden)." {
			t.Errorf("with %s, a message is %q", value, got)
		}
	}
	if got := Text("http://joe:a/b@web https://0123abcd@git"); got != "http://joe:******@web https://******@git" {
		t.Errorf("a slash in a password, and a token as the user: %s", got)
	}
	if got := Blotter("http://joe:a%40b@web/server-status").Replace("a@b, server-status"); got != "(hidden), server-status" {
		t.Errorf("a decoded password and the path: %s", got)
	}
}

func TestValuesWithoutPasswords(t *testing.T) {
	for _, value := range []string{
		"mysql user=a password-file=/etc/a password-env=PW", "-o PasswordAuthentication=no", "credentials=/etc/cifs,secretfile=/etc/ceph",
		"http://[::1]:80/a@b", "ssh://joe@host:22", "bypass=1", "password=lrm://", "password=", "/usr/bin/mysql -P3307 --protocol=tcp",
		"psql --no-password -h db", "http regex=pass:true", "http://web:8080/a@b",
		"Access denied (using password: YES)", "real 192.0.2.1:80; check mysql user=a; check script path=/bin/x arg=-p1",
	} {
		if got := Value("x", value); got != value {
			t.Errorf("%s became %s", value, got)
		}
	}
}

func FuzzText(f *testing.F) {
	f.Add(`a=1,password="b c" x://d:e@f`)
	f.Fuzz(func(t *testing.T, text string) {
		if masked := Text(text); masked != text && Value("x", text) != Masked && isLiteral(text) {
			t.Errorf("%q has a password, but is no secret value", text)
		}
	})
}
