package gfs2

import (
	"bytes"
	"context"
	"image"
	"image/png"
	"os"
	"strings"
	"testing"
	"time"

	"systole/integration/lab"
	"systole/integration/lab/editor"
	"systole/integration/lab/labcluster"
	"systole/integration/lab/scenario"
)

const example = "../../../conf/examples/lvs-gfs2"

// The example's README is followed, except that the cluster is the lab's, and the journals fit its small disk.
var forTheLab = strings.NewReplacer("-t site:", "-K -J 8 -r 32 -t lab:")

func TestExample(t *testing.T) {
	l := newLab(t)
	s := site{t, &labcluster.Cluster{Lab: l, DetectWithin: l.DetectWithin(3 * time.Second)}}
	files, err1 := l.SharedDisk("files", 256)
	database, err2 := l.SharedDisk("database", 128)
	readme, err3 := os.ReadFile(example + "/README.md")
	for _, err := range []error{err1, err2, err3} {
		s.must(err)
	}
	for _, name := range []string{"director-a", "director-b", "web-1", "web-2"} {
		n := l.Node(name)
		if n.Modules = []string{"ip_vs", "ip_vs_wrr"}; strings.HasPrefix(name, "web") {
			n.Memory, n.Modules, n.Disks, n.Nice = 640, nil, []string{files, database}, 5
		}
		s.Nodes = append(s.Nodes, n)
	}
	webs := s.Nodes[2:]
	steps := func(on []*lab.Node, heading, quirks string) labcluster.Task {
		return labcluster.Task{Name: heading, Do: func(ctx context.Context) error {
			blocks, err := labcluster.Steps(string(readme), heading)
			if err != nil {
				return err
			}
			ctx, cancel := l.Within(ctx, 3*waitTimeout)
			defer cancel()
			return s.Each(on, func(n *lab.Node) error {
				return labcluster.Step(ctx, n, quirks+forTheLab.Replace(strings.Join(blocks, "\n")))
			})
		}}
	}
	s.must(s.CopyExample(example, webs...))
	s.must(labcluster.Do(t.Context(), t.Logf, []labcluster.Task{
		{Name: "cluster formed", Do: s.Form},
		{Name: "fencing configured", Do: func(ctx context.Context) error { return s.Configure(ctx, s.Nodes[0], s.fencing()) }},
		steps(webs, "1. The web servers", "echo innodb_buffer_pool_size_max=64M >> files/my.cnf\n"), // the default does not fit these kernels' address space
		steps(webs[:1], "3. The file system, on one web server", ""),
		steps(webs[:1], "4. The database, on the same machine", ""),
		steps(webs[:1], "5. The site", ""),
	}))

	password := s.run(webs[0], "crm resource secret get wordpress admin_password")
	e := editor.New("http://10.77.0.100", editor.Account{User: "editor", Password: password}, l.Long(30*time.Second))
	s.eventually("the editor logs in", func() bool { return e.Login(t.Context()) == nil })
	owned := scenario.Owned{Webs: webs, Settings: "/srv/wordpress/.site/settings.php"}
	s.must(owned.Customise(t.Context(), e))
	var picture bytes.Buffer
	s.must(png.Encode(&picture, image.NewGray(image.Rect(0, 0, 64, 64))))
	upload := func(name string) (address string, err error) {
		_, address, err = e.Upload(t.Context(), name, picture.Bytes())
		return address, err
	}
	shown := func(address string) bool {
		got, err := e.Read(t.Context(), strings.TrimPrefix(address, "http://10.77.0.100"))
		return err == nil && bytes.Equal(got, picture.Bytes())
	}
	before, err := upload("before.png")
	s.must(err)
	for _, n := range webs {
		s.run(n, "test -s /srv/wordpress/wp-content/uploads/*/*/before.png")
	}

	lost := webs[0]
	if strings.Contains(s.run(lost, "crm resource status db"), webs[1].Name) {
		lost = webs[1]
	}
	since := time.Now()
	lost.PowerCut()
	var after string
	s.eventually("a picture is uploaded", func() bool { after, err = upload("after.png"); return err == nil })
	t.Logf("the site takes pictures again %.1f s after the power cut of the web server with the database", time.Since(since).Seconds())
	l.Outage("power cut", since, time.Since(since), s.Target(2*recovery)) // the database recovers too
	if !shown(before) || !shown(after) {
		lab.Broken(t, "a picture is lost: "+before+", "+after)
	}
	owned.Webs = []*lab.Node{scenario.Other(webs, lost)}
	s.must(owned.Verify(t.Context(), e))
}
