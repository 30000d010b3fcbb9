package tools

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"systole/crm/admin/source"
	"systole/crm/api"
	"systole/crm/api/exit"
	"systole/crm/cli/tools/cmdline"
	"systole/crm/config/cib"
	"systole/crm/config/model"
	"systole/crm/planning/status"
	"systole/resources"
)

// This file implements the commands of crm_resource that list agents, or run one directly (--validate, --force-start).

// request builds the request to run an agent's action. level is the value of --validate or --force-check.
func (a *resourceCall) request(action, level string) (api.ForceRequest, error) {
	n, err := strconv.Atoi(cmp.Or(strings.TrimSpace(level), "0"))
	if err != nil || n < 0 {
		return api.ForceRequest{}, exit.Errorf(exit.Usage, "%q is not a check level; use a number such as 10 (if you meant a resource, specify it with -r)", level)
	}
	return api.ForceRequest{Resource: a.resource, Action: action, Params: a.overrides, Level: n, Timeout: api.FromDuration(a.timeout)}, nil
}

// forceAction runs an agent's action on this node, without asking the cluster.
func (a *resourceCall) forceAction(p *program, action, level string) error {
	req, err := a.request(strings.Replace(action, "check", "monitor", 1), level)
	if err != nil {
		return err
	}
	return a.runViaDaemon(p, "force-"+action, req)
}

// runViaDaemon has the daemon run the agent of a configured resource: only the daemon has its secrets.
func (a *resourceCall) runViaDaemon(p *program, what string, req api.ForceRequest) error {
	client, err := p.src.Client()
	if err != nil {
		return err
	}
	_, _, r, err := a.target(p)
	if err != nil {
		return err
	}
	reply, err := client.Force(p.Ctx, req)
	if err != nil {
		return source.WithExitCode(err)
	}
	return a.printAgentResult(p, what, agentOf(r), reply)
}

// validate asks an agent to validate the parameters of a resource, or those on the command line. It needs no cluster.
func (a *resourceCall) validate(p *program, level string) error {
	req, err := a.request(string(resources.ActionValidateAll), level)
	switch {
	case err != nil:
		return err
	case a.resource != "" && p.src.Live():
		return a.runViaDaemon(p, "validate", req)
	case a.resource == "" && (a.class == "" || a.agent == ""):
		return exit.Errorf(exit.Usage, "specify the resource with -r, or the agent with --class, --provider and --agent")
	}
	agents := p.Agents(p.src.Live())
	name := cmp.Or(a.resource, "validate")
	op := resources.Op{Resource: name, Instance: name, Action: resources.ActionValidateAll, Timeout: a.timeout, CheckLevel: req.Level,
		Agent: resources.AgentID{Class: resources.Class(a.class), Provider: a.provider, Type: a.agent}, Params: map[string]string{}, Meta: map[string]string{}}
	if a.resource != "" {
		_, s, r, err := a.target(p)
		if err != nil {
			return err
		}
		v := s.Evaluator().View
		configured, ok := v.Resource(r.BaseID)
		if !ok || configured.Kind != model.Primitive {
			return exit.Errorf(exit.Unimplemented, "%s has no agent; specify a primitive", a.resource)
		}
		op.Agent = configured.Agent()
		maps.Copy(op.Params, v.Params(configured, a.ruleAttributes(s)))
	}
	maps.Copy(op.Params, a.overrides)
	res, err := agents.Execute(p.Ctx, op)
	if err != nil {
		return err
	}
	return a.printAgentResult(p, "validate", op.Agent, api.ForceReply{Code: int(res.Code), Status: int(res.Status), Reason: res.Reason, Output: res.Output})
}

// printAgentResult prints an agent's result, and returns its exit code as the tool's.
func (a *resourceCall) printAgentResult(p *program, what string, agent resources.AgentID, reply api.ForceReply) error {
	if p.XML != nil {
		p.XML.Add(a.actionElement(what, agent, reply))
	}
	p.Printf(textForced, what, cmp.Or(a.resource, agent.String()), agent, reply.Code, codeText(reply.Code))
	if reply.Reason != "" {
		p.Printf(" - %s\n", reply.Reason)
	}
	if out := strings.TrimSpace(reply.Output); out != "" && !a.quiet {
		p.Println(out)
	}
	return cmdline.ExitSilently(exit.Code(reply.Code))
}

// actionElement returns an agent's result in the XML form that pcs parses.
func (a *resourceCall) actionElement(what string, agent resources.AgentID, reply api.ForceReply) *cib.Element {
	withIfSet := func(e *cib.Element, name, value string) *cib.Element {
		if value == "" {
			return e
		}
		return e.With(name, cib.Clean(value))
	}
	overrides := cib.New("overrides")
	for _, name := range slices.Sorted(maps.Keys(a.overrides)) {
		overrides = overrides.Append(cib.New("override", "name", name, "value", a.overrides[name]))
	}
	code, execution := strconv.Itoa(reply.Code), strconv.Itoa(reply.Status)
	e := cib.New("resource-agent-action", "action", what, "class", string(agent.Class), "type", agent.Type)
	e = withIfSet(withIfSet(e, "rsc", a.resource), "provider", agent.Provider).Append(overrides,
		withIfSet(cib.New("agent-status", "code", code, "message", codeText(reply.Code), "execution_code", execution, "execution_message", statusText(execution)), "reason", reply.Reason))
	if out := cmp.Or(reply.Output, reply.Reason); out != "" {
		e = e.Append(cib.New("command", "code", code).Append(cib.New("output", "source", "stderr").WithText(cib.Clean(out))))
	}
	return e
}

// codeText returns Pacemaker's text for an OCF exit code.
func codeText(code int) string {
	words := []string{"ok", "error", "invalid parameter", "unimplemented feature", "insufficient privileges", "not installed", "not configured", "not running", "promoted", "promoted (failed)"}
	if code >= 0 && code < len(words) {
		return words[code]
	}
	return "unknown exit status"
}

func agentOf(r *status.Resource) resources.AgentID {
	if r.Config == nil {
		return resources.AgentID{}
	}
	return resources.AgentID{Class: resources.Class(r.Config.Class), Provider: r.Config.Provider, Type: r.Config.Type}
}

// ownProvider is the provider of the agents that are part of Systole.
const ownProvider = "systole"

// agents runs the commands that list the installed agents, or print the metadata of one.
func (a *resourceCall) agents(p *program, command, param string) error {
	agents := p.Agents(p.src.Live())
	switch command {
	case "list-standards":
		classes, err := agents.Classes(p.Ctx)
		if err != nil {
			return err
		}
		p.printList(cib.New("standards"), "standard", inOrder(classes, "ocf", "lsb", "service", "systemd", "stonith"))
		return nil
	case "list-ocf-providers":
		p.printList(cib.New("providers", "standard", "ocf"), "provider", agents.Providers(p.Ctx, ""))
		return nil
	case "list-ocf-alternatives":
		list := agents.Providers(p.Ctx, param)
		if len(list) == 0 {
			return exit.Errorf(exit.NoSuch, "no provider has an OCF agent named %s", param)
		}
		p.printList(cib.New("providers", "for", param), "provider", list)
		return nil
	case "list-agents":
		class, provider, _ := strings.Cut(param, ":")
		list, err := agents.List(p.Ctx, class, provider)
		if err != nil || len(list) == 0 {
			return exit.Errorf(exit.NoSuch, "there are no agents of class %s, provider %s", class, cmp.Or(provider, "*"))
		}
		if provider == ownProvider { // hide agents that another provider has too: pcs rejects ambiguous short names
			list = slices.DeleteFunc(list, func(name string) bool { return len(agents.Providers(p.Ctx, name)) > 1 })
		}
		e := cib.New("agents", "standard", class)
		if provider != "" {
			e = e.With("provider", provider)
		}
		p.printList(e, "agent", list)
		return nil
	}
	id, err := agents.ParseID(p.Ctx, param)
	if err != nil {
		return err
	}
	doc, err := agents.Document(p.Ctx, id)
	if err != nil {
		return exit.Errorf(exit.Error, "%w", err)
	}
	// pcs validates the metadata against a schema that does not allow the attribute "private".
	p.metadata(strings.ReplaceAll(string(doc), ` private="1"`, ""))
	return nil
}

func (p *program) metadata(doc string) {
	if p.XML != nil {
		p.XML.Add(cib.New("metadata").WithText(cib.Clean(doc)))
	}
	p.Println(strings.TrimRight(doc, "\n"))
}

// inOrder returns list sorted as in order. Other words come last.
func inOrder(list []string, order ...string) []string {
	rank := func(s string) int {
		if i := slices.Index(order, s); i >= 0 {
			return i
		}
		return len(order)
	}
	list = slices.Clone(list)
	slices.SortStableFunc(list, func(a, b string) int { return rank(a) - rank(b) })
	return list
}
