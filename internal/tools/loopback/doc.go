// Package loopback runs servers and sentinels as child processes on 127.0.0.1, for the demo, benchmarks
// and tests.
//
// [Set] is a replica set with its sentinels, and [Cluster] is a Redis Cluster. [Proxy] simulates a
// network partition of one data server without needing privileges.
package loopback
