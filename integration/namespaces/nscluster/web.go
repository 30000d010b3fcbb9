package nscluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"

	"systole/integration/namespaces/netlab"
)

// Web is the web server of the cluster: nginx, or the one that is built into the daemon if nginx is not installed.
type Web struct {
	nginx string // path of the program, "" for ocf:systole:httpd
	note  string
}

// Builtin returns the web server that is built into the daemon. It needs no other program.
func Builtin() Web { return Web{note: "the built-in web server"} }

// FindWeb returns nginx, or the built-in server if nginx cannot be used. Note says which one it is, and why.
func FindWeb(ctx context.Context) Web {
	for _, path := range []string{"/usr/sbin/nginx", "/usr/bin/nginx", "/usr/local/sbin/nginx"} {
		if exec.CommandContext(ctx, path, "-v").Run() == nil {
			return Web{nginx: path, note: "nginx of this machine (" + path + ")"}
		}
	}
	return Web{note: Builtin().note + " (nginx is not installed)"}
}

// Note describes the server in a few words.
func (w Web) Note() string { return w.note }

func webDir(n *netlab.Node) string { return filepath.Join(n.Dir, "www") }

// Serve starts nginx on a node that has power, outside any cluster.
func (w Web) Serve(n *netlab.Node) error {
	if w.nginx == "" {
		return errors.New("nginx is not installed: apt-get install nginx")
	}
	_, err := n.Spawn(nil, "nginx.log", w.nginx, "-c", "/run/www/nginx.conf", "-g", "daemon off;")
	return err
}

// Install writes the server's configuration and the page for a node; the page is the node's name. Call it before the node
// boots.
func (w Web) Install(n *netlab.Node) error {
	dir := webDir(n)
	n.Binds["/run/www"] = dir
	os.RemoveAll(dir)
	if err := os.MkdirAll(filepath.Join(dir, "html"), 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(dir, "html", "index.html"), []byte(n.Name+"\n"), 0o644); err != nil {
		return err
	}
	// The user must be root, because an unprivileged user namespace has no other user.
	conf := fmt.Sprintf(`user root;
worker_processes 1;
pid /run/nginx.pid;
error_log %[1]s/error.log;
events { worker_connections 512; }
http {
	access_log off;
	client_body_temp_path %[1]s/body;
	proxy_temp_path %[1]s/proxy;
	fastcgi_temp_path %[1]s/fastcgi;
	uwsgi_temp_path %[1]s/uwsgi;
	scgi_temp_path %[1]s/scgi;
	server {
		listen %[2]d;
		location / { root %[1]s/html; }
	}
}
`, "/run/www", webPort)
	// Every node has its own files at the same path, as on real machines.
	return os.WriteFile(filepath.Join(dir, "nginx.conf"), []byte(conf), 0o644)
}

// primitive returns the configuration of the web server.
func (w Web) primitive(id string) string {
	if w.nginx == "" {
		return fmt.Sprintf("primitive %s ocf:systole:httpd \\\n\tparams root=/run/www/html port=%d \\\n\top monitor interval=1s timeout=20s", id, webPort)
	}
	return fmt.Sprintf("primitive %s ocf:systole:nginx \\\n\tparams configfile=/run/www/nginx.conf httpd=%s status10url=http://127.0.0.1:%d/ \\\n\top monitor interval=1s timeout=20s", id, w.nginx, webPort)
}

// program returns the name of the server's processes.
func (w Web) program() string {
	if w.nginx == "" {
		return "httpd"
	}
	return "nginx"
}

// WebProcesses returns the process ids of the web server on a node; none if it has no power.
func (c *Cluster) WebProcesses(n *netlab.Node) []int {
	pids, _ := n.Named(c.o.Web.program())
	return pids
}

// HideWebFiles moves the web server's files on a node away, so that it cannot start, or moves them back.
func (c *Cluster) HideWebFiles(n *netlab.Node, hide bool) (err error) {
	for _, name := range []string{"nginx.conf", "html"} {
		from, to := filepath.Join(webDir(n), name), filepath.Join(webDir(n), name+".hidden")
		if !hide {
			from, to = to, from
		}
		err = errors.Join(err, os.Rename(from, to))
	}
	return err
}

// KillWeb kills every process of the web server on a node, as a crash would.
func (c *Cluster) KillWeb(n *netlab.Node) error {
	name := c.o.Web.program()
	killed, err := n.KillAll(name, syscall.SIGKILL)
	if err == nil && killed == 0 {
		return fmt.Errorf("kill %s on %s: it does not run there", name, n.Name)
	}
	return err
}
