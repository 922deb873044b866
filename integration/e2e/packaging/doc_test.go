// Package packaging tests the files in deploy/ and the ways to run the binary as a service: Compose,
// Kubernetes manifests, the Debian package, the RPM and systemd. It also tests the manual's site.
package packaging
