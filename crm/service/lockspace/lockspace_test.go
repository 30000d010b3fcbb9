package lockspace

import (
	"math"
	"math/rand/v2"
	"net/netip"
	"strings"
	"testing"
)

// mounted has a and b in the lockspace web, and c with controld.
func mounted() (Record, Facts) {
	var r Record
	f := Facts{Name: "c", Boot: "1", Addr: netip.MustParseAddr("10.0.0.1"), Machines: map[string]Machine{}, KernelID: 3, Comms: []int{1, 2, 3}}
	for _, name := range []string{"a", "b", "c"} {
		r = r.withNode(Node{Name: name, Boot: "1", Addr: f.Addr})
		f.Machines[name] = Machine{Online: true}
	}
	return r.withRound("web", []int{1, 2}).withStage("web", 1, Recovered).withStage("web", 2, Recovered), f
}

func TestNext(t *testing.T) {
	mount := func(f *Facts, name string) *Local {
		f.Local = []Local{{Name: name, HasID: true, Mounting: true}}
		return &f.Local[0]
	}
	for _, tt := range []struct {
		name   string
		change func(*Record, *Facts)
		verb   Verb
		space  string
		why    string
	}{
		{"a mount joins", func(_ *Record, f *Facts) { mount(f, "web") }, Write, "", ""},
		{"the first one asks the other kernels", func(_ *Record, f *Facts) { mount(f, "mail") }, Write, "mail", ""},
		{"none while a member is lost", func(_ *Record, f *Facts) { mount(f, "web"); f.Machines["a"] = Machine{} }, None, "", ""},
		{"none without fencing", func(_ *Record, f *Facts) { mount(f, "web"); f.MountBlocker = "no fencing" }, Refuse, "web", "no fencing"},
		{"none without controld", func(_ *Record, f *Facts) { mount(f, "web"); f.KernelID = 0 }, Refuse, "web", "controld is not running"},
		{"none for ever", func(_ *Record, f *Facts) { mount(f, "web").MountOverdue = true }, Refuse, "web", "timed out waiting"},
		{"none with another's id", func(r *Record, f *Facts) { *r = r.withRound("plumless", []int{1}); mount(f, "buckeroo") }, Refuse, "buckeroo", "plumless"},
		{"a mount from before", func(_ *Record, f *Facts) { f.Local = []Local{{Name: "web", HasID: true, HasMembers: true}} }, Fence, "", "does not list that node"},
		{"the last member unmounts without a majority", func(r *Record, f *Facts) {
			*r, f.ProposeFailed = r.withRound("web", []int{3}), true
			f.Local = []Local{{Name: "web", HasID: true, HasMembers: true, Unmounting: true, Memory: Memory{IsStopped: true}}}
		}, Release, "web", ""},
		{"an orderly leave is no proof", func(_ *Record, f *Facts) { f.Machines["a"] = Machine{Off: true} }, None, "", ""},
		{"a fencing is", func(_ *Record, f *Facts) { f.Machines["a"] = Machine{Off: true, Fenced: 7} }, Write, "", "node a was fenced, so its locks in web"},
		{"and a removal", func(_ *Record, f *Facts) { delete(f.Machines, "b") }, Write, "", "node b was removed"},
		{"a new address gets a new number", func(_ *Record, f *Facts) { f.Addr = f.Addr.Next() }, Write, "", ""},
	} {
		r, f := mounted()
		tt.change(&r, &f)
		if got := Next(r, f); got.Verb != tt.verb || got.Space != tt.space || !strings.Contains(got.Why, tt.why) {
			t.Errorf("%s: %+v, want %q of %q because of %q", tt.name, got, tt.verb, tt.space, tt.why)
		}
	}
}

func TestWaits(t *testing.T) {
	r, f := mounted()
	want := func(slow bool, text string) {
		t.Helper()
		if got := r.Waits(r.Space("web"), f.Machines, slow); !strings.Contains(got, text) || text == "" && got != "" {
			t.Errorf("%q, want %q", got, text)
		}
	}
	want(true, "")
	r = r.withStage("web", 2, StopRequested)
	want(false, "")
	want(true, "the daemon on b")
	r = r.withStage("web", 2, Stopped)
	want(true, "21064")
	f.Machines["a"] = Machine{}
	want(false, "stonith_admin --confirm a")
}

func FuzzParse(f *testing.F) {
	r, _ := mounted()
	f.Add(r.String())
	f.Add(`{"version":1,"spaces":[{"name":"web","members":[{"node":0,"stage":"asked"}]}]}`)
	f.Fuzz(func(t *testing.T, text string) {
		r, err := Parse(text)
		if err != nil {
			return
		}
		if again, err := Parse(r.String()); err != nil || again.String() != r.String() {
			t.Errorf("%s is read back as %s: %v", r, again, err)
		}
		_, facts := mounted()
		Next(r, facts)
	})
}

func TestRecordOfALaterReleaseIsRefused(t *testing.T) {
	r, _ := mounted()
	for _, text := range []string{strings.Replace(r.String(), `"round"`, `"weight":1,"round"`, 1), strings.Replace(r.String(), "recovered", "waiting", 1)} {
		if _, err := Parse(text); err == nil {
			t.Errorf("%s is accepted", text)
		}
	}
}

// The table must agree with one that notes each byte. The last byte stands for the rest of the file.
func TestLocks(t *testing.T) {
	const size, owners = 8, 3
	random := rand.New(rand.NewPCG(1, 0))
	var table Locks
	var bytes [owners][size]int // 1 shared, 2 exclusive
	for range 20000 {
		from, to, kind, owner := random.IntN(size), random.IntN(size), random.IntN(3), random.IntN(owners)
		from, to = min(from, to), max(from, to)
		l := Lock{Start: uint64(from), End: uint64(to), Exclusive: kind == 2, Node: int32(owner / 2), Owner: uint64(owner % 2)}
		if to == size-1 {
			l.End = math.MaxUint64
		}
		excluded, runs := false, 0
		for other := range owners {
			for at, has := range bytes[other] {
				excluded = excluded || other != owner && from <= at && at <= to && has+kind > 2
				if has != 0 && (at == 0 || bytes[other][at-1] != has) {
					runs++
				}
			}
		}
		if got := table.Conflict(l); kind > 0 && (got != nil) != excluded || len(table) != runs {
			t.Fatalf("%+v meets %+v in %+v, and the bytes are %v", l, got, table, bytes)
		}
		if other := (Lock{Inode: 1, End: math.MaxUint64, Exclusive: true, Owner: 9}); table.Conflict(other) != nil {
			t.Fatal("a lock binds another file")
		}
		switch {
		case kind == 0:
			table = table.Without(l)
		case excluded:
			continue
		default:
			table = table.With(l)
		}
		for at := from; at <= to; at++ {
			bytes[owner][at] = kind
		}
	}
}
