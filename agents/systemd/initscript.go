package systemd

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// This file finds the init script behind a unit, and the files from which that takes its settings.

// initScript returns the script from which the unit was generated, or which it runs; "" if there is none.
func (st State) initScript() string {
	paths := []string{st.source}
	for _, c := range st.launch.main {
		paths = append(append(paths, c.path), c.args...)
	}
	for _, path := range paths {
		if dir := filepath.Dir(path); dir == "/etc/init.d" || dir == "/etc/rc.d/init.d" {
			return path
		}
	}
	return ""
}

var settingsFile = regexp.MustCompile(`/etc/(default|sysconfig)/[\w.+$/-]+`)

// machineSettings are settings files for the whole machine. Many scripts read them, so they count for no single script.
var machineSettings = []string{"rcS", "locale", "network", "network-scripts", "init", "i18n", "clock"}

// scriptSettings returns the settings files of an init script, which need not exist: the files in /etc/default and
// /etc/sysconfig that are named after the script, or that the script's text mentions.
func scriptSettings(script string, text []byte) []string {
	name := strings.TrimSuffix(filepath.Base(script), ".sh")
	files := []string{"/etc/default/" + name, "/etc/sysconfig/" + name}
	for _, file := range settingsFile.FindAllString(string(text), -1) {
		file = strings.TrimRight(file, ".") // the end of a sentence
		isPlain := strings.Count(file, "/") == 3 && !strings.Contains(file, "$") && !strings.HasSuffix(file, "/")
		if isPlain && !slices.Contains(machineSettings, filepath.Base(file)) && !slices.Contains(files, file) {
			files = append(files, file)
		}
	}
	return files
}
