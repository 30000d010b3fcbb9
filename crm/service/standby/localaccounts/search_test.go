package localaccounts

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"systole/crm/readiness/accounts"
)

func TestMain(m *testing.M) {
	if os.Getenv("SYSTOLE_CHILD") == ChildName {
		os.Exit(RunChild())
	}
	os.Exit(m.Run())
}

func TestOwners(t *testing.T) {
	m := &Machine{Root: t.TempDir()}
	passwd := fmt.Appendf(nil, "me:x:%d:1::/:\nguest:x:70001:1::/srv/guest:\nother:x:70002:1::/srv2:\n", os.Geteuid())
	if err := errors.Join(os.MkdirAll(m.Root+"/srv/a/b/c", 0o755), os.Mkdir(m.Root+"/etc", 0o755),
		os.WriteFile(m.Root+"/etc/passwd", passwd, 0o644), os.WriteFile(m.Root+"/etc/group", []byte("g:x:70000:"), 0o644)); err != nil {
		t.Fatal(err)
	}
	storage := accounts.Storage{Dirs: []string{"/srv"}}
	names, err := m.Owners(t.Context(), storage, time.Time{})
	if err != nil || !slices.Equal(names, []accounts.Name{"user guest", "user me"}) {
		t.Errorf("got %v, %v", names, err)
	}
	for levels, want := range map[int]int{2: 3, -1: 4} {
		if found, err := (walk{m.Root + "/srv", levels}).run(); err != nil || found.Files != want {
			t.Errorf("%d levels: got %+v, %v", levels, found, err)
		}
	}
}

func TestOnlyCompleteSearchesCount(t *testing.T) {
	expired, cancel := context.WithCancel(t.Context())
	cancel()
	w, hanging := walk{Dir: "/srv"}, &search{done: make(chan struct{}), cancel: func() {}}
	large := &search{began: time.Now().Add(-time.Minute), accounts: "old", found: owners{Files: 1e6}}
	small := &search{began: large.began, accounts: "old", found: owners{Files: 1}}
	for name, c := range map[string]struct {
		last     *search
		accounts string
		since    time.Time
		counts   bool
	}{
		"the first search":           {nil, "old", time.Time{}, false},
		"a recent result":            {large, "old", time.Time{}, true},
		"a repetition":               {small, "old", time.Time{}, true},
		"a new account":              {large, "new", time.Time{}, false},
		"a request for a new search": {large, "old", time.Now(), false},
	} {
		s := Searcher{running: map[walk]*search{w: hanging}, ended: map[walk]*search{w: c.last}}
		if _, err := s.find(expired, w, c.accounts, c.since); errors.Is(err, ErrUnfinished) == c.counts {
			t.Errorf("%s: got %v", name, err)
		}
	}
	s := Searcher{running: map[walk]*search{}, ended: map[walk]*search{w: large}}
	if _, current := s.lastOrStart(w, "old", time.Time{}); current != nil {
		t.Error("a million files are searched again after a minute")
	}
}

func FuzzACL(f *testing.F) {
	const acl = "\x02\x00\x00\x00" + "\x01\x00\x06\x00\xff\xff\xff\xff" + "\x02\x00\x04\x00\x21\x00\x00\x00" + "\x08\x00\x04\x00\x04\x00\x00\x00"
	f.Add(acl)
	f.Fuzz(func(t *testing.T, text string) {
		o := owners{UIDs: map[uint32]bool{}, GIDs: map[uint32]bool{}}
		o.addACLEntries([]byte(text))
		if len(o.UIDs)+len(o.GIDs) > len(text)/8 || text == acl && (len(o.UIDs) != 1 || !o.UIDs[33] || !o.GIDs[4]) {
			t.Errorf("got %+v from %q", o, text)
		}
	})
}
