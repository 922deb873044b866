package server

import (
	"crypto/rand"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/internal/disconnect"
)

// This file enforces the ACL rules of package acl before each command, and closes sessions whose user
// loses a permission they are using.

// initUsers adopts the ACL users, and applies later configuration changes to them.
func (s *Server) initUsers(users *acl.Users) {
	c := s.cfg
	s.users = users
	s.cfg.OnChange(func() error { users.SetPasswordAt(c.PasswordAt("requirepass"), c.RequirePass); return nil }, "requirepass")
	s.cfg.OnChange(func() error { users.Configure(c.ACLPubsubDefault == "allchannels", int(c.ACLLogMaxLen)); return nil },
		"acl-pubsub-default", "acllog-max-len")
	s.cfg.UserLines = s.userLines
}

// userLines returns the "user" lines for CONFIG REWRITE, or nil if aclfile is set.
func (s *Server) userLines() (lines []string) {
	if s.cfg.ACLFile != "" {
		return nil
	}
	for _, name := range s.users.Names() {
		lines = append(lines, s.users.Line(name))
	}
	return lines
}

// resetAuth switches to the default user. The session is authenticated only if that user needs no
// password.
func (c *session) resetAuth() {
	c.user = c.srv.users.Default()
	c.authenticated, c.byOwnCertificate = c.user.OpenToAll(), false
}

// authSatisfied reports whether the session is authenticated or does not need to be.
func (c *session) authSatisfied() bool { return c.authenticated || c.srv.users.Default().OpenToAll() }

// authenticate verifies the credentials and switches the session to that user. cmdName is recorded in
// ACL LOG on failure.
func (c *session) authenticate(cmdName, name, password []byte) error {
	s := c.srv
	if c.inExec && s.authThrottle.Wait(c.source(), s.loop.Now()) > 0 {
		return errAuthThrottled
	}
	u := s.users.Authenticate(string(name), password)
	if u == nil {
		c.deny(acl.Denial{Reason: acl.DeniedAuth, Object: string(cmdName)}, string(name), "toplevel")
		if from := c.source(); from.IsValid() {
			s.stats.RefusedFrom = from
			s.authThrottle.RecordFailure(from, string(name), password, s.loop.Now())
		}
		s.signals.Login(c.example(), s.users.Get(string(name)))
		return resp.ErrWrongPass
	}
	c.user, c.authenticated, c.byOwnCertificate = u, true, false
	c.untrackUnauthenticated()
	return c.admitUser()
}

// deny records a denial in ACL LOG.
func (c *session) deny(d acl.Denial, user, context string) {
	now := time.Now()
	if context == "toplevel" && (c.multi != nil || c.inExec) {
		context = "multi"
	}
	c.srv.users.Deny(acl.Entry{Reason: d.Reason, Context: context, Object: d.Object, User: user,
		Client: c.srv.sessions.Describe(c)}, now)
}

// limited reports whether the session needs ACL checks. The master link is exempt.
func (c *session) limited() bool { return !c.user.Unlimited() && c.class != classMaster }

// aclDenial checks a command in database db against the user's permissions and returns the denial, if
// any.
func (c *session) aclDenial(cmd *command.Command, args [][]byte, db int) acl.Denial {
	if cmd.Added == nil && c.user.AllowsAnyArguments(cmd.ID) {
		return acl.Denial{}
	}
	s := c.srv
	r := cmd.ACLRequest(args, s.reused.aclKeys[:0])
	cmd.AddDatabases(&r, db)
	d := c.user.Check(&r)
	clear(r.Keys)
	s.reused.aclKeys = r.Keys[:0]
	return d
}

// checkAndLogACL calls aclDenial for the database the command will run in, and records any denial in
// ACL LOG.
func (c *session) checkAndLogACL(cmd *command.Command, args [][]byte, context string) acl.Denial {
	db := c.ctx.DBIndex
	switch {
	case context == "lua":
		db = c.srv.scripts.caller.ctx.DBIndex // a script has its own selected database
	case context == "toplevel" && c.multi != nil && c.multi.selects:
		db = c.multi.db
	}
	d := c.aclDenial(cmd, args, db)
	if d.Reason != acl.Allowed {
		if allowsRestricted(c.srv.cfg, cmd, args) {
			return acl.Denial{}
		}
		c.deny(d, c.user.Name(), context)
	}
	return d
}

// allowsRestricted reports whether a user without the permission for a command gets a part of its reply.
// The command's handler must then ask isRestricted.
func allowsRestricted(cfg *config.Config, cmd *command.Command, args [][]byte) bool {
	switch cmd.Full {
	case "client|list":
		return cfg.ListOwnClients
	case "config|get": // an empty reply would claim that a private directive does not exist
		return cfg.GetPublicSettings && !slices.ContainsFunc(args[2:], func(name []byte) bool { return cfg.Private(string(name)) })
	}
	return false
}

// isRestricted reports whether the command runs only because of allowsRestricted.
func isRestricted(ctx *command.Ctx) bool {
	c := sessionOf(ctx)
	return c.limited() && c.aclDenial(ctx.Cmd, ctx.Args, ctx.DBIndex).Reason != acl.Allowed
}

// checkACL returns an error if the session's user may not run the command.
func (c *session) checkACL(cmd *command.Command, args [][]byte) error {
	if d := c.checkAndLogACL(cmd, args, "toplevel"); d.Reason != acl.Allowed {
		if c.srv.cfg.GetPublicSettings && cmd.Full == "config|set" { // a framework dislikes what it has read
			return resp.NewError(d.Error(c.user) + "; an administrator can change the setting with vedette config set")
		}
		return resp.NewError(d.Error(c.user))
	}
	return nil
}

// checkACLInScript is like checkACL, for a command called by the session's script.
func (c *session) checkACLInScript(cmd *command.Command, args [][]byte) error {
	if !c.limited() {
		return nil
	}
	switch c.checkAndLogACL(cmd, args, "lua").Reason {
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

// checkACLInExec rechecks a queued command, since the ACL rules may have changed before EXEC.
func (c *session) checkACLInExec(cmd *command.Command, args [][]byte) error {
	if !c.limited() {
		return nil
	}
	reason := ""
	switch c.checkAndLogACL(cmd, args, "multi").Reason {
	case acl.Allowed:
		return nil
	case acl.DeniedCommand:
		reason = "no permission to execute the command or subcommand"
	case acl.DeniedKey:
		reason = "no permission to touch the specified keys"
	case acl.DeniedDatabase:
		reason = "no permission to access the database"
	case acl.DeniedChannel:
		reason = "no permission to access one of the channels used as arguments"
	}
	return resp.NewError("NOPERM ACLs rules changed between the moment the transaction was accumulated and the EXEC call. " +
		"This command is no longer allowed for the following reason: " + reason)
}

// aclCommands: https://redis.io/docs/latest/commands/?name=acl
func (s *Server) aclCommands() []command.Row {
	var rows []command.Row
	for _, sub := range acl.Subcommands() {
		rows = append(rows, command.Row{Name: "ACL " + sub.Name, Run: func(ctx *command.Ctx) error {
			defer s.changeLog.WatchUsers(sessionOf(ctx), ctx, s.users)()
			return sub.Run(s.aclEnv(ctx), ctx.Args)
		}})
	}
	return rows
}

// aclEnv returns the environment in which ACL subcommands run.
func (s *Server) aclEnv(ctx *command.Ctx) *acl.Env {
	c := sessionOf(ctx)
	return &acl.Env{
		Users: s.users, User: c.user, File: s.cfg.ACLFile, Log: &s.log, Out: ctx.Out, Now: time.Now(), Random: rand.Reader,
		ReplyVersion: s.cfg.ReplyVersion,
		Request: func(args [][]byte) (acl.Request, error) {
			r, err := s.table.ACLRequestOf(args)
			if cmd, _ := s.table.Find(args); err == nil && cmd != nil {
				cmd.AddDatabases(&r, ctx.DBIndex)
			}
			return r, err
		},
		Disconnect: func(users map[*acl.User]bool) { s.endSessions(c, func(o *session) bool { return users[o.user] }) },
		Changed: func(u *acl.User) {
			s.endSessions(c, func(o *session) bool { return o.user == u && o.hasDeniedSubscription() })
		},
	}
}

// endSessions closes the sessions affected by an ACL change. The caller's session is closed after its
// reply is sent.
func (s *Server) endSessions(caller *session, affected func(*session) bool) {
	s.sessions.Each(func(c *session) {
		switch {
		case c.class == classMaster || !affected(c):
		case c == caller:
			c.closeAfter(disconnect.ACLChange)
		default:
			c.close(disconnect.ACLChange)
		}
	})
}

// hasDeniedSubscription reports whether the session has a subscription that its user's ACL forbids.
func (c *session) hasDeniedSubscription() bool {
	return c.limited() && c.subs.AnyDenied(c.user)
}

// refreshSecrets reloads changed certificate and password files in the background.
func (s *Server) refreshSecrets() {
	id := s.transport.Identity()
	if id == nil && !s.passwords.Any() && !s.users.PasswordsElsewhere() || s.refreshingSecrets.Swap(true) {
		return
	}
	s.loop.Go(func() {
		defer s.refreshingSecrets.Store(false)
		if id != nil {
			id.Renew(&s.log)
			id.Warn(&s.log, time.Now())
		}
		s.users.Refresh(&s.log)
		if changed := s.passwords.Look(&s.log); changed != nil {
			s.loop.Post(func() { s.renewPasswords(changed) })
		}
	})
}

// renewPasswords applies passwords whose files have changed.
func (s *Server) renewPasswords(changed map[string]string) {
	if err := s.cfg.RenewPasswords(changed); err != nil {
		s.log.Warn().Err(err).Msg("the new password cannot be used")
	}
	s.applyConfig()
}
