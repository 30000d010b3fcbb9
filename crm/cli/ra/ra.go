// Package ra tells the tools about resource agents: which there are on this
// machine and what their metadata says. A tool and the daemon it talks to are on
// one machine, so what is installed for the one is installed for the other.
package ra

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"systole/agents"
	"systole/agents/ocf"
	"systole/crm/cli"
	"systole/crm/cli/source"
	"systole/crm/clitext"
	"systole/crm/exit"
	"systole/resources"
)

// metadataTimeout bounds one agent's meta-data action; agents answer in
// milliseconds, and OCF advises 5 s.
const metadataTimeout = 10 * time.Second

// Agents knows resource agents. It caches metadata for its life, which is that
// of one command or shell session. Safe for concurrent use.
type Agents struct {
	live     bool
	registry *agents.Registry

	mu       sync.Mutex // guards what follows
	docs     map[resources.AgentID]document
	metadata map[resources.AgentID]*resources.Metadata
	found    map[string][2]string // class and provider by type
}

type document struct {
	xml []byte
	err error
}

// Open is [New] for a program's [cli.IO].
func Open(live bool) cli.Agents { return open(live) }

// New makes Agents for a source.
func New(s *source.Source) *Agents { return open(s.Live()) }

func open(live bool) *Agents {
	registry := agents.New(agents.Config{OCF: ocf.Config{SbinDir: ocf.ToolDir()}})
	return &Agents{live: live, docs: map[resources.AgentID]document{}, metadata: map[resources.AgentID]*resources.Metadata{}, found: map[string][2]string{}, registry: registry}
}

// ParseID reads "ocf:heartbeat:Dummy", "systemd:nginx" or "stonith:fence_x"; a
// type alone is looked for as crmsh does.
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

// Resolve finds the class and provider of an agent named by its type alone:
// ocf:heartbeat if it is there, then ocf:pacemaker, ocf:systole, any other
// provider, and a fence agent last. Empty when there is none.
func (a *Agents) Resolve(ctx context.Context, typ string) (class, provider string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	f, known := a.found[typ]
	if !known {
		f[0], f[1] = a.resolve(ctx, typ)
		a.found[typ] = f
	}
	return f[0], f[1]
}

func (a *Agents) resolve(ctx context.Context, typ string) (class, provider string) {
	providers := a.Providers(ctx, typ)
	for _, p := range append([]string{"heartbeat", "pacemaker", agents.NativeProvider}, providers...) {
		for _, have := range providers {
			if have == p {
				return "ocf", p
			}
		}
	}
	if strings.HasPrefix(typ, "fence_") {
		return "stonith", ""
	}
	return "", ""
}

// Document is an agent's metadata as XML. An agent that is not installed gives
// an error with status 5 and the nearest name there is.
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

// Metadata is an agent's metadata, parsed; it must not be changed.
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

// Execute runs an agent in this process's name, without the daemon. It is for actions that change nothing.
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

// Elsewhere tells whether an agent that is missing may be installed where the
// configuration is to be used: when it is written on a file, on a machine that
// has nothing of the agent's class and provider.
func (a *Agents) Elsewhere(ctx context.Context, id resources.AgentID) bool {
	if a.live {
		return false
	}
	names, err := a.List(ctx, string(id.Class), id.Provider)
	return err != nil || len(names) == 0
}

func (a *Agents) installed(ctx context.Context, id resources.AgentID) bool {
	names, err := a.List(ctx, string(id.Class), id.Provider)
	if err != nil {
		return false
	}
	for _, n := range names {
		if n == id.Type {
			return true
		}
	}
	return false
}

// hint names the nearest agent, or the command that lists them.
func (a *Agents) hint(ctx context.Context, class, provider, typ string) string {
	names, err := a.List(ctx, class, provider)
	if near := clitext.Nearest(typ, names); err == nil && near != "" {
		return "did you mean " + near + "?"
	}
	return strings.TrimSpace("crm ra list "+class+" "+provider) + " shows the available agents"
}

// Classes are the classes of agents.
func (a *Agents) Classes(context.Context) ([]string, error) { return a.registry.Classes(), nil }

// Providers are the OCF providers that have the type, or all when it is empty.
func (a *Agents) Providers(_ context.Context, typ string) []string { return a.registry.Providers(typ) }

// List is the agents of a class, of one provider if that is not empty.
func (a *Agents) List(_ context.Context, class, provider string) ([]string, error) {
	return a.registry.List(class, provider)
}
