// Package voters keeps the preconditions of no-loss mode over Redis and Valkey servers between failovers: it admits
// voters, validates the connections that carry role changes, and records whether servers start parked. The failover
// itself is in package sequence, and the proxy holds the replies. DESIGN.md has the protocol.
package voters
