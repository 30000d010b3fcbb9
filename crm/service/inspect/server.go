package inspect

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"systole/crm/api"
	"systole/crm/service/cluster"
	"systole/crm/service/rpc"
)

// Server serves inspections over HTTP: of this machine for other daemons, and of all machines for crm. It has no state.
type Server struct {
	Local
	Members func() []cluster.Member
	// Peers is an HTTP client whose URL host is a node name.
	Peers *http.Client
}

// AdminPath is where [Server.AdminHandler] is mounted.
const AdminPath = api.PathCluster + "inspect"

var inspectRoute = rpc.Route[Questions, Machine]{Path: rpc.Prefix + "inspect"}

const inspectTimeout = 30 * time.Second

// Mount adds the route that other nodes ask.
func (s Server) Mount(mux *rpc.Mux) { inspectRoute.Mount(mux, s.Inspect) }

// AdminHandler answers [Cluster]. Only root may ask, because an inspection reads any file and sends packets.
func (s Server) AdminHandler() http.Handler {
	return api.RootOnly("inspect the machines", api.Endpoint(api.MaxBody, s.inspectAll))
}

func (s Server) inspectAll(ctx context.Context, q Questions) ([]Machine, error) {
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	var nodes []string
	for _, m := range s.Members() {
		if !m.Witness {
			nodes = append(nodes, m.Name)
		}
	}
	slices.SortFunc(nodes, strings.Compare)
	return api.FromAll(nodes, func(node string) (m Machine) {
		var err error
		if node == s.Node {
			m, err = s.Inspect(ctx, q)
		} else {
			err = askAnyRelease(q, func(q Questions) error {
				m, err = inspectRoute.Ask(ctx, s.Peers, node, q)
				return err
			})
		}
		if err != nil {
			return Machine{Node: node, Error: err.Error()}
		}
		return m
	}), nil
}

// Cluster inspects all members except witnesses, and returns them in the order of their names.
func Cluster(ctx context.Context, c *api.Client, q Questions) (all []Machine, err error) {
	err = askAnyRelease(q, func(q Questions) error { return c.Do(ctx, http.MethodPost, AdminPath, q, &all) })
	return all, err
}

// askAnyRelease repeats a refused request without the questions that release 1.2.0 does not know.
func askAnyRelease(q Questions, ask func(Questions) error) error {
	if err := ask(q); api.ExitCode(err) != api.CodeUsage {
		return err
	}
	q.Trials, q.Writes = nil, nil
	return ask(q)
}
