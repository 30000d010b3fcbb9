package keepalived

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"systole/crm/setup/importer"
)

// This file translates keepalived's checkers, such as TCP_CHECK and HTTP_GET, into the director's health checks.

// checker collects the settings of one checker block. Each url or host block in it becomes a check, and all must pass.
type checker struct {
	inheritable
	at          importer.Place
	kind        string
	destination importer.Statement   // connect_ip and the like, as options
	options     importer.Statement   // the options that only this kind of check has
	parts       []importer.Statement // the options of each url or host block
	program     *statement           // the misc_path line of a MISC_CHECK
	user        []string             // USER [GROUP] of the program
	timeout     setting              // misc_timeout
	sni         setting              // enable_sni
}

// checkers maps each of keepalived's checkers to the kind of check that it becomes, and to its default for retry.
var checkers = map[string]struct{ kind, retry string }{
	"TCP_CHECK":  {"tcp", "1"},
	"HTTP_GET":   {"http", "1"},
	"SSL_GET":    {"https", "1"},
	"SMTP_CHECK": {"smtp", "1"},
	"DNS_CHECK":  {"dns", "3"},
	"MISC_CHECK": {"script", "0"},
	"UDP_CHECK":  {"udp", "1"},
	"PING_CHECK": {"ping", "1"},
	"FILE_CHECK": {"file", "0"},
	"BFD_CHECK":  {"", ""},
}

// checker reads one checker block, and adds it to a real server.
func (t *translator) checker(s *statement, r *real) {
	c := &checker{at: s.at, kind: checkers[s.keyword()].kind}
	if c.kind == "" {
		t.unsupported(s, "BFD sessions are not monitored: check the service itself, with TCP_CHECK or HTTP_GET")
		return
	}
	t.markRead(s)
	t.each(s.block, checkerKeywords(c))
	switch {
	case c.kind == "smtp" && c.options == nil:
		c.options = importer.Statement{{At: s.at, Text: "helo=smtpchecker.keepalived.org"}} // keepalived's default
	case c.kind == "dns":
		c.options = append(c.options, importer.Word{At: s.at, Text: "empty=yes"}) // keepalived checks only the response code
	case c.kind == "script" && c.program == nil:
		t.unsupported(s, "no program is specified (misc_path)")
		return
	case c.kind == "script":
		words, ok := t.program(c.program, c.program.rest(), c.user)
		if !ok {
			return
		}
		c.options = append(c.options, importer.Word{At: c.program.at, Text: importer.Option("path", words[0])})
		for _, w := range words[1:] {
			c.options = append(c.options, importer.Word{At: c.program.at, Text: importer.Option("arg", w)})
		}
	}
	r.checks = append(r.checks, c)
}

// timing returns the keywords for intervals and retries, which all checkers have except for FILE_CHECK and BFD_CHECK.
func timing(to *inheritable) keywords {
	k := inherited(to)
	for _, serverOnly := range []string{"inhibit_on_failure", "weight", "virtualhost", "lvs_method", "lb_kind"} {
		delete(k, serverOnly)
	}
	return k
}

// routing returns the keywords that choose a check's destination and source.
func routing(to *importer.Statement) keywords {
	k := keywords{"bind_port": noteNeedless("Systole lets the kernel choose the source port for health checks")}
	for name, option := range map[string]string{"connect_ip": "connect-to", "connect_port": "port", "bindto": "source", "bind_if": "device", "fwmark": "source-mark"} {
		k[name] = understood(func(_ *translator, s *statement) { *to = to.With(s.setting().option(option)) })
	}
	k["bindto"], k["fwmark"] = unlessZero(k["bindto"]), unlessZero(k["fwmark"])
	return k
}

// checkerKeywords returns the keywords of c's kind of checker. Their handlers fill in c.
func checkerKeywords(c *checker) keywords {
	k := timing(&c.inheritable).with(routing(&c.destination))
	option := func(name string) handler {
		return understood(func(_ *translator, s *statement) { c.options = c.options.With(s.setting().option(name)) })
	}
	switch c.kind {
	case "http", "https":
		k["url"] = func(t *translator, s *statement) { t.url(s, c) }
		k["virtualhost"] = store(&c.virtualhost)
		k["http_protocol"] = noteChanged("the HTTP version cannot be chosen: Systole's checks always use HTTP/1.1, with a Host header")
		k["fast_recovery"] = noteNeedless("with Systole, one successful check always brings a server back (rise=1)")
		k["enable_sni"] = flag(&c.sni)
		k["tls_compliant"] = noteNeedless("Systole's checks always accept a connection that closes without a TLS close_notify")
	case "smtp":
		k["helo_name"] = option("helo")
		k["host"] = func(t *translator, s *statement) {
			t.markRead(s)
			part := importer.Statement{{At: s.at, Silent: true}}
			t.each(s.block, timing(&c.inheritable).with(routing(&part)))
			c.parts = append(c.parts, part)
		}
	case "dns":
		k["type"] = option("type")
		k["name"] = option("name")
	case "script":
		k["misc_path"] = understood(func(_ *translator, s *statement) { c.program = s })
		k["misc_timeout"] = store(&c.timeout)
		k["misc_dynamic"] = understood(func(t *translator, s *statement) {
			if t.on(s) {
				c.options = append(c.options, importer.Word{At: s.at, Text: "dynamic=yes"})
			}
		})
		k["user"] = understood(func(_ *translator, s *statement) { c.user = s.args() })
	case "udp":
		k["payload"] = understood(func(_ *translator, s *statement) {
			c.options = append(c.options, importer.Word{At: s.at, Text: importer.Option("send", "hex:"+hexBytes(s.args()))})
		})
		k["require_reply"] = understood(func(_ *translator, s *statement) {
			want := "^" // any answer
			if len(s.args()) > 0 {
				want = "hex:" + hexBytes(s.args())
			}
			c.options = append(c.options, importer.Word{At: s.at, Text: importer.Option("expect", want)})
		})
		k["min_reply_length"] = replyLength("0")
		k["max_reply_length"] = replyLength("255")
	case "file":
		k = keywords{
			"track_file": understood(func(t *translator, s *statement) { t.file(s, c) }),
			"weight": understood(func(t *translator, s *statement) {
				n, reverse := t.weight(s, s.args())
				if reverse {
					n = -n
				}
				c.weight = setting{s.at, strconv.Itoa(n)}
			}),
			"alpha":   k["alpha"],
			"dynamic": noteNeedless("Systole already rereads the number from the file on every check"),
		}
	}
	return k
}

// hexBytes joins keepalived's groups of hex digits, in which the last digit may stand alone: "ab1 2" is ab 01 02.
func hexBytes(groups []string) string {
	var b strings.Builder
	for _, g := range groups {
		if n := len(g); n%2 == 1 {
			g = g[:n-1] + "0" + g[n-1:]
		}
		b.WriteString(g)
	}
	return b.String()
}

// replyLength returns a handler that reports a limit on the reply's length as lost, unless it is the default.
func replyLength(fallback string) handler {
	return understood(func(t *translator, s *statement) {
		if s.arg(0) != fallback {
			t.unsupported(s, "Systole does not check the length of the reply: use require_reply to specify the bytes that you expect")
		}
	})
}

// url reads a url block, which becomes a check of its own.
func (t *translator) url(s *statement, c *checker) {
	t.markRead(s)
	part := importer.Statement{{At: s.at, Silent: true}}
	var regex *statement
	var modifiers string
	var negated setting
	option := func(name, prefix string) handler {
		return understood(func(_ *translator, s *statement) {
			part = part.With(importer.Word{At: s.at, Text: importer.Option(name, prefix+s.arg(0))})
		})
	}
	t.each(s.block, keywords{
		"path":        option("path", ""),
		"virtualhost": option("host", ""),
		"digest":      option("digest", "md5:"),
		"status_code": understood(func(_ *translator, s *statement) {
			list := strings.FieldsFunc(s.rest(), func(r rune) bool { return r == ',' || r == ' ' })
			part = part.With(importer.Word{At: s.at, Text: importer.Option("status", strings.Join(list, ","))})
		}),
		"regex":          understood(func(_ *translator, s *statement) { regex = s }),
		"regex_no_match": flag(&negated),
		"regex_options": understood(func(t *translator, s *statement) {
			for _, o := range s.args() {
				flag, ok := map[string]string{"caseless": "i", "multiline": "m", "dotall": "s", "utf": "", "ungreedy": "U"}[o]
				if !ok {
					t.report.Unsupported(s.at, "RE2 regular expressions do not support the option %s", o)
				}
				modifiers += flag
			}
			part = append(part, importer.Word{At: s.at, Silent: true})
		}),
		"regex_min_offset": noteNeedless("offsets are not used: Systole matches the regular expression against the whole page"),
		"regex_max_offset": noteUnsupported("offsets are not used: Systole matches the regular expression against the whole page"),
		"regex_stack":      noteNeedless("Systole's regular expression engine has no stack size setting"),
	})
	if regex != nil {
		part = append(part, t.expression(regex, modifiers, negated)...)
	}
	c.parts = append(c.parts, part)
}

// expression returns the option for a regular expression that the page must match, or must not match if negated is set.
func (t *translator) expression(s *statement, modifiers string, negated setting) importer.Statement {
	var words []string
	for _, w := range s.words[1:] {
		words = append(words, w.pattern)
	}
	regex := strings.Join(words, " ")
	if modifiers != "" {
		regex = "(?" + modifiers + ")" + regex
	}
	if _, err := regexp.Compile(regex); err != nil {
		t.report.Unsupported(s.at, "regular expressions use RE2 syntax (no look-around, no back-references): %v", err)
		return nil
	}
	name := "regex"
	if negated.text != "" {
		name = "regex-not"
	}
	return importer.Statement{{At: s.at, Text: importer.Option(name, regex)}, {At: negated.at, Silent: true}}
}

// file reads the track_file line of a FILE_CHECK.
func (t *translator) file(s *statement, c *checker) {
	f, ok := t.site.files[s.arg(0)]
	if !ok {
		t.unsupported(s, "there is no track_file %q", s.arg(0))
		return
	}
	c.weight = cmp.Or(c.weight, f.weight)
	c.options = append(c.options, f.path.option("path"), importer.Word{At: f.at, Silent: true}, importer.Word{At: s.at, Silent: true})
}

// checkLines returns a checker's statements for the director. port, unless empty, overrides the real server's port.
func (t *translator) checkLines(c *checker, server inheritable, port string) (out []importer.Statement) {
	settings := c.inheritable
	settings.inherit(server)
	parts := c.parts
	if parts == nil {
		parts = []importer.Statement{nil}
	}
	for _, part := range parts {
		words := slices.Concat(importer.Statement{{At: c.at, Text: c.kind}}, c.options, part, c.destination)
		if port != "" && !portless[c.kind] && words.Option("port") < 0 {
			words = append(words, importer.Word{At: c.at, Text: importer.Option("port", port)})
		}
		if c.kind == "http" || c.kind == "https" {
			words = append(words, hostOptions(part, settings.virtualhost, c.sni)...)
		}
		if c.kind == "file" && c.weight.text != "" {
			words = append(words, c.weight.option("weight"))
		}
		if line, ok := t.report.Check(append(words, timingOptions(c, settings)...)); ok {
			out = append(out, line)
		}
	}
	return out
}

// portless has the kinds of checks that use no port.
var portless = map[string]bool{"ping": true, "file": true, "script": true}

// hostOptions returns the host and sni options of an HTTP check. A url block's own virtualhost takes precedence.
func hostOptions(part importer.Statement, virtualhost, sni setting) (out importer.Statement) {
	hostOption := importer.Option("host", virtualhost.text)
	i := slices.IndexFunc(part, func(w importer.Word) bool { return strings.HasPrefix(w.Text, "host=") })
	if i >= 0 {
		hostOption = part[i].Text
	} else if virtualhost.text != "" {
		out = append(out, virtualhost.option("host"))
	}
	if sni.text != "" && hostOption != `host=""` {
		out = append(out, importer.Word{At: sni.at, Text: "sni" + strings.TrimPrefix(hostOption, "host")})
	}
	return out
}

// timingOptions returns the options that reproduce keepalived's timing: a server goes down once the retries of one
// check have failed, and comes back after one success.
func timingOptions(c *checker, s inheritable) importer.Statement {
	initial := setting{s.alpha.at, "up"}
	if s.alpha.text == "yes" {
		initial.text = "down"
	}
	timeout, delay := s.connectTimeout, cmp.Or(s.delayRetry, setting{text: "1"})
	switch {
	case c.kind == "script":
		timeout = cmp.Or(c.timeout, s.delayLoop)
	case c.kind == "dns":
		delay = cmp.Or(s.delayRetry, s.delayLoop)
	case strings.HasPrefix(c.kind, "http"):
		delay = cmp.Or(s.delayRetry, setting{text: "3"})
	}
	retry := s.retry
	for _, known := range checkers {
		if known.kind == c.kind {
			retry = cmp.Or(retry, setting{text: known.retry})
		}
	}
	out := importer.Statement{s.delayLoop.option("interval"), timeout.option("timeout"), {Text: "rise=1"}, {Text: "fall=1"}, initial.option("initial")}
	if n, err := strconv.Atoi(retry.text); err != nil || n > 0 {
		out = append(out, retry.option("retry"), delay.option("delay-retry"))
	}
	if s.warmup.text != "" {
		out = append(out, s.warmup.option("warmup"))
	}
	return out
}
