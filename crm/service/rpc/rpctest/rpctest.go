// Package rpctest serves the routes of a service in tests.
package rpctest

import (
	"context"
	"net/http"

	"systole/crm/service/rpc"
)

// Handler serves the routes that mount adds, and takes every sender for a member.
func Handler(mount func(*rpc.Mux)) http.Handler {
	mux := rpc.NewMux(func(context.Context, string) bool { return true })
	mount(mux)
	return mux
}
