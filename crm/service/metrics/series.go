package metrics

import (
	"strings"

	"github.com/prometheus/client_golang/prometheus"
)

// Family is one metric name with its labels, as the manual describes it.
type Family struct {
	Name, Help string
	Labels     []string
	Counter    bool // it only grows
}

// Families returns all metrics that this package can report.
func Families() []Family {
	all := make([]Family, len(families))
	for i, f := range families {
		all[i] = f.Family
	}
	return all
}

// family is a Family with what Prometheus needs of it.
type family struct {
	Family
	desc *prometheus.Desc
	kind prometheus.ValueType
}

// families lists every metric that gauge and counter have declared.
var families []*family

func newFamily(kind prometheus.ValueType, name, help string, labels ...string) *family {
	f := &family{Family{name, help, labels, kind == prometheus.CounterValue}, prometheus.NewDesc(name, help, labels, nil), kind}
	families = append(families, f)
	return f
}

func gauge(name, help string, labels ...string) *family {
	return newFamily(prometheus.GaugeValue, name, help, labels...)
}

func counter(name, help string, labels ...string) *family {
	return newFamily(prometheus.CounterValue, name, help, labels...)
}

// series collects the samples of one scrape. It drops a duplicate of a name and labels, which would make the whole scrape fail.
type series struct {
	list []prometheus.Metric
	seen map[string]bool
}

func (s *series) add(f *family, value float64, labels ...string) {
	// Values come from a CIB, which is UTF-8; Prometheus refuses anything else.
	for i := range labels {
		labels[i] = strings.ToValidUTF8(labels[i], "?")
	}
	key := f.desc.String() + "\x00" + strings.Join(labels, "\x00")
	if s.seen[key] {
		return
	}
	s.seen[key] = true
	s.list = append(s.list, prometheus.MustNewConstMetric(f.desc, f.kind, value, labels...))
}

func boolValue(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
