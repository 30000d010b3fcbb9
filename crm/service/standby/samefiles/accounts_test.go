package samefiles

import (
	"context"
	"encoding/json"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"systole/crm/readiness/accounts"
	"systole/crm/service/rpc"
	"systole/crm/service/rpc/rpctest"
	"systole/crm/service/standby/localaccounts"
)

// withCustomer gives a an account whose home is on the storage, and returns the request that compares it.
func withCustomer(t *testing.T) (site, Request) {
	s := newSite(t)
	for node, server := range s.nodes {
		server.Accounts = &localaccounts.Machine{Node: node, StateDir: server.StateDir, Root: server.root}
		server.Accounts.InProcess = true
		s.sh(node, `cd etc; echo root:x:0:0::/: >passwd; echo root:x:0: >group; echo "root:$$:1::::::" >shadow; chmod 640 shadow`)
	}
	s.sh("a", `cd etc; echo shop:x:70003:70003::/srv/site/shop:/bin/false >>passwd; echo shop:x:70003: >>group
		echo 'shop:$6$secret:1::::::' >>shadow
		mkdir -p ssh/keys; echo key >ssh/keys/shop; echo 'AuthorizedKeysFile /etc/ssh/keys/%u' >ssh/sshd_config`)
	return s, Request{To: "b", Accounts: []accounts.Storage{{Key: "web", Holder: "a", Dirs: []string{"/srv/site"}}}}
}

func TestAccountsAreCopiedAndRemoved(t *testing.T) {
	s, request := withCustomer(t)
	copyAll := func() Outcome {
		t.Helper()
		found := s.diff(request)[0]
		if text, _ := json.Marshal(found); strings.Contains(string(text), "secret") {
			t.Errorf("a hash is in %s", text)
		}
		outcome, err := s.nodes["a"].copy(t.Context(), found)
		if err != nil || found.IsEmpty() {
			t.Fatalf("%v, after %+v", err, found)
		}
		return outcome
	}
	kept := copyAll().Kept
	s.sh("b", `grep -F '$6$secret' etc/shadow; grep shop etc/passwd etc/group; test $(stat -c %a etc/shadow) = 640
		grep key etc/ssh/keys/shop; test ! -e srv/site/shop; test $(wc -l <.`+kept+`/etc/shadow) = 1`)
	s.sh("a", "sed -i /shop/d etc/passwd etc/shadow etc/group")
	copyAll()
	s.sh("b", "! grep shop etc/passwd etc/shadow etc/group")
	if found := s.diff(request)[0]; !found.IsEmpty() {
		t.Errorf("got %+v", found)
	}
}

func TestAccountsAreNotCopiedUnseenOrUnlocked(t *testing.T) {
	s, request := withCustomer(t)
	found := s.diff(request)[0]
	lock, err := lockAccounts(t.Context(), s.nodes["b"].root)
	if err != nil {
		t.Fatal(err)
	}
	expired, cancel := context.WithCancel(t.Context())
	cancel()
	if err := s.nodes["b"].installAccounts(expired, found, "/kept"); err == nil || !strings.Contains(err.Error(), "another program") {
		t.Errorf("under the lock: %v", err)
	}
	lock.Close()
	s.sh("a", "echo sudo:x:27:shop >>etc/group")
	if _, err := s.nodes["a"].copy(t.Context(), found); err == nil || !strings.Contains(err.Error(), "has changed since") {
		t.Errorf("after a change: %v", err)
	}
	s.sh("b", "! grep shop etc/passwd etc/shadow etc/group")
}

func TestAccountsOfThePreviousRelease(t *testing.T) {
	s, request := withCustomer(t)
	s.handlers["b"] = rpctest.Handler(func(mux *rpc.Mux) { scanRoute.Mount(mux, s.nodes["b"].scan) })
	if found := s.diff(request)[0]; found.Error != "" || !found.IsEmpty() || len(found.UncheckedAccounts()) != 1 {
		t.Errorf("got %+v", found)
	}
	s.handlers["b"] = http.Handler(nil)
	if found := s.diff(request)[0]; found.Error == "" {
		t.Errorf("a node that is off passes for an old one: %+v", found)
	}
}

func TestSSHDMustStayReachable(t *testing.T) {
	isLocal := func(a netip.Addr) bool { return a.IsLoopback() || a.String() == "192.0.2.12" }
	for address, want := range map[string]bool{"[::]:22": true, "192.0.2.12:22": true, "192.0.2.11:22": false} {
		if isReachable([]string{"listenaddress 127.0.0.1:22", "listenaddress " + address}, isLocal) != want {
			t.Errorf("%s: want %v", address, want)
		}
	}
}

func FuzzNamedAccounts(f *testing.F) {
	const pool = "[shop]\n;user = old\nuser = shop\ngroup = \"web\"\n"
	f.Add(pool, "/etc/ssh/keys/%u")
	f.Add("", "/etc/ssh/everybody")
	f.Fuzz(func(t *testing.T, text, pattern string) {
		if got := accountsOfPools(text); text == pool && !slices.Equal(got, []accounts.Name{"user shop", "group web"}) {
			t.Errorf("got %q", got)
		}
		for _, path := range KeyFiles([]string{pattern}, "shop", "/home/shop") {
			if path == pattern || !strings.HasPrefix(path, "/") {
				t.Errorf("%q is not the user's own file", path)
			}
		}
	})
}
