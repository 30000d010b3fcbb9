package console

import (
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"time"

	"systole/crm/admin/change"
	"systole/crm/service/lvs"
)

// explain serves GET /explain: why a resource is where it is, and optionally why it is not on a given node.
func (s *Server) explain(r *http.Request, _ *session) (any, error) {
	c, err := s.localCIB(r.Context())
	if err != nil {
		return nil, err
	}
	resource, node := r.FormValue("resource"), r.FormValue("node")
	if e, _ := change.Resource(c.Root(), resource); e == nil || strings.HasPrefix(resource, "-") {
		return nil, errors.New("there is no resource " + resource + " any more")
	}
	args := []string{"explain", "-o", "json", resource}
	if node != "" {
		if change.Node(c.Root(), node) == nil || strings.HasPrefix(node, "-") {
			return nil, errors.New("there is no node " + node + " any more")
		}
		args = append(args, node)
	}
	return s.crmJSON(r, args...)
}

// failures serves GET /failures: the effect of every node loss and resource failure.
func (s *Server) failures(r *http.Request, _ *session) (any, error) {
	return s.crmJSON(r, "analyze", "failures", "-o", "json")
}

// crmJSON runs a crm command that prints JSON, and passes that on.
func (s *Server) crmJSON(r *http.Request, args ...string) (any, error) {
	out, err := s.crm(r.Context(), args...)
	return json.RawMessage(out), err
}

// load serves GET /load: each node's weight in the load balancers.
func (s *Server) load(r *http.Request, _ *session) (any, error) {
	c, err := s.localCIB(r.Context())
	if err != nil {
		return nil, err
	}
	return lvs.Weights(c.Root(), time.Now()), nil
}

// diff serves GET /diff: the differences between two versions of the configuration, in crm syntax.
func (s *Server) diff(r *http.Request, _ *session) (any, error) {
	args := []string{"configure", "diff"}
	for _, name := range []string{"from", "to"} {
		v := r.FormValue(name)
		if !versionPattern.MatchString(v) {
			return nil, errors.New("invalid configuration version")
		}
		args = append(args, v)
	}
	out, err := s.crm(r.Context(), args...)
	return Answer{Command: "crm " + strings.Join(args, " "), Lines: strings.Split(strings.TrimRight(out, "\n"), "\n")}, err
}
