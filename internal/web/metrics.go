package web

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
)

// scrapeTimeout bounds metric collection. It is below Prometheus's default scrape timeout.
const scrapeTimeout = 8 * time.Second

// Metric describes a metric: its name, type and label names.
type Metric struct {
	desc *prometheus.Desc
	kind prometheus.ValueType
}

// Gauge describes a value that goes up and down.
func Gauge(name, help string, labels ...string) Metric {
	return Metric{prometheus.NewDesc(name, help, labels, nil), prometheus.GaugeValue}
}

// Counter describes a value that only grows while the process runs.
func Counter(name, help string, labels ...string) Metric {
	return Metric{prometheus.NewDesc(name, help, labels, nil), prometheus.CounterValue}
}

// Histogram describes a distribution; its values come from [Samples.Distribution].
func Histogram(name, help string, labels ...string) Metric { return Gauge(name, help, labels...) }

// Samples collects the values of one scrape. The zero value is empty.
type Samples struct{ all []prometheus.Metric }

// Put adds a sample. Label values must be in the order in which the labels were declared.
func (s *Samples) Put(m Metric, value float64, labels ...string) {
	s.add(prometheus.NewConstMetric(m.desc, m.kind, value, sanitizeLabels(labels)...))
}

// Flag adds a boolean sample as 1 or 0.
func (s *Samples) Flag(m Metric, on bool, labels ...string) {
	value := 0.0
	if on {
		value = 1
	}
	s.Put(m, value, labels...)
}

// Distribution adds a histogram sample. buckets maps each upper bound to its cumulative count.
func (s *Samples) Distribution(m Metric, count uint64, sum float64, buckets map[float64]uint64, labels ...string) {
	s.add(prometheus.NewConstHistogram(m.desc, count, sum, buckets, sanitizeLabels(labels)...))
}

func (s *Samples) add(m prometheus.Metric, err error) {
	if err != nil {
		panic("web: " + err.Error()) // the number of labels is wrong
	}
	s.all = append(s.all, m)
}

// sanitizeLabels replaces invalid UTF-8 in label values, in place.
func sanitizeLabels(labels []string) []string {
	for i, l := range labels {
		labels[i] = strings.ToValidUTF8(l, "\uFFFD")
	}
	return labels
}

// Describe implements [prometheus.Collector]. It sends no descriptors, which makes s an unchecked
// collector.
func (s *Samples) Describe(chan<- *prometheus.Desc) {}

// Collect implements [prometheus.Collector].
func (s *Samples) Collect(out chan<- prometheus.Metric) {
	for _, m := range s.all {
		out <- m
	}
}

// Metrics returns a handler that serves the samples from gather, plus Go runtime and process metrics.
// Concurrent scrapes share a response; see [Coalesce].
func Metrics(gather func(context.Context, *Samples) error) http.Handler {
	process := prometheus.NewRegistry()
	process.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return Coalesce(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeoutCause(r.Context(), scrapeTimeout, errors.New("timed out collecting metrics"))
		defer cancel()
		var s Samples
		if err := gather(ctx, &s); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		own := prometheus.NewRegistry()
		own.MustRegister(&s)
		promhttp.HandlerFor(prometheus.Gatherers{own, process}, promhttp.HandlerOpts{
			ErrorHandling:      promhttp.ContinueOnError, // one invalid metric must not hide the rest
			DisableCompression: true,                     // Coalesce compresses the response
		}).ServeHTTP(w, &http.Request{})
	}))
}
