package api

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"net"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"syscall"
	"time"

	"systole/crm/api/problem"
)

// Client sends requests to one daemon. It is safe for concurrent use and keeps connections open.
type Client struct {
	http   *http.Client
	name   string // name of the other end, for errors
	user   string // root may ask in the name of this user; empty to ask as the calling user
	caller string // [Peer.Caller]
}

// NewClient makes a client for the daemon behind a unix socket. An empty path means $SYSTOLE_SOCKET, or else [Socket]. It
// connects at the first request. With $CIB_user, root asks in the name of that user. If the daemon does not answer, the error
// is an [Error] with CodeNotConnected.
func NewClient(socket string) *Client {
	socket = cmp.Or(socket, os.Getenv(SocketEnv), Socket)
	c := NewClientDialer(socket, func(ctx context.Context) (net.Conn, error) {
		if dial, given := ctx.Value(dialerKey{}).(func(context.Context) (net.Conn, error)); given {
			return dial(ctx)
		}
		var d net.Dialer
		return d.DialContext(ctx, "unix", socket)
	})
	c.user, c.caller = os.Getenv(UserEnv), os.Getenv(CallerEnv)
	return c
}

type dialerKey struct{}

// WithDialer returns a context in which the clients of [NewClient] connect with dial instead of their socket. With it,
// whole commands can run against a simulated daemon.
func WithDialer(ctx context.Context, dial func(context.Context) (net.Conn, error)) context.Context {
	return context.WithValue(ctx, dialerKey{}, dial)
}

// NewClientDialer makes a client that connects with the function dial. Errors mention name.
func NewClientDialer(name string, dial func(context.Context) (net.Conn, error)) *Client {
	t := &http.Transport{
		DialContext:        func(ctx context.Context, _, _ string) (net.Conn, error) { return dial(ctx) },
		DisableCompression: true,
		MaxIdleConns:       4,
		IdleConnTimeout:    30 * time.Second,
	}
	return &Client{http: &http.Client{Transport: t}, name: name}
}

// Close drops idle connections.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// CIB reads the CIB. With local, the node returns its own copy, which may be old. Otherwise the answer has
// everything that was committed before the call.
func (c *Client) CIB(ctx context.Context, local bool) (CIBReply, error) {
	return get[CIBReply](ctx, c, PathCIB, "local", strconv.FormatBool(local))
}

// Configuration reads the CIB as it is now, without the status.
func (c *Client) Configuration(ctx context.Context) (CIBReply, error) {
	return get[CIBReply](ctx, c, PathCIB, "local", "false", "status", "false")
}

// Propose makes a change of the CIB. If the CIB refuses it (old version, no such object…), the reply has a Code, and
// the error is nil.
func (c *Client) Propose(ctx context.Context, p Proposal) (ProposeReply, error) {
	return post[ProposeReply](ctx, c, PathCIB, p)
}

// Status returns the state of the cluster as the daemon sees it.
func (c *Client) Status(ctx context.Context) (Status, error) {
	return get[Status](ctx, c, PathStatus)
}

// Problems returns what is wrong now, as the answering node knows it, the worst first. It needs neither quorum nor a DC.
func (c *Client) Problems(ctx context.Context) ([]problem.Problem, error) {
	return get[[]problem.Problem](ctx, c, PathProblems)
}

// Settle waits until the DC has done everything that follows from the changes committed before the call, or until the
// timeout (0 means an hour).
func (c *Client) Settle(ctx context.Context, timeout time.Duration) (Settled, error) {
	return get[Settled](ctx, c, PathSettle, "timeout", timeout.String())
}

// UpdateAttr changes one attribute. When it returns, queries have the new value.
func (c *Client) UpdateAttr(ctx context.Context, u AttrUpdate) error {
	return c.Do(ctx, http.MethodPost, PathAttrs, u, nil)
}

// Attrs lists attributes by node and name; empty strings match all.
func (c *Client) Attrs(ctx context.Context, node, name string) ([]Attr, error) {
	return get[[]Attr](ctx, c, PathAttrs, "node", node, "name", name)
}

// Resource deletes a resource's history, probes it again, or records a failure.
func (c *Client) Resource(ctx context.Context, r ResourceRequest) (ResourceReply, error) {
	return post[ResourceReply](ctx, c, PathResource, r)
}

// Force runs an agent's action on the daemon's node at once, without the DC.
func (c *Client) Force(ctx context.Context, r ForceRequest) (ForceReply, error) {
	return post[ForceReply](ctx, c, PathForce, r)
}

// Agents lists the agents that are installed on the daemon's node. With an empty class it returns the classes. With "ocf" and
// no provider it returns all agents as "provider:type", with a provider only its types.
func (c *Client) Agents(ctx context.Context, class, provider string) ([]string, error) {
	return get[[]string](ctx, c, PathAgents, "class", class, "provider", provider)
}

// AgentMeta returns the metadata of an agent such as "ocf:heartbeat:Dummy", in XML.
func (c *Client) AgentMeta(ctx context.Context, agent string) ([]byte, error) {
	return c.raw(ctx, PathAgentMeta, "agent", agent)
}

// Fence fences a node and waits until that is done. It returns an error if it fails.
func (c *Client) Fence(ctx context.Context, r FenceRequest) (FenceEvent, error) {
	return post[FenceEvent](ctx, c, PathFence, r)
}

// ConfirmFence tells the cluster that, according to an administrator, the target is off.
func (c *Client) ConfirmFence(ctx context.Context, target string) error {
	return c.Do(ctx, http.MethodPost, PathFenceConfirm, FenceRequest{Target: target}, nil)
}

// FenceHistory lists fencings, newest first; an empty target means all.
func (c *Client) FenceHistory(ctx context.Context, target string) ([]FenceEvent, error) {
	return get[[]FenceEvent](ctx, c, PathFenceHistory, "target", target)
}

// ForgetFenceHistory removes finished fencings from the history.
func (c *Client) ForgetFenceHistory(ctx context.Context, target string) error {
	return c.Do(ctx, http.MethodDelete, PathFenceHistory+query("target", target), nil, nil)
}

// FenceDevices lists the fence devices; with a target only those that can fence it.
func (c *Client) FenceDevices(ctx context.Context, target string) ([]FenceDevice, error) {
	return get[[]FenceDevice](ctx, c, PathFenceDevices, "target", target)
}

// Timing returns the times derived from detect-within, and what was measured.
func (c *Client) Timing(ctx context.Context) (Timing, error) {
	return get[Timing](ctx, c, PathTiming)
}

// History lists configuration changes, newest first.
func (c *Client) History(ctx context.Context) ([]Change, error) {
	return get[[]Change](ctx, c, PathHistory)
}

// HistoryShow reads the CIB as it was at a configuration version "admin_epoch.epoch".
func (c *Client) HistoryShow(ctx context.Context, version string) (CIBReply, error) {
	return get[CIBReply](ctx, c, PathHistoryVersion, "version", version)
}

// TransitionGraph returns the DC's running or last transition in Pacemaker's XML.
func (c *Client) TransitionGraph(ctx context.Context) ([]byte, error) {
	return c.raw(ctx, PathTransition)
}

// Inputs lists the scheduler inputs saved on the daemon's node, newest first.
func (c *Client) Inputs(ctx context.Context) ([]InputFile, error) {
	return get[[]InputFile](ctx, c, PathInputs)
}

// Input reads one saved scheduler input, decompressed.
func (c *Client) Input(ctx context.Context, name string) ([]byte, error) {
	return c.raw(ctx, PathInputs, "name", name)
}

// Watch returns an event now, and one after every change that is newer than the index after. It ends when ctx is done or the
// connection breaks; the error comes last.
func (c *Client) Watch(ctx context.Context, after uint64) iter.Seq2[Event, error] {
	return lines[Event](ctx, c, PathWatch+query("after", strconv.FormatUint(after, 10)))
}

// lines returns the values of an answer that has one JSON value on each line and may go on for ever.
func lines[T any](ctx context.Context, c *Client, path string) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		var none T
		body, err := c.Open(ctx, http.MethodGet, path, nil)
		if err != nil {
			yield(none, err)
			return
		}
		defer body.Close()
		for dec := json.NewDecoder(body); ; {
			var v T
			if err := dec.Decode(&v); err != nil {
				yield(none, c.connectionError(err))
				return
			}
			if !yield(v, nil) {
				return
			}
		}
	}
}

// Do sends in as JSON and decodes the answer into out; either may be nil. Packages that have their own requests below
// [PathCluster] use it.
func (c *Client) Do(ctx context.Context, method, path string, in, out any) error {
	body, err := c.Open(ctx, method, path, in)
	if err != nil {
		return err
	}
	defer body.Close()
	if out == nil {
		_, err = io.Copy(io.Discard, body)
		return err
	}
	if err := json.NewDecoder(body).Decode(out); err != nil {
		return fmt.Errorf("cannot read the response from %s (request: %s %s): %w", c.name, method, path, err)
	}
	return nil
}

// Open sends a request and returns the body of a successful answer. Use it for a stream of bytes.
func (c *Client) Open(ctx context.Context, method, path string, in any) (io.ReadCloser, error) {
	return repeatDuringReload(ctx, func() (io.ReadCloser, error) { return c.open(ctx, method, path, in) })
}

func (c *Client) open(ctx context.Context, method, path string, in any) (io.ReadCloser, error) {
	var body io.Reader
	if in != nil {
		b, err := json.Marshal(in)
		if err != nil {
			return nil, fmt.Errorf("cannot build the request %s %s: %w", method, path, err)
		}
		if len(b) > MaxBody { // the daemon would close the connection, and its reason could be lost
			return nil, BodyTooLarge(MaxBody)
		}
		body = bytes.NewReader(b)
	}
	req, err := http.NewRequestWithContext(ctx, method, "http://systole"+path, body)
	if err != nil {
		return nil, fmt.Errorf("cannot build the request %s %s: %w", method, path, err)
	}
	if u := cmp.Or(PeerFrom(ctx).User, c.user); u != "" {
		req.Header.Set(UserHeader, u)
	}
	if caller := cmp.Or(PeerFrom(ctx).Caller, c.caller); caller != "" {
		req.Header.Set(CallerHeader, url.QueryEscape(caller))
	}
	if PeerFrom(ctx).Account {
		req.Header.Set(AccountHeader, "yes")
	}
	resp, err := c.http.Do(req)
	if err != nil {
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		return nil, c.connectionError(err)
	}
	if resp.StatusCode == http.StatusOK {
		return resp.Body, nil
	}
	defer resp.Body.Close()
	e := &Error{}
	if json.NewDecoder(io.LimitReader(resp.Body, 1<<20)).Decode(e) != nil || e.Message == "" {
		e = &Error{Code: CodeSoftware, Message: fmt.Sprintf("%s returned %s for %s %s", c.name, resp.Status, method, path)}
	}
	return nil, e
}

// raw reads an answer that is not JSON.
func (c *Client) raw(ctx context.Context, path string, pairs ...string) ([]byte, error) {
	body, err := c.Open(ctx, http.MethodGet, path+query(pairs...), nil)
	if err != nil {
		return nil, err
	}
	defer body.Close()
	return io.ReadAll(body)
}

// connectionError makes the error for a daemon that cannot be reached or has closed the connection.
func (c *Client) connectionError(err error) error {
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return err
	}
	if errors.Is(err, os.ErrPermission) {
		return &Error{Code: CodePrivilege, Message: fmt.Sprintf("no permission to use %s: run as root or as a member of the daemon's group (haclient, unless changed in systole.conf)", c.name)}
	}
	if e, ok := errors.AsType[*url.Error](err); ok {
		err = e.Err
	}
	message := fmt.Sprintf("cannot reach systoled at %s (is it running? %s)", c.name, howToStart(defaultClusterDir))
	if !errors.Is(err, syscall.ENOENT) && !errors.Is(err, syscall.ECONNREFUSED) {
		message += ": " + RootCause(err).Error()
	}
	return &Error{Code: CodeNotConnected, Message: message}
}

const defaultClusterDir = "/var/lib/systole"

// howToStart returns the advice for a daemon that is not running. It mentions a new cluster only where there is none.
func howToStart(clusterDir string) string {
	const check = "Check with systemctl status systoled"
	if files, err := os.ReadDir(clusterDir); len(files) > 0 || errors.Is(err, os.ErrPermission) {
		return check
	}
	return check + ". On a new machine, first run crm cluster init or crm cluster join"
}

// RootCause returns the error of the system call or the timeout behind a network error, and otherwise the error itself.
func RootCause(err error) error {
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		return errno
	}
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded) {
		return timedOut{err}
	}
	return err
}

// timedOut is a timeout in plain words.
type timedOut struct{ error }

func (timedOut) Error() string   { return "timed out" }
func (t timedOut) Unwrap() error { return t.error }

func get[T any](ctx context.Context, c *Client, path string, pairs ...string) (T, error) {
	var out T
	err := c.Do(ctx, http.MethodGet, path+query(pairs...), nil, &out)
	return out, err
}

func post[T any](ctx context.Context, c *Client, path string, in any) (T, error) {
	var out T
	err := c.Do(ctx, http.MethodPost, path, in, &out)
	return out, err
}

// query makes "?k=v&…" from pairs of names and values. Empty values are left out.
func query(pairs ...string) string {
	v := url.Values{}
	for i := 0; i < len(pairs); i += 2 {
		if pairs[i+1] != "" {
			v.Set(pairs[i], pairs[i+1])
		}
	}
	if len(v) == 0 {
		return ""
	}
	return "?" + v.Encode()
}
