package inspect

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"systole/crm/api"
	"systole/crm/service/cluster"
)

// oneHost is a network in which only 192.0.2.1 answers. It sends nothing.
type oneHost struct{}

func (oneHost) Claimed(_ context.Context, params map[string]string) (bool, error) {
	return params["ip"] == "192.0.2.1", nil
}
func (oneHost) Ping(_ context.Context, host string) bool { return host == "192.0.2.1" }

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644)); err != nil {
		t.Fatal(err)
	}
}

func TestInspect(t *testing.T) {
	dir := t.TempDir()
	write(t, dir+"/php8.2.load", "text")
	server, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	port, free := uint16(server.Addr().(*net.TCPAddr).Port), netip.MustParseAddr("192.0.2.2")
	m, err := Local{Node: "a", Wire: oneHost{}}.Inspect(t.Context(), Questions{
		Files: []string{dir + "/php*.load", dir + "/none", ""}, Users: []string{"root", "no such user"}, Ports: []uint16{port},
		Addresses: []netip.Addr{free.Prev(), free}, Hosts: []string{"192.0.2.1", "192.0.2.2", server.Addr().String()},
	})
	if err != nil {
		t.Fatal(err)
	}
	if len(m.Files) != 1 || m.Files[dir+"/php*.load"].Checksum != Checksum("text") || len(m.Users) != 1 || m.Users["root"] != "0" {
		t.Errorf("files %v, users %v", m.Files, m.Users)
	}
	if !slices.Equal(m.Ports[port], []string{"inspect.test"}) || !slices.Equal(m.AddressesInUse, []netip.Addr{free.Prev()}) || !slices.Equal(m.Unreachable, []string{"192.0.2.2"}) {
		t.Errorf("ports %v, taken %v, silent %v", m.Ports, m.AddressesInUse, m.Unreachable)
	}
}

// Only a disk that can be read and has no signature is blank.
func TestDisks(t *testing.T) {
	sys, dev := t.TempDir(), t.TempDir()
	blank := strings.Repeat("\x00", 2<<20)
	partitions := blank[:446] + "\x00\x00\x00\x00\x83\x00\x00\x00\x01\x00\x00\x00\xff\x00\x00\x00" + blank[:48] + "\x55\xaa" + blank
	for name, content := range map[string]string{"sda": partitions, "sdb": blank, "sdc": "", "sdd": "SBD_SBD_" + blank, "drbd0": blank} {
		write(t, sys+"/"+name+"/size", "4096\n")
		write(t, dev+"/"+name, content)
	}
	write(t, sys+"/loop0/size", "0\n")
	if err := errors.Join(os.MkdirAll(dev+"/disk/by-id", 0o755), os.Symlink("../../sdb", dev+"/disk/by-id/wwn-1"), os.Symlink("../../sda", dev+"/disk/by-id/usb-0:0")); err != nil {
		t.Fatal(err)
	}
	got, err := disks(t.Context(), sys, dev)
	want := []Disk{
		{dev + "/sda", dev + "/sda", 2 << 20, "has data (dos)", false},
		{dev + "/sdb", dev + "/disk/by-id/wwn-1", 2 << 20, "", true},
		{dev + "/sdc", dev + "/sdc", 2 << 20, "cannot be read: EOF", false},
		{dev + "/sdd", dev + "/sdd", 2 << 20, "has data (sbd)", false},
	}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("got %+v, %v\nwant %+v", got, err, want)
	}
}

func TestDataWithoutSignature(t *testing.T) {
	const mebibyte, size = 1 << 20, 1 << 30
	for name, data := range map[string]extent{
		"nothing":               {},
		"plain dm-crypt":        {0, 8 * mebibyte},
		"behind a zeroed start": {10*mebibyte + 5000, 1},
		"a lost partition":      {301 * mebibyte, 8 * mebibyte},
		"the last byte":         {size - 1, 1},
	} {
		disk, err := os.Create(t.TempDir() + "/disk")
		if err != nil {
			t.Fatal(err)
		}
		_, err = disk.WriteAt([]byte(strings.Repeat("x", int(data.length))), data.offset)
		if err := errors.Join(err, disk.Truncate(size), disk.Close()); err != nil {
			t.Fatal(err)
		}
		if got := readsAsZeros(disk.Name(), size); got != (data.length == 0) {
			t.Errorf("%s: readsAsZeros is %v", name, got)
		}
		if readsAsZeros(disk.Name(), 2*size) {
			t.Errorf("%s: a disk that cannot be read to its end counts as zeros", name)
		}
	}
}

type unreachable struct{}

func (unreachable) RoundTrip(*http.Request) (*http.Response, error) {
	return nil, errors.New("it is off")
}

func TestServer(t *testing.T) {
	s := Server{Local{Node: "b", Wire: oneHost{}}, func() []cluster.Member {
		return []cluster.Member{{Name: "b"}, {Name: "a"}, {Name: "w", Witness: true}}
	}, &http.Client{Transport: unreachable{}}}
	all, err := s.inspectAll(t.Context(), Questions{})
	if err != nil || len(all) != 2 || !strings.Contains(all[0].Error, "it is off") || all[1].Hostname == "" {
		t.Errorf("%+v, %v", all, err)
	}
	r, answer := httptest.NewRequest(http.MethodPost, AdminPath, strings.NewReader("{}")), httptest.NewRecorder()
	s.AdminHandler().ServeHTTP(answer, r.WithContext(api.WithPeer(r.Context(), api.Peer{UID: os.Getuid() + 1000})))
	if !strings.Contains(answer.Body.String(), "run as root") {
		t.Errorf("another user gets %s", answer.Body)
	}
}
