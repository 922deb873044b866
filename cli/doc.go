// Package cli implements the vedette command line. It parses the arguments, calls the package that does
// the work, and prints the result.
//
// There are two invocation styles. Subcommands (`vedette server`, `vedette ping`, …) are listed in
// app.go. The Redis-compatible style (invocation.go) applies when argv[0] is redis-server or
// redis-sentinel, or the first argument is a file, a directive or "-". Both lead to [daemon.Run],
// and differ only in the log format.
//
// The runtime of the daemons and the tools, such as the demo and the interactive client, are in cli/internal.
package cli
