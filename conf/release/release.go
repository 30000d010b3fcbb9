// Package release reports the version of Systole and the commit that a program was built from.
//
// The file VERSION is the only source of the version: the programs embed it, and make reads it to name the packages.
package release

import (
	"cmp"
	_ "embed"
	"runtime/debug"
	"strings"
)

//go:embed VERSION
var file string

// archived is the commit of a source archive, which git archive fills in. In a checkout it is a placeholder.
//
//go:embed archived
var archived string

// version is set by make at link time, so that "make VERSION=…" overrides the file.
var version string

// Version is the version number, such as "1.0.0". It is the same in the programs, the packages and the manual pages.
func Version() string { return cmp.Or(version, strings.TrimSpace(file)) }

// Full is the version followed by the commit, if that is known: "1.0.0 (commit 0123456789)".
func Full() string {
	var buildSettings []debug.BuildSetting
	if info, ok := debug.ReadBuildInfo(); ok {
		buildSettings = info.Settings
	}
	return full(Version(), archived, buildSettings)
}

// full prefers the commit in archived to the one that Go recorded, because an archive may be unpacked inside another repository.
func full(version, archived string, buildSettings []debug.BuildSetting) string {
	var commit, modified string
	for _, s := range buildSettings {
		switch {
		case s.Key == "vcs.revision":
			commit = s.Value
		case s.Key == "vcs.modified" && s.Value == "true":
			modified = ", modified"
		}
	}
	if !strings.HasPrefix(archived, "$") { // git archive has replaced the placeholder
		commit, modified = archived, ""
	}
	const digits = 10
	if len(commit) < digits {
		return version
	}
	return version + " (commit " + commit[:digits] + modified + ")"
}
