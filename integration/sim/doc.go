// Package sim simulates whole deployments in virtual time. Three data servers, three sentinels and
// clients run the production code on an in-memory network, while a script partitions, delays, freezes
// and kills them. A simulated hour takes seconds.
//
// The package contains only tests, which talk to the processes over RESP. scenarios_test.go has
// hand-written scenarios. seeds_test.go generates random faults and checks these invariants:
//   - sentinels never report two masters for one config-epoch;
//   - a write that every replica acknowledged is never lost;
//   - within a minute after the faults end, all sentinels report one master, the other servers
//     replicate from it and hold the same data, and writes succeed;
//   - no goroutine leaks.
//
// members_test.go makes sentinels lose their disks, addresses and identities. shards_test.go migrates
// slots in a supervised Redis Cluster. pods_test.go restarts servers and sentinels as Kubernetes does.
// proxy_test.go checks that clients of the proxy get each write executed exactly once.
//
// Every step is also checked against the invariants of the DESIGN.md files. A seed repeats its run, and a
// failed run keeps its trace and prints the command that replays it. See README.md.
package sim
