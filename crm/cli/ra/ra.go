// Package ra lists the resource agents on this machine, and reads their metadata, for the shell and the tools. They run
// on the same machine as the daemon that they talk to, so they see the same agents.
package ra

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"systole/agents"
	"systole/agents/ocf"
	"systole/crm/admin/source"
	"systole/crm/api/exit"
	"systole/crm/cli"
	"systole/resources"
	"systole/resources/plaintext"
)

// metadataTimeout bounds one agent's meta-data action; agents answer in milliseconds, and OCF advises 5 s.
const metadataTimeout = 10 * time.Second

// Agents looks up resource agents, and caches their metadata for one command or shell session. It is safe for
// concurrent use.
type Agents struct {
	live     bool
	registry *agents.Registry

	mu       sync.Mutex // guards what follows
	docs     map[resources.AgentID]document
	metadata map[resources.AgentID]*resources.Metadata
	found    map[string]resources.AgentID // the results of Resolve, by type
}

type document struct {
	xml []byte
	err error
}

// Open returns Agents for [cli.IO]. live is true if the CIB is the running cluster's.
func Open(live bool) cli.Agents { return open(live) }

// New makes Agents for a source.
func New(s *source.Source) *Agents { return open(s.Live()) }

func open(live bool) *Agents {
	registry := agents.New(agents.Config{OCF: ocf.Config{SbinDir: ocf.ToolDir()}})
	return &Agents{live: live, docs: map[resources.AgentID]document{}, metadata: map[resources.AgentID]*resources.Metadata{}, found: map[string]resources.AgentID{}, registry: registry}
}

// ParseID parses "ocf:heartbeat:Dummy", "systemd:nginx" or "stonith:fence_x". A bare type goes to [Agents.Resolve].
func (a *Agents) ParseID(ctx context.Context, s string) (resources.AgentID, error) {
	if id, ok := resources.ParseAgentID(s); ok {
		return id, nil
	}
	typ := strings.TrimPrefix(s, "ocf:")
	class, provider := a.Resolve(ctx, typ)
	if class == "" {
		return resources.AgentID{}, exit.Errorf(exit.NoSuch, "no agent %q is installed; %s", typ, a.hint(ctx, "ocf", "", typ))
	}
	return resources.AgentID{Class: resources.Class(class), Provider: provider, Type: typ}, nil
}

// Resolve finds the class and provider of an agent named by its type alone: ocf:heartbeat if it is there, then ocf:pacemaker,
// ocf:systole, any other provider, and a fence agent last. Empty when there is none.
func (a *Agents) Resolve(ctx context.Context, typ string) (class, provider string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if id, known := a.found[typ]; known {
		return string(id.Class), id.Provider
	}
	class, provider = a.resolve(ctx, typ)
	a.found[typ] = resources.AgentID{Class: resources.Class(class), Provider: provider}
	return class, provider
}

func (a *Agents) resolve(ctx context.Context, typ string) (class, provider string) {
	providers := a.Providers(ctx, typ)
	for _, p := range append([]string{"heartbeat", "pacemaker", agents.NativeProvider}, providers...) {
		if slices.Contains(providers, p) {
			return "ocf", p
		}
	}
	if strings.HasPrefix(typ, "fence_") {
		return "stonith", ""
	}
	return "", ""
}

// Document returns an agent's metadata as XML. For a missing agent, the error has status 5 and suggests a name.
func (a *Agents) Document(ctx context.Context, id resources.AgentID) ([]byte, error) {
	a.mu.Lock()
	d, known := a.docs[id]
	a.mu.Unlock()
	if !known {
		ctx, cancel := context.WithTimeout(ctx, metadataTimeout)
		defer cancel()
		d.xml, d.err = a.fetch(ctx, id)
		a.mu.Lock()
		a.docs[id] = d
		a.mu.Unlock()
	}
	return d.xml, d.err
}

func (a *Agents) fetch(ctx context.Context, id resources.AgentID) ([]byte, error) {
	doc, err := a.registry.MetaData(ctx, id)
	switch {
	case err == nil:
		return doc, nil
	case a.installed(ctx, id):
		return nil, fmt.Errorf("cannot read the metadata of %s: %w", id, err)
	}
	return nil, exit.Errorf(exit.NotInstalled, "agent %s is not installed; %s", id, a.hint(ctx, string(id.Class), id.Provider, id.Type))
}

// Metadata returns an agent's parsed metadata, which the caller must not modify.
func (a *Agents) Metadata(ctx context.Context, id resources.AgentID) (*resources.Metadata, error) {
	a.mu.Lock()
	m := a.metadata[id]
	a.mu.Unlock()
	if m != nil {
		return m, nil
	}
	doc, err := a.Document(ctx, id)
	if err != nil {
		return nil, err
	}
	m, err = resources.ParseMetadata(doc)
	if err != nil {
		return nil, fmt.Errorf("cannot read the metadata of %s: %w", id, err)
	}
	a.mu.Lock()
	a.metadata[id] = m
	a.mu.Unlock()
	return m, nil
}

// Execute runs an agent from this process, without the daemon. It is only for actions that change nothing.
func (a *Agents) Execute(ctx context.Context, op resources.Op) (resources.Result, error) {
	if _, err := a.Document(ctx, op.Agent); err != nil {
		return resources.Result{}, err
	}
	agent, err := a.registry.Lookup(op.Agent)
	if err != nil {
		return resources.Result{}, err
	}
	return agent.Execute(ctx, op), nil
}

// Elsewhere reports whether a missing agent may be installed where the configuration will be used. That is assumed when
// the CIB is a file, and this machine has no agent of the same class and provider.
func (a *Agents) Elsewhere(ctx context.Context, id resources.AgentID) bool {
	if a.live {
		return false
	}
	names, err := a.List(ctx, string(id.Class), id.Provider)
	return err != nil || len(names) == 0
}

func (a *Agents) installed(ctx context.Context, id resources.AgentID) bool {
	names, err := a.List(ctx, string(id.Class), id.Provider)
	return err == nil && slices.Contains(names, id.Type)
}

// hint names the nearest agent, or the command that lists them.
func (a *Agents) hint(ctx context.Context, class, provider, typ string) string {
	names, err := a.List(ctx, class, provider)
	if near := plaintext.Nearest(typ, names); err == nil && near != "" {
		return "did you mean " + near + "?"
	}
	return strings.TrimSpace("crm ra list "+class+" "+provider) + " shows the available agents"
}

// Classes returns the agent classes, such as ocf and systemd.
func (a *Agents) Classes(context.Context) ([]string, error) { return a.registry.Classes(), nil }

// Providers returns the OCF providers that have an agent of this type, or all providers if typ is "".
func (a *Agents) Providers(_ context.Context, typ string) []string { return a.registry.Providers(typ) }

// List returns the agents of a class, only those of provider unless that is "".
func (a *Agents) List(_ context.Context, class, provider string) ([]string, error) {
	return a.registry.List(class, provider)
}
