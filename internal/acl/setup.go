package acl

import (
	"errors"
	"fmt"

	"github.com/vedette-ha/vedette/internal/acl/passwords"
	"github.com/vedette-ha/vedette/internal/platform/errno"
	"github.com/vedette-ha/vedette/internal/text/conf"
)

// Setup holds the ACL-related configuration directives.
type Setup struct {
	AllChannels bool   // acl-pubsub-default
	MaxLogLen   int    // acllog-max-len
	Password    string // requirepass
	PasswordAt  passwords.Source
	File        string // aclfile; "" for none
	Lines       []Line
}

// Line is a "user name rules…" directive.
type Line struct {
	Name  string
	Rules []string
}

// errUsersAndACLFile rejects a configuration with both user directives and an aclfile. The text matches
// Redis.
var errUsersAndACLFile = errors.New("Configuring Redis with users defined in redis.conf and at the same setting " +
	"an ACL file path is invalid. This setup is very likely to lead to configuration errors and " +
	"security holes, please define either an ACL file or declare users directly in your redis.conf, " +
	"but not both.")

// NewFrom creates the users that s defines.
func NewFrom(table *Commands, s Setup) (*Users, error) {
	us := New(table)
	us.Configure(s.AllChannels, max(s.MaxLogLen, 0))
	us.SetPasswordAt(s.PasswordAt, s.Password)
	if s.File != "" {
		if len(s.Lines) > 0 {
			return nil, errUsersAndACLFile
		}
		text, err := readFile(s.File)
		if err == nil {
			_, err = us.Load(s.File, text)
		}
		return us, err
	}
	for _, l := range s.Lines {
		if err := us.SetLine(l); err != nil {
			return nil, errors.New("user " + l.Name + ": " + err.Error())
		}
	}
	return us, nil
}

// SetLine creates or resets a user and applies the rules in l.
func (us *Users) SetLine(l Line) error {
	if !ValidName(l.Name) {
		return errors.New("Spaces not allowed in ACL usernames")
	}
	_, err := us.set(us.table.forConfigFile(), l.Name, append([]string{"reset"}, l.Rules...))
	return err
}

// readFile returns the contents of an aclfile. The error text matches Redis.
func readFile(path string) (string, error) {
	text, err := conf.ReadText(path)
	if err != nil {
		err = fmt.Errorf("Error loading ACLs, opening file '%s': %w", path, errno.Error(err)) //nolint:staticcheck // Redis's text
	}
	return text, err
}
