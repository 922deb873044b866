// Package config reads sentinel.conf, and writes it again: read.go and table.go have the directives,
// idle.go those without an effect, rewrite.go what a sentinel adds. It runs nothing.
package config

import (
	"fmt"
	"os"
	"strconv"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/text/conf"
	"github.com/vedette-ha/vedette/sentinel/quorum"
)

// Config holds the settings of a sentinel from sentinel.conf, and the masters with which it starts. A
// comment gives the default, which the zero value stands for.
type Config struct {
	Port          int      // 26379
	NoPlainPort   bool     // "port 0": TLSPort alone is open
	TLSPort       int      // 0: none
	TLSLinks      bool     // tls-replication: Options.Dial speaks TLS, so hellos name TLSPort
	Bind          []string // as written: "127.0.0.1", "-::1" (may be missing), "*"; none: every address
	ProtectedMode bool     // off, as in Redis Sentinel
	RequirePass   string   // of the default user

	Users          []User
	ACLFile        string // absolute; empty: users are in sentinel.conf
	ACLLogMost     int    // acllog-max-len; 0: 128, negative: none
	ACLAllChannels bool   // acl-pubsub-default allchannels

	UnixSocket     string      // besides the port; "": none
	UnixSocketPerm os.FileMode // 0: as the umask has it

	MaxClients  int           // 10000
	IdleTimeout time.Duration // after which a client is disconnected that sends nothing and has no subscription; 0: never
	// Renamed are the lines rename-command for the commands of the sentinel port: the old name and
	// the new one, which is empty to remove a command.
	Renamed []conf.Directive
	Dir     string // the folder of the store

	AnnounceIP        string // the local address of each link
	AnnouncePort      int    // Port
	SentinelUser      string // to other sentinels; the pass falls back to RequirePass
	SentinelPass      string
	Elsewhere         Elsewhere
	NodePasswords     NodePasswords
	ClusterSecret     string // which other sentinels must prove to know; empty: none
	Certificates      bool   // tls-cluster: without a ClusterSecret they prove that they have a certificate
	ResolveHostnames  bool
	AnnounceHostnames bool
	// AllowScriptsReconfig is "deny-scripts-reconfig no".
	AllowScriptsReconfig bool
	// MissingScripts are those of the file that cannot be run.
	MissingScripts  []MissingScript
	BootstrapExpect int
	// PeerCleanupAfter is how long a sentinel may be away before it loses its vote; 0: a
	// minute, negative: it never does.
	PeerCleanupAfter time.Duration
	// RaftElectionTimeout scales the timeouts of Raft; 0: the default.
	RaftElectionTimeout time.Duration
	// StrictDiscovery: clients get an error instead of the address of a master while the quorum
	// cannot be reached, since the address may be an old one.
	StrictDiscovery bool

	// HTTPPort serves the dashboard and metrics on the addresses of Bind, with TLS if there is a
	// TLSPort; 0: it is off.
	HTTPPort int
	// HTTPUser may fail over and pause there, with the password in HTTPPasswordFile; empty: nobody
	// may.
	HTTPUser         string
	HTTPPasswordFile string

	LogLevel string // debug, verbose, notice, warning or nothing; empty: notice

	MyID string // 40 hexadecimal digits; empty: the store's, or a new one
	// Initial holds the monitored masters with their settings, replicas and epochs.
	Initial *failover.Agreed
	// Known are the other sentinels of known-sentinel lines.
	Known []KnownSentinel
	// File is the path of sentinel.conf, for INFO.
	File string
}

// StorePort returns the port after which the folder of the store is named: the plain port, or the TLS port
// if that is the only one.
func (c *Config) StorePort() int {
	if c.Port == 0 {
		return c.TLSPort
	}
	return c.Port
}

// KnownSentinel is another sentinel from known-sentinel lines.
type KnownSentinel struct {
	ID      string
	Addr    failover.Addr
	Masters []string // the names of the masters it watches
}

// State is everything that a sentinel writes into sentinel.conf.
type State struct {
	MyID   string
	Config Config // as SENTINEL CONFIG SET left it
	Agreed *failover.Agreed
	Known  map[string][]KnownSentinel // by master
	// Users are the lines of the users by their names, "" for a default user without a line; nil:
	// they are in an aclfile.
	Users map[string]string
}

// User is a line "user name rules…" of sentinel.conf.
type User = acl.Line

// MissingScript is a line of sentinel.conf whose script cannot be run here.
type MissingScript struct {
	Directive []string // option, master, path
	Err       error
}

// SetRaftElectionTimeout parses a value of raft-election-timeout. The default is stored as 0, so that
// a rewrite drops the directive, which earlier releases reject.
func (c *Config) SetRaftElectionTimeout(milliseconds string) error {
	n, err := strconv.ParseInt(milliseconds, 10, 32)
	d := time.Duration(n) * time.Millisecond
	if err != nil || d < quorum.DefaultElectionTimeout || d > quorum.MaxElectionTimeout {
		return fmt.Errorf("it takes %d to %d milliseconds", quorum.DefaultElectionTimeout.Milliseconds(), quorum.MaxElectionTimeout.Milliseconds())
	}
	if c.RaftElectionTimeout = d; d == quorum.DefaultElectionTimeout {
		c.RaftElectionTimeout = 0
	}
	return nil
}
