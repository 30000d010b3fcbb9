package main

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"

	"systole/conf"
	"systole/conf/release"
	"systole/crm/api/exit"
)

// manualPages returns the manual pages and the completion scripts for the shells.
func manualPages(bin string) (map[string]string, error) {
	all := map[string]string{}
	for file, kind := range map[string]string{"crm.8": "manual", "crm.bash": "bash", "crm.zsh": "zsh", "crm.fish": "fish"} {
		text, err := output(bin, "crm", "generate", kind)
		if err != nil {
			return nil, err
		}
		all["conf/generated/"+file] = text
	}
	names, err := tools(bin)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		help, err := output(bin, name, "--help")
		if err != nil {
			return nil, err
		}
		all["conf/generated/"+name+".8"] = toolPage(name, help)
	}
	help, err := output(bin, "systoled", "--help")
	if err != nil {
		return nil, err
	}
	all["conf/generated/systoled.8"] = daemonPage(help)
	return all, nil
}

// output runs a program and returns its output.
func output(bin, name string, args ...string) (string, error) {
	cmd := exec.Command(filepath.Join(bin, name), args...)
	if _, err := os.Stat(cmd.Path); os.IsNotExist(err) { // this name of the multi-call program has no link yet
		cmd = exec.Command(filepath.Join(bin, "crm"), append([]string{"tool", name}, args...)...)
	}
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := cmd.Run(); err != nil {
		return "", fmt.Errorf("%s %s: %w: %s", name, strings.Join(args, " "), err, out.String())
	}
	return out.String(), nil
}

// tools returns the programs that people call, without crm and without the names of Pacemaker's daemons.
func tools(bin string) ([]string, error) {
	list, err := output(bin, "crm", "tool")
	if err != nil {
		return nil, err
	}
	var names []string
	for _, name := range strings.Fields(list) {
		if name != "crm" && !strings.HasPrefix(name, "pacemaker-") {
			names = append(names, name)
		}
	}
	return names, nil
}

func toolsPage(bin string) (string, error) {
	names, err := tools(bin)
	if err != nil {
		return "", err
	}
	rows := [][]string{{"tool", "purpose"}}
	for _, name := range names {
		help, err := output(bin, name, "--help")
		if err != nil {
			return "", err
		}
		about, _ := split(name, help)
		rows = append(rows, []string{code(name), about})
	}
	return "# Compatibility tools\n\nSystole provides these tools for the scripts, agents and cluster shells that depend on them. Their options and output match those of Pacemaker 2.1.5, Corosync and ipvsadm 1.31. " +
		"For details, run a tool with `--help` or see its man page. The tools operate on the live cluster or, if `CIB_file` is set, on the file that it names.\n\n" + table(rows...), nil
}

// split separates the line that says what a tool is for from the rest of its help text.
func split(name, help string) (about, rest string) {
	first, rest, _ := strings.Cut(help, "\n")
	about = strings.TrimSuffix(strings.TrimPrefix(first, name+" - "), ".")
	return strings.ToLower(about[:1]) + about[1:], strings.TrimLeft(rest, "\n")
}

var (
	section = regexp.MustCompile(`^([A-Z][a-z]+):(.*)$`)
	item    = regexp.MustCompile(`^ {1,6}(-\S.*?)(?: {2,}(.*))?$`)
)

// toolPage makes a manual page from a tool's help text.
func toolPage(name, help string) string {
	about, rest := split(name, help)
	p := page{}
	p.head(name, about)
	if !strings.HasPrefix(rest, "Usage:") {
		p.line(".SH SYNOPSIS")
		p.line(".B " + roff(name))
		p.line("[options]")
	}
	if !section.MatchString(strings.SplitN(rest, "\n", 2)[0]) {
		p.line(".SH DESCRIPTION")
	}
	within := ""
	for line := range strings.Lines(rest) {
		line = strings.TrimRight(line, "\n")
		heading, option := section.FindStringSubmatch(line), item.FindStringSubmatch(line)
		switch {
		case heading != nil:
			within = heading[1]
			if within == "Usage" {
				within = "Synopsis"
			}
			p.line(".SH " + strings.ToUpper(within))
			if heading[2] != "" {
				p.line(roff(strings.TrimSpace(heading[2])))
			}
		case within == "Options" && option != nil:
			p.line(".TP\n.B " + roff(option[1]))
			p.line(roff(option[2]))
		case line == "":
			p.line(".PP")
		case strings.HasPrefix(line, " "):
			p.literal(line)
		default:
			p.line(roff(line))
		}
	}
	p.line(".SH ENVIRONMENT\n.TP\n.B CIB_file\nWork on the CIB in this file instead of the running cluster.\n.TP\n.B SYSTOLE_SOCKET\nThe path of the daemon's socket.")
	p.line(".SH EXIT STATUS\n0 on success. crm_error \\-\\-list \\-\\-exit lists the other exit statuses.\n.SH SEE ALSO\n.BR crm (8),\n.BR systoled (8)")
	return p.String()
}

// daemonPage makes the manual page systoled(8).
func daemonPage(help string) string {
	p := page{}
	p.head("systoled", "the Systole cluster daemon")
	p.line(`.SH SYNOPSIS
.B systoled
[options]
.SH DESCRIPTION
systoled runs on every node of a cluster. The daemons agree on which services run where, and each one starts, monitors and stops the services on its own node.
systemd starts the daemon once the machine belongs to a cluster; see "crm cluster init" and "crm cluster join" in
.BR crm (8).
.SH OPTIONS`)
	for line := range strings.Lines(help) {
		switch line = strings.TrimRight(line, "\n"); {
		case strings.HasPrefix(line, "  -"):
			p.line(".TP\n.B " + roff(strings.TrimSpace(line)))
		case strings.HasPrefix(line, "    "):
			p.line(roff(strings.TrimSpace(line)))
		}
	}
	p.line(`.SH SIGNALS
.TP
.B SIGTERM
Move the node's services to other nodes, then leave the cluster cleanly. A second SIGTERM makes the daemon exit immediately.
.TP
.B SIGHUP
Replace the daemon with the currently installed version while its services keep running. Nodes reload one at a time, so the daemon may have to wait for its turn. "systemctl reload systoled" does this.
.SH FILES`)
	for _, o := range conf.Options() {
		if strings.HasPrefix(o.Default, "/") {
			p.line(".TP\n.I " + roff(o.Default) + "\n" + roff(o.Help))
		}
	}
	p.line(".TP\n.I " + roff(conf.Path) + "\nThe configuration file.\n.SH ENVIRONMENT\n.TP\n.B SYSTOLE_CONF\nThe path of the configuration file, unless one is given on the command line.\n.SH EXIT STATUS")
	for _, c := range []exit.Code{exit.OK, exit.Error, exit.Usage, exit.Config} {
		p.line(fmt.Sprintf(".TP\n.B %d\n%s", int(c), roff(c.String())))
	}
	p.line(".SH SEE ALSO\n.BR systole.conf (5),\n.BR crm (8)")
	return p.String()
}

// page writes a manual page in man(7) markup.
type page struct {
	strings.Builder
	asIs bool // inside an example, whose lines must not be joined
}

func (p *page) head(name, about string) {
	p.line(fmt.Sprintf(".TH %s 8 \"\" \"Systole %s\" \"Cluster administration\"\n.SH NAME\n%s \\- %s", strings.ToUpper(name), release.Version(), roff(name), roff(about)))
}

func (p *page) line(text string) {
	if p.asIs {
		p.asIs = false
		p.WriteString(".fi\n")
	}
	p.WriteString(text + "\n")
}

func (p *page) literal(text string) {
	if !p.asIs {
		p.asIs = true
		p.WriteString(".nf\n")
	}
	p.WriteString(roff(text) + "\n")
}

// roff protects characters that have a special meaning in a manual page.
func roff(s string) string {
	s = strings.NewReplacer(`\`, `\e`, "-", `\-`, "…", "...").Replace(s)
	if strings.HasPrefix(s, ".") || strings.HasPrefix(s, "'") {
		s = `\&` + s
	}
	return s
}
