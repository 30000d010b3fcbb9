package check

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
)

// This file has the tables of check kinds and options, from which the parser, the printer and the manual work.

// kinds lists each kind of check, with its default port and its entry in the manual.
var kinds = []struct {
	kind Kind
	port uint16
	doc  string
}{
	{None, 0, "no check is run, and the server always counts as up"},
	{TCP, 0, "the server accepts a connection; if `expect` is set, the response must match it"},
	{Alive, 0, "the server reacts to a connection that is opened and closed without a request. " +
		"Unlike `tcp`, this detects a frozen server, whatever its protocol"},
	{Page, 80, "the server returns a status from 200 to 299. Port 443 is asked with HTTPS, and other ports with HTTP; " +
		"a server that expects the PROXY protocol is asked with that"},
	{HTTP, 80, "the server returns an accepted HTTP status, and the response body meets any conditions that you set; without conditions, the body may be incomplete"},
	{HTTPS, 443, "the same as `http`, but over TLS"},
	{DNS, 53, "a DNS query returns NOERROR with at least one record"},
	{SMTP, 25, "the server greets with code 220 and accepts EHLO (or HELO)"},
	{FTP, 21, "the server greets with code 220; if `user` is set, the login must succeed"},
	{IMAP, 143, "the server sends an OK greeting; if `user` is set, the login must succeed"},
	{POP3, 110, "the server's greeting is +OK; if `user` is set, the login must succeed"},
	{LDAP, 389, "the server accepts a bind, which is anonymous unless `user` is set; if `base` is set, that entry must exist"},
	{MySQL, 3306, "the server sends a greeting rather than an error; if `user` is set, a query must return a row. TLS is used if the server offers it"},
	{PgSQL, 5432, "the server reports that it accepts connections; if `user` is set, a query must return a row"},
	{Ping, 0, "an ICMP echo request is answered"},
	{UDP, 0, "a datagram is sent, and no ICMP error comes back within the timeout; if `expect` is set, the server must send a matching response"},
	{Script, 0, "a program exits with status 0. The program receives the environment variables `CHECK_ADDRESS`, `CHECK_PORT` and `CHECK_TIMEOUT` (in seconds). In its arguments, `{address}` and `{port}` are replaced with the address and port being checked"},
	{File, 0, "a local file either contains the number 0 or does not exist. If the `weight` option is not 0, the check passes with any number in the file. That number is multiplied by the `weight` option, and the result is added to the server's configured weight"},
}

// Kinds returns all kinds.
func Kinds() []Kind {
	all := make([]Kind, len(kinds))
	for i, k := range kinds {
		all[i] = k.kind
	}
	return all
}

func kindNames() string {
	var b []string
	for _, k := range kinds {
		b = append(b, string(k.kind))
	}
	return strings.Join(b, ", ")
}

func parseKind(w word) (Kind, error) {
	if k := Kind(w.name); w.bare && slices.Contains(Kinds(), k) {
		return k, nil
	}
	return "", fmt.Errorf("check: unknown kind %q; expected one of %s", w.name, kindNames())
}

// WellKnownPort returns the port of the kind's service, 0 if it has none.
func (k Kind) WellKnownPort() uint16 {
	for _, known := range kinds {
		if known.kind == k {
			return known.port
		}
	}
	return 0
}

// UsualPort returns the port of the service that the check speaks to, with TLS if the check uses it; 0 if there is none.
func (s Spec) UsualPort() uint16 {
	tlsPort := map[Kind]uint16{SMTP: 465, FTP: 990, IMAP: 993, POP3: 995, LDAP: 636}[s.Kind]
	if s.TLS && tlsPort != 0 {
		return tlsPort
	}
	return s.Kind.WellKnownPort()
}

// SendsDatagrams reports whether the kind probes without a connection.
func (k Kind) SendsDatagrams() bool { return k == DNS || k == UDP || k == Ping }

// has reports whether checks of the kind have the option.
func (k Kind) has(name string) bool {
	return slices.ContainsFunc(options, func(o option) bool { return o.name == name && o.appliesTo(k) })
}

// defaults returns the Spec of a kind before any option is set.
func defaults(k Kind) Spec {
	s := Spec{Kind: k, Timing: defaultTiming()}
	switch k {
	case Page:
		s.Path = "/"
	case HTTP, HTTPS:
		s.Path, s.Method, s.BodyLimit = "/", "GET", 256<<10
		s.Status = StatusSet{{200, 299}}
		s.TLS = k == HTTPS
	case DNS:
		s.Name = "."
	case SMTP:
		s.Helo = "localhost"
	}
	return s
}

// option is one row of the table that Parse, String and the reference share.
type option struct {
	name   string
	kinds  []Kind // the kinds that have it; nil means all
	common bool   // may appear in defaults
	repeat bool   // may be given several times
	doc    string
	field  func(*Spec) value // returns the option's field in a Spec
}

func (o option) appliesTo(k Kind) bool {
	if o.kinds == nil {
		return k != None
	}
	return slices.Contains(o.kinds, k)
}

// optionDefault is an option with its default value as text.
type optionDefault struct {
	option
	texts []string
}

// optionDefaults returns the options of each kind. It is computed on first use and cached: an IPVS director prints thousands of
// checks, whereas most tools print none.
var optionDefaults = sync.OnceValue(func() map[Kind][]optionDefault {
	all := map[Kind][]optionDefault{}
	for _, k := range kinds {
		s := defaults(k.kind)
		for _, o := range options {
			if o.appliesTo(k.kind) {
				all[k.kind] = append(all[k.kind], optionDefault{o, o.field(&s).texts()})
			}
		}
	}
	return all
})

func names(of func(option) bool) string {
	var b []string
	for _, o := range options {
		if of(o) {
			b = append(b, o.name)
		}
	}
	if len(b) == 0 {
		return "none"
	}
	return strings.Join(b, ", ")
}

var (
	// Groups of kinds that share options, for the table below.
	web     = []Kind{HTTP, HTTPS}
	socket  = []Kind{TCP, HTTP, HTTPS, DNS, SMTP, FTP, IMAP, POP3, LDAP, MySQL, PgSQL, Ping, UDP}
	ported  = []Kind{TCP, Alive, Page, HTTP, HTTPS, DNS, SMTP, FTP, IMAP, POP3, LDAP, MySQL, PgSQL, UDP, Script}
	mayTLS  = []Kind{TCP, SMTP, FTP, IMAP, POP3, LDAP}
	withTLS = append([]Kind{HTTPS}, mayTLS...)
	logins  = []Kind{HTTP, HTTPS, FTP, IMAP, POP3, LDAP, MySQL, PgSQL}
)

// The limits of option values. The minimums keep a thousand checks within one core; the maximums are far above any real use.
const (
	minInterval = 100 * time.Millisecond
	maxInterval = 24 * time.Hour
	minTimeout  = 10 * time.Millisecond
	maxTimeout  = time.Hour
	maxCount    = 1000     // rise, fall, retry
	maxBody     = 64 << 20 // bytes
	maxRedirect = 20
	maxWeight   = 65535 // of a server, as ipvsadm takes it
)

// options are all options, in the order in which String prints them.
var options = []option{
	{name: "path", kinds: []Kind{Page, HTTP, HTTPS}, doc: "path to request, including any query string", field: func(s *Spec) value { return (*textValue)(&s.Path) }},
	{name: "path", kinds: []Kind{Script, File}, doc: "absolute path of the program or file", field: func(s *Spec) value { return (*pathValue)(&s.Path) }},
	{name: "arg", kinds: []Kind{Script}, repeat: true, doc: "an argument to pass to the program; may be repeated", field: func(s *Spec) value { return (*listValue)(&s.Args) }},
	{name: "dynamic", kinds: []Kind{Script}, doc: "derive the server's weight from the program's exit status. A status from 2 to 255 marks the server as up and sets its weight to the status minus 2. Without this option, any non-zero status is a failure", field: func(s *Spec) value { return (*boolValue)(&s.Dynamic) }},
	{name: "weight", kinds: []Kind{File}, doc: "multiplier for the number in the file; may be negative. With `weight=0`, the server is up only while the number in the file is 0", field: func(s *Spec) value { return &intValue{&s.Weight, -maxWeight, maxWeight} }},
	{name: "host", kinds: web, doc: "value of the Host header (default: the address being checked)", field: func(s *Spec) value { return (*textValue)(&s.Host) }},
	{name: "method", kinds: web, doc: "HTTP method: GET, HEAD, OPTIONS or POST", field: func(s *Spec) value { return &choiceValue{&s.Method, []string{"GET", "HEAD", "OPTIONS", "POST"}} }},
	{name: "header", kinds: web, repeat: true, doc: "extra request header, written as `\"Name: value\"`; may be repeated", field: func(s *Spec) value { return (*headersValue)(&s.Headers) }},
	{name: "status", kinds: web, doc: "accepted HTTP status codes, such as `200-299,304`", field: func(s *Spec) value { return (*statusValue)(&s.Status) }},
	{name: "regex", kinds: []Kind{HTTP, HTTPS, DNS, Script}, doc: "regular expression (RE2) that must match for the check to pass. An `http` or `https` check matches it against the response body. A `script` check matches it against the program's standard output. A `dns` check matches it against each record in the answer, written in zone file format; at least one record must match", field: func(s *Spec) value { return &regexValue{&s.Regex} }},
	{name: "regex-not", kinds: web, doc: "regular expression that the response body must not match", field: func(s *Spec) value { return &regexValue{&s.NoRegex} }},
	{name: "digest", kinds: web, doc: "expected digest of the body, written as `md5:` or `sha256:` followed by hexadecimal digits", field: func(s *Spec) value { return (*digestValue)(&s.Digest) }},
	{name: "body-limit", kinds: web, doc: "maximum number of bytes to read from the response body. `regex` is matched against these bytes only. If you use `digest`, the whole body must fit within this limit", field: func(s *Spec) value { return &intValue{&s.BodyLimit, 0, maxBody} }},
	{name: "follow", kinds: web, doc: "maximum number of redirects to follow, on the same server only", field: func(s *Spec) value { return &intValue{&s.Follow, 0, maxRedirect} }},
	{name: "name", kinds: []Kind{DNS}, doc: "DNS name to look up", field: func(s *Spec) value { return (*textValue)(&s.Name) }},
	{name: "type", kinds: []Kind{DNS}, doc: "DNS record type: A, AAAA, CNAME, MX, NS, PTR, SOA, SRV or TXT. By default, A, AAAA and SOA are tried in turn, so `name` may be that of a host or of a zone", field: func(s *Spec) value {
		return &choiceValue{&s.Type, []string{"A", "AAAA", "CNAME", "MX", "NS", "PTR", "SOA", "SRV", "TXT"}}
	}},
	{name: "empty", kinds: []Kind{DNS}, doc: "accept a NOERROR response even if its answer section is empty. The section is empty in a referral, or when the name has no record of the requested type", field: func(s *Spec) value { return (*boolValue)(&s.Empty) }},
	{name: "helo", kinds: []Kind{SMTP}, doc: "host name to send in EHLO or HELO", field: func(s *Spec) value { return (*textValue)(&s.Helo) }},
	{name: "send", kinds: []Kind{TCP, UDP}, doc: "data to send: text, in which `\\r` and `\\n` end lines, or `hex:` followed by hexadecimal digits", field: func(s *Spec) value { return (*bytesValue)(&s.Send) }},
	{name: "expect", kinds: []Kind{TCP, UDP}, doc: "regular expression that the response must match. For a binary response, write `hex:` followed by its first bytes in hexadecimal; an `x` in place of a digit matches any digit", field: func(s *Spec) value { return (*patternValue)(&s.Expect) }},
	{name: "base", kinds: []Kind{LDAP}, doc: "distinguished name of an entry that must be found", field: func(s *Spec) value { return (*textValue)(&s.Base) }},
	{name: "database", kinds: []Kind{MySQL, PgSQL}, doc: "database to use", field: func(s *Spec) value { return (*textValue)(&s.Database) }},
	{name: "query", kinds: []Kind{MySQL, PgSQL}, doc: "SQL statement that must return a row (default: `SELECT 1`)", field: func(s *Spec) value { return (*textValue)(&s.Query) }},
	{name: "user", kinds: logins, doc: "user name to log in with; for `ldap`, a distinguished name", field: func(s *Spec) value { return (*textValue)(&s.User) }},
	{name: "password-file", kinds: logins, doc: "file whose first line is the password; the file is read each time the check runs", field: func(s *Spec) value { return (*pathValue)(&s.PasswordFile) }},
	{name: "password-env", kinds: logins, doc: "name of the environment variable that holds the password; it must be set in the daemon's environment", field: func(s *Spec) value { return (*textValue)(&s.PasswordEnv) }},
	{name: "tls", kinds: mayTLS, doc: "use TLS from the start of the connection (smtps, imaps, …)", field: func(s *Spec) value { return (*boolValue)(&s.TLS) }},
	{name: "sni", kinds: withTLS, doc: "server name for the TLS handshake. If the `host` option is set, the default is that host name, without the port", field: func(s *Spec) value { return (*textValue)(&s.SNI) }},
	{name: "verify", kinds: withTLS, doc: "verify the certificate against the name in `sni`; off by default, because a certificate says little about the server's health. Without it, TLS 1.0 and RSA key exchange are accepted too. A server must offer more than the AES-256 CBC ciphers with SHA-256 or SHA-384, which are never supported", field: func(s *Spec) value { return (*boolValue)(&s.Verify) }},
	{name: "ca-file", kinds: withTLS, doc: "PEM file with the CA certificates to trust instead of the system's", field: func(s *Spec) value { return (*pathValue)(&s.CAFile) }},

	{name: "interval", common: true, doc: "time between health checks", field: func(s *Spec) value { return &durationValue{&s.Interval, minInterval, maxInterval} }},
	{name: "timeout", common: true, doc: "timeout of a single health check", field: func(s *Spec) value { return &durationValue{&s.Timeout, minTimeout, maxTimeout} }},
	{name: "rise", common: true, doc: "consecutive successes needed to mark a server up", field: func(s *Spec) value { return &intValue{&s.Rise, 1, maxCount} }},
	{name: "fall", common: true, doc: "consecutive failures needed to mark a server down", field: func(s *Spec) value { return &intValue{&s.Fall, 1, maxCount} }},
	{name: "retry", common: true, doc: "how many times a failed check is retried while the server is up. The failure counts towards `fall` only if all the retries fail too", field: func(s *Spec) value { return &intValue{&s.Retry, 0, maxCount} }},
	{name: "delay-retry", common: true, doc: "delay before each retry", field: func(s *Spec) value { return &durationValue{&s.DelayRetry, 0, maxInterval} }},
	{name: "jitter", common: true, doc: "maximum random delay added to each check", field: func(s *Spec) value { return &durationValue{&s.Jitter, 0, maxInterval} }},
	{name: "warmup", common: true, doc: "period over which the first checks of all servers are spread (0 runs them all immediately)", field: func(s *Spec) value { return &durationValue{&s.Warmup, 0, maxInterval} }},
	{name: "slow-start", common: true, doc: "time over which a recovered server ramps up to its full weight", field: func(s *Spec) value { return &durationValue{&s.SlowStart, 0, maxInterval} }},
	{name: "initial", common: true, doc: "whether a new server counts as `up` or `down` until its first check has finished", field: func(s *Spec) value { return (*verdictValue)(&s.Initial) }},
	{name: "port", kinds: ported, common: true, doc: "port to check, instead of the real server's own port", field: func(s *Spec) value { return (*portValue)(&s.Port) }},
	{name: "connect-to", kinds: append(socket[:len(socket):len(socket)], Alive, Page, Script), common: true, doc: "IP address to check, instead of the real server's own address", field: func(s *Spec) value { return (*addrValue)(&s.ConnectTo) }},
	{name: "source", kinds: socket, common: true, doc: "source IP address of the packets that the check sends", field: func(s *Spec) value { return (*addrValue)(&s.Source) }},
	{name: "device", kinds: socket, common: true, doc: "network interface to send the check through", field: func(s *Spec) value { return (*textValue)(&s.Device) }},
	{name: "source-mark", kinds: socket, common: true, doc: "firewall mark to set on the packets that the check sends", field: func(s *Spec) value { return (*markValue)(&s.SourceMark) }},
}

// scope names the kinds that have the option or, if that is shorter, those that lack it.
func (o option) scope() string {
	var with, without []string
	for _, k := range kinds {
		name := "`" + string(k.kind) + "`"
		if o.appliesTo(k.kind) {
			with = append(with, name)
		} else if k.kind != None {
			without = append(without, name)
		}
	}
	if len(without) == 0 {
		return "all kinds"
	}
	if 2*len(without) < len(with) {
		return "all kinds except " + strings.Join(without, ", ")
	}
	return strings.Join(with, ", ")
}

// Reference returns the manual of kinds and options: two lists in Markdown.
func Reference() string {
	var b strings.Builder
	b.WriteString("The following kinds of check are available. Each entry says when the check passes, and lists the options specific to that kind. Default values are shown after the option names.\n\n")
	for _, k := range kinds {
		fmt.Fprintf(&b, "- `%s`: %s.", k.kind, k.doc)
		var own []string
		for _, o := range optionDefaults()[k.kind] {
			if o.common {
				continue
			}
			text := o.name
			for _, t := range o.texts {
				text += "=" + quote(t)
			}
			own = append(own, "`"+text+"`")
		}
		if len(own) > 0 {
			fmt.Fprintf(&b, " Options for this kind: %s.", strings.Join(own, ", "))
		}
		b.WriteString("\n")
	}
	b.WriteString("\n" + shortFormsDoc + "\n")
	b.WriteString("\nThe options have the following meanings. The parentheses show which kinds of check accept each option. The kind `none` accepts no options.\n\n")
	s := defaults(TCP)
	for _, o := range options {
		fmt.Fprintf(&b, "- `%s` (%s): %s.", o.name, o.scope(), o.doc)
		if texts := o.field(&s).texts(); o.common && len(texts) > 0 {
			fmt.Fprintf(&b, " Default %s.", texts[0])
		}
		b.WriteString("\n")
	}
	return b.String()
}
