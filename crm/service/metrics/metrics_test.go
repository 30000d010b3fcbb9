package metrics

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"systole/crm/admin/goldentest"
	"systole/crm/config/cib"
	"systole/crm/control/forecast"
	"systole/crm/view/verdict"
)

func source(t testing.TB, file string) Source {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	doc, err := cib.ParseCIB(text)
	if err != nil {
		t.Fatal(err)
	}
	return Source{
		Now: time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC), CIB: doc,
		Node: "n1", DC: "n1", Cluster: "test", Version: "1.0", Quorum: true,
		Servers: []Server{
			{Node: "n1", Addr: "10.0.0.1:7737", Voter: true, Online: true},
			{Node: "n2", Addr: "10.0.0.2:7737", Voter: true, Online: true},
			{Node: "n3", Addr: "10.0.0.3:7737", Voter: true},
			{Node: "n4", Addr: "10.0.0.4:7737", Online: true},
		},
		Health: verdict.Of(forecast.Forecast{Conditions: []forecast.Conditions{{Service: "www",
			Serving: forecast.Condition{Status: forecast.ConditionTrue}, Ready: forecast.Condition{Status: forecast.ConditionUnknown}}}}),
		Lease: 320 * time.Millisecond, Term: 7, Commit: 1001, Applied: 1000, FsyncP99: 2 * time.Millisecond,
		Datagrams: Datagrams{Sent: 10, Received: 9, Dropped: 1, Refused: 2}, FailedHandshakes: 3,
		CertificateEnds: map[string]time.Time{"n1": time.Unix(1800000000, 0), "n2": time.Unix(1800000001, 0)},
		BeatAge:         map[string]time.Duration{"n2": 50 * time.Millisecond},
		Directors: []Director{{Resource: "director", Active: true, Services: []Service{{Name: "tcp 192.0.2.10:80", Quorum: true, Servers: []RealServer{
			{Name: "10.0.0.11:80", Node: "n1", Up: true, Weight: 3, Active: 12, Inactive: 40},
			{Name: "10.0.0.12:80"},
		}}}}},
	}
}

// scrape gives the exposition text of a source without the runtime's series.
func scrape(t testing.TB, s Source) string {
	t.Helper()
	rec := httptest.NewRecorder()
	Handler(func() Source { return s }).ServeHTTP(rec, httptest.NewRequest("GET", "/metrics", nil))
	if rec.Code != 200 {
		t.Fatalf("status %d: %s", rec.Code, rec.Body)
	}
	body, err := io.ReadAll(rec.Body)
	if err != nil {
		t.Fatal(err)
	}
	var keep strings.Builder
	for line := range strings.Lines(string(body)) {
		name := strings.TrimPrefix(strings.TrimPrefix(line, "# HELP "), "# TYPE ")
		if (strings.HasPrefix(name, "ha_cluster_") || strings.HasPrefix(name, "systole_")) && !strings.HasPrefix(name, "ha_cluster_scrape_duration_seconds{") {
			keep.WriteString(line)
		}
	}
	return keep.String()
}

func TestGolden(t *testing.T) {
	const golden = "testdata/small.metrics"
	got := scrape(t, source(t, "testdata/small.xml"))
	if goldentest.Rewrite() {
		if err := os.WriteFile(golden, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(golden)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(string(want), got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// What a dashboard depends on, line by line, whatever else the golden file holds.
func TestWhatDashboardsAsk(t *testing.T) {
	got := scrape(t, source(t, "testdata/small.xml"))
	for _, want := range []string{
		`ha_cluster_pacemaker_nodes{node="n1",status="dc",type="member"} 1`,
		`ha_cluster_pacemaker_nodes{node="n2",status="dc",type="member"} 0`,
		`ha_cluster_pacemaker_nodes{node="n1",status="online",type="member"} 1`,
		`ha_cluster_pacemaker_nodes{node="n2",status="standby",type="member"} 1`,
		`ha_cluster_pacemaker_node_attributes{name="site",node="n1",value="left"} 1`,
		`ha_cluster_pacemaker_resources{agent="ocf:heartbeat:IPaddr2",clone="",group="site",managed="true",node="n1",resource="vip",role="started",status="active"} 1`,
		`ha_cluster_pacemaker_resources{agent="ocf:heartbeat:Dummy",clone="web-clone",group="",managed="true",node="n1",resource="web",role="started",status="active"} 1`,
		`ha_cluster_pacemaker_resources{agent="ocf:heartbeat:Dummy",clone="",group="",managed="true",node="",resource="idle",role="stopped",status="active"} 0`,
		`ha_cluster_pacemaker_fail_count{node="n1",resource="vip"} 2`,
		`ha_cluster_pacemaker_fail_count{node="n1",resource="web"} +Inf`,
		`ha_cluster_pacemaker_migration_threshold{node="n1",resource="vip"} 5`,
		`ha_cluster_pacemaker_location_constraints{constraint="never",node="n2",resource="vip",role=""} -Inf`,
		`ha_cluster_pacemaker_location_constraints{constraint="rather",node="n1",resource="vip",role="started"} 50`,
		`ha_cluster_pacemaker_stonith_enabled 0`,
		`ha_cluster_pacemaker_config_last_change 1.772352e+09`,
		`ha_cluster_corosync_quorate 1`,
		`ha_cluster_corosync_quorum_votes{type="expected_votes"} 3`,
		`ha_cluster_corosync_quorum_votes{type="total_votes"} 2`,
		`ha_cluster_corosync_quorum_votes{type="quorum"} 2`,
		`ha_cluster_corosync_member_votes{local="true",node="n1",node_id="1"} 1`,
		`ha_cluster_corosync_ring_errors 1`,
		`ha_cluster_scrape_success{collector="pacemaker"} 1`,
		`ha_cluster_pacemaker_resources{agent="ocf:pacemaker:Stateful",clone="db-clone",group="",managed="true",node="n1",resource="db",role="unpromoted",status="active"} 1`,
		`systole_real_server_up{node="",resource="director",server="10.0.0.12:80",service="tcp 192.0.2.10:80"} 0`,
		`systole_lease_remaining_seconds 0.32`,
		`systole_datagrams_total{result="refused"} 2`,
	} {
		if !strings.Contains(got, want+"\n") {
			t.Errorf("missing: %s", want)
		}
	}
}

// A node that knows nothing yet is scraped all the same.
func TestEmptySource(t *testing.T) {
	got := scrape(t, Source{Now: time.Unix(0, 0)})
	if !strings.Contains(got, "ha_cluster_corosync_quorate 0\n") || !strings.Contains(got, "systole_is_dc 0\n") {
		t.Errorf("got:\n%s", got)
	}
}

// Every series is described: help text, and names that follow the rules.
func TestFamiliesAreDescribed(t *testing.T) {
	for _, f := range families {
		d := f.desc.String()
		if strings.Contains(d, `help: ""`) {
			t.Errorf("without help: %s", d)
		}
		name := strings.TrimPrefix(strings.SplitN(d, `"`, 3)[1], "")
		if strings.HasPrefix(name, "systole_") && (f.kind == 1) != strings.HasSuffix(name, "_total") {
			t.Errorf("%s: a counter, and nothing else, ends in _total", name)
		}
	}
}

// BenchmarkScrape measures what a scrape of a small cluster costs.
func BenchmarkScrape(b *testing.B) {
	s := source(b, "testdata/small.xml")
	for b.Loop() {
		gather(s)
	}
}

// Anybody who reaches the address may ask, so no secret is shown and few are answered at once.
func TestOpenToAnybody(t *testing.T) {
	s := source(t, "testdata/small.xml")
	c, err := cib.ParseCIB([]byte(strings.ReplaceAll(s.CIB.String(), `name="site" value="left"`, `name="power-password" value="left"`)))
	if err != nil {
		t.Fatal(err)
	}
	s.CIB = c
	if got := scrape(t, s); !strings.Contains(got, `name="power-password",node="n1",value=""`) {
		t.Errorf("the value of a password is shown:\n%s", got)
	}
	asked, leave := make(chan bool, 2*maxScrapes), make(chan bool)
	h := Handler(func() Source { asked <- true; <-leave; return Source{} })
	codes := make(chan int, maxScrapes)
	scrape := func() int {
		w := httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/metrics", nil))
		return w.Code
	}
	for range maxScrapes {
		go func() { codes <- scrape() }()
	}
	for range maxScrapes {
		<-asked
	}
	refused := make(chan int)
	go func() { refused <- scrape() }()
	select {
	case code := <-refused:
		if code != http.StatusServiceUnavailable {
			t.Errorf("one too many is answered %d", code)
		}
	case <-asked:
		t.Error("one too many is looked up")
	}
	close(leave)
	for range maxScrapes {
		if code := <-codes; code != http.StatusOK {
			t.Errorf("a scrape is answered %d", code)
		}
	}
}

func TestPairState(t *testing.T) {
	s := source(t, "testdata/small.xml")
	s.Pair = "alone"
	got := scrape(t, s)
	if !strings.Contains(got, `systole_pair_state{state="alone"} 1`) || !strings.Contains(got, `systole_pair_state{state="together"} 0`) {
		t.Errorf("a node that is alone:\n%s", got)
	}
}
