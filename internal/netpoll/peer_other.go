//go:build !linux

package netpoll

import (
	"net"
	"time"

	"github.com/vedette-ha/vedette/internal/symptoms"
)

// Unacked returns 0: only Linux reports the state of a TCP connection.
func Unacked(Conn) time.Duration { return 0 }

// StateOf returns false: only Linux reports the counters of a TCP connection.
func StateOf(Conn) (s symptoms.TCP, ok bool) { return s, false }

// PeerClosed returns false: on this system, only a read shows that the peer has closed c.
func PeerClosed(Conn) bool { return false }

// SilenceBeforeClose returns 0: only Linux reports when a connection's segments arrived.
func SilenceBeforeClose(Conn) time.Duration { return 0 }

func connClosed(net.Conn) bool { return false }

func fdBroken(int) bool { return false }

func disableLinger(Conn) {}

func limitUnsent(Conn, int) {}

// PeerOf returns PeerUnknown: only Linux reports the state of a local peer.
func PeerOf(Conn) Peer { return PeerUnknown }

// InputAge returns false: only Linux reports when a connection's segments arrived.
func InputAge(Conn) (age time.Duration, ok bool) { return 0, false }
