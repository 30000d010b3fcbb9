package node

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/api"
	"systole/crm/consensus/command"
	"systole/crm/planning/transition"
	"systole/resources"
	"systole/resources/executor"
)

// leaving is what the source of a live migration is about to send.
func leaving(to string) executor.Order {
	return executor.Order{StopTimeout: time.Second, Op: resources.Op{Instance: "vm", Resource: "vm", Action: resources.ActionMigrateTo, Timeout: time.Minute,
		Agent:  resources.AgentID{Class: "ocf", Provider: "test", Type: "Toy"},
		Params: map[string]string{"port": "7"}, Meta: map[string]string{"migrate_source": "a", "migrate_target": to}}}
}

// The resource has left the configuration when it is to be stopped where it has just arrived.
func TestTargetKnowsWhatArrives(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3, 0, noFencing...)
		a, b := c.nodes["a"], c.nodes["b"]
		c.until("b holds a lease", func() bool { return b.LeaseRemaining() > 0 })
		for _, to := range []string{"b", "a remote node"} {
			if err := (announcer{fabric: a.cfg.Fabric, rpc: a.gateway.rpc}).announce(t.Context(), leaving(to)); err != nil {
				t.Fatalf("to %s: %v", to, err)
			}
		}
		stop := resources.Op{Instance: "vm", Resource: "vm", Node: "b", Action: resources.ActionStop}
		if err := b.exec.Execute(t.Context(), executor.Order{Op: stop}); err != nil {
			t.Fatal(err)
		}
		if err := b.exec.Settled(t.Context()); err != nil {
			t.Fatal(err)
		}
		c.world.mu.Lock()
		defer c.world.mu.Unlock()
		if got := strings.Join(c.world.ports, ", "); got != "stop 7" {
			t.Errorf("stopped with %q, want its parameters", got)
		}
	})
}

// answers is a node's other end of every request.
type answers struct{ http.HandlerFunc }

func (a answers) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	a.ServeHTTP(w, r)
	return w.Result(), nil
}

// A migration does not begin while its target cannot be told about it. A target with an older release need not be told.
func TestMigrationWaitsForItsTarget(t *testing.T) {
	refuse := func(err error) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			respond(w, http.StatusPreconditionFailed, refusalOf(err))
		}
	}
	for _, c := range []struct {
		name   string
		answer http.HandlerFunc
		error  string
		within time.Duration
	}{
		{"it holds no lease", refuse(executor.ErrLease), "b has not confirmed the migration: the node lease has expired", orderRetryFor + orderRetry},
		{"something else runs there", refuse(executor.ErrOccupied), "the resource may still be running on this node with different parameters", 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a := grow(t, 3, 0, noFencing...).nodes["a"]
				n := announcer{fabric: a.cfg.Fabric, rpc: caller{&http.Client{Transport: answers{c.answer}}}}
				began := time.Now()
				err := n.announce(t.Context(), leaving("b"))
				if c.error == "" && err != nil || c.error != "" && (err == nil || !strings.Contains(err.Error(), c.error)) {
					t.Errorf("got %v, want %q", err, c.error)
				}
				if took := time.Since(began); took > c.within {
					t.Errorf("took %v", took)
				}
			})
		})
	}
}

// A person cleans up after a live migration that failed. The node it was sent to is asked again: the guest may have arrived there.
func TestCleanupAsksTheTargetOfAMigration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3, 1, noFencing...)
		c.allIn()
		from := c.holder("r1")
		c.until("settled", c.settled)
		to := c.nodes[map[string]string{"a": "b", "b": "c", "c": "a"}[from.name]]
		b := c.dc().Node.backend()
		e := b.documents.gateway.userEntry(t.Context(), command.KindResult, "test")
		e.Results = []command.Result{{Node: from.name, Resource: "r1", Operation: "migrate_to", Call: 99, Status: int(resources.StatusError), RC: 1, Failure: command.Counted,
			Key: transition.Key{UUID: "u7"}.String(), LastChange: time.Now(), Extra: map[string]string{"migrate_source": from.name, "migrate_target": to.name}}}
		if _, err := b.documents.gateway.write(t.Context(), e); err != nil {
			t.Fatal(err)
		}
		if _, err := b.Resource(t.Context(), api.ResourceRequest{Verb: api.ResourceCleanup, Resource: "r1", Node: from.name}); err != nil {
			t.Fatal(err)
		}
		if reported := strings.Join(c.dc().story(t), "\n"); strings.Count(reported, "refreshed the state of r1 on node "+to.name) != 1 {
			t.Errorf("%s is not asked again:\n%s", to.name, reported)
		}
	})
}

func TestCleanupRightAfterARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3, 1, noFencing...).allOnline()
		c.until("settled", c.settled)
		n := c.nodes[map[string]string{"a": "b", "b": "c", "c": "a"}[c.dc().name]]
		n.kill()
		n.daemon(nil)
		reply, err := n.Node.backend().Resource(t.Context(), api.ResourceRequest{Verb: api.ResourceCleanup})
		if err == nil && len(reply.Done) != 3 {
			t.Errorf("the cleanup reports success, and has covered %v", reply.Done)
		}
	})
}
