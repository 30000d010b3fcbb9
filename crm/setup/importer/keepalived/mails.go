package keepalived

import (
	"cmp"
	"math"
	"net"
	"slices"
	"strconv"
	"strings"

	"systole/crm/setup/importer"
)

// mails returns the keywords of global_defs for notification emails.
func mails() keywords {
	k := keywords{
		"notification_email": func(t *translator, s *statement) {
			t.report.Comment(s.at)
			add := func(at importer.Place, words []string) {
				if len(words) > 0 {
					t.site.mails.To = append(t.site.mails.To, importer.Word{At: at, Text: strings.Join(words, " ")})
				}
			}
			add(s.at, s.args())
			for _, line := range s.block {
				t.markRead(line)
				add(line.at, append([]string{line.keyword()}, line.args()...))
			}
		},
		"notification_email_from": understood(func(t *translator, s *statement) {
			t.site.mails.From = importer.Word{At: s.at, Text: s.rest()}
		}),
		"smtp_server": understood(func(t *translator, s *statement) {
			host := s.arg(0)
			port, err := importer.Port(cmp.Or(s.arg(1), "smtp"))
			if err != nil {
				t.unsupported(s, "%v", err)
				return
			}
			if s.arg(1) != "" || strings.Count(host, ":") > 1 {
				host = net.JoinHostPort(strings.Trim(host, "[]"), strconv.Itoa(int(port)))
			}
			t.site.mails.Server = importer.Word{At: s.at, Text: host}
		}),
		"smtp_connect_timeout": understood(func(t *translator, s *statement) {
			n := seconds(s.arg(0), 0)
			if n == 0 {
				t.unsupported(s, "%q is not a duration: use a number of seconds", s.arg(0))
			}
			t.site.mails.Timeout = importer.Word{At: s.at, Text: strconv.Itoa(int(math.Ceil(n.Seconds())))}
		}),
		"smtp_helo_name":     noteChanged("each node identifies itself to the mail server by its own name"),
		"smtp_alert_checker": understood(func(t *translator, s *statement) { t.site.checkerMails = s.yesNo(t) }),
		"no_checker_emails":  understood(func(t *translator, s *statement) { t.site.checkerMails = setting{s.at, "no"} }),
		"smtp_alert":         func(t *translator, s *statement) { mailSwitch(t, s); t.site.anyMails = s.yesNo(t) },
		"smtp_alert_vrrp":    mailSwitch,
	}
	return k.alias(noteChanged("Systole's email alert always includes failures"), "smtp_alert_fault", "email_faults", "no_email_faults")
}

// mailSwitch handles smtp_alert for VRRP, which becomes email about moving addresses.
var mailSwitch = understood(func(t *translator, s *statement) {
	t.site.mails.Wanted = append(t.site.mails.Wanted, importer.Word{At: s.at, Text: s.yesNo(t).text})
})

// serverAlerts handles smtp_alert in a virtual or real server, which becomes the director's option "alerts".
func serverAlerts(options *importer.Statement) handler {
	return understood(func(t *translator, s *statement) {
		*options = options.With(s.yesNo(t).option(alerts))
	})
}

// alerts is the director's option that says whether a server's state changes raise alerts.
const alerts = "alerts"

// yesNo returns a keyword's boolean as "yes" or "no".
func (s *statement) yesNo(t *translator) setting {
	return setting{s.at, map[bool]string{true: "yes", false: "no"}[t.on(s)]}
}

// resolveServerAlerts sets the option "alerts" of each service and real server, from its own smtp_alert or else the global
// one. A file without recipients gets no such options. A real server inherits the value from its service, and a service
// defaults to yes, so the option is written only where it differs from that.
func (s *site) resolveServerAlerts() {
	globalSwitch := cmp.Or(s.checkerMails, s.anyMails, setting{text: "yes"})
	for _, service := range s.services {
		inherited := "yes"
		for i, line := range service.Lines {
			if line[0].Text != "virtual" && line[0].Text != "real" {
				continue
			}
			ownIndex := line.Option(alerts)
			option := globalSwitch.option(alerts)
			if ownIndex >= 0 {
				option = line[ownIndex]
				line = slices.Delete(slices.Clone(line), ownIndex, ownIndex+1)
			}
			option.Silent = option.Text == alerts+"="+inherited
			if line[0].Text == "virtual" {
				_, inherited, _ = strings.Cut(option.Text, "=")
			}
			if option.At == (importer.Place{}) {
				option.At = line[0].At
			}
			if len(s.mails.To) > 0 {
				line = append(slices.Clip(line), option)
				s.mails.Servers = s.mails.Servers || option.Text == alerts+"=yes"
			}
			service.Lines[i] = line
		}
	}
}

// mails defines the alert for the mails of all files.
func (p *plan) mails(c *importer.Config) {
	var all []importer.Mails
	for _, s := range p.sites {
		all = append(all, s.mails)
	}
	c.DefineMails(p.report, all)
}
