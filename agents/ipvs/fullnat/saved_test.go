package fullnat

import (
	"bytes"
	"os/exec"
	"slices"
	"testing"

	"systole/agents/ipvs/table"
)

// save returns a function that restores the firewall.
func (s site) save() (restore func()) {
	if s.Backend == Iptables {
		saved, err := iptables(s.Firewall, "save", "", "--table", "nat")
		s.must(err)
		return func() {
			_, err := iptables(s.Firewall, "restore", saved)
			s.must(err)
		}
	}
	if _, err := exec.LookPath("nft"); err != nil {
		s.Skip("needs the package nftables")
	}
	saved, err := exec.Command("nft", "list", "ruleset").Output()
	s.must(err)
	return func() {
		ours := saved[bytes.LastIndex(saved, []byte("\ntable ")):]
		s.must(s.Write(nil))
		cmd := exec.Command("nft", "-f", "-")
		cmd.Stdin = bytes.NewReader(ours)
		if out, err := cmd.CombinedOutput(); err != nil {
			s.Fatalf("nft: %v\n%s", err, out)
		}
	}
}

func TestSavedRules(t *testing.T) {
	everywhere(t, func(s site) {
		web := table.AddrKey(table.TCP, s.at(vip, 80))
		rules := []Rule{
			s.rule(web, local1, local2), s.rule(table.MarkKey(7, s.Family)),
			s.rule(table.AddrKey(table.SCTP, s.at(vip, 81))), s.rule(table.AddrKey(table.UDP, s.at(otherVIP, 0))),
		}
		s.write(rules...)
		restore := s.save()
		rules[0] = s.rule(web, local1, local3)
		s.write(rules...)
		restore()
		s.sees(web.Addr, 0, local1, local2)
		got, err := s.Read()
		s.must(err)
		if slices.Equal(got, Names(rules)) {
			s.Error("the old pool passes for the new one")
		}
	})
}
