// Package monitor observes data servers and other sentinels, and maintains the topology.
//
// [ReplicaSet] is the topology of one master: its servers, what they last reported, which of them are members,
// and whether they are down (SDOWN for this sentinel, ODOWN for a quorum). Its methods have no side effects.
// Other packages read its fields, but never write them.
//
// [Watch] is the only writer. It polls the servers, records their replies and publishes events. [Monitor] holds
// the watches, their deadlines and the peers.
//
// The package does not change the role of a server or the replicated state: its [Host] cannot send such commands.
package monitor
