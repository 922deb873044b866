// Package web implements the HTTP port of a server or sentinel: listeners, per-client resource limits
// and the metrics endpoint. The caller supplies all other handlers.
//
// It also wraps the Prometheus client library. Callers declare each metric once ([Gauge], [Counter],
// [Histogram]) and supply values at scrape time ([Samples]).
package web
