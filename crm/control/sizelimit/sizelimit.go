// Package sizelimit enforces size limits on the environment of an agent, and on
// the configuration that every node holds and reads again after each change. It is pure.
//
// Only what a change makes too large is reported. What was already too large is accepted,
// so that an unrelated change is never refused because of it.
package sizelimit

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/resources"
)

const (
	// MaxString is the longest NAME=value a program can be started with, its closing zero
	// byte included (Linux, MAX_ARG_STRLEN).
	MaxString = 128 << 10
	// MaxEnvironment bounds all parameters of a resource together: a quarter of the usual stack limit (execve(2)), less
	// the agent's other variables.
	MaxEnvironment = 2<<20 - 256<<10
	// MaxConfiguration bounds the configuration as text, in bytes. A node still reads it in
	// a tenth of a second, and a request has room for it with its quotation marks escaped.
	MaxConfiguration = 10 << 20
	// MaxResources bounds the primitives that are configured.
	MaxResources = cib.MaxResources
)

// Check returns an error for each limit that a change of the CIB exceeds. Each names the object, its size, the limit
// and what to do. Parameters are checked only if the configuration as a whole is within its limits.
func Check(before, after *cib.Element) error {
	if err := errors.Join(checkCount(before, after), checkSize(before.Child("configuration"), after.Child("configuration"))); err != nil {
		return err // decoding so large a configuration would take long
	}
	var errs []error
	v := effective.Read(after, time.Time{}) // only possible values count, whatever the time
	var old *effective.View                 // rarely needed
	for _, r := range v.Resources() {
		if !usesEnvironment(r) {
			continue
		}
		is := environmentOf(v, r)
		if is.checkGrowth(nil, r.ID) != nil { // it is too large; find out whether it was before
			if old == nil {
				old = effective.Read(before, time.Time{})
			}
			var was environment
			if earlier, ok := old.Resource(r.ID); ok {
				was = environmentOf(old, earlier)
			}
			errs = append(errs, is.checkGrowth(was, r.ID)...)
		}
	}
	return errors.Join(errs...)
}

func checkCount(before, after *cib.Element) error {
	n := cib.CountResources(after)
	if n <= MaxResources || n <= cib.CountResources(before) {
		return nil
	}
	return fmt.Errorf("the configuration would have %d resources, but the limit is %d: move some resources to a second cluster", n, MaxResources)
}

func checkSize(before, after *cib.Element) error {
	size := len(after.AppendCompact(nil))
	if size <= MaxConfiguration || before != nil && size <= len(before.AppendCompact(nil)) {
		return nil
	}
	name, most := "", 0
	for _, section := range after.Children() {
		for _, e := range section.Children() {
			if n := len(e.AppendCompact(nil)); n > most {
				name, most = e.ID(), n
			}
		}
	}
	return fmt.Errorf("the configuration would be %d bytes, but the limit is %d; the largest object is %s (%d bytes): store long values in files and refer to them by path", size, MaxConfiguration, name, most)
}

// usesEnvironment reports whether a primitive's agent is a program that gets its parameters as environment variables.
// Native agents and fence agents get theirs in other ways.
func usesEnvironment(r effective.Resource) bool {
	return r.Agent().Class == resources.ClassOCF && r.Provider != "systole"
}

// environment has the length of the longest value that each variable of an agent can have.
type environment map[variable]int

type variable struct{ prefix, name string }

func environmentOf(v *effective.View, r effective.Resource) environment {
	env := environment{}
	add := func(prefix string, possible map[string][]string) {
		for name, values := range possible {
			for _, value := range values {
				env[variable{prefix, name}] = max(env[variable{prefix, name}], len(value))
			}
		}
	}
	add("OCF_RESKEY_", v.PossibleParams(r))
	add("OCF_RESKEY_CRM_meta_", v.PossibleMeta(r))
	return env
}

// overhead is what a variable needs beside its value: its name, "=" and the closing zero byte.
func (v variable) overhead() int { return len(v.prefix) + len(v.name) + 2 }

func (env environment) size() (sum int) {
	for v, length := range env {
		sum += v.overhead() + length
	}
	return sum
}

// checkGrowth returns an error for each variable, and for the total, that is too large and larger than it was.
func (env environment) checkGrowth(was environment, id string) (errs []error) {
	for v, length := range env {
		if most := MaxString - v.overhead(); length > most && length > was[v] {
			errs = append(errs, fmt.Errorf("parameter %q of %s is %d bytes long, but the kernel can pass at most %d bytes to an agent: store the value in a file and pass the file name instead",
				v.name, id, length, most))
		}
	}
	slices.SortFunc(errs, func(a, b error) int { return strings.Compare(a.Error(), b.Error()) })
	if sum := env.size(); sum > MaxEnvironment && sum > was.size() {
		errs = append(errs, fmt.Errorf("the parameters of %s add up to %d bytes, but the kernel can pass at most %d bytes to an agent: store long values in files and pass the file names instead", id, sum, MaxEnvironment))
	}
	return errs
}
