// Package pid1 connects root to systemd's own socket. That needs no message bus, which a machine may lack, or have lost
// during a shutdown.
package pid1

import (
	"context"
	"errors"
	"time"

	"github.com/godbus/dbus/v5"
)

// Names of org.freedesktop.systemd1(5).
const (
	Service = "org.freedesktop.systemd1"
	Path    = "/org/freedesktop/systemd1"
)

const (
	// handshakeTimeout bounds the handshake: a connection that systemd accepted just before it re-executed is never answered.
	handshakeTimeout = 2 * time.Second
	// pingInterval is the first timeout of a ping. systemd overlooks a message that arrives together with the end of
	// the authentication, until another follows.
	pingInterval = 5 * time.Millisecond
)

// Dial returns a connection on which systemd has answered. It ends with ctx.
func Dial(ctx context.Context) (*dbus.Conn, error) {
	conn, err := dbus.Dial("unix:path=/run/systemd/private", dbus.WithContext(ctx))
	if err != nil {
		return nil, err
	}
	giveUp := time.AfterFunc(handshakeTimeout, func() { conn.Close() })
	defer giveUp.Stop()
	if err = conn.Auth([]dbus.Auth{dbus.AuthExternal("0")}); err == nil {
		err = ping(ctx, conn)
	}
	if err != nil {
		conn.Close()
		return nil, err
	}
	return conn, nil
}

func ping(ctx context.Context, conn *dbus.Conn) error {
	for wait := pingInterval; ; wait *= 2 {
		once, cancel := context.WithTimeout(ctx, wait)
		err := conn.Object(Service, Path).CallWithContext(once, "org.freedesktop.DBus.Peer.Ping", 0).Err
		cancel()
		if !errors.Is(err, context.DeadlineExceeded) || ctx.Err() != nil {
			return err
		}
	}
}
