package config

import (
	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/text/conf"
)

// included is what stands in files that the configuration file includes, for [Config.Rewrite].
type included struct {
	said  *Config                  // what the next start would read, were nothing rewritten
	names map[string]bool          // of directives that included files have
	users map[string]*includedUser // that they define
}

// includedUser is the line of a user as we write it.
type includedUser struct {
	said    string // by all files together
	deleted string // a line that makes the user one that nobody can log in as
}

// included reads the files as the next start would. What it could not read is left out.
func (c *Config) included() *included {
	in := &included{said: New(), names: map[string]bool{}, users: map[string]*includedUser{}}
	in.said.Dir = c.startedIn
	seen := map[string]bool{}
	for _, d := range conf.Survey(c.file, c.startedIn) {
		_ = in.said.load(d, seen[d.Name])
		seen[d.Name] = true
		switch row := c.byName[d.Name]; {
		case d.Pos.File == c.file:
		case row != nil:
			in.names[row.name] = true
		case d.Name == "user" && len(d.Args) > 0:
			in.users[d.Args[0]] = &includedUser{}
		}
	}
	if len(in.users) > 0 {
		in.readUsers()
	}
	return in
}

// readUsers fills in the lines.
func (in *included) readUsers() {
	users := acl.New(frontend.OfServer.ACL())
	users.Configure(in.said.ACLPubsubDefault == "allchannels", 0)
	users.SetPasswordAt(in.said.PasswordAt("requirepass"), in.said.RequirePass)
	for _, line := range in.said.Users {
		_ = users.SetLine(line) // was checked when it was read
	}
	for name, u := range in.users {
		u.said = users.Line(name)
		_ = users.SetLine(User{Name: name, Rules: []string{"off"}})
		u.deleted = users.Line(name)
	}
}
