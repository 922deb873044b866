package sentinel

import (
	"context"
	"time"

	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/resp"
)

// newUsers returns the users of the configuration.
func newUsers(c *Config) (*acl.Users, error) {
	return acl.NewFrom(frontend.OfSentinel.ACL(), acl.Setup{
		AllChannels: c.ACLAllChannels, LogMost: c.ACLLogMost, Password: c.RequirePass, File: c.ACLFile, Lines: c.Users,
	})
}

// userLines returns the lines of sentinel.conf about users, by name; nil if they are in an aclfile.
// The line of the default user is "", so that it is left out, if requirepass says the same.
func (s *Sentinel) userLines() map[string]string {
	c := s.settings()
	if c.ACLFile != "" {
		return nil
	}
	plain := acl.New(frontend.OfSentinel.ACL())
	plain.SetPassword(c.RequirePass)
	lines := map[string]string{}
	for _, name := range s.users.Names() {
		lines[name] = s.users.Line(name)
	}
	if lines[acl.DefaultUser] == plain.Line(acl.DefaultUser) {
		lines[acl.DefaultUser] = ""
	}
	return lines
}

// needsAuth says whether the session has to log in before anything else.
func (c *session) needsAuth() bool {
	return !c.authenticated && !c.s.users.Default().OpenToAll()
}

// startOver makes the session one of the default user. It is logged in if that user needs no
// password, and stays so if a password is set later.
func (c *session) startOver() {
	u := c.s.users.Default()
	c.become(u, u.OpenToAll())
}

// become makes the session that of a user.
func (c *session) become(u *acl.User, authenticated bool) {
	c.user, c.authenticated = u, authenticated
	c.became = time.Now()
	c.s.clients.became(c, authenticated, c.became.Sub(c.s.started))
	c.stats.mu.Lock()
	defer c.stats.mu.Unlock()
	c.stats.user = u
}

// authenticate logs in, or returns the error for the client. command is the name by which AUTH or
// HELLO was called.
func (c *session) authenticate(ctx context.Context, command, name, pass []byte) error {
	c.slowDown(ctx)
	u := c.s.users.Authenticate(string(name), pass)
	if u == nil {
		c.deny(acl.Denial{Reason: acl.DeniedAuth, Object: string(command)}, string(name))
		if from := c.source(); from.IsValid() {
			c.s.guesses.Wrong(from, string(name), pass, time.Now())
		}
		return resp.ErrWrongPass
	}
	c.become(u, true)
	return nil
}

// deny notes a denial in ACL LOG.
func (c *session) deny(d acl.Denial, user string) {
	c.s.users.Deny(acl.Entry{
		Reason: d.Reason, Context: "toplevel", Object: d.Object, User: user, Client: c.describe(time.Now()),
	}, time.Now())
}

// permitted checks the user's permissions.
func (c *session) permitted(cmd *command, args [][]byte) error {
	if c.user.Unlimited() {
		return nil
	}
	r := cmd.ACLRequest(args, nil)
	d := c.user.Check(&r)
	if d.Reason == acl.Allowed || isPeerTalk(cmd, args) && c.s.maySpeakAsPeer(c.user, cmd) {
		return nil
	}
	c.deny(d, c.user.Name())
	return resp.NewError(d.Error(c.user))
}

// isPeerTalk says whether a command is one that only sentinels send: those of SENTINEL RAFT
// but for the operator's.
func isPeerTalk(cmd *command, args [][]byte) bool {
	return cmd.Full == "sentinel|raft" && !resp.Is(args[2], "status") && !resp.Is(args[2], "remove") && !resp.Is(args[2], "transfer")
}

// maySpeakAsPeer reports whether a user may send what only sentinels send, though no rule allows it
// by name: it may send IS-MASTER-DOWN-BY-ADDR, and no rule forbids SENTINEL RAFT by name. So users
// that were written for Redis's sentinels are enough for ours.
func (s *Sentinel) maySpeakAsPeer(u *acl.User, raft *command) bool {
	ask := s.table.Named([]byte("SENTINEL|IS-MASTER-DOWN-BY-ADDR"))
	return ask != nil && !u.Lacks(raft.Full) && u.Check(&acl.Request{ID: ask.ID}).Reason == acl.Allowed
}

// aclCommands: https://redis.io/docs/latest/commands/?name=acl
func aclCommands() (rows []row) {
	for _, sub := range acl.Subcommands() {
		rows = append(rows, row{Name: "ACL " + sub.Name, Run: func(_ context.Context, c *session, args [][]byte) error {
			return sub.Run(c.aclEnv(), args)
		}})
	}
	return rows
}

// aclEnv is the session as ACL's subcommands see it.
func (c *session) aclEnv() *acl.Env {
	return &acl.Env{
		Users: c.s.users, User: c.user, File: c.s.settings().ACLFile, Log: &c.s.log, Out: &c.w, Now: time.Now(), Random: c.s.opts.Random,
		Request: c.s.table.ACLRequestOf, Ended: c.endUsers, Changed: c.s.endSubscribers,
	}
}

// endUsers ends all sessions of some users, the caller's own once its reply is out.
func (c *session) endUsers(users map[*acl.User]bool) {
	for _, o := range c.s.clients.list(func(o *session) bool { return users[o.userNow()] }) {
		o.end(o == c)
	}
}

// userNow returns the user of the session, for other goroutines.
func (c *session) userNow() *acl.User {
	c.stats.mu.Lock()
	defer c.stats.mu.Unlock()
	return c.stats.user
}

// endSubscribers ends the sessions of a user that are subscribed to a channel which the user may no
// longer read.
func (s *Sentinel) endSubscribers(u *acl.User) {
	for _, c := range s.clients.list(func(o *session) bool { return o.userNow() == u && o.listensTooFar(u) }) {
		c.kill()
	}
}
