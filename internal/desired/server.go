package desired

import (
	"cmp"
	"strings"

	"github.com/vedette-ha/vedette/internal/info"
)

// Server holds the settings and users that were read from one data server. It contains secrets.
type Server struct {
	Addr string
	Info info.Server
	// Settings, by canonical name, and Users are nil if the server refused to list them. Refusal is then
	// its error reply.
	Settings map[string]string
	Users    map[string]User
	Refusal  string
}

// Login is a user name and a password. An empty user is the default user.
type Login struct {
	User     string `json:"user,omitempty"`
	Password []byte `json:"password,omitempty"` // bytes, because JSON strings must be UTF-8
}

// Name returns the name of the ACL user.
func (l Login) Name() string { return cmp.Or(l.User, DefaultUser) }

// Equal reports whether l and other are the same credentials.
func (l Login) Equal(other Login) bool {
	return l.Name() == other.Name() && string(l.Password) == string(other.Password)
}

// accepts reports whether s lets l log in.
func (s *Server) accepts(l Login) bool {
	if len(l.Password) == 0 { // no AUTH is sent
		return s.Users[DefaultUser].Enabled && s.Users[DefaultUser].NoPass
	}
	return s.Users[l.Name()].Accepts(string(l.Password))
}

// acceptsReplica is like accepts. Unlike a sentinel, a replica gives up if it sends a password that the
// server does not need.
func (s *Server) acceptsReplica(l Login) bool {
	return s.accepts(l) && (len(l.Password) == 0 || l.User != "" || !s.Users[DefaultUser].NoPass)
}

// replicationLogin returns the credentials with which s replicates.
func (s *Server) replicationLogin() Login {
	if s.Settings["masterauth"] == "" {
		return Login{}
	}
	return Login{s.Settings["masteruser"], []byte(s.Settings["masterauth"])}
}

// printsRulesLike reports whether s and other print equal ACL rules identically.
func (s *Server) printsRulesLike(other *Server) bool {
	minor := func(version string) string { return version[:max(0, strings.LastIndexByte(version, '.'))] }
	return s.Info.Vedette && other.Info.Vedette || minor(s.Info.Version) == minor(other.Info.Version)
}
