// Package client is a small RESP client, used for Sentinel links, replication links and the
// command-line tools.
//
// [Conn] is synchronous, supports pipelining, and bounds each call with a context. [Link] is
// asynchronous and meant for long-lived connections: sending never blocks, replies go to callbacks in
// order with their arrival time, and push and Pub/Sub messages go to a separate callback. There is no
// pooling, retry or automatic reconnect.
package client
