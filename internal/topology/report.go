package topology

import (
	"net"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
)

// Roles in a [Report].
const (
	RoleServer   = "server"
	RoleSentinel = "sentinel"
	RoleProxy    = "proxy"
	RoleBackup   = "backup"
)

// Report is what one process says about its own faults.
type Report struct {
	Role    string        `json:"role"`
	Addr    string        `json:"addr"`            // host:port; for a backup process, its location
	Local   bool          `json:"local,omitempty"` // a proxy on an application's host
	Signals []info.Signal `json:"signals,omitempty"`
	Exit    *Exit         `json:"exit,omitempty"` // read by a sentinel on its host, while it does not respond
}

// Exit says why a process last ended without being asked to.
type Exit struct {
	At     time.Time `json:"at"`
	Cause  string    `json:"cause"`  // one of the constants below
	Reason string    `json:"reason"` // completes "It exited because"
	// Failures counts the consecutive runs that have ended, of which all but the first were short.
	Failures int `json:"failures"`
	// Starting is set if it ended before it was ready for clients.
	Starting bool   `json:"starting,omitempty"`
	Config   string `json:"config,omitempty"` // path of its configuration file
}

// Values of [Exit.Cause].
const (
	ExitError  = "error" // it reported a fatal error
	ExitMemory = "memory"
	ExitCrash  = "crash"
	ExitKilled = "killed"
)

// AllReports returns the reports of the data servers, followed by s.Reports.
func (s *Set) AllReports() (list []Report) {
	for _, server := range s.Servers() {
		if len(server.Info.Signals) > 0 && server.Up {
			list = append(list, Report{Role: RoleServer, Addr: server.Addr, Signals: server.Info.Signals})
		}
	}
	return append(list, s.Reports...)
}

// Bounded returns a copy of e with printable text of limited size. e may be nil.
func (e *Exit) Bounded() *Exit {
	if e == nil {
		return nil
	}
	return &Exit{At: e.At, Cause: info.Clip(e.Cause, info.MaxSignalField), Reason: info.Clip(e.Reason, info.MaxSignalText),
		Failures: min(max(e.Failures, 1), 1<<30), Starting: e.Starting, Config: info.Clip(e.Config, info.MaxSignalText)}
}

// BoundReports limits the number and size of reports from a peer, in place.
func BoundReports(list []Report) []Report {
	const maxReports = 64
	list = list[:min(len(list), maxReports)]
	for i := range list {
		r := &list[i]
		r.Role, r.Addr = info.Clip(r.Role, info.MaxSignalField), info.Clip(r.Addr, info.MaxSignalText)
		r.Signals, r.Exit = info.BoundSignals(r.Signals), r.Exit.Bounded()
	}
	return list
}

// ClassOf returns the class of a signal. Failed logins from a host that runs no process of the deployment are only
// probes, unless their user was changed within the last hour.
func (s *Set) ClassOf(signal *info.Signal) info.SignalClass {
	host, _, _ := net.SplitHostPort(signal.Client)
	isThere := func(addr string) bool { return strings.HasPrefix(addr, net.JoinHostPort(host, "")) }
	if signal.Name != "WRONGPASS" && signal.Name != "NOAUTH" || signal.Class != info.SignalRefusal || host == "" || net.ParseIP(host).IsLoopback() ||
		slices.ContainsFunc(s.Servers(), func(x *Server) bool { return isThere(x.Addr) }) ||
		slices.ContainsFunc(s.Proxies, func(p Proxy) bool { return isThere(p.Addr) }) ||
		slices.ContainsFunc(s.Changes, func(c Change) bool {
			return s.At.Sub(c.At) < time.Hour && strings.HasPrefix(c.Text, "user "+signal.User+" ")
		}) {
		return signal.Class
	}
	return info.SignalProbe
}
