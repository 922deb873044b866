// Package startup is the part of a server's start that changes nothing: it loads the users and certificates
// that the configuration names. A real start continues with the result of [Prepare]. [Check] discards it, and
// instead probes the files and addresses that a start would take. A step that can fail without side effects
// belongs in Prepare, so that both have it.
package startup

import (
	"errors"
	"fmt"
	"os"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/tlsconfig"
	"github.com/vedette-ha/vedette/server/config"
)

// Prepared holds what a server needs besides its configuration and its dataset.
type Prepared struct {
	Users    *acl.Users
	Identity *tlsconfig.Identity // nil if nothing uses TLS
}

type aclError struct{ error }

func (e aclError) Unwrap() error { return e.error }

type tlsError struct{ error }

func (e tlsError) Unwrap() error { return e.error }

// Prepare loads what c refers to, and passes each rename-command directive to rename.
func Prepare(c *config.Config, rename func(old, name string) error) (p Prepared, err error) {
	if p.Users, err = Users(c); err != nil {
		return p, aclError{err}
	}
	if p.Identity, err = Identity(c); err != nil {
		return p, tlsError{err}
	}
	for _, d := range c.RenamedCommands {
		if err := rename(d.Args[0], d.Args[1]); err != nil {
			return p, d.Errorf("%w", err)
		}
	}
	return p, nil
}

// AsRedisError words an error of [Prepare] as Redis does, and logs the cause if that wording omits it.
func AsRedisError(err error, log *zerolog.Logger) error {
	switch err.(type) {
	case aclError:
		return fmt.Errorf("Aborting Redis startup because of ACL errors: %w", err)
	case tlsError:
		log.Warn().Msg(err.Error())
		return errors.New("Failed to configure TLS. Check logs for more info.")
	}
	return err
}

// Users builds the ACL user table.
func Users(c *config.Config) (*acl.Users, error) {
	return acl.NewFrom(frontend.RoleServer.ACL(), acl.Setup{
		AllChannels: c.ACLPubsubDefault == "allchannels", MaxLogLen: int(c.ACLLogMaxLen),
		Password: c.RequirePass, PasswordAt: c.PasswordAt("requirepass"), File: c.ACLFile, Lines: c.Users,
	})
}

// UsesTLS reports whether clients, replication or the cluster bus use TLS.
func UsesTLS(c *config.Config) bool { return c.TLSPort > 0 || c.TLS.Replication || c.TLS.Cluster }

// Identity loads the certificates. It returns nil if nothing uses TLS.
func Identity(c *config.Config) (*tlsconfig.Identity, error) {
	if !UsesTLS(c) {
		return nil, nil
	}
	return c.Identity()
}

// ListenConfig returns the addresses and ports for clients.
func ListenConfig(c *config.Config) frontend.ListenConfig {
	return frontend.ListenConfig{Port: c.Port, TLSPort: c.TLSPort, Bind: c.Bind, Backlog: c.TCPBacklog,
		UnixSocket: c.UnixSocket, UnixSocketPerm: os.FileMode(c.UnixSocketPerm)}
}
