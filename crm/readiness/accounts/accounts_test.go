package accounts

import (
	"reflect"
	"strings"
	"testing"
	"time"
)

const hash = "$6$salt$secret"

func server() Files {
	return Files{
		Passwd: []byte("root:x:0:0::/root:/bin/sh\n# note\nmysql:x:104:110:MySQL:/none:/bin/false\nadmin:x:1000:1000::/home/admin:/bin/sh\n" +
			"shop:x:1003:1003:M\xfcller:/var/www/shop:/usr/sbin/nologin\n+::::::\n"),
		Shadow:  []byte("root:*:1::::::\nmysql:!:19000::::::\nadmin:$6$own:19000::::::\nshop:" + hash + ":19000:0:99999:7:::\n"),
		Group:   []byte("root:x:0:\nsudo:x:27:admin\nmysql:x:110:\nadmin:x:1000:\nsftp:x:1999:shop\nshop:x:1003:\n"),
		GShadow: []byte("root:*::\nsudo:*::admin\nmysql:!::\nadmin:!::\nsftp:!::shop\nshop:!::\n"),
	}
}

// edited replaces texts in all files. A pair whose new text is "-" deletes the lines that begin with the old one.
func edited(f Files, pairs ...string) Files {
	for _, text := range []*[]byte{&f.Passwd, &f.Shadow, &f.Group, &f.GShadow} {
		for i := 0; i < len(pairs); i += 2 {
			var result []byte
			for line := range strings.Lines(string(*text)) {
				if pairs[i+1] != "-" {
					result = append(result, strings.ReplaceAll(line, pairs[i], pairs[i+1])...)
				} else if !strings.HasPrefix(line, pairs[i]) {
					result = append(result, line...)
				}
			}
			*text = result
		}
	}
	return f
}

var withoutShop = []string{"shop:", "-", ":shop\n", ":\n"}

// pair is two machines. a has the storage at first.
type pair struct {
	Storage
	files   map[string]Files
	records map[string]Record
	now     time.Time
}

func newPair(a, b Files) *pair {
	owners := []Name{"user root", "user mysql", "group mysql", "user shop"}
	return &pair{Storage{Holder: "a", Named: owners}, map[string]Files{"a": a, "b": b}, map[string]Record{}, time.Unix(1, 0)}
}

func (p *pair) compare(from, to string) []Change {
	view := func(node string) View { return View{node, p.files[node].Redacted(), p.records[node]} }
	p.now = p.now.Add(time.Minute)
	r := Compare(p.Storage, view(from), view(to), p.now)
	p.records[from], p.records[to] = r.From, r.To
	return r.Changes
}

// copy makes the changes that need no force, and describes all.
func (p *pair) copy(from, to string) (said string) {
	var permitted []Change
	for _, change := range p.compare(from, to) {
		if change.Writes() && !change.Reverts {
			permitted, said = append(permitted, change), said+change.String()+"\n"
		} else {
			said += "not: " + change.Objection(from, to) + "\n"
		}
	}
	p.files[to] = p.files[to].Apply(permitted, p.files[from].Parse())
	p.compare(from, to)
	return said
}

func TestCopyRepairsEachDifference(t *testing.T) {
	for want, onB := range map[string][]string{
		"create the user shop":                       withoutShop,
		"create the group sftp":                      {"sftp:", "-", "shop:", "-"},
		"the password differs":                       {hash, "$6$salt$other"},
		"unlocked on a, locked on b; can log in ag":  {hash, "!" + hash},
		"expiry none on a, 1970-01-02 on b; can log": {"7:::", "7::1:"},
		"the password aging differs":                 {"0:99999", "0:30"},
		"home /var/www/shop on a, /home/shop on b":   {"/var/www/shop", "/home/shop"},
		"shell /usr/sbin/nologin on a, /bin/sh on b": {"/usr/sbin/nologin", "/bin/sh"},
		"groups sftp on a, none on b":                {":shop\n", ":\n"},
		"groups sftp on a, sftp,sudo on b":           {":admin\n", ":admin,shop\n"},
		"group shop on a, admin on b":                {"1003:1003", "1003:1000"},
	} {
		own := []string{"$6$own", "$6$standby"}
		p := newPair(server(), edited(server(), append(own, onB...)...))
		if said := p.copy("a", "b"); !strings.Contains(said, want) || strings.Contains(said, "$") {
			t.Errorf("want %q, and no hash, in:\n%s", want, said)
		}
		if !reflect.DeepEqual(p.files["b"].Parse(), edited(server(), own...).Parse()) {
			t.Errorf("after %q, b has:\n%s", want, p.files["b"])
		}
	}
}

func TestHarmlessDifferences(t *testing.T) {
	for _, onB := range [][]string{
		{"mysql:!:19000", "mysql:*:20000"}, {"MySQL", "MariaDB"}, {hash + ":19000", hash + ":20000"},
		{":shop\n", ":admin,shop\n"}, {"1999", "1998"}, {"root:*", "root:$6$b"}, {"admin", "other"},
	} {
		if changes := newPair(server(), edited(server(), onB...)).compare("a", "b"); changes != nil {
			t.Errorf("%q: %v", onB, changes)
		}
	}
}

func TestRefusals(t *testing.T) {
	for want, onB := range map[string][]string{
		"the user shop has UID 1003 on a but 1004 on b":               {"shop:x:1003:1003", "shop:x:1004:1003"},
		"the user shop has UID 1003 on a, which belongs to blog on b": {"shop", "blog"},
		"the group mysql has GID 110 on a but 111 on b":               {"110", "111"},
		"the user shop has a line that cannot be parsed":              {":/usr/sbin/nologin", ""},
	} {
		b := edited(server(), onB...)
		p := newPair(server(), b)
		if said := p.copy("a", "b"); !strings.Contains(said, "not: "+want) || !reflect.DeepEqual(p.files["b"], b) {
			t.Errorf("want %q, and no change; got:\n%s%s", want, said, p.files["b"])
		}
	}
}

func TestUserWaitsForItsGroups(t *testing.T) {
	// Without the group that confines it, the user would get more than it has on the source.
	b := edited(server(), append(withoutShop, "sftp:", "other:")...)
	p := newPair(server(), b)
	if said := p.copy("a", "b"); p.files["b"].Parse()["user shop"] != nil {
		t.Errorf("the user was created:\n%s", said)
	}
}

func TestSudoIsNamed(t *testing.T) {
	said := newPair(edited(server(), ":admin\n", ":admin,shop\n"), server()).copy("a", "b")
	if !strings.Contains(said, "gets root's rights as a member of sudo") {
		t.Error(said)
	}
}

func TestShutOutStaysOut(t *testing.T) {
	for name, change := range map[string][]string{
		"removed": withoutShop, "locked": {hash, "!" + hash}, "expired": {"7:::", "7::1:"}, "new password": {hash, "$6$new"},
	} {
		for _, holder := range []string{"a", "b"} {
			p := newPair(server(), server())
			p.compare("a", "b")
			a := edited(server(), change...)
			p.files["a"], p.Named = a, nil // its files are gone too
			p.compare("b", "a")
			p.Holder = holder
			if said := p.copy("b", "a"); !strings.Contains(said, "was changed later on a") || !reflect.DeepEqual(p.files["a"], a) {
				t.Errorf("%s, with the storage on %s: a copy from b has reverted it:\n%s", name, holder, said)
			}
			if said := p.copy("a", "b"); !reflect.DeepEqual(p.files["b"], a) {
				t.Errorf("%s, with the storage on %s: after\n%sb has:\n%s", name, holder, said, p.files["b"])
			}
			p.files[holder], p.Named = server(), []Name{"user shop"} // the owner lets the user in again
			other := map[string]string{"a": "b", "b": "a"}[holder]
			if said := p.copy(holder, other); !reflect.DeepEqual(p.files[other], server()) {
				t.Errorf("%s, and let in again on %s:\n%s", name, holder, said)
			}
		}
	}
}

func TestRemovalNeedsEvidence(t *testing.T) {
	p := newPair(server(), server())
	p.compare("a", "b")
	p.files["b"], p.records["b"] = edited(server(), withoutShop...), nil // b is replaced
	if said := p.copy("b", "a"); !reflect.DeepEqual(p.files["a"], server()) || !strings.Contains(said, "copy --from a") {
		t.Errorf("a blank machine has removed an account:\n%s", said)
	}
	p.copy("a", "b")
	p.files["b"] = edited(server(), withoutShop...) // a mistake on the standby
	if said := p.copy("a", "b"); !reflect.DeepEqual(p.files["b"], server()) || !strings.Contains(said, "can log in again") {
		t.Errorf("the standby was not repaired:\n%s", said)
	}
	p.files["a"] = edited(server(), "shop", "store")
	p.Named = []Name{"user store"}
	if said := p.copy("a", "b"); !reflect.DeepEqual(p.files["b"].Parse(), p.files["a"].Parse()) {
		t.Errorf("a renamed account has not followed:\n%s", said)
	}
}

func TestNumbersOnly(t *testing.T) {
	for want, onB := range map[int][]string{
		0: append(withoutShop, "/bin/false", "/bin/sh", "110", "111"), 1: {"mysql:x:104", "mysql:x:777"},
	} {
		p := newPair(server(), edited(server(), onB...))
		p.NumbersOnly = true
		if changes := p.compare("a", "b"); len(changes) != want {
			t.Errorf("%q: %v", onB, changes)
		}
	}
}

func FuzzFiles(f *testing.F) {
	s := server()
	f.Add(s.Passwd, s.Shadow, s.Group, s.GShadow)
	f.Add([]byte("shop:"+hash+":1003:1003:::"), []byte("shop:"+hash), []byte("g:x:1003:shop,,shop"), []byte(":\n"))
	f.Fuzz(func(t *testing.T, passwd, shadow, group, gshadow []byte) {
		other := Files{passwd, shadow, group, gshadow}
		for _, a := range other.Redacted().Parse() {
			if strings.Contains(a.Password, "secret") {
				t.Errorf("a hash is left in %+v", a)
			}
		}
		p := newPair(other, server())
		said := p.copy("a", "b")
		before, after := server().Parse(), p.files["b"].Parse()
		if !reflect.DeepEqual(before["user admin"], after["user admin"]) || after["user root"] == nil {
			t.Errorf("another account has changed:\n%s", said)
		}
		newPair(server(), other).copy("a", "b") // it must not panic
	})
}
