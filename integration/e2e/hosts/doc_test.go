// Package hosts tests the Debian package and the manual's procedures on hosts with real systemd. `make
// test-hosts` runs it, so its tests are not named TestLong*.
package hosts
