package config

import (
	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/text/conf"
)

// included describes the contents of the config file's include files, for [Config.Rewrite].
type included struct {
	onDisk *Config                  // configuration that a restart would load without a rewrite
	names  map[string]bool          // directives set in include files
	users  map[string]*includedUser // users defined in include files
}

// includedUser holds canonical `user` lines for a user defined in an include file.
type includedUser struct {
	onDisk  string // the definition that results from all files
	deleted string // a definition that disables the user
}

// included parses the config files as a restart would, skipping anything unreadable.
func (c *Config) included() *included {
	in := &included{onDisk: New(), names: map[string]bool{}, users: map[string]*includedUser{}}
	in.onDisk.Dir = c.startupDir
	seen := map[string]bool{}
	for _, d := range conf.Survey(c.file, c.startupDir) {
		_ = in.onDisk.load(d, seen[d.Name])
		seen[d.Name] = true
		switch entry := c.byName[d.Name]; {
		case d.Pos.File == c.file:
		case entry != nil:
			in.names[entry.name] = true
		case d.Name == "user" && len(d.Args) > 0:
			in.users[d.Args[0]] = &includedUser{}
		}
	}
	if len(in.users) > 0 {
		in.readUsers()
	}
	return in
}

// readUsers computes the canonical lines for in.users.
func (in *included) readUsers() {
	users := acl.New(frontend.RoleServer.ACL())
	users.Configure(in.onDisk.ACLPubsubDefault == "allchannels", 0)
	users.SetPasswordAt(in.onDisk.PasswordAt("requirepass"), in.onDisk.RequirePass)
	for _, line := range in.onDisk.Users {
		_ = users.SetLine(line) // already validated by load
	}
	for name, u := range in.users {
		u.onDisk = users.Line(name)
		_ = users.SetLine(User{Name: name, Rules: []string{"off"}})
		u.deleted = users.Line(name)
	}
}
