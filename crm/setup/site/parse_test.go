package site

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"maps"
	"os"
	"strings"
	"testing"
)

func adapted(dump string) string {
	var out strings.Builder
	if err := adaptDump(&out, strings.NewReader(dump), "blog"); err != nil {
		return "error: " + err.Error()
	}
	return out.String()
}

func compressed(text string) string {
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	fmt.Fprint(w, text)
	w.Close()
	return packed.String()
}

func TestAdaptDump(t *testing.T) {
	for dump, want := range map[string]string{
		"\xef\xbb\xbfCREATE DATABASE a;\r\nUSE `a`;\r\nDO 1;":   "\n\nDO 1;",
		"-- it's\nSET @@GLOBAL.GTID_PURGED='a:1,\nb:2';\nDO 1;": "-- it's\n\n\nDO 1;",
		"/*M!999999\\- enable the sandbox mode */\nDO 1;":       "\nDO 1;",
		"/*!50013 DEFINER=`root`@`%` */":                        "/*!50013 DEFINER=CURRENT_USER */",
		"`it's` enum('a') COLLATE utf8mb4_0900_ai_ci":           "`it's` enum('a') COLLATE utf8mb4_unicode_520_ci",
		compressed("DO 1;"):                                     "DO 1;",
		compressed("DO 1;")[:20]:                                "error: line 1: unexpected EOF",
		"DO `blog`.a, blog.b, myblog.c, 'blog.d'":               "DO a, b, myblog.c, 'blog.d'",
		"DO '\xfc';":                "error: line 1: the dump is not in UTF-8",
		"START TRANSACTION;\nDO 1;": "error: the dump is incomplete",
		"Enter password: mysqldump: [Warning] Using a password\nWarning: A partial dump\nDO 1;": "\n\nDO 1;",
		"mysqldump: Got error: 1045":                        "mysqldump: Got error",
		"utf8mb4_0900_as_cs utf8mb4_de_pb_0900_ai_ci":       "utf8mb4_bin utf8mb4_unicode_520_ci",
		"/*!40101 SET @OLD_CHARACTER_SET_CLIENT=@@A */;\n":  "error: the dump is incomplete",
		"-- Adminer 4.8.1 MySQL dump\nDO 1;\n":              "error: the dump is incomplete",
		"-- Adminer 4.8.1\nDO 1;\n-- 2026-01-02 03:04:05\n": "-- Adminer",
		"LOCK TABLES a WRITE;\n":                            "error: the dump is incomplete",
		"INSERT INTO a VALUES\n(';')":                       "error: the dump is incomplete",
		"START TRANSACTION;\nCOMMIT;":                       "START",
		strings.Repeat("\x00", 257) + "ustar":               "error: the dump is a tar archive",
		"USE a;\nUSE b;":                                    "error: line 2: the dump has more than one database",
		"-- MySQL dump 10.13\nDO 1;\n":                      "error: the dump is incomplete",
		"\xff\xfe-\x00":                                     "error: the dump is in UTF-16",
	} {
		if got := adapted(dump); !strings.HasPrefix(got, want) {
			t.Errorf("%q: got %q, want %q", dump, got, want)
		}
	}
}

var escape = strings.NewReplacer(`\`, `\\`, `'`, `\'`).Replace

// An article may be about databases.
func FuzzDataStaysAsItIs(f *testing.F) {
	f.Add("it's so:\nUSE b;\nDEFINER=`a`@`b` utf8mb4_0900_ai_ci \\")
	f.Fuzz(func(t *testing.T, text string) {
		adapted(text)
		if dump := "SET NAMES binary;\nINSERT INTO t VALUES ('" + escape(text) + "');\n"; adapted(dump) != dump {
			t.Errorf("%q has become %q", dump, adapted(dump))
		}
	})
}

func TestSettingsOfTheOldServer(t *testing.T) {
	for line, want := range map[string]string{
		" SetHandler application/x-lsphp74":                     ":2 chooses the old server's PHP",
		"AddHandler application/x-httpd-ea-php81 .php":          ":2 chooses the old server's PHP",
		"php_value auto_prepend_file '/home/old/waf.php'":       ":2 has a path of the old server",
		"php_value auto_prepend_file '/srv/site/www/waf.php'":   "<nil>",
		"AddHandler cgi-script .php5\n# SetHandler php5-script": "<nil>",
	} {
		dir := t.TempDir()
		written := errors.Join(os.WriteFile(dir+"/index.php", nil, 0o644), os.WriteFile(dir+"/.htaccess", []byte("\n"+line), 0o644))
		if _, err := checkDocroot(t.Context(), dir); written != nil || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %q", line, errors.Join(written, err), want)
		}
	}
}

func TestReadSettings(t *testing.T) {
	got := readSettings(`<?php /* it's define('DB_NAME', 'x'); */
		define( "DB_NAME" , "blog" ); # define('DB_NAME', 'y');
		$url = 'http://a'; DEFINE('DB_USER',
			'me');
		define('DB_PASSWORD', 'a' . getenv('B'));
		define('KEY', "$secret");
		if ($test) { define('DB_HOST', 'a'); } else { define('DB_HOST', 'b'); }
		$table_prefix  = 'x_';`)
	if want := map[string]string{"DB_NAME": "blog", "DB_USER": "me", "table_prefix": "x_"}; !maps.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func FuzzReadSettings(f *testing.F) {
	f.Add(`a'); // #"\`)
	f.Fuzz(func(t *testing.T, text string) {
		readSettings(text)
		replaceConstant(text, "P", "")
		if got := readSettings(replaceConstant("define('P', 'P');", "P", text))["P"]; got != text {
			t.Errorf("%q is written as %q", text, got)
		}
		if got := readSettings("define('P', '" + escape(text) + "');")["P"]; got != text {
			t.Errorf("%q is read as %q", text, got)
		}
	})
}
