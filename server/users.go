package server

import (
	"crypto/rand"
	"fmt"
	"time"

	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
)

// Users' rights. Package acl has the rules; this file applies them before a command runs, and ends
// the sessions of users that lose a right which the session is using.

// initUsers makes the users that the configuration names.
func (s *Server) initUsers() error {
	c := s.cfg
	users, err := acl.NewFrom(frontend.OfServer.ACL(), acl.Setup{
		AllChannels: c.ACLPubsubDefault == "allchannels", LogMost: int(c.ACLLogMaxLen),
		Password: c.RequirePass, PasswordAt: c.PasswordAt("requirepass"), File: c.ACLFile, Lines: c.Users,
	})
	if err != nil {
		return fmt.Errorf("Aborting Redis startup because of ACL errors: %w", err)
	}
	s.users = users
	s.cfg.OnChange(func() error { users.SetPasswordAt(c.PasswordAt("requirepass"), c.RequirePass); return nil }, "requirepass")
	s.cfg.OnChange(func() error { users.Configure(c.ACLPubsubDefault == "allchannels", int(c.ACLLogMaxLen)); return nil },
		"acl-pubsub-default", "acllog-max-len")
	s.cfg.UserLines = s.userLines
	return nil
}

// userLines are the lines "user …" of the configuration file: none if there is an aclfile.
func (s *Server) userLines() (lines []string) {
	if s.cfg.ACLFile != "" {
		return nil
	}
	for _, name := range s.users.Names() {
		lines = append(lines, s.users.Line(name))
	}
	return lines
}

// startOver makes the session the default user's, logged in if that needs no password.
func (c *session) startOver() {
	c.user = c.srv.users.Default()
	c.authenticated = c.user.OpenToAll()
}

// mayAct reports whether the session has said who it is, or need not.
func (c *session) mayAct() bool { return c.authenticated || c.srv.users.Default().OpenToAll() }

// login makes the session that of a user. by is the command that asks, as it was sent.
func (c *session) login(by, name, password []byte) error {
	s := c.srv
	if c.inExec && s.guesses.Wait(c.source(), s.loop.Now()) > 0 {
		return errGuessInExec
	}
	u := s.users.Authenticate(string(name), password)
	if u == nil {
		c.deny(acl.Denial{Reason: acl.DeniedAuth, Object: string(by)}, string(name), "toplevel")
		if from := c.source(); from.IsValid() {
			s.stats.refusedFrom = from
			s.guesses.Wrong(from, string(name), password, s.loop.Now())
		}
		return resp.ErrWrongPass
	}
	c.user, c.authenticated = u, true
	c.known()
	return nil
}

// deny notes a denial in ACL LOG.
func (c *session) deny(d acl.Denial, user, context string) {
	now := time.Now()
	if context == "toplevel" && (c.multi != nil || c.inExec) {
		context = "multi"
	}
	c.srv.users.Deny(acl.Entry{Reason: d.Reason, Context: context, Object: d.Object, User: user,
		Client: string(c.describe(nil))}, now)
}

// limited reports whether there is anything the session's user may not do. Our master may
// do everything.
func (c *session) limited() bool { return !c.user.Unlimited() && c.class != classMaster }

// mayRun returns which part of a command the user may not do, if any, in database db.
func (c *session) mayRun(cmd *command.Command, args [][]byte, db int) acl.Denial {
	s := c.srv
	r := cmd.ACLRequest(args, s.aclKeys[:0])
	cmd.AddDatabases(&r, db)
	d := c.user.Check(&r)
	clear(r.Keys)
	s.aclKeys = r.Keys[:0]
	return d
}

// denied is mayRun for a command that was sent: what is denied is noted.
func (c *session) denied(cmd *command.Command, args [][]byte, context string) acl.Denial {
	db := c.ctx.DBIndex
	switch {
	case context == "lua":
		db = c.srv.scripts.caller.ctx.DBIndex // a script selects its own
	case context == "toplevel" && c.multi != nil && c.multi.selects:
		db = c.multi.db
	}
	d := c.mayRun(cmd, args, db)
	if d.Reason != acl.Allowed {
		c.deny(d, c.user.Name(), context)
	}
	return d
}

// refusalOfUser is why the session's user may not run a command.
func (c *session) refusalOfUser(cmd *command.Command, args [][]byte) error {
	if d := c.denied(cmd, args, "toplevel"); d.Reason != acl.Allowed {
		return resp.NewError(d.Error(c.user))
	}
	return nil
}

// refusalInScript is why a script that the session runs may not run a command.
func (c *session) refusalInScript(cmd *command.Command, args [][]byte) error {
	if !c.limited() {
		return nil
	}
	switch c.denied(cmd, args, "lua").Reason {
	case acl.DeniedCommand:
		return resp.Errorf("ERR The user executing the script can't run this command or subcommand")
	case acl.DeniedKey:
		return errScriptKey
	case acl.DeniedDatabase:
		return resp.Errorf("NOPERM No permissions to access database")
	case acl.DeniedChannel:
		return resp.Errorf("ERR The user executing the script can't publish to the channel mentioned in the command")
	}
	return nil
}

// refusalInExec is why a queued command may not run any more.
func (c *session) refusalInExec(cmd *command.Command, args [][]byte) error {
	if !c.limited() {
		return nil
	}
	why := ""
	switch c.denied(cmd, args, "multi").Reason {
	case acl.Allowed:
		return nil
	case acl.DeniedCommand:
		why = "no permission to execute the command or subcommand"
	case acl.DeniedKey:
		why = "no permission to touch the specified keys"
	case acl.DeniedDatabase:
		why = "no permission to access the database"
	case acl.DeniedChannel:
		why = "no permission to access one of the channels used as arguments"
	}
	return resp.NewError("NOPERM ACLs rules changed between the moment the transaction was accumulated and the EXEC call. " +
		"This command is no longer allowed for the following reason: " + why)
}

// aclCommands: https://redis.io/docs/latest/commands/?name=acl
func (s *Server) aclCommands() []command.Row {
	var rows []command.Row
	for _, sub := range acl.Subcommands() {
		rows = append(rows, command.Row{Name: "ACL " + sub.Name, Run: func(ctx *command.Ctx) error {
			return sub.Run(s.aclEnv(ctx), ctx.Args)
		}})
	}
	return rows
}

// aclEnv is the session as ACL's subcommands see it.
func (s *Server) aclEnv(ctx *command.Ctx) *acl.Env {
	c := sessionOf(ctx)
	return &acl.Env{
		Users: s.users, User: c.user, File: s.cfg.ACLFile, Log: &s.log, Out: ctx.Out, Now: time.Now(), Random: rand.Reader,
		Request: func(args [][]byte) (acl.Request, error) {
			r, err := s.table.ACLRequestOf(args)
			if cmd, _ := s.table.Find(args); err == nil && cmd != nil {
				cmd.AddDatabases(&r, ctx.DBIndex)
			}
			return r, err
		},
		Ended:   func(users map[*acl.User]bool) { s.endSessions(c, func(o *session) bool { return users[o.user] }) },
		Changed: func(u *acl.User) { s.endSessions(c, func(o *session) bool { return o.user == u && o.listensTooFar() }) },
	}
}

// endSessions ends those that a change of users concerns, the caller's own once its reply
// is out.
func (s *Server) endSessions(me *session, concerned func(*session) bool) {
	s.eachSession(func(c *session) {
		switch {
		case c.class == classMaster || !concerned(c):
		case c == me:
			c.closeAfter(byUser)
		default:
			c.close(byUser)
		}
	})
}

// listensTooFar reports whether the session has a subscription that its user may not have.
func (c *session) listensTooFar() bool {
	return c.limited() && c.subs.Exceed(c.user)
}
