package console

import (
	"hash/maphash"
	"maps"
	"net"
	"net/netip"
	"strconv"
	"sync"
	"time"
)

// These limits on failed sign-ins give one address ten guesses, and a botnet a hundred for each account, in ten minutes.
const (
	attemptWindow  = 10 * time.Minute
	maxPerAddress  = 10     // failures from one address
	maxPerAccount  = 100    // failures at one account
	maxAddresses   = 10_000 // addresses that are remembered
	accountBuckets = 4096   // buckets into which account names are hashed
)

// attempts counts failed sign-ins by address and by account, to slow down password guessing. It is safe for concurrent use.
type attempts struct {
	mu   sync.Mutex
	seed maphash.Seed
	all  map[string][]time.Time // the times of failures, oldest first, by client address or by account bucket ("@17")
}

// bucket returns the key under which an account's failures are counted. Unknown names are counted too, so that the
// limit does not reveal which accounts exist. To bound memory, names are hashed into buckets with a secret seed.
func (a *attempts) bucket(account string) string {
	if a.seed == (maphash.Seed{}) {
		a.seed = maphash.MakeSeed()
	}
	return "@" + strconv.FormatUint(maphash.String(a.seed, account)%accountBuckets, 10)
}

// wait returns how long a client must wait before it may try again, or 0.
func (a *attempts) wait(from, account string, now time.Time) time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	return max(a.waitFor(from, maxPerAddress, now), a.waitFor(a.bucket(account), maxPerAccount, now))
}

func (a *attempts) waitFor(key string, limit int, now time.Time) time.Duration {
	recent := a.recent(key, now)
	if len(recent) < limit {
		return 0
	}
	return recent[len(recent)-limit].Add(attemptWindow).Sub(now)
}

func (a *attempts) recent(key string, now time.Time) []time.Time {
	all := a.all[key]
	for len(all) > 0 && now.Sub(all[0]) >= attemptWindow {
		all = all[1:]
	}
	return all
}

// failed records a failure. If too many addresses are on record, it forgets them all, but keeps the accounts' counts.
func (a *attempts) failed(from, account string, now time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.all == nil {
		a.all = map[string][]time.Time{}
	}
	if len(a.all) >= maxAddresses+accountBuckets {
		maps.DeleteFunc(a.all, func(key string, _ []time.Time) bool { return key[0] != '@' })
	}
	for _, key := range []string{from, a.bucket(account)} {
		a.all[key] = append(a.recent(key, now), now)
	}
}

// origin returns the key under which a client's failures are counted: its IPv4 address, or the /64 of its IPv6 address.
func origin(remote string) string {
	host, _, err := net.SplitHostPort(remote)
	if err != nil {
		return remote
	}
	addr, err := netip.ParseAddr(host)
	if err != nil {
		return host
	}
	addr = addr.Unmap()
	if addr.Is6() {
		p, _ := addr.WithZone("").Prefix(64) // cannot fail for an IPv6 address
		return p.String()
	}
	return addr.String()
}
