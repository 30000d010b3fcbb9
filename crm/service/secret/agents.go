package secret

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"systole/crm/config/redact"
	"systole/crm/service/cluster"
	"systole/resources"
)

// Reference is what the CIB has in place of a secret value.
const Reference = redact.Reference

// Lookup finds a resource agent by its ID. It has the type of executor.Config.Lookup.
type Lookup func(resources.AgentID) (resources.Agent, error)

// Agents wraps the agents of lookup, so that their operations get the secrets' values and their output is redacted.
func (s *Server) Agents(lookup Lookup) Lookup {
	return func(id resources.AgentID) (resources.Agent, error) {
		a, err := lookup(id)
		if err != nil {
			return nil, err
		}
		with := agent{a, s}
		if _, watches := a.(resources.Watcher); watches {
			return watcher{with}, nil
		}
		return with, nil
	}
}

// agent wraps a resource agent, and inserts the secrets into the parameters of its operations.
type agent struct {
	resources.Agent
	secrets *Server
}

// Execute runs the operation with its secrets.
func (a agent) Execute(ctx context.Context, op resources.Op) resources.Result {
	return a.secrets.WithSecrets(ctx, op.Resource, op.Params, func(params map[string]string, missing []string) resources.Result {
		if len(missing) > 0 && op.Action != resources.ActionStop { // try a stop anyway: a failed stop gets the node fenced
			return resources.Result{Status: resources.StatusNoSecrets, Code: resources.ErrConfigured, Reason: fmt.Sprintf(
				"secret \"%s\" of %s is not known on this node: set it with \"crm resource secret set\", then run \"crm resource cleanup %[2]s\"",
				strings.Join(missing, `", "`), baseID(op.Resource))}
		}
		op.Params = params
		return a.Agent.Execute(ctx, op)
	})
}

// WithSecrets calls run with the references in params replaced by the resource's secrets. Unknown secrets are omitted, and
// named in missing. It redacts the secrets from the result, and also the values of parameters with names such as "password".
func (s *Server) WithSecrets(ctx context.Context, resource string, params map[string]string, run func(params map[string]string, missing []string) resources.Result) resources.Result {
	resolved, missing := s.resolve(ctx, resource, params)
	result := run(resolved, missing)
	result = redactResult(result, params, resolved)
	return redact.Result(result, redact.Among(params, nil))
}

// watcher is the wrapper for an agent that also implements resources.Watcher.
type watcher struct{ agent }

// Watch calls the agent's Watch with the secrets inserted.
func (a watcher) Watch(ctx context.Context, op resources.Op) bool {
	op.Params, _ = a.secrets.resolve(ctx, op.Resource, op.Params)
	return a.Agent.(resources.Watcher).Watch(ctx, op)
}

// resolve replaces the references in params by their values. If one is unknown here, it pulls from the other nodes once.
// Those that are still unknown are omitted, and named in missing.
func (s *Server) resolve(ctx context.Context, resource string, params map[string]string) (resolved map[string]string, missing []string) {
	if !slices.Contains(slices.Collect(maps.Values(params)), Reference) {
		return params, nil
	}
	resolved, missing = s.o.Vault.resolve(baseID(resource), params)
	if len(missing) > 0 {
		s.pull(ctx)
		resolved, missing = s.o.Vault.resolve(baseID(resource), params)
	}
	return resolved, missing
}

func (v *Vault) resolve(resource string, params map[string]string) (resolved map[string]string, missing []string) {
	resolved = maps.Clone(params)
	for _, name := range slices.Sorted(maps.Keys(params)) {
		if params[name] != Reference {
			continue
		}
		if value, ok := v.Get(Key{resource, name}); ok {
			resolved[name] = string(value)
		} else {
			delete(resolved, name)
			missing = append(missing, name)
		}
	}
	return resolved, missing
}

// baseID returns a resource's id without the number of an instance.
func baseID(resource string) string {
	id, _, _ := strings.Cut(resource, ":")
	return id
}

// redactResult removes the resolved secrets from an agent's output.
func redactResult(res resources.Result, configured, resolved map[string]string) resources.Result {
	var values []string
	for name, v := range configured {
		if v == Reference {
			values = append(values, resolved[name])
		}
	}
	if len(values) > 0 {
		b := redact.Replacer(fmt.Sprint(cluster.Secret(nil)), values...)
		res.Reason, res.Output, res.Stdout = b.Replace(res.Reason), b.Replace(res.Output), []byte(b.Replace(string(res.Stdout)))
	}
	return res
}
