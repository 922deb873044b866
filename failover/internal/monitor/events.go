package monitor

import (
	"strings"

	"github.com/vedette-ha/vedette/internal/info"
)

// Level is the log level of an event.
type Level int

// Log levels. Events above Debug are published. A Warning about an instance also runs the notification
// script.
const (
	Debug Level = iota
	Verbose
	Notice
	Warning
)

func (l Level) String() string {
	switch l {
	case Verbose:
		return "verbose"
	case Notice:
		return "notice"
	case Warning:
		return "warning"
	}
	return "debug"
}

// Publish publishes an event about the replica set.
func (w *Watch) Publish(level Level, event, payload string, more ...string) {
	if len(more) > 0 {
		payload += " " + strings.Join(more, " ")
	}
	w.mon.host.Publish(level, event, payload, w.Name)
}

// MasterEvent publishes an event about the master itself.
func (w *Watch) MasterEvent(level Level, event string, more ...string) {
	w.Publish(level, event, w.MasterText(w.Agreed.Addr), more...)
}

// ReplicaEvent publishes an event about a replica of the current master.
func (w *Watch) ReplicaEvent(level Level, event string, addr info.Addr, more ...string) {
	w.Publish(level, event, w.ReplicaText(addr, w.Agreed.Addr), more...)
}

// ServerEvent publishes an event about a data server, under its assigned role.
func (w *Watch) ServerEvent(level Level, event string, n *Server, more ...string) {
	if n == w.Master {
		w.MasterEvent(level, event, more...)
		return
	}
	w.ReplicaEvent(level, event, n.ID.Addr, more...)
}

func (w *Watch) sentinelEvent(level Level, event string, p *Peer) {
	w.Publish(level, event, w.SentinelText(p, w.Agreed.Addr))
}

// MasterText describes the master at addr in an event.
func (rs *ReplicaSet) MasterText(addr info.Addr) string {
	return "master " + rs.Name + " " + rs.mon.names.HostPort(addr)
}

// ReplicaText describes a replica of the given master in an event.
func (rs *ReplicaSet) ReplicaText(addr, master info.Addr) string {
	return "slave " + rs.Shown(addr).String() + " " + rs.mon.names.HostPort(addr) + " @ " + rs.Name + " " + rs.mon.names.HostPort(master)
}

// SentinelText describes a peer that monitors the given master in an event.
func (rs *ReplicaSet) SentinelText(p *Peer, master info.Addr) string {
	return "sentinel " + p.ID + " " + rs.mon.names.HostPort(p.Addr) + " @ " + rs.Name + " " + rs.mon.names.HostPort(master)
}
