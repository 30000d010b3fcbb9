package fullnat

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"

	"systole/agents/ipvs/table"
)

// This file keeps the rules in a chain of iptables' table nat, for kernels whose nftables cannot translate. Of other
// chains it changes only POSTROUTING, by the one rule that leads to ours.

// chainOf returns the resource's chain. Its name is a hash, because iptables allows only 28 characters.
func chainOf(f Firewall) string {
	sum := sha256.Sum256([]byte(f.Resource))
	return fmt.Sprintf("SYSTOLE-FULLNAT-%X", sum[:6])
}

func writeIptables(f Firewall, steps []step) error {
	saved, err := iptables(f, "save", "", "--table", "nat")
	if err != nil {
		return err
	}
	_, err = iptables(f, "restore", script(chainOf(f), steps, saved), "--noflush", "--wait")
	return err
}

// script returns the input of iptables-restore that turns the saved table into one with these steps.
func script(chain string, steps []step, saved string) string {
	lines := []string{"*nat", ":" + chain + " - [0:0]"} // makes the chain, or empties it
	for l := range strings.SplitSeq(saved, "\n") {
		if l == "-A "+jump(chain) {
			lines = append(lines, "-D "+jump(chain))
		}
	}
	for _, s := range steps {
		lines = append(lines, "-A "+chain+" "+arguments(s))
	}
	if len(steps) == 0 {
		lines = append(lines, "-X "+chain)
	} else {
		lines = append(lines, "-I "+jump(chain)) // insert first, ahead of any general MASQUERADE rule
	}
	return strings.Join(append(lines, "COMMIT\n"), "\n")
}

func jump(chain string) string { return "POSTROUTING -j " + chain }

// arguments returns a step as the arguments of an iptables rule.
func arguments(s step) string {
	text := "-d " + s.server.Addr().String()
	if s.service.IsMark() {
		text += fmt.Sprintf(" -m mark --mark %d", s.service.Mark)
	} else {
		text += fmt.Sprintf(" -p %s -m conntrack --ctorigdst %s", s.service.Protocol, s.service.Addr.Addr())
	}
	if port := s.service.Addr.Port(); port != 0 {
		text += fmt.Sprintf(" --ctorigdstport %d -m %s --dport %d", port, s.service.Protocol, s.server.Port())
	}
	if s.every > 1 {
		text += fmt.Sprintf(" -m statistic --mode nth --every %d --packet 0", s.every)
	}
	text += ` -m comment --comment "` + s.comment() + `"`
	if !s.source.IsValid() {
		return text + " -j MASQUERADE"
	}
	return text + " -j SNAT --to-source " + s.source.String()
}

var comment = regexp.MustCompile(`--comment "([^"]*)"`)

func readIptables(f Firewall) (names []string, err error) {
	saved, err := iptables(f, "save", "", "--table", "nat")
	lines := strings.Split(saved, "\n")
	if err != nil || !slices.Contains(lines, "-A "+jump(chainOf(f))) {
		return nil, err
	}
	for _, l := range lines {
		if !strings.HasPrefix(l, "-A "+chainOf(f)+" ") {
			continue
		}
		name := ""
		if m := comment.FindStringSubmatch(l); m != nil {
			name = m[1]
		}
		names = append(names, name)
	}
	return names, nil
}

// iptables runs iptables-save or iptables-restore. It prefers the -legacy variant, because the other one may depend on nftables.
func iptables(f Firewall, verb, input string, args ...string) (string, error) {
	base := "iptables"
	if f.Family == table.IPv6 {
		base = "ip6tables"
	}
	program := base + "-legacy-" + verb
	if _, err := exec.LookPath(program); err != nil {
		program = base + "-" + verb
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Stdin, cmd.Stderr = strings.NewReader(input), &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w", strings.Join(append([]string{program}, strings.Fields(stderr.String())...), " "), err)
	}
	return string(out), nil
}
