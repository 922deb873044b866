// Package startcheck checks what the next start of any daemon needs besides a valid configuration: its binary,
// its systemd unit, an intact configuration file and a login to the sentinels. It also words a failed start
// without secrets. The roles check their own configuration.
package startcheck
