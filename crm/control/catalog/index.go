package catalog

import (
	"slices"

	"systole/crm/planning/status"
)

// This file maps the ID of a resource to the service that it belongs to.

// Index finds the service, such as a web site, that a resource belongs to. Get it from [NewIndex]; the zero value is empty.
type Index struct {
	// Services are those of [Read].
	Services []Service

	owners map[string]int // by the ID of a part, or of anything in it
}

// NewIndex reads the services.
func NewIndex(s *status.Status) Index {
	x := Index{Services: Read(s), owners: map[string]int{}}
	for at, v := range x.Services {
		for _, r := range v.Primitives() {
			for i := r.Index; i != status.NoRes; i = s.Resources[i].Parent {
				x.owners[s.Resources[i].BaseID] = at
			}
		}
	}
	return x
}

// Of returns the service that has a resource. Fence devices and orphans belong to none.
func (x Index) Of(id string) (Service, bool) {
	at, found := x.owners[id]
	if !found {
		return Service{}, false
	}
	return x.Services[at], true
}

// Find returns the service that a person means by a word: its name, or the ID of one of its resources.
func (x Index) Find(word string) (Service, bool) {
	if i := slices.IndexFunc(x.Services, func(v Service) bool { return v.Name == word }); i >= 0 {
		return x.Services[i], true
	}
	return x.Of(word)
}

// Names returns the names of all services.
func (x Index) Names() (names []string) {
	for _, v := range x.Services {
		names = append(names, v.Name)
	}
	return names
}

// NameOf returns the name of a resource's service, or its own ID if it belongs to none.
func (x Index) NameOf(id string) string {
	if v, found := x.Of(id); found {
		return v.Name
	}
	return id
}

// NamesOf is [Index.NameOf] for several resources. It keeps their order, and names each service once.
func (x Index) NamesOf(ids []string) (names []string) {
	seen := map[string]bool{}
	for _, id := range ids {
		if name := x.NameOf(id); !seen[name] {
			seen[name] = true
			names = append(names, name)
		}
	}
	return names
}
