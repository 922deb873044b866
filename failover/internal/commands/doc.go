// Package commands builds the commands that change the role of a data server.
//
// What such a change takes depends on the server and the mode: REPLICAOF, NOLOSS in no-loss mode, CLUSTER in a
// supervised Redis Cluster. The package neither decides when to send them nor sends them.
package commands
