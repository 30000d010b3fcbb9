// Package check describes a health check as values: its [Spec], parsed from one line of text, and the [State] that
// decides when to probe and what a series of results means. It reads no clock and does no I/O. Package probe sends the
// probes, and package runner schedules them. See DESIGN.md.
package check

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"time"
)

// Kind is the protocol or method of a check; docs/reference/checks.md lists the options of each.
type Kind string

// The kinds.
const (
	None   Kind = "none"
	TCP    Kind = "tcp"
	Alive  Kind = "alive"
	Page   Kind = "page"
	HTTP   Kind = "http"
	HTTPS  Kind = "https"
	DNS    Kind = "dns"
	SMTP   Kind = "smtp"
	FTP    Kind = "ftp"
	IMAP   Kind = "imap"
	POP3   Kind = "pop3"
	LDAP   Kind = "ldap"
	MySQL  Kind = "mysql"
	PgSQL  Kind = "pgsql"
	Ping   Kind = "ping"
	UDP    Kind = "udp"
	Script Kind = "script"
	File   Kind = "file"
)

// Check is a Spec together with the server to probe. Checks with the same Key share one probe.
type Check struct {
	// Target is the real server. If its port is 0, the spec's port or the kind's default port is used.
	Target netip.AddrPort
	Spec   Spec
}

// Key returns a string that is equal for checks that can share one probe.
func (c Check) Key() string {
	asked := netip.AddrPortFrom(c.Target.Addr(), cmp.Or(c.Spec.Port, c.Target.Port()))
	return asked.String() + " " + c.Spec.String()
}

// Spec is one health check, without its target. Build it with [Parse]; options
// that its kind does not have stay zero.
type Spec struct {
	Kind Kind
	Timing
	Route

	// These are for probes that use TLS.
	TLS    bool // always for https
	SNI    string
	Verify bool
	CAFile string

	// These are for probes that log in. A Spec never holds the password, only where to find it.
	User         string
	PasswordFile string
	PasswordEnv  string

	Path      string // the URL path for http; the file for script and file
	Host      string
	Method    string
	Headers   []Header
	Status    StatusSet
	Regex     *regexp.Regexp // must match the HTTP body, a DNS record or a script's output
	NoRegex   *regexp.Regexp
	Digest    Digest
	BodyLimit int    // bytes
	Follow    int    // redirects
	Name      string // dns: the name to look up
	Type      string // dns: the record type
	Empty     bool   // dns: an answer without records passes
	Helo      string
	Base      string // ldap: an entry that must exist
	Database  string
	Query     string
	Send      []byte
	Expect    Pattern
	Args      []string
	Dynamic   bool // script: the exit status sets the weight
	Weight    int  // file: the multiplier for the number in the file
}

// AsksTarget reports whether the check sends something to its target, so that any machine can run it as a client.
func (s Spec) AsksTarget() bool {
	return !slices.Contains([]Kind{None, Script, File}, s.Kind) && !s.ConnectTo.IsValid()
}

// AsksForPage reports whether the check is an HTTP request.
func (s Spec) AsksForPage() bool { return s.Kind == Page || s.Kind == HTTP || s.Kind == HTTPS }

// IsThorough reports whether the check has the server do what a client would. A request for the default site's front page
// does not count.
func (s Spec) IsThorough() bool {
	asksDefaultSite := s.AsksForPage() && s.Path == "/" && s.Host == ""
	return !asksDefaultSite && !slices.Contains([]Kind{"", None, TCP, Alive, Ping, File}, s.Kind)
}

// Timing says when a server is probed, and how many results change the verdict.
type Timing struct {
	Interval   time.Duration
	Timeout    time.Duration // of one probe
	Rise, Fall int           // how many results in a row change the verdict to up, or to down
	Retry      int           // repetitions of a failed probe before it counts
	DelayRetry time.Duration
	Jitter     time.Duration // each probe is up to this much later than its slot
	Warmup     time.Duration // the first probe comes within this time
	SlowStart  time.Duration // after a recovery the weight grows to its full value over this time
	Initial    Verdict       // what an unknown server counts as
}

// Route says where a probe's packets go, and where they come from.
type Route struct {
	Port       uint16 // 0 is the target's
	ConnectTo  netip.Addr
	Source     netip.Addr
	Device     string
	SourceMark uint32 // SO_MARK
}

// defaultTiming returns the defaults, with which a dead server gets no new connections after 6 s at the latest.
func defaultTiming() Timing {
	return Timing{
		Interval: 2 * time.Second, Timeout: 2 * time.Second, Rise: 2, Fall: 2,
		DelayRetry: time.Second, Initial: Down,
	}
}

// Defaults are values for the common options that a check does not set itself. The zero value means the built-in defaults.
type Defaults struct{ words []word }

// ParseDefaults reads common options alone: `interval=1s fall=3`.
func ParseDefaults(text string) (Defaults, error) {
	words, err := split(text)
	if err != nil {
		return Defaults{}, fmt.Errorf("check defaults: %w", err)
	}
	var s Spec
	if err := s.set("check defaults", words, func(o option) bool { return o.common }); err != nil {
		return Defaults{}, err
	}
	return Defaults{words}, nil
}

// Parse reads a check: its kind, then `option=value` words. Values may be quoted
// by ' (literally) or " (in which \" and \\ stand for " and \). The first word
// may be a short form, such as /health or https:/readyz. All problems are reported.
func Parse(text string) (Spec, error) {
	return Defaults{}.Parse(text)
}

// Parse is like the function [Parse], but with these defaults. It skips those that the kind does not have.
func (d Defaults) Parse(text string) (Spec, error) {
	words, err := splitCheck(text)
	if err != nil {
		return Spec{}, fmt.Errorf("check: %w", err)
	}
	if len(words) == 0 {
		return Spec{}, fmt.Errorf("check: missing kind; expected one of %s", kindNames())
	}
	kind, err := parseKind(words[0])
	if err != nil {
		return Spec{}, err
	}
	s := defaults(kind)
	place := "check " + string(kind)
	allowed := func(o option) bool { return o.appliesTo(kind) }
	common := slices.DeleteFunc(slices.Clone(d.words), func(w word) bool { return !kind.has(w.name) })
	if err := errors.Join(s.set(place, common, allowed), s.set(place, words[1:], allowed)); err != nil {
		return Spec{}, err
	}
	if err := s.validate(); err != nil {
		return Spec{}, err
	}
	return s, nil
}

// set stores the words' values in the Spec, and rejects options that are not allowed. place begins each error.
func (s *Spec) set(place string, words []word, allowed func(option) bool) error {
	var errs []error
	seen := map[string]bool{}
	for _, w := range words {
		i := slices.IndexFunc(options, func(o option) bool { return o.name == w.name && allowed(o) })
		switch {
		case i < 0:
			errs = append(errs, fmt.Errorf("%s: unknown option %q; valid options: %s", place, w.name, names(allowed)))
			continue
		case seen[w.name] && !options[i].repeat:
			errs = append(errs, fmt.Errorf("%s: option %q is given twice: remove one", place, w.name))
			continue
		}
		seen[w.name] = true
		v := options[i].field(s)
		if _, isBool := v.(*boolValue); isBool && w.bare {
			w.value = "yes"
		} else if w.bare {
			errs = append(errs, fmt.Errorf("%s: option %q has no value; expected %s=…", place, w.name, w.name))
			continue
		}
		if err := v.set(w.value); err != nil {
			errs = append(errs, fmt.Errorf("%s: option %s: %w", place, w.name, err))
		}
	}
	return errors.Join(errs...)
}

func (s Spec) validate() error {
	var errs []error
	problem := func(option, text string) {
		errs = append(errs, fmt.Errorf("check %s: option %s: %s", s.Kind, option, text))
	}
	if s.Jitter >= s.Interval {
		problem("jitter", fmt.Sprintf("%s is too long; it must be shorter than the check interval (%s)", s.Jitter, s.Interval))
	}
	switch s.Kind {
	case Script, File:
		if s.Path == "" {
			problem("path", "required; specify path=/…")
		}
	case Page, HTTP, HTTPS:
		if !strings.HasPrefix(s.Path, "/") {
			problem("path", "must begin with /")
		}
	}
	if s.PasswordFile != "" && s.PasswordEnv != "" {
		problem("password-env", "password-file is also set; set password-env or password-file, not both")
	}
	if s.User == "" && (s.PasswordFile != "" || s.PasswordEnv != "") {
		problem("user", "required when a password is set")
	}
	isSQL := s.Kind == MySQL || s.Kind == PgSQL
	if s.User == "" && isSQL && (s.Database != "" || s.Query != "") {
		problem("user", "required when the database or query option is set")
	}
	if !s.TLS && (s.SNI != "" || s.Verify || s.CAFile != "") {
		problem("tls", "the options sni, verify and ca-file need tls=yes")
	}
	if s.CAFile != "" && !s.Verify {
		problem("ca-file", "requires verify=yes")
	}
	return errors.Join(errs...)
}

// String returns the canonical text: what differs from the defaults, in the order
// of the option table. Parse reads it back to an equal Spec.
func (s Spec) String() string {
	var b strings.Builder
	b.WriteString(string(s.Kind))
	for _, o := range optionDefaults()[s.Kind] {
		texts := o.field(&s).texts()
		if slices.Equal(texts, o.texts) {
			continue
		}
		for _, t := range texts {
			b.WriteString(" " + o.name + "=" + quote(t))
		}
	}
	return b.String()
}

// Verdict reports whether a server is up or down.
type Verdict int

// The verdicts.
const (
	Unknown Verdict = iota // no result yet
	Up
	Down
)

var verdictNames = []string{"unknown", "up", "down"}

func (v Verdict) String() string { return verdictNames[v] }
