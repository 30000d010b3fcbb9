package secret

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"systole/crm/redact"
	"systole/crm/service/cluster"
	"systole/resources"
)

// Reference is what the CIB has in place of a secret value.
const Reference = redact.Reference

// Lookup finds an agent, as executor.Config has it.
type Lookup func(resources.AgentID) (resources.Agent, error)

// Agents puts secrets into the operations of the agents that lookup finds, and
// takes them out of what the agents say.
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

// agent is an agent that gets its secrets.
type agent struct {
	resources.Agent
	secrets *Server
}

// Execute runs the operation with its secrets.
func (a agent) Execute(ctx context.Context, op resources.Op) resources.Result {
	return a.secrets.Lend(ctx, op.Resource, op.Params, func(params map[string]string, missing []string) resources.Result {
		if len(missing) > 0 && op.Action != resources.ActionStop {
			return resources.Result{Status: resources.StatusNoSecrets, Code: resources.ErrConfigured, Reason: fmt.Sprintf(
				"secret \"%s\" of %s is not known on this node: set it with \"crm resource secret set\", then run \"crm resource cleanup %[2]s\"",
				strings.Join(missing, `", "`), baseID(op.Resource))}
		}
		op.Params = params
		return a.Agent.Execute(ctx, op)
	})
}

// Lend runs an agent with the values of a resource's secrets, and takes them out of
// what it says, together with the values of parameters that have secret names. Nothing outside of this package gets them in another way. Secrets
// that are not known are left out of the parameters and named.
func (s *Server) Lend(ctx context.Context, resource string, params map[string]string, run func(params map[string]string, missing []string) resources.Result) resources.Result {
	resolved, missing := s.resolve(ctx, resource, params)
	return redact.Result(redactResult(run(resolved, missing), params, resolved), redact.Among(params, nil))
}

// watcher is an agent that also watches.
type watcher struct{ agent }

// Watch watches with the secrets.
func (a watcher) Watch(ctx context.Context, op resources.Op) bool {
	op.Params, _ = a.secrets.resolve(ctx, op.Resource, op.Params)
	return a.Agent.(resources.Watcher).Watch(ctx, op)
}

// resolve replaces references in a resource's parameters by values; those that
// are not known are left out and named. What this node does not know the others
// are asked for, once.
func (s *Server) resolve(ctx context.Context, resource string, params map[string]string) (resolved map[string]string, missing []string) {
	if !hasReference(params) {
		return params, nil
	}
	resolved, missing = s.o.Vault.resolve(baseID(resource), params)
	if len(missing) > 0 {
		s.pull(ctx)
		resolved, missing = s.o.Vault.resolve(baseID(resource), params)
	}
	return resolved, missing
}

func hasReference(params map[string]string) bool {
	for _, v := range params {
		if v == Reference {
			return true
		}
	}
	return false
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

// baseID is a resource's id without the number of an instance.
func baseID(resource string) string {
	id, _, _ := strings.Cut(resource, ":")
	return id
}

// redactResult takes secret values out of what an agent said.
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
