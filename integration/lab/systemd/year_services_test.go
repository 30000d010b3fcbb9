package systemd

import (
	"context"
	"database/sql"
	_ "embed"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"

	"systole/integration/namespaces/webload"
)

// This file has the two services of the benchmark, and the commands with which an administrator looks after them.

//go:embed repack.sh
var repackScript string

// service is a server behind a virtual IP.
type service struct {
	process  string
	deb      string // the package with its program
	typoFile string // would be read at its start
	cloned   bool   // it runs on both machines
	database bool
	top      string // the resource to move

	visitEvery time.Duration

	// Scripts for a machine on which it runs; install is for both.
	install, restart, reload string
	afterTypo, afterUpgrade  string

	// request returns the name of the machine that has answered.
	request func(ctx context.Context, address string) (string, error)
	// starts counts its successful starts on both machines, without asking the cluster.
	starts func(*testing.T, *pair) int
}

var nginx = &service{
	process: "nginx", deb: "nginx", typoFile: "/etc/nginx/conf.d/typo.conf", cloned: true, visitEvery: visitEvery,
	install: `repack nginx
		printf $HOSTNAME >/var/lib/page.html; ln -sf /var/lib/page.html /var/www/html/index.html
		mkdir /etc/systemd/system/nginx.service.d
		printf '[Service]\nExecStartPost=sh -c "echo >>/var/log/starts"\n' >/etc/systemd/system/nginx.service.d/count.conf
		systemctl daemon-reload
		systemctl enable --now nginx`,
	restart: "systemctl restart nginx",
	reload: `worker=$(pgrep --newest --exact nginx)
		systemctl reload nginx
		while [ -e /proc/$worker ]; do sleep 0.1; done
		logrotate --force /etc/logrotate.d/nginx`,
	afterTypo: "systemctl restart nginx",
	request:   getPage,
	starts: func(t *testing.T, p *pair) (n int) {
		for _, m := range p.machines {
			marks, err := os.ReadFile(filepath.Join(m.root, "var/log/starts"))
			must(t, err)
			n += len(marks)
		}
		return n
	},
}

var mariadb = &service{
	process: "mariadbd", deb: "mariadb-server-core", typoFile: "/etc/mysql/conf.d/typo.cnf", database: true, visitEvery: visitEvery,
	install: `repack mariadb-server-core
		[ -d /srv/mysql ] || cp -a /var/lib/mysql /srv/mysql
		install -d -o mysql -g mysql /var/log/mysql
		printf '[mysqld]\nbind-address=0.0.0.0\nskip-name-resolve\ninit-file=/etc/mysql/year.sql\n' >/etc/mysql/mariadb.conf.d/99-year.cnf
		echo 'CREATE DATABASE IF NOT EXISTS year;
			CREATE TABLE IF NOT EXISTS year.visits (host TEXT);
			CREATE TABLE IF NOT EXISTS year.starts (host TEXT);
			CREATE USER IF NOT EXISTS visitor WITH MAX_USER_CONNECTIONS 100;
			GRANT ALL ON year.* TO visitor;
			INSERT INTO year.starts VALUES (@@hostname);' >/etc/mysql/year.sql`,
	restart:      "crm resource restart db",
	reload:       "mariadb-admin reload flush-logs",
	afterTypo:    "crm resource cleanup db",
	afterUpgrade: "crm resource restart db",
	request: func(ctx context.Context, address string) (string, error) {
		return query(ctx, address, "INSERT INTO year.visits VALUES (@@hostname) RETURNING host")
	},
	starts: func(t *testing.T, p *pair) int {
		count, err := query(t.Context(), p.address, "SELECT COUNT(*) FROM year.starts")
		must(t, err)
		n, err := strconv.Atoi(count)
		must(t, err)
		return n
	},
}

var browser = &http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: (&net.Dialer{Timeout: visitTimeout}).DialContext}}

func getPage(ctx context.Context, address string) (string, error) {
	return webload.Get(ctx, browser, "http://"+address)
}

// query runs a statement on a new connection, and returns its only value.
func query(ctx context.Context, address, statement string) (string, error) {
	config := mysql.NewConfig()
	config.User = "visitor"
	config.Net = "tcp"
	config.Addr = address
	config.Logger = &mysql.NopLogger{}
	connector, err := mysql.NewConnector(config)
	if err != nil {
		return "", err
	}
	db := sql.OpenDB(connector)
	defer db.Close()
	var value string
	err = db.QueryRowContext(ctx, statement).Scan(&value)
	return value, err
}
