package keepalived_test

import (
	"os"
	"strings"
	"testing"

	"systole/crm/setup/importer"
	"systole/crm/setup/importer/importertest"
	"systole/crm/setup/importer/keepalived"
)

// The files of two directors in the shape of the tutorials.
func TestTwoDirectors(t *testing.T) {
	a, b := importertest.File(t, "director-a.conf"), importertest.File(t, "director-b.conf")
	r := keepalived.Import(keepalived.Source{File: a, Node: "director-a"}, keepalived.Source{File: b, Node: "director-b"})
	if r.Err != nil {
		t.Error(r.Err)
	}
	importertest.Check(t, r, a, b)
	importertest.Golden(t, r, "two-directors")
}

func TestEverything(t *testing.T) {
	f := importertest.File(t, "everything.conf")
	r := keepalived.Import(keepalived.Source{File: f, Node: "one", Open: importertest.Open(t)})
	if r.Err != nil {
		t.Error(r.Err)
	}
	importertest.Check(t, r, f, importertest.File(t, "extra-1.conf"))
	importertest.Golden(t, r, "everything")
}

// What breaks the syntax is named with its line; the rest is read.
func TestBroken(t *testing.T) {
	for _, c := range []struct{ text, want string }{
		{"global_defs {\n", "conf:1: the global_defs block has no closing }"},
		{"}\n", "conf:1: found } without a matching {"},
		{"\n{\n}\n", "conf:2: found { without a keyword before it"},
		{strings.Repeat("a {\n", 33), "conf:33: found more than 32 nested blocks"},
		{"", "conf: the file contains no configuration"},
		{"# nothing\n", "conf: the file contains no configuration"},
	} {
		f := importer.File{Name: "conf", Text: c.text}
		r := keepalived.Import(keepalived.Source{File: f})
		importertest.Check(t, r, f)
		if r.Err == nil || !strings.Contains(r.Err.Error(), c.want) {
			t.Errorf("%q: error %v, want %q", c.text, r.Err, c.want)
		}
	}
}

// director is a file as tutorials have it, around what a test is about.
func director(inside string) string {
	return "vrrp_instance VI_1 {\n interface eth0\n virtual_ipaddress {\n 192.0.2.10/24\n }\n" + inside + "\n}\n"
}

// mailing is what tutorials say of mails.
func mailing(inside string) string {
	return "global_defs {\n notification_email {\n acassen@firewall.loc\n sysadmin@firewall.loc\n }\n notification_email_from a@firewall.loc\n smtp_server 192.168.200.1\n smtp_connect_timeout 30\n router_id LVS_DEVEL\n" + inside + "\n}\n"
}

func service(inside, real string) string {
	return "virtual_server 192.0.2.10 80 {\n lvs_method NAT\n protocol TCP\n" + inside + "\n real_server 10.0.0.11 80 {\n" + real + "\n}\n}\n"
}

// Each keeps the meaning that keepalived's manual gives it, or says what is lost. A want that begins with ! must not be there.
func TestMeaning(t *testing.T) {
	for name, c := range map[string]struct {
		text string
		want []string
	}{
		"sync daemon with inst":      {"global_defs {\n lvs_sync_daemon eth1 inst VI_1 id 7 maxlen 1400\n}\n" + director("") + service("", ""), []string{"sync_interface=eth1 sync_id=7 sync_maxlen=1400"}},
		"sync daemon without a name": {"global_defs {\n lvs_sync_daemon eth1 maxlen 1400\n}\n" + director("") + service("", ""), []string{"sync_interface=eth1 sync_id=0 sync_maxlen=1400"}},
		"sync id of the instance":    {"global_defs {\n lvs_sync_daemon eth1 VI_1\n}\n" + director("virtual_router_id 51") + service("", ""), []string{"sync_interface=eth1 sync_id=51"}},
		"quorum above the weights":   {service("quorum 10", "weight 2"), []string{" quorum=2 panic=off", "add up to only 2, so the quorum is lowered"}},
		"flag of another scheduler":  {service("lvs_sched mh\n sh-fallback", ""), []string{"flags=mh-fallback", "real 10.0.0.11:80"}},
		"flag without a scheduler":   {service("lvs_sched rr\n sh-port", ""), []string{"!flags=", "real 10.0.0.11:80", "the scheduler rr has no such flag"}},
		"server twice":               {service("", "") + "", []string{"real 10.0.0.11:80"}},
		"flag with a number":         {service("alpha 1", "TCP_CHECK {\n}"), []string{"!initial=up", `"1" is neither on nor off`}},
		"nat_mask of old tutorials":  {service("nat_mask 255.255.255.0", ""), []string{"not needed +nat_mask", "0 not supported"}},
		"names of RFC 2338":          {director("state MASTER\n nopreempt"), []string{"resource-stickiness=0", "keepalived ignores nopreempt with state MASTER"}},
		"IPv6 mark":                  {"virtual_server fwmark 3 {\n lvs_method TUN\n protocol TCP\n real_server 2001:db8::1 {\n}\n}\n", []string{"virtual fwmark 3 family=ipv6"}},
		"whole net":                  {"virtual_server_group G {\n 198.51.100.8/30 80\n}\nvirtual_server group G {\n protocol TCP\n real_server 10.0.0.1 80 {\n}\n}\n", []string{"tcp 198.51.100.8:80", "tcp 198.51.100.11:80", "!tcp 198.51.100.12:80"}},
		"DNS_CHECK":                  {service("", "DNS_CHECK {\n name example.org\n}"), []string{"check dns name=example.org empty=yes"}},
		"script with security":       {"global_defs {\n enable_script_security\n}\n" + director("notify_master /bin/up"), []string{`master="/usr/sbin/chroot --userspec=keepalived_script / /bin/up"`, "changed +enable_script_security"}},
		"script before its user":     {"vrrp_script up {\n script /bin/up\n}\nglobal_defs {\n script_user mon adm\n enable_script_security\n}\n" + director("track_script {\n up\n}"), []string{"chroot --userspec=mon:adm / /bin/up"}},
		"script of nobody":           {director("notify_master /bin/up"), []string{"master=/bin/up", "the command is run as root"}},
		"script with a password":     {director(`notify_master "/bin/up https://a:hunter22@b"`), []string{`notify_master "/bin/up https://a:\*+@b"`}},
		"one process":                {"vrrp_track_process px {\n process x\n quorum 1\n}\n" + director("track_process {\n px\n}"), []string{"0 not supported"}},
		"two processes":              {"vrrp_track_process px {\n process x\n quorum 2\n}\n" + director("track_process {\n px\n}"), []string{"1 not supported"}},
		"hook as root":               {service("quorum_up \"/bin/up a\" root", ""), []string{`quorum-up=\\"/bin/up a\\"`, "0 not supported"}},
		"hook as somebody":           {service("", "notify_down /bin/down nagios nagios"), []string{`notify-down=\\"/usr/sbin/chroot --userspec=nagios:nagios / /bin/down\\"`, "must exist on every director"}},
		"quotation marks in a regex": {service("", `HTTP_GET {
 url {
 regex "state: \"ok\" \\d"
}
}`), []string{`regex=\\"state: \\\\\\"ok`}},
		"blank in an argument": {service("", `MISC_CHECK {
 misc_path "/bin/probe -s 'all is well'"
}`), []string{`path=/bin/probe arg=-s arg=\\"all is well\\"`}},
		"script that says no":             {"vrrp_script busy {\n script /bin/busy\n weight 0 reverse\n}\n" + director("track_script {\n busy\n}"), []string{"rule -inf: busy ne 0 or not_defined busy"}},
		"script that is tracked":          {"vrrp_script up {\n script \"/bin/up web\"\n interval 3\n fall 2\n weight -20\n}\n" + director("track_script {\n up\n}"), []string{`attribute=up fall=2 check="/bin/up web"`, "interval=3s timeout=3500ms", "rule -20: up eq 0", "rule -inf: not_defined up", "clone watch-up-everywhere", "0 not supported"}},
		"script nobody tracks":            {"vrrp_script up {\n script /bin/up\n user root\n}\n" + director(""), []string{"!ocf:systole:script", "not needed +script /bin/up", "0 not supported"}},
		"weight below zero":               {"vrrp_script up {\n script /bin/up\n weight -200\n}\n" + director("track_script {\n up\n}"), []string{"location VI_1-on-a VI_1 201: a"}},
		"processes":                       {"vrrp_track_process px {\n process /usr/sbin/haproxy\n}\n" + director("track_process {\n px\n}"), []string{`check="/usr/bin/pgrep -x haproxy"`, "rule -inf: px eq 0"}},
		"process with a delay":            {"vrrp_track_process px {\n process php-fpm8.2 -F\n terminate_delay 2.5\n weight -9\n}\n" + director("track_process {\n px\n}"), []string{"fall=4", "!rise", `php-fpm8\\+\.2`, "rule -9: px eq 0", "1 not supported"}},
		"device of a virtual MAC":         {director("virtual_router_id 5\n use_vmac\n virtual_routes {\n 10.3.0.0/16 dev vrrp.5\n}"), []string{"device=eth0", "!link-vrrp", "exists only while keepalived runs"}},
		"virtual MAC of another instance": {director("track_interface {\n out\n}\n virtual_ipaddress {\n 10.1.0.1 dev out\n}") + "vrrp_instance O {\n interface eth1\n use_vmac out\n}\n", []string{"nic=eth1", "-inf: link-eth1", "!link-out"}},
		"routes need only the addresses":  {director("virtual_routes {\n 10.3.0.0/16 dev eth0\n default via 10.3.0.1\n}"), []string{"group VI_1 VI_1-vip meta", "inf: VI_1-route-2 VI_1$", "Mandatory: VI_1 VI_1-route-2", "Optional: VI_1-route VI_1-route-2"}},
		"routes alone":                    {"vrrp_instance R {\n interface eth0\n virtual_routes {\n default via 10.3.0.1\n}\n}\n", []string{"group R R-here meta", "inf: R-route R$"}},
		"notifications":                   {director("notify_master /bin/up\n notify_backup /bin/down\n notify_fault /bin/bad\n notify /bin/any"), []string{`master=/bin/up backup=/bin/down fault=/bin/bad any="/bin/any INSTANCE VI_1" priority=100`, "rule link-eth0 eq 0 unpromoted=FAULT", "group VI_1 VI_1-vip meta", "0 not supported"}},
		"own interface":                   {director("track_interface {\n eth0 weight -5\n}"), []string{"rule -inf: link-eth0 eq 0 or not_defined link-eth0", "!rule -5", "!link_check", "failure-timeout=30s"}},
		"own interface not tracked":       {director("dont_track_primary"), []string{"!link-eth0", "link_check=false", "taken over +dont_track_primary"}},
		"devices of addresses and routes": {director("virtual_ipaddress {\n 10.1.0.1 dev eth1\n 10.2.0.1 dev eth2 no_track\n}\n virtual_routes {\n 10.3.0.0/16 dev eth3\n 10.4.0.0/16 dev eth4 no_track\n}"), []string{"-inf: link-eth1", "!link-eth2", `nic=eth2 \\\n +params link_check=false`, "-inf: link-eth3", "!link-eth4"}},
		"weight in a sync group":          {"vrrp_script up {\n script /bin/up\n weight -5\n}\nvrrp_sync_group G {\n VI_1\n}\n" + director("track_script {\n up\n}"), []string{"!attribute=up", "keepalived ignores a tracked item"}},
		"weight of the owner":             {"vrrp_script up {\n script /bin/up\n weight -5\n}\n" + director("priority 255\n track_script {\n up\n}"), []string{"!attribute=up", "keepalived ignores a tracked item"}},
		"weight in reverse":               {director("track_interface {\n eth1 weight 150 reverse\n}"), []string{"rule -150: link-eth1 eq 1", "VI_1 151: a"}},
		"file with a weight":              {"track_file f {\n file /run/f\n weight 2 reverse\n init_file 3 overwrite\n}\n" + director("track_file {\n f\n}"), []string{"factor=-2 content=3 file=/run/f overwrite=true", "rule file-f: defined file-f", "-inf: file-f number:lt -253", "VI_1 254: a", "0 not supported"}},
		"file without a weight":           {"track_file f {\n file /run/f\n}\n" + director("track_file {\n f weight 0\n}"), []string{"-inf: file-f ne 0", "!factor", "0 not supported"}},
		"file that is not defined":        {director("track_file {\n f\n}"), []string{"track_file f is not defined"}},
		"delay":                           {director("preempt_delay 4.5"), []string{"initial=0 rise=4500ms", "10000: VI_1-here eq 1 or VI_1-settled eq 1", "group VI_1 VI_1-here VI_1-vip", "taken over +preempt_delay"}},
		"delay of 0":                      {director("preempt_delay 0"), []string{"!settled", "0 not supported"}},
		"delay of a master":               {director("state MASTER\n preempt_delay 9"), []string{"!settled", "0 not supported"}},
		"delay that is no time":           {director("preempt_delay NaN"), []string{"!settled", "1 not supported"}},
		"route without a device":          {director("virtual_routes {\n 10.3.0.0/16 via 10.1.0.1\n}"), []string{"gateway=10.1.0.1", "!device=", "critical=false"}},
		"options of routes":               {director("virtual_routes {\n 10.3.0.0/16 dev eth0 scope link\n default via 10.1.0.1 dev eth0 onlink no_track protocol static metric 5\n}"), []string{"destination=10.3.0.0/16", "metric=5 onlink=true", "0 not supported"}},
		"option that a route loses":       {director("virtual_routes {\n 10.3.0.0/16 mtu lock 1400 via 10.1.0.1\n}"), []string{"gateway=10.1.0.1", `without "mtu lock 1400"`}},
		"routes of other kinds":           {director("virtual_routes {\n blackhole 10.3.0.0/16\n 10.4.0.0/16 via 10.1.0.1 table mine\n}"), []string{"!ocf:systole:Route", "2 not supported"}},
		"netmask with dots":               {strings.Replace(director(""), "/24", "/255.255.255.0", 1), []string{"cidr_netmask=24"}},
		"odd option of an address":        {strings.Replace(director(""), "/24", "/24 colour blue", 1), []string{"ip=192.0.2.10"}},
		"old sync group":                  {"vrrp_sync_group G {\n VI_1\n}\n" + director(""), []string{"group G G-vip"}},
		"password in a definition":        {"$PW=hunter22\n" + director("authentication {\n auth_pass $PW\n}"), []string{"!hunter22"}},
		"definition inside a block":       {"$RS= \\\n real_server 10.0.0.${N} 80 { \\\n @a weight 5 \\\n\n @b weight 1 \\\n}\nvirtual_server 192.0.2.1 80 {\n protocol TCP\n $N=7\n $RS\n}\n", []string{"real 10.0.0.7:80 weight=5"}},
		"condition after a tab":           {director("@a\tpriority 77"), []string{"VI_1 77: a"}},
		"names given to keepalived":       {director("@main priority 77"), []string{"If that machine runs keepalived with --config-id main, change @main to @a"}},
		"hexadecimal sequence":            {"vrrp_instance V {\n virtual_ipaddress {\n ~SEQx(N, 0x9, 2, 0xd) fe80::${N}\n }\n}\n", []string{"ip=fe80::9 ", "ip=fe80::b ", "ip=fe80::d "}},
		"list of pairs":                   {"vrrp_instance V {\n virtual_ipaddress {\n ~LST({A, B}, {1,2}, {3,4}) 10.0.${A}.${B}\n }\n}\n", []string{"ip=10.0.1.2 ", "ip=10.0.3.4 "}},
		"sequence that counts down":       {"vrrp_instance V {\n virtual_ipaddress {\n ~SEQ(N, 3, 2) 10.0.0.${N}\n }\n}\n", []string{"ip=10.0.0.3 ", "ip=10.0.0.2 "}},
		"definition before a dot":         {"$N=1\nvrrp_instance V {\n virtual_ipaddress {\n 10.0.$N.1\n }\n}\n", []string{`"10.0.\$N.1" is not an address`}},
		"script for a shell":              {"vrrp_script up {\n script \"killall -0 x >/dev/null 2>&1\"\n}\n" + director("track_script {\n up\n}"), []string{`check="/bin/bash -c 'killall -0 x >/dev/null 2>&1'"`}},
		"odd detail of a tunnel":          {strings.Replace(service("", ""), "NAT", "TUN type gre remcsum", 1), []string{"forward=tun tunnel=gre panic", "real 10.0.0.11:80", "tunnel-checksum=remcsum is left out"}},
		"address of two instances":        {director("") + strings.Replace(director(""), "VI_1", "VI_2", 1), []string{"VI_1-vip", "!VI_2-vip", "is left out here, because it is already defined"}},
		"link-local address on two links": {router("A", "eth0", "") + router("B", "eth1", ""), []string{"A-vip", "B-vip", "nic=eth1", "0 not supported"}},
		"link-local twice in an instance": {router("A", "eth0", "fe80::1/64 dev eth1"), []string{"nic=eth0", "nic=eth1", "!already defined"}},
		"link-local twice on one link":    {router("A", "eth0", "") + router("B", "eth0", ""), []string{"!B-vip", "already defined"}},
		"one odd option of a check":       {service("", "HTTP_GET {\n url {\n path /\n status_code ok\n}\n}"), []string{"check http interval", "status=ok is left out"}},
		"mark of a byte order":            {"\ufeff" + director(""), []string{"ip=192.0.2.10"}},
		"apostrophe before a comment":     {director("snmp_name Bob's\n priority 7 # Bob's"), []string{"VI_1 7: a", "0 not supported"}},
		"mails of a tutorial":             {mailing("") + director(""), []string{`alert mails mail`, `attributes server=192.168.200.1 tls=no from="a@firewall.loc"`, "!meta timeout", `to "acassen@firewall.loc"`, `to "sysadmin@firewall.loc"`, "0 not supported"}},
		"port of the mail server":         {strings.Replace(mailing("smtp_connect_timeout 45.5"), "200.1", "200.1 2525", 1), []string{`server=192.168.200.1:2525`, "timeout=46s"}},
		"mail server of IPv6":             {strings.Replace(mailing(""), "192.168.200.1", "2001:db8::1", 1), []string{`server="\[2001:db8::1\]:25"`}},
		"odd mail server":                 {strings.Replace(mailing(""), "192.168.200.1", "[a", 1), []string{"!attributes server=", `not supported +smtp_server`, `to "acassen`}},
		"no mails of instances":           {mailing("") + director("smtp_alert off"), []string{"meta enabled=false", "changed +smtp_alert off"}},
		"mails of one instance":           {mailing("smtp_alert off") + director("smtp_alert"), []string{"!meta enabled=", "taken over +smtp_alert$"}},
		"mails of servers":                {mailing("") + service("smtp_alert", "smtp_alert off"), []string{"real 10.0.0.11:80 alerts=no;", "!panic=off alerts", "taken over +smtp_alert$", "taken over +smtp_alert off"}},
		"no mails of servers":             {mailing("smtp_alert_checker off") + service("", ""), []string{"virtual tcp 192.0.2.10:80 .* alerts=no;", "!real 10.0.0.11:80 alerts", "taken over +smtp_alert_checker off"}},
		"mails of one server":             {mailing("no_checker_emails") + service("", "smtp_alert"), []string{"virtual tcp 192.0.2.10:80 .* alerts=no;", "real 10.0.0.11:80 alerts=yes;", "taken over +smtp_alert$"}},
		"mails of servers only":           {mailing("smtp_alert_vrrp off") + service("", ""), []string{"!meta enabled=", "!alerts=", "changed +smtp_alert_vrrp off"}},
		"no mails at all":                 {mailing("smtp_alert off") + service("", ""), []string{"meta enabled=false", "alerts=no"}},
		"odd port of a mail server":       {strings.Replace(mailing(""), "200.1", "200.1 99999", 1), []string{"!attributes server=", "not supported +smtp_server"}},
		"server without mails":            {service("smtp_alert", ""), []string{"not needed +smtp_alert", "0 not supported"}},
		"switch without mails":            {director("smtp_alert"), []string{"!alert mails", "not needed +smtp_alert", "0 not supported"}},
		"mails to a user":                 {"global_defs {\n notification_email {\n root\n Ops <ops@example.org>\n [email protected]\n }\n}\n", []string{`to "root@localhost"`, `to "Ops <ops@example.org>"`, "!protected@", "1 not supported"}},
		"default route":                   {director("virtual_routes {\n default via 192.0.2.1\n}"), []string{"destination=default gateway=192.0.2.1", "0 not supported"}},
		"two keywords on a line":          {service("", "weight 1 TCP_CHECK {\n connect_timeout 3\n}"), []string{"check none", `changed +weight 1 TCP_CHECK`, `ignored "TCP_CHECK" and the rest of the line`}},
		"comment in Latin-1":              {director("priority 7 # B\xfcro"), []string{"VI_1 7: a", "# B\ufffdro", "0 not supported"}},
		"line break in a value":           {director("interface \"eth\\n0\""), []string{`nic="eth 0"`, "was replaced by a space"}},
		"typographic quotation marks":     {director("notify_master “/bin/up web”"), []string{`master="/bin/up web"`}},
	} {
		t.Run(name, func(t *testing.T) {
			f := importer.File{Name: "conf", Text: c.text}
			r := keepalived.Import(keepalived.Source{File: f, Node: "a"})
			importertest.Check(t, r, f)
			importertest.Expect(t, r, c.want...)
		})
	}
}

func TestScriptsKeepTheDefaultAccount(t *testing.T) {
	f := importer.File{Name: "conf", Text: director("notify_master /bin/up\n notify_stop /bin/stop root") +
		service("quorum_up /bin/quorum", "notify_down /bin/down\n MISC_CHECK {\n misc_path /bin/probe\n}")}
	r := keepalived.Import(keepalived.Source{File: f, Node: "a", HasScriptAccount: true})
	importertest.Expect(t, r, "_script / /bin/up", "stop=/bin/stop", "_script / /bin/quorum", "_script / /bin/down", "_script arg=/ arg=/bin/probe")
}

// Every file counts in full: what directors say differently is kept for each, or reported.
func TestDirectorsDiffer(t *testing.T) {
	script := func(path string) string {
		return "vrrp_script up {\n script " + path + "\n weight 0\n}\n"
	}
	for name, c := range map[string]struct {
		a, b string
		want []string
	}{
		"device":                         {director(""), strings.Replace(director(""), "eth0", "ens192", 1), []string{"params rule #uname eq a nic=eth0", "params rule #uname eq b nic=ens192", "changed +interface ens192"}},
		"name":                           {director("priority 150"), strings.Replace(director(""), "VI_1", "STANDBY", 1), []string{"VI_1 150: a", "VI_1 100: b", "!STANDBY-", "merged with VI_1 at a.conf:1"}},
		"address":                        {director(""), strings.Replace(director(""), "192.0.2.10/24", "192.0.2.10/24\n 192.0.2.11/24", 1), []string{"ip=192.0.2.11 cidr_netmask=24 nic=eth0", "this address appears in only some of the files, so "}},
		"instance":                       {director(""), director("") + "vrrp_instance OWN {\n virtual_ipaddress {\n 192.0.2.99\n}\n}\n", []string{"location OWN-place OWN rule -inf: #uname ne b$"}},
		"service":                        {director(""), director("") + service("", ""), []string{"virtual tcp 192.0.2.10:80", "appears only in this file"}},
		"time":                           {director("") + service("delay_loop 6", "TCP_CHECK {\n}"), director("") + service("delay_loop 9", "TCP_CHECK {\n}"), []string{"interval=6s", "not supported +delay_loop 9", "these settings differ"}},
		"nopreempt":                      {director("priority 150"), director("nopreempt"), []string{"resource-stickiness=0"}},
		"nopreempt that counts":          {director("priority 150\n nopreempt"), director(""), []string{"resource-stickiness=10000"}},
		"script":                         {script("/bin/a") + director("track_script {\n up\n}"), script("/bin/b") + director("track_script {\n up\n}"), []string{"#uname eq a check=/bin/a", "#uname eq b check=/bin/b"}},
		"track":                          {script("/bin/a") + director("track_script {\n up\n}"), director(""), []string{"rule -inf: #uname eq a and up eq 0", "rule -inf: #uname eq a and not_defined up", "watch-up-everywhere rule -inf: #uname ne a$"}},
		"notifications of a sync group":  {"vrrp_sync_group G {\n group {\n VI_1\n }\n notify /bin/a\n}\n" + director("priority 150"), "vrrp_sync_group G {\n group {\n VI_1\n }\n notify /bin/b\n}\n" + director(""), []string{`#uname eq a any="/bin/a GROUP G"`, `#uname eq b any="/bin/b GROUP G"`, "priority=0"}},
		"notification of one":            {director(""), director("notify_master /bin/b"), []string{"#uname eq b master=/bin/b", "!params [^r].*master="}},
		"routes":                         {director("virtual_routes {\n default via 10.0.0.1\n}"), director("virtual_routes {\n default via 10.0.0.2\n 10.3.0.0/16 dev eth0\n}"), []string{"#uname eq a gateway=10.0.0.1", "#uname eq b gateway=10.0.0.2", "#uname eq a skip=true", "!VI_1-route-3"}},
		"nopreempt of one, with weights": {director("priority 150\n nopreempt\n track_interface {\n eth1 weight -90\n}"), director(""), []string{"resource-stickiness=0", "20000: #uname eq b and VI_1-here eq 1", "!eq a and VI_1-here"}},
		"directors without VRRP":         {service("", ""), service("", ""), []string{"clone directors director", "directors rule -inf: #uname ne a and #uname ne b"}},
		"server":                         {director("") + service("", ""), director("") + strings.Replace(service("", ""), "10.0.0.11", "10.0.0.12", 1), []string{"real 10.0.0.11:80", "missing from the service definition at b.conf:8", "not supported +real_server 10.0.0.12"}},
		"sync daemon":                    {"global_defs {\n lvs_sync_daemon eth1 VI_1\n}\n" + director("") + service("", ""), "global_defs {\n lvs_sync_daemon eth2 VI_1\n}\n" + director("") + service("", ""), []string{"#uname eq b sync_interface=eth2"}},
		"recipient of mails":             {mailing(""), strings.ReplaceAll(mailing(""), "sysadmin", "ops"), []string{`to "sysadmin@firewall.loc"`, `to "ops@firewall.loc"$`, "0 not supported"}},
		"mail server":                    {mailing(""), strings.NewReplacer("sysadmin", "ops", "200.1", "200.2").Replace(mailing("")), []string{`attributes server=192.168.200.1 `, `to "ops@firewall.loc" attributes server=192.168.200.2 `, "acassen@firewall.loc, because that recipient is also listed at a.conf:3", "0 not supported"}},
		"notification":                   {director("notify_master /bin/a"), director("notify_master /bin/b"), []string{"#uname eq b master=/bin/b"}},
	} {
		t.Run(name, func(t *testing.T) {
			a, b := importer.File{Name: "a.conf", Text: c.a}, importer.File{Name: "b.conf", Text: c.b}
			r := keepalived.Import(keepalived.Source{File: a, Node: "a"}, keepalived.Source{File: b, Node: "b"})
			importertest.Check(t, r, a, b)
			importertest.Expect(t, r, c.want...)
		})
	}
}

// A script that depends on keepalived is pointed out, and so is one that could not be read.
func TestScriptsThatNeedKeepalived(t *testing.T) {
	for text, want := range map[string]string{
		"ss -ltn | grep -q :80 || systemctl stop keepalived": "seems to depend on keepalived",
		"/etc/init.d/keepalived stop":                        "seems to depend on keepalived",
		"service keepalived restart":                         "seems to depend on keepalived",
		"kill $(cat /run/keepalived.pid)":                    "seems to depend on keepalived",
		"S=keepalived\nsystemctl stop $S":                    "seems to depend on keepalived",
		"kill -0 $(cat /run/vrrp.pid)":                       "seems to depend on keepalived",
		"grep -q MASTER /tmp/keepalived.data":                "seems to depend on keepalived",
		"[ $# = 0 ] && ps ax | grep [k]eepalived":            "seems to depend on keepalived",
		"cd /etc/keepalived; ./keepalived-up.sh":             "!depend on keepalived",
		"logger -t keepalived stop >keepalived.log":          "!depend on keepalived",
		"kill $PPID":                          "seems to depend on keepalived",
		"killall -9 keepalived":               "seems to depend on keepalived",
		"# systemctl stop keepalived\nexit 1": "!depend on keepalived",
		"systemctl restart nginx >>/var/log/keepalived/check.log": "!depend on keepalived",
		"": "/etc/keepalived/check.sh was not found",
	} {
		open := func(_, name string) ([]importer.File, error) {
			if text == "" || name != "/etc/keepalived/check.sh" {
				return nil, os.ErrNotExist
			}
			return []importer.File{{Name: name, Text: text}}, nil
		}
		f := importer.File{Name: "conf", Text: "vrrp_script up {\n script \"/bin/bash /etc/keepalived/check.sh\"\n}\n" + director("track_script {\n up\n}")}
		importertest.Expect(t, keepalived.Import(keepalived.Source{File: f, Node: "a", Open: open}), want)
	}
}

// Only what definitions and repetitions make is limited to 100,000 lines.
func TestLongFile(t *testing.T) {
	r := keepalived.Import(keepalived.Source{File: importer.File{Name: "conf", Text: service(strings.Repeat("ops\n", 100_001), "")}})
	if lost := r.Report.Lost(); r.Err != nil || len(lost) > 0 {
		t.Errorf("%v; %d lines are lost", r.Err, len(lost))
	}
}

func FuzzImport(f *testing.F) {
	for _, name := range []string{"director-a.conf", "everything.conf", "extra-1.conf"} {
		f.Add(importertest.File(&testing.T{}, name).Text)
	}
	f.Add("$A=$A$A\nx $A\n~LST(v, a, b) ~SEQ(w, 1, 9) real_server $v.$w\n@x @^y z {\n")
	f.Add("virtual_server group g {\nreal_server ::1 {\n}\n}\nvirtual_server_group g {\n::-ffff::\n1.2.3.4-3\n0.0.0.0/0\n}\n")
	f.Add("vrrp_instance a b {\nvirtual_ipaddress {\n1.1.1.1/33\n1.1.1.1 dev\n}\n}\nvrrp_sync_group g { group { a a b } }")
	f.Add("track_file f {\nfile /f\n}\n" + director("preempt_delay 1\nnotify /n\ntrack_file {\nf\n}\ntrack_interface {\nx weight 2\n}\nvirtual_routes {\ndefault via ::1 mtu 1\n}"))
	f.Add(mailing("smtp_alert off") + director("smtp_alert"))
	f.Fuzz(func(t *testing.T, text string) {
		file := importer.File{Name: "keepalived.conf", Text: text}
		loop := func(string, string) ([]importer.File, error) { return []importer.File{file}, nil }
		r := keepalived.Import(keepalived.Source{File: file, Node: "a", Open: loop}, keepalived.Source{File: importer.File{Name: "b", Text: text}, Node: "b"})
		importertest.Check(t, r, file)
	})
}

// router is an instance with the address fe80::1, and perhaps another.
func router(name, device, address string) string {
	return "vrrp_instance " + name + " {\n interface " + device +
		"\n virtual_ipaddress {\n fe80::1/64\n " + address + "\n }\n}\n"
}
