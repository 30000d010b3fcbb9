package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// This file lists what is still random in a synctest bubble, and ties it to a seed.

// edit replaces a text that must occur exactly once in a file of Go's source.
type edit struct{ file, old, new string }

const mapsDir = "internal/runtime/maps/"

var edits = []edit{
	// Each process gets the same hash key.
	{"runtime/rand.go", "globalRand.state.Init(*seed)", "globalRand.state.Init([32]byte{1})"},
	// The order of maps, and math/rand, from which raft draws its timeouts.
	{"runtime/rand.go", "func rand() uint64 {", "func rand() uint64 {\nif simOn && getg().bubble != nil { return simRand() }"},
	// The order of a test's cases, if it keeps them in a map. What happens outside a bubble takes no numbers from the bubble.
	{"runtime/rand.go", "return simRand() }", "return simRand() }\nif simOn && getg() == getg().m.curg { return simNext(&simOutside) }"},
	{"runtime/select.go", "j := cheaprandn(uint32(norder + 1))", "j := simPick(uint32(norder + 1))"},
	// Timers that are due at the same instant.
	{"runtime/time.go", "t.rand = cheaprand()", "t.rand = cheaprand()\nif simOn { t.rand = uint32(simRand()) }"},
	// A select starts its timers in the order of its channels' addresses, which a garbage collection changes. Number the channels instead.
	{"runtime/chan.go", "\tlock mutex\n", "lock mutex\nsimNumber uintptr\n"},
	{"runtime/chan.go", "c.elemsize = uint16(elem.Size_)", "c.elemsize = uint16(elem.Size_)\nc.simNumber = simChannels.Add(1)"},
	{"runtime/chan.go", "type hchan struct {", "var simChannels atomic.Uintptr\n\ntype hchan struct {"},
	{"runtime/select.go", "return uintptr(unsafe.Pointer(c))", "return c.simNumber"},
	// A mutex changes its mode after 1 ms of real time.
	{"runtime/sema.go", "func internal_sync_nanotime() int64 {", "func internal_sync_nanotime() int64 {\nif simOn { return 1 }"},
	// Neither the real clock nor the number of earlier switches interrupts a goroutine.
	{"runtime/proc.go", "func retake(now int64) uint32 {", "func retake(now int64) uint32 {\nif simOn { return 0 }"},
	{"runtime/proc.go", "if pp.schedtick%61 == 0 &&", "if !simOn && pp.schedtick%61 == 0 &&"},
	// The seed decides whether a woken goroutine runs first or last.
	{"runtime/proc.go", "if randomizeScheduler && next && randn(2) == 0 {", "if simOn && next && (gp.bubble == nil || simRand()&1 == 0) {"},
	// Keys with equal hashes must fit into one table, so a map with pointer keys may have about 7,000 entries.
	{mapsDir + "table.go", "maxTableCapacity = 1024", "maxTableCapacity = 8192"},
}

const generator = `
var (
	simOn                bool
	simState, simOutside uint64
)

// SimSeed begins a repeatable run, and returns the function that ends it.
func SimSeed(seed uint64) (end func()) {
	simOn, simState, simOutside = true, seed*0xd1342543de82ef95, seed
	return func() { simOn = false }
}

//go:nosplit
func simRand() uint64 { return simNext(&simState) }

//go:nosplit
func simNext(state *uint64) uint64 {
	*state += 0x9e3779b97f4a7c15
	hi, lo := bits.Mul64(*state, *state^0xbf58476d1ce4e5b9)
	return hi ^ lo
}

func simPick(n uint32) uint32 {
	if !simOn || getg().bubble == nil {
		return cheaprandn(n)
	}
	return uint32(simRand() % uint64(n))
}
`

// hasher keeps addresses from deciding the order of a map.
const hasher = `
func simHash(t *abi.MapType, key unsafe.Pointer, seed uintptr) uintptr {
	if k := t.Key.Kind(); k == abi.Pointer || k == abi.Chan || k == abi.Interface {
		return seed
	}
	return t.Hasher(key, seed)
}
`

// seededRuntime returns the changed files of Go's source in src, by path.
func seededRuntime(src string) (map[string]string, error) {
	files, err := mapsWithoutAddresses(src)
	if err != nil {
		return nil, err
	}
	for _, e := range edits {
		path := filepath.Join(src, e.file)
		if files[path] == "" {
			text, err := os.ReadFile(path)
			if err != nil {
				return nil, err
			}
			files[path] = string(text)
		}
		if n := strings.Count(files[path], e.old); n != 1 {
			return nil, fmt.Errorf("%s has %q %d times", e.file, e.old, n)
		}
		files[path] = strings.Replace(files[path], e.old, e.new, 1)
	}
	files[filepath.Join(src, "runtime/rand.go")] += generator
	files[filepath.Join(src, mapsDir, "map.go")] += hasher
	return files, nil
}

func mapsWithoutAddresses(src string) (map[string]string, error) {
	paths, err := filepath.Glob(filepath.Join(src, mapsDir, "*.go"))
	if err != nil {
		return nil, err
	}
	call := regexp.MustCompile(`([\w.]+)\.Hasher\(`)
	// The fast paths for keys of one word, such as pointers, hash without calling Hasher.
	inlined := regexp.MustCompile(`hash = memHash(32|64)(AES|Fallback)\(.*`)
	files := map[string]string{}
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		changed := call.ReplaceAllString(string(text), "simHash($1, ")
		changed = inlined.ReplaceAllString(changed, "hash = simHash(typ, abi.NoEscape(unsafe.Pointer(&key)), m.seed)")
		if changed != string(text) {
			files[path] = changed
		}
	}
	return files, nil
}
