// Package source reads and writes the CIB (the cluster's XML configuration and status) for the shell and the tools. A
// [Source] works the same on a file (CIB_file), a shadow copy (CIB_shadow) and the live cluster.
//
// Writes to a file follow the same operations, version rules and refusals as those to the live cluster.
package source

import (
	"os"
	"path/filepath"
)

// Kind says what holds the CIB.
type Kind int

// The kinds of place.
const (
	Live Kind = iota
	File
	Shadow
)

// Place is where the CIB is.
type Place struct {
	Kind Kind
	// Path of the file or shadow; for Live the daemon's socket, "" for the default.
	Path string
	// Name of the shadow.
	Name string
}

// Locate reads the environment as Pacemaker's tools do: CIB_shadow wins over
// CIB_file, and neither set means the live cluster (SYSTOLE_SOCKET).
func Locate(env func(string) string) Place {
	if name := env("CIB_shadow"); name != "" {
		return Place{Kind: Shadow, Path: ShadowPath(env, name), Name: name}
	}
	if path := env("CIB_file"); path != "" {
		return Place{Kind: File, Path: path}
	}
	return Place{Kind: Live, Path: env("SYSTOLE_SOCKET")}
}

// ShadowPath returns the file of the shadow CIB name.
func ShadowPath(env func(string) string, name string) string {
	return filepath.Join(ShadowDir(env), "shadow."+name)
}

// ShadowDir returns CIB_shadow_dir, or else /var/lib/pacemaker/cib for root and ~/.cib for other users.
func ShadowDir(env func(string) string) string {
	if dir := env("CIB_shadow_dir"); dir != "" {
		return dir
	}
	if os.Geteuid() == 0 {
		return "/var/lib/pacemaker/cib"
	}
	return filepath.Join(env("HOME"), ".cib")
}
