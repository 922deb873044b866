// Package drill decides the steps of a failover drill, and judges the result. It does not carry
// anything out.
//
// A [Scenario] is a list of steps. A [Machine] takes a deployment through them: it gets the state of
// the deployment ([Seen]) and the results of its orders ([Done]), and answers with the next
// [Order]s. Each order that breaks something is noted together with the one that mends it, so that
// the same steps restore the deployment at the regular end, after a failure, and after Ctrl-C.
// [Preflight] says beforehand whether the drill may begin and what it will cost; a [Report] has the
// results.
//
// Equal events give equal orders: there is no clock, no connection and no goroutine here.
// Package runner carries the orders out, package probe has the client that writes during the drill,
// paper prints reports, and shelf keeps them for a sentinel.
package drill
