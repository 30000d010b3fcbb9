package rpc

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strconv"
	"sync"

	"systole/crm/api"
)

// This file has both ends of one request: the handler that answers it, and the call that sends it to another node.

// Endpoint makes an HTTP handler from a function, for requests that crm/service/apiserver does not have: those between
// nodes, and those of the services. The request is one JSON value of at most limit bytes. The answer is one JSON value, or an
// [api.Error].
func Endpoint[In, Out any](limit int64, f func(context.Context, In) (Out, error)) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		in, err := ReadRequest[In](w, r, limit)
		if err != nil {
			answer(w, nil, err)
			return
		}
		var after []func()
		out, err := f(context.WithValue(r.Context(), afterKey{}, &after), in)
		answer(w, out, err)
		if after != nil {
			_ = http.NewResponseController(w).Flush() // send the answer before the functions below run
		}
		for _, do := range after {
			do()
		}
	})
}

// Stream is like [Endpoint], but f writes the response as raw bytes. If f fails after the first byte, the connection is aborted,
// so that the client does not mistake a truncated response for a complete one.
func Stream[In any](limit int64, f func(context.Context, In, io.Writer) error) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		in, err := ReadRequest[In](w, r, limit)
		out := &trackingWriter{Writer: w}
		if err == nil {
			err = f(r.Context(), in, out)
		}
		switch {
		case err != nil && out.written:
			_ = http.NewResponseController(w).Flush() // the client must get what was written
			panic(http.ErrAbortHandler)
		case err != nil:
			answer(w, nil, err)
		}
	})
}

// trackingWriter records whether Write was called.
type trackingWriter struct {
	io.Writer
	written bool
}

func (b *trackingWriter) Write(p []byte) (int, error) {
	b.written = true
	return b.Writer.Write(p)
}

type afterKey struct{}

// AfterAnswer calls do after the answer was sent, for example to end the daemon. ctx must be the context that [Endpoint] has
// given to its function; with any other context, do is called at once.
func AfterAnswer(ctx context.Context, do func()) {
	if after, ok := ctx.Value(afterKey{}).(*[]func()); ok {
		*after = append(*after, do)
		return
	}
	do()
}

// RootOnly lets only root and the daemon's own user pass, not the members of the daemon's group. what completes the
// sentence "user x may not", for example "change the cluster".
func RootOnly(what string, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if p := api.PeerFrom(r.Context()); p.Node == "" && p.UID != 0 && p.UID != os.Getuid() {
			answer(w, nil, &api.Error{Code: api.CodePrivilege, Message: fmt.Sprintf("user %s may not %s: run as root", p.User, what)})
			return
		}
		next.ServeHTTP(w, r)
	})
}

func answer(w http.ResponseWriter, out any, err error) {
	status := http.StatusOK
	if err != nil {
		e, ok := errors.AsType[*api.Error](err)
		if !ok {
			e = &api.Error{Code: api.CodeError, Message: err.Error()}
		}
		status, out = http.StatusConflict, e // the body has the exact code
	}
	body, err := json.Marshal(out)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Content-Length", strconv.Itoa(len(body))) // so the client knows that the answer is complete, even if the daemon ends now
	w.WriteHeader(status)
	_, _ = w.Write(body) // an error means that the client has gone
}

// AskNode sends a request to an [Endpoint] of another node and decodes the answer into out, which may be nil. peers is
// a client that takes node names as hosts. An answer with more than limit bytes is an error.
func AskNode(ctx context.Context, peers *http.Client, node, path string, limit int64, in, out any) error {
	resp, err := postNode(ctx, peers, node, path, in)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	return ReadAnswer("node "+node, resp, limit, out)
}

// OpenNode is AskNode for a [Stream].
func OpenNode(ctx context.Context, peers *http.Client, node, path string, in any) (io.ReadCloser, error) {
	resp, err := postNode(ctx, peers, node, path, in)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode == http.StatusOK {
		return resp.Body, nil
	}
	defer resp.Body.Close()
	return nil, ReadAnswer("node "+node, resp, maxRefusal, nil)
}

// maxRefusal is the largest [api.Error] in bytes that is read in place of a stream.
const maxRefusal = 1 << 16

func postNode(ctx context.Context, peers *http.Client, node, path string, in any) (*http.Response, error) {
	body, err := json.Marshal(in)
	if err != nil {
		return nil, fmt.Errorf("cannot build the request to %s: %w", node, err)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+node+path, bytes.NewReader(body))
	if err != nil {
		return nil, fmt.Errorf("cannot build the request to %s: %w", node, err)
	}
	resp, err := peers.Do(req)
	if err != nil {
		return nil, fmt.Errorf("node %s does not answer: %w", node, api.RootCause(errors.Unwrap(err)))
	}
	return resp, nil
}

// FromAll calls ask for all nodes at the same time and returns the answers in the order of the nodes. ask must have a
// time-out.
func FromAll[A any](nodes []string, ask func(node string) A) []A {
	all := make([]A, len(nodes))
	var wait sync.WaitGroup
	for i, node := range nodes {
		wait.Go(func() { all[i] = ask(node) })
	}
	wait.Wait()
	return all
}

// ReadAnswer reads the answer of an [Endpoint], or its Error. Its own errors must never quote the answer, because that may
// contain a secret.
func ReadAnswer(from string, resp *http.Response, limit int64, out any) error {
	b, err := io.ReadAll(io.LimitReader(resp.Body, limit))
	if err != nil {
		return &api.Error{Code: api.CodeNotConnected, Message: fmt.Sprintf("cannot read the response from %s: %v", from, err)}
	}
	if resp.StatusCode != http.StatusOK {
		e := &api.Error{}
		if json.Unmarshal(b, e) != nil || e.Message == "" {
			return &api.Error{Code: api.CodeProtocol, Message: fmt.Sprintf("%s returned %s; it may be running a different release", from, resp.Status)}
		}
		return e
	}
	if out != nil && json.Unmarshal(b, out) != nil {
		return &api.Error{Code: api.CodeProtocol, Message: fmt.Sprintf("the response from %s cannot be parsed; the node may be running a different release", from)}
	}
	return nil
}
