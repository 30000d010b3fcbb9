package client

import (
	"database/sql"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"systole/integration/waittest"
)

func TestMariaDBWithoutRoom(t *testing.T) {
	if _, err := exec.LookPath("mariadbd"); err != nil || testing.Short() {
		t.Skip("needs mariadbd, and takes seconds")
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	port, dir := l.Addr().(*net.TCPAddr).Port, t.TempDir()
	l.Close()
	socket := filepath.Join(dir, "sock")
	defer func(usual []string) { mysqlSockets = usual }(mysqlSockets)
	mysqlSockets = []string{socket}
	const connections = 10
	args := []string{"--no-defaults", "--datadir=" + dir, "--socket=" + socket, "--port=" + strconv.Itoa(port), "--bind-address=127.0.0.1",
		"--skip-grant-tables", "--skip-networking=0", "--max-connections=" + strconv.Itoa(connections), "--innodb-log-file-size=4M"}
	if os.Getuid() == 0 {
		args = append(args, "--user=root")
	}
	server := exec.Command("mariadbd", args...)
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	defer server.Wait()
	defer server.Process.Kill()
	if err := waittest.Succeeds(time.Minute, 100*time.Millisecond, func() error { return askMySQL(t.Context(), uint16(port)) }); err != nil {
		t.Fatal("an idle server has no room:", err)
	}
	if askMySQL(t.Context(), uint16(port)+1) == nil {
		t.Error("the socket of another server has answered for this port")
	}
	db, err := sql.Open("mysql", "root@unix("+socket+")/")
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	for range connections {
		conn, err := db.Conn(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
	}
	if err := askMySQL(t.Context(), uint16(port)); err == nil || !strings.Contains(err.Error(), "max_connections") {
		t.Errorf("a full server: %v", err)
	}
}
