package info

import (
	"fmt"
	"net/url"
	"strings"
	"time"
	"unicode"
)

// Limits on the signals of one process. Receivers enforce them too.
const (
	MaxSignals     = 32
	MaxSignalText  = 300 // bytes of [Example.Text] and [Example.File]
	MaxSignalField = 80  // bytes of any other string
)

// SignalClass says where a signal comes from, and whether it can affect the health status.
type SignalClass string

// The classes of signals. A class of a newer version counts as SignalWarning.
const (
	SignalWarning SignalClass = "warning" // a logged warning
	SignalError   SignalClass = "error"   // a logged error
	SignalRefusal SignalClass = "refusal" // a refused connection, handshake, login or command
	// SignalProbe yields at most a hint. Most are refusals that clients provoke on purpose and tolerate.
	SignalProbe  SignalClass = "probe"
	SignalStart  SignalClass = "start"  // the next start of the process would fail
	SignalExempt SignalClass = "exempt" // counted, but never a finding
)

// Names of signals, besides log messages and the prefixes of error replies, such as NOPERM.
const (
	SignalMaxClients     = "maxclients"
	SignalConnection     = "connection" // refused for another reason
	SignalHandshake      = "tls-handshake"
	SignalProtocol       = "protocol-error"
	SignalUnknownCommand = "unknown-command"
	SignalOutputBuffer   = "output-buffer"
	SignalQueryBuffer    = "query-buffer"
	SignalEvicted        = "client-evicted"
	SignalNextStart      = "next-start"
	SignalNotEnabled     = "not-enabled" // File is the name of the systemd unit
	SignalClientKill     = "client-kill" // its example is the sender
	SignalPacketLoss     = "packet-loss" // on the way to clients
	SignalLastExit       = "last-exit"
	SignalFailingCommand = "failing-command" // most calls of one command get an application error
	SignalIdleTimeout    = "idle-timeout"    // a short timeout closes connections that are in use
	SignalFlush          = "flush"           // FLUSHALL or FLUSHDB removes keys
	SignalEviction       = "eviction"        // keys are evicted while most lookups miss
	SignalMissRate       = "miss-rate"       // it has jumped since a flush, whose sender is the example, or an eviction
	SignalUnexpectedTLS  = "unexpected-tls"  // a TLS client on a proxy's plaintext port
	SignalLocalPorts     = "local-ports"     // the host of a sentinel or proxy cannot open connections
	SignalUnixSocket     = "unix-socket"     // the file of a listening Unix socket is gone
	SignalStarved        = "starved"         // a proxy with clients keeps waiting for a CPU
	SignalProxyLogin     = "proxy-login"     // the master no longer accepts a proxy's password
	SignalFanOut         = "fan-out"         // a slow server has many pattern subscriptions or monitors
	SignalOwnPort        = "own-port"        // a proxy cannot connect to its own port

	// The example of these is the client that has used up a limit that all clients share.
	SignalClientMemory      = "client-memory"
	SignalClientConnections = "client-connections"
	SignalClientData        = "client-data"    // it has recently added the most data
	SignalClientScripts     = "client-scripts" // its scripts or libraries exceed their limit
	SignalClientWrite       = "client-write"   // one write is too large for maxmemory

	// Symptoms on the connections of clients.
	SignalUnreachable   = "client-unreachable"
	SignalSlowNetwork   = "slow-network"
	SignalSlowReader    = "slow-reader"
	SignalSlowReplies   = "slow-replies"
	SignalClientTimeout = "client-timeout"
	SignalSlowConnect   = "slow-connect"   // from a proxy to the sentinel that is the example's client
	SignalServerNetwork = "server-network" // from a proxy to the server that is the example's client

	// Shortages that the kernel reports.
	SignalCPUQuota    = "cpu-quota"
	SignalCPUWait     = "cpu-wait"
	SignalPaging      = "paging"
	SignalConntrack   = "conntrack-full"
	SignalAcceptQueue = "accept-queue"
)

// Texts of examples that the diagnosis recognizes.
const (
	LoginWrongPassword = "the password is wrong"
	LoginDisabled      = "the user is disabled"
	LoginNoUser        = "no such user exists"
	CorruptAOF         = "its AOF is corrupt"
	CorruptRDB         = "its RDB file is corrupt"
	NoInodes           = "its file system has no free inodes"
	DirectoryGone      = "was unmounted, moved or deleted"
	StaleMasterAuth    = "rejects the masteruser and masterauth of its configuration on disk"
	WatchConflict      = "a watched key has changed, so the transaction is aborted"
	TooFewAcks         = "the timeout expires with fewer acknowledgments than requested"
	LeftBlocked        = "the client disconnected during a blocking command"
	// DeniedCategory continues a NOPERM error, and is followed by an ACL category.
	DeniedCategory = ", or others in "
)

// Signal counts the occurrences of one warning, error or refusal in a process. It is exchanged as JSON between
// versions.
type Signal struct {
	Name  string      `json:"name"`
	Class SignalClass `json:"class"`
	Count int64       `json:"count"` // since the process began to track this signal
	// Persistent is set while the signal keeps occurring, or its condition holds.
	Persistent bool  `json:"persistent"`
	AgeMs      int64 `json:"age_ms"` // time since the latest occurrence
	Example    `json:"example"`
}

// Example describes the latest occurrence of a signal. It never has a password, a key or a value.
type Example struct {
	Text       string `json:"text,omitempty"`
	Client     string `json:"client,omitempty"`      // host:port
	ClientName string `json:"client_name,omitempty"` // from CLIENT SETNAME or CLIENT SETINFO
	User       string `json:"user,omitempty"`        // an existing ACL user
	Command    string `json:"command,omitempty"`     // as in ACL rules, such as config|get
	File       string `json:"file,omitempty"`
}

// Age returns the time since the latest occurrence.
func (s *Signal) Age() time.Duration { return time.Duration(s.AgeMs) * time.Millisecond }

// Bounded returns s with printable strings and numbers within the limits.
func (s Signal) Bounded() Signal {
	s.Class = SignalClass(Clip(string(s.Class), MaxSignalField))
	for _, field := range []*string{&s.Name, &s.Client, &s.ClientName, &s.User, &s.Command} {
		*field = Clip(*field, MaxSignalField)
	}
	s.Text, s.File = Clip(s.Text, MaxSignalText), Clip(s.File, MaxSignalText)
	s.Count, s.AgeMs = max(s.Count, 0), min(max(s.AgeMs, 0), maxSeconds)
	return s
}

// BoundSignals applies the limits to signals from another process, in place.
func BoundSignals(list []Signal) []Signal {
	list = list[:min(len(list), MaxSignals)]
	for i := range list {
		list[i] = list[i].Bounded()
	}
	return list
}

// Clip returns at most limit bytes of text, as valid UTF-8 with spaces in place of unprintable characters.
func Clip(text string, limit int) string {
	return strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return ' '
		}
		return r
	}, strings.ToValidUTF8(text[:min(len(text), limit)], ""))
}

// Fields of INFO.
const (
	signalCountField = "vedette_signals"
	signalField      = "vedette_signal_"
	// StartCheckField is the time in ms since the latest completed check of the next start began, or -1 before
	// the first. Processes that do not check lack it.
	StartCheckField = "vedette_start_check_age_ms"
	// StartCheckSection is an empty section of INFO. Requesting it brings the next check forward.
	StartCheckSection = "start-check"
	topClientField    = "vedette_top_client"
)

// ClientMemoryLimit is the text of [SignalEvicted] if maxmemory-clients is not set.
const ClientMemoryLimit = "the memory limit for clients"

// SelfReport is the part of [Server] in which a process reports its own faults.
type SelfReport struct {
	ReportsSignals bool      `json:",omitzero"` // false for Redis and older versions
	Signals        []Signal  `json:",omitempty"`
	TopClient      TopClient `json:",omitzero"`
}

// TopClient is the client with the most connections. A server reports it only near maxclients.
type TopClient struct {
	Host, Name, User string
	Connections      int64
	Idle             int64 // those without a command in the last ten seconds
	// Hosts lists the hosts with the most connections, as in "10.0.0.7 (97), 10.0.0.8 (96)".
	Hosts string `json:",omitempty"`
}

// AppendInfo appends the INFO field of c.
func (c TopClient) AppendInfo(b []byte) []byte {
	return fmt.Appendf(b, "%s:host=%s,name=%s,user=%s,connections=%d,idle=%d,hosts=%s\r\n", topClientField,
		escape(c.Host), escape(Clip(c.Name, MaxSignalField)), escape(Clip(c.User, MaxSignalField)), c.Connections, c.Idle, escape(c.Hosts))
}

// AppendSignals appends the INFO fields of list.
func AppendSignals(b []byte, list []Signal) []byte {
	b = Append(b, signalCountField, len(list))
	for i, s := range list {
		b = fmt.Appendf(b, "%s%d:name=%s,class=%s,count=%d,persistent=%t,age_ms=%d", signalField, i, escape(s.Name), s.Class, s.Count, s.Persistent, s.AgeMs)
		for _, f := range [...]Field{{"client", s.Client}, {"client_name", s.ClientName}, {"user", s.User}, {"command", s.Command}, {"file", s.File}, {"text", s.Text}} {
			if f.Value != "" {
				b = append(b, ","+f.Name+"="+escape(f.Value)...)
			}
		}
		b = append(b, "\r\n"...)
	}
	return b
}

// WithoutExamples returns an INFO reply without the examples of signals and without the top client, for a user
// who may not see other clients.
func WithoutExamples(text string) string {
	if !strings.Contains(text, signalField) && !strings.Contains(text, topClientField) {
		return text
	}
	var b strings.Builder
	for line := range strings.Lines(text) {
		const counters = 5 // the pairs that precede the example
		if strings.HasPrefix(line, signalField) {
			if pairs := strings.Split(line, ","); len(pairs) > counters {
				line = strings.Join(pairs[:counters], ",") + "\r\n"
			}
		}
		if !strings.HasPrefix(line, topClientField) {
			b.WriteString(line)
		}
	}
	return b.String()
}

// escape percent-encodes the separators of a list of pairs.
func escape(text string) string {
	for _, c := range [...][2]string{{"%", "%25"}, {",", "%2C"}, {"=", "%3D"}} {
		text = strings.ReplaceAll(text, c[0], c[1])
	}
	return text
}

func unescapedPairs(value string) map[string]string {
	pairs := Pairs(value)
	for name, v := range pairs {
		v, _ = url.PathUnescape(v) // an invalid value becomes empty
		pairs[name] = Clip(v, MaxSignalText)
	}
	return pairs
}

func (s *SelfReport) parse(f Field) {
	switch {
	case f.Name == signalCountField:
		s.ReportsSignals = true
	case f.Name == topClientField:
		p := unescapedPairs(f.Value)
		s.TopClient = TopClient{p["host"], p["name"], p["user"], count(p["connections"]), count(p["idle"]), p["hosts"]}
	case f.Numbered(signalField) && len(s.Signals) < MaxSignals:
		p := unescapedPairs(f.Value)
		s.Signals = append(s.Signals, Signal{
			Name: p["name"], Class: SignalClass(p["class"]), Count: count(p["count"]), Persistent: p["persistent"] == "true", AgeMs: count(p["age_ms"]),
			Example: Example{Text: p["text"], Client: p["client"], ClientName: p["client_name"], User: p["user"], Command: p["command"], File: p["file"]},
		}.Bounded())
	}
}
