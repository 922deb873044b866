// Package integration contains black-box tests of the built binary. They drive it over RESP and with
// signals, alongside Redis's own binaries and unmodified client libraries.
//
// The shared helpers are in harness_test.go, which starts and stops processes on free loopback ports,
// and peer_test.go, a raw RESP client. Each test starts its own processes. A test is skipped if a
// binary it needs is not installed; missing.sh lists those binaries.
package integration
