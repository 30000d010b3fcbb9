package phpfpm

import (
	"fmt"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"systole/agents/internal/fastcgi"
	"systole/resources"
)

func TestFullPoolIsBusy(t *testing.T) {
	s := newSite(t)
	pool, db := s.dir+"/one.sock", s.dir+"/db.sock"
	database, err := net.ListenUnix("unix", &net.UnixAddr{Name: db})
	if err != nil {
		t.Fatal(err)
	}
	defer database.Close()
	database.SetDeadline(time.Now().Add(time.Minute))
	os.Chmod(db, 0o666)
	os.Chmod(s.dir, 0o755)
	s.write("pool.d/one.conf", "[one]\nuser = nobody\npm = static\npm.max_children = 1\nlisten = "+pool)
	s.write("query.php", fmt.Sprintf("<?php fread(fsockopen('unix://%s'), 1);", db))
	s.params["pools"] = pool
	s.params["check_timeout"] = "2s"
	s.run(resources.ActionStart, resources.OK)
	go fastcgi.Ask(t.Context(), pool, fastcgi.Request{Script: s.dir + "/query.php", URL: "/query.php"})
	query, err := database.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer query.Close()
	res := s.monitor(0, resources.Degraded)
	if res.Busy != resources.BusySlow || !strings.Contains(res.Reason, "waiting for "+db) || !strings.Contains(res.Reason, "pm.max_children") {
		t.Errorf("%+v", res)
	}
}
