// Package daemon is the runtime of the long-running commands: server, sentinel, proxy and backup run. It
// daemonizes, sets up logging, notifies systemd, checks the next start regularly, and records why the process
// ends. It parses no command line.
//
// [Run] runs a server or sentinel, and [CheckStart] checks one; both begin with the same plan. [Service] runs
// the other two.
//
// Reading order: invocation.go, plan.go, process.go, server.go, sentinel.go, service.go, next_start.go.
package daemon
