// Package series implements time series. Samples are stored in time order, in chunks with the Gorilla
// compression of RedisTimeSeries, so chunks are saved to and loaded from RDB files unchanged. The
// package is independent of RESP.
//
// Chunks grow on demand, so a short series takes little memory. An out-of-order sample re-encodes its
// chunk. Snapshots share chunks copy-on-write.
//
// Suggested reading order: bits.go, chunk.go, series.go, aggregate.go, rule.go.
package series
