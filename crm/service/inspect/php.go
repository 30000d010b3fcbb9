package inspect

import (
	"cmp"
	"context"
	"path"
	"slices"
	"strings"

	"systole/resources/servers"
)

// This file reads the paths in a machine's PHP configuration that differ between distributions.

// PHP is the configuration of one SAPI: the command line, php-fpm or Apache's module.
type PHP struct {
	// Socket is where the database at "localhost" is. It is "" without a driver for MySQL.
	Socket string `json:"socket"`
	// File is php.ini, and Dir has further settings. Either may be "".
	File string `json:"file"`
	Dir  string `json:"dir"`
}

// PHPs has the configuration of each SAPI. It is zero for one that is not installed, or fails to run.
type PHPs struct {
	CLI    PHP `json:"cli"`
	FPM    PHP `json:"fpm"`
	Apache PHP `json:"apache"`
}

// PHPProgram is the interpreter for the command line. A machine reports its [PHPs] if it is asked for that file.
const PHPProgram = "/usr/bin/php"

// asksForPHP reads both forms of the question; see crm/service/previous/DESIGN.md.
func (q Questions) asksForPHP() bool { return q.PHP || slices.Contains(q.Files, PHPProgram) }

func phps(ctx context.Context) (all PHPs) {
	all.CLI = askPHP(ctx, PHPProgram)
	if fpm, found := findFile(servers.PHPFPM.Programs[0]); found {
		all.FPM = askPHP(ctx, fpm.Path)
	}
	// Apache's module cannot be run alone, so the command line interpreter is run with its configuration.
	if ini, found := findFile(path.Join(all.CLI.File, "../../apache2/php.ini")); found {
		dir := path.Join(path.Dir(ini.Path), "conf.d")
		all.Apache = askPHP(ctx, "/usr/bin/env", "PHP_INI_SCAN_DIR="+dir, PHPProgram, "-c", ini.Path)
	}
	return all
}

func askPHP(ctx context.Context, program string, args ...string) PHP {
	info, _ := output(ctx, program, append(args, "-i")...) // a PHP that cannot run has no settings
	return parsePHPInfo(info)
}

func parsePHPInfo(info string) PHP {
	paths := map[string]string{}
	for line := range strings.Lines(info) {
		if cells := strings.Split(strings.TrimSpace(line), " => "); len(cells) > 1 && path.IsAbs(cells[1]) {
			paths[cells[0]] = cells[1]
		}
	}
	return PHP{
		Socket: cmp.Or(paths["mysqli.default_socket"], paths["pdo_mysql.default_socket"]),
		File:   paths["Loaded Configuration File"],
		Dir:    paths["Scan this dir for additional .ini files"],
	}
}
