// Package loopback runs sets of servers and sentinels on 127.0.0.1, for the demo, the benchmarks and
// the tests. Each is a process of its own: see package child.
//
// A [Set] is a master, its replicas and the sentinels that watch them, a [Cluster] a Redis Cluster. A
// [Door] cuts one data server off, and needs no rights on the machine for that.
package loopback
