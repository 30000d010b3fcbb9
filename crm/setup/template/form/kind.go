package form

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"

	"systole/resources/plaintext"
)

// Kind parses and formats the values of one type. This file has the functions that build and combine kinds.
type Kind[T any] struct {
	What  string // for help and errors, such as "an IP address"
	Parse func(string) (T, error)
	// Format returns the canonical text, which is saved. Machines compare it, so it must not change between releases.
	Format func(T) string
	// Claims returns the nodes and addresses in a value that no other variable may have. It may be nil.
	Claims func(T) []string
}

// Value is the field that a variable sets. Make one with [Bind].
type Value struct {
	what  string
	parse func(string) (parsed, error)
}

// parsed is a value that is not stored yet.
type parsed struct {
	text   string
	claims []string
	store  func()
}

// Bind lets a variable set a field.
func Bind[T any](field *T, k Kind[T]) Value {
	return Value{k.What, func(s string) (parsed, error) {
		value, err := k.Parse(s)
		if err != nil {
			return parsed{}, err
		}
		return parsed{k.Format(value), k.claims(value), func() { *field = value }}, nil
	}}
}

func (k Kind[T]) claims(value T) []string {
	if k.Claims == nil {
		return nil
	}
	return k.Claims(value)
}

// Exclusive returns k for a node or an address that no other variable of the site may have.
func Exclusive[T any](k Kind[T]) Kind[T] {
	k.Claims = func(value T) []string { return []string{k.Format(value)} }
	return k
}

func Text[T ~string](what string, parse func(string) (T, error)) Kind[T] {
	return Kind[T]{What: what, Parse: parse, Format: func(value T) string { return string(value) }}
}

// Matching returns a kind of string that must match a regular expression.
func Matching[T ~string](what, pattern, example string) Kind[T] {
	// The pattern is compiled on first use, to keep the startup of every tool fast.
	re := sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(pattern) })
	return Text(what, func(s string) (T, error) {
		if !re().MatchString(s) {
			return "", fmt.Errorf("%q is not %s, such as %s", s, what, example)
		}
		return T(s), nil
	})
}

func OneOf[T ~string](choices ...T) Kind[T] {
	words := make([]string, len(choices))
	for i, c := range choices {
		words[i] = string(c)
	}
	what := plaintext.Or(words)
	return Text(what, func(s string) (T, error) {
		if !slices.Contains(words, s) {
			return "", fmt.Errorf("%q is not valid: expected %s", s, what)
		}
		return T(s), nil
	})
}

// ZeroAs lets a word such as "none" stand for the zero value, which k must format as "".
func ZeroAs[T any](word string, k Kind[T]) Kind[T] {
	optional := k
	optional.Format = func(value T) string { return cmp.Or(k.Format(value), word) }
	optional.Parse = func(s string) (zero T, err error) {
		if s == word {
			return zero, nil
		}
		return k.Parse(s)
	}
	optional.Claims = func(value T) []string {
		if k.Format(value) == "" {
			return nil
		}
		return k.claims(value)
	}
	return optional
}

// Or is [ZeroAs], and also says so in the description of the kind.
func Or[T any](word string, k Kind[T]) Kind[T] {
	k.What += ", or " + word
	return ZeroAs(word, k)
}

// maxItems limits the length of a list to the largest cluster that is tested.
const maxItems = 64

// List is one or more items with commas between them.
func List[T any](plural string, item Kind[T]) Kind[[]T] { return ListOf(0, plural, item) }

// ListOf is a [List] of exactly length items, or of any number for 0.
func ListOf[T any](length int, plural string, item Kind[T]) Kind[[]T] {
	k := Kind[[]T]{What: plural + ", separated by commas"}
	if length > 0 {
		k.What = fmt.Sprint(length, " ", k.What)
	}
	k.Parse = func(s string) (all []T, err error) {
		texts := strings.Split(s, ",")
		if length != 0 && len(texts) != length || len(texts) > maxItems {
			return nil, fmt.Errorf("%q has the wrong number of items (%d): expected %s", s, len(texts), k.What)
		}
		for _, text := range texts {
			one, err := item.Parse(strings.TrimSpace(text))
			if err != nil {
				return nil, err
			}
			all = append(all, one)
		}
		return all, nil
	}
	k.Format = func(all []T) string {
		texts := make([]string, len(all))
		for i, one := range all {
			texts[i] = item.Format(one)
		}
		return strings.Join(texts, ",")
	}
	k.Claims = func(all []T) (claims []string) {
		for _, one := range all {
			claims = append(claims, item.claims(one)...)
		}
		return claims
	}
	return k
}

// Both holds one value for each machine of a pair.
type Both[T any] struct{ First, Second T }

func (b Both[T]) List() []T { return []T{b.First, b.Second} }

func Two[T any](plural string, item Kind[T]) Kind[Both[T]] {
	list := ListOf(2, plural, item)
	return Kind[Both[T]]{
		What: list.What,
		Parse: func(s string) (Both[T], error) {
			two, err := list.Parse(s)
			if err != nil {
				return Both[T]{}, err
			}
			return Both[T]{two[0], two[1]}, nil
		},
		Format: func(b Both[T]) string { return list.Format(b.List()) },
		Claims: func(b Both[T]) []string { return list.Claims(b.List()) },
	}
}
