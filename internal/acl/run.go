package acl

import (
	"encoding/hex"
	"errors"
	"io"
	"strings"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/replyversion"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/conf"
)

// Env is the server and connection context of an ACL subcommand.
type Env struct {
	Users  *Users
	User   *User // the calling connection's user
	Out    *resp.Writer
	Now    time.Time
	Random io.Reader
	// Request builds the request that DRYRUN checks. Its error (unknown command, wrong arity) is sent
	// to the client.
	Request func(args [][]byte) (Request, error)
	// Disconnect closes the connections of the given users. They are batched to avoid one scan of all
	// connections per user.
	Disconnect func(users map[*User]bool)
	// Changed is called after a user's permissions change. It must close connections whose
	// subscriptions are no longer allowed.
	Changed func(u *User)
	File    string // path of the aclfile, if any
	Log     *zerolog.Logger

	ReplyVersion replyversion.Version
}

// fileMode keeps a saved aclfile private, since it contains password hashes.
const fileMode = 0o600

// Subcommand is an ACL subcommand.
type Subcommand struct {
	Name string // upper case
	run  func(e *Env, args [][]byte) error
}

// Subcommands returns all ACL subcommands. The caller must check arity.
func Subcommands() []Subcommand {
	return []Subcommand{
		{"CAT", (*Env).cat}, {"DELUSER", (*Env).delUser}, {"DRYRUN", (*Env).dryRun},
		{"GENPASS", (*Env).genPass}, {"GETUSER", (*Env).getUser}, {"HELP", (*Env).help},
		{"LIST", (*Env).list}, {"LOAD", (*Env).load}, {"LOG", (*Env).log}, {"SAVE", (*Env).save},
		{"SETUSER", (*Env).setUser}, {"USERS", (*Env).users}, {"WHOAMI", (*Env).whoAmI},
	}
}

// Run executes the subcommand; args starts with "ACL". It either writes a reply or returns an error for
// the client.
func (s Subcommand) Run(e *Env, args [][]byte) error { return s.run(e, args) }

func arityError(args [][]byte) error {
	return resp.Errorf("ERR unknown subcommand or wrong number of arguments for '%.128s'. Try ACL HELP.", args[1])
}

func (e *Env) strings(list []string) {
	e.Out.Array(len(list))
	for _, s := range list {
		e.Out.BulkString(s)
	}
}

// ACL CAT [category]
func (e *Env) cat(args [][]byte) error {
	switch len(args) {
	case 2:
		e.strings(Categories())
		return nil
	case 3:
		names, ok := e.Users.table.In(string(args[2]))
		if !ok {
			return resp.Errorf("ERR Unknown category '%s'", args[2])
		}
		e.strings(names)
		return nil
	}
	return arityError(args)
}

// ACL DELUSER name [name ...]
func (e *Env) delUser(args [][]byte) error {
	for _, name := range args[2:] {
		if string(name) == DefaultUser {
			return resp.NewError("ERR The 'default' user cannot be removed")
		}
	}
	deleted := map[*User]bool{}
	for _, name := range args[2:] {
		if u := e.Users.Delete(string(name)); u != nil {
			deleted[u] = true
		}
	}
	if len(deleted) > 0 {
		e.Disconnect(deleted)
	}
	e.Out.Int(int64(len(deleted)))
	return nil
}

// ACL DRYRUN name command [arg ...]
func (e *Env) dryRun(args [][]byte) error {
	u := e.Users.Get(string(args[2]))
	if u == nil {
		return resp.Errorf("ERR User '%s' not found", args[2])
	}
	r, err := e.Request(args[3:])
	if err != nil {
		return err
	}
	if d := u.Check(&r); d.Reason != Allowed {
		e.Out.BulkString(d.explain(u))
		return nil
	}
	e.Out.Status("OK")
	return nil
}

// maxPassBits is the largest size that ACL GENPASS accepts.
const maxPassBits = 4096

// ACL GENPASS [bits]
func (e *Env) genPass(args [][]byte) error {
	bits := int64(256)
	if len(args) > 3 {
		return arityError(args)
	}
	if len(args) == 3 {
		var ok bool
		if bits, ok = resp.ParseInt(args[2]); !ok {
			return resp.ErrNotInteger
		}
		if bits <= 0 || bits > maxPassBits {
			return resp.NewError("ERR ACL GENPASS argument must be the number of bits for the output password, " +
				"a positive number up to 4096")
		}
	}
	digits := int(bits+3) / 4
	b := make([]byte, (digits+1)/2)
	if _, err := io.ReadFull(e.Random, b); err != nil {
		return err
	}
	e.Out.BulkString(hex.EncodeToString(b)[:digits])
	return nil
}

// ACL GETUSER name
func (e *Env) getUser(args [][]byte) error {
	u := e.Users.Get(string(args[2]))
	if u == nil {
		e.Out.Null()
		return nil
	}
	p, w := u.p.Load(), e.Out
	pairs, databases := 2+e.ReplyVersion.Count(replyversion.Redis62, 1), e.Users.showsDatabases() && e.ReplyVersion.Has(replyversion.Valkey)
	if databases {
		pairs++
	}
	w.Map(pairs + 2 + e.ReplyVersion.Count(replyversion.Redis70, 1))
	w.BulkString("flags")
	flags := p.flags()
	w.Set(len(flags))
	for _, f := range flags {
		w.BulkString(f)
	}
	w.BulkString("passwords")
	e.strings(p.allPasswords())
	if !e.ReplyVersion.Has(replyversion.Redis70) {
		e.patternLists(p.root)
		return nil
	}
	e.selector(p.root, databases)
	w.BulkString("selectors")
	w.Array(len(p.others))
	for _, s := range p.others {
		w.Map(pairs)
		e.selector(s, databases)
	}
	return nil
}

// selector writes the commands, keys and channels fields of ACL GETUSER, and optionally databases.
func (e *Env) selector(s *selector, databases bool) {
	for _, word := range []string{
		"commands", s.commandText(),
		"keys", strings.Join(s.keyWords(), " "),
		"channels", strings.Join(s.channelWords(), " "),
	} {
		e.Out.BulkString(word)
	}
	if databases {
		e.Out.BulkString("databases")
		e.Out.BulkString(strings.TrimPrefix(s.databases.rule(), "resetdbs"))
	}
}

// patternLists is like selector for Redis 6, which lists patterns instead of rules.
func (e *Env) patternLists(s *selector) {
	list := func(name string, all bool, patterns []string) {
		if all {
			patterns = []string{"*"}
		}
		e.Out.BulkString(name)
		e.strings(patterns)
	}
	e.Out.BulkString("commands")
	e.Out.BulkString(s.commandText())
	list("keys", s.allKeys, s.keys.Keys())
	if e.ReplyVersion.Has(replyversion.Redis62) {
		list("channels", s.allChannels, s.channels.Keys())
	}
}

func (e *Env) list(_ [][]byte) error {
	e.strings(e.Users.List())
	return nil
}

func (e *Env) users(_ [][]byte) error {
	e.strings(e.Users.Names())
	return nil
}

func (e *Env) whoAmI(_ [][]byte) error {
	e.Out.BulkString(e.User.name)
	return nil
}

var errNoFile = resp.NewError("ERR This Redis instance is not configured to use an ACL file. You may want to " +
	"specify users via the ACL SETUSER command and then issue a CONFIG REWRITE (assuming you have a Redis " +
	"configuration file set) in order to store users in the Redis configuration.")

// ACL LOAD
func (e *Env) load(_ [][]byte) error {
	if e.File == "" {
		return errNoFile
	}
	text, err := readFile(e.File)
	if err != nil {
		return resp.Errorf("ERR %v", err)
	}
	ended, err := e.Users.Load(e.File, text)
	if err != nil {
		return resp.Errorf("ERR %v", err)
	}
	if len(ended) > 0 {
		e.Disconnect(ended)
	}
	e.Changed(e.Users.Default())
	e.Out.Status("OK")
	return nil
}

// ACL SAVE
func (e *Env) save(_ [][]byte) error {
	if e.File == "" {
		return errNoFile
	}
	if err := conf.WriteAtomic(e.File, []byte(e.Users.Text()), fileMode); err != nil {
		e.Log.Warn().Err(err).Str("path", e.File).Msg("The ACL file cannot be written")
		return resp.NewError("ERR There was an error trying to save the ACLs. " +
			"Please check the server logs for more information")
	}
	e.Out.Status("OK")
	return nil
}

// ACL SETUSER name [rule ...]
func (e *Env) setUser(args [][]byte) error {
	name := string(args[2])
	if !ValidName(name) {
		return resp.NewError("ERR Usernames can't contain spaces or null characters")
	}
	rules := make([]string, 0, len(args)-3)
	for _, a := range args[3:] {
		if isExternalPasswordRule(string(a)) {
			return resp.NewError("ERR Error in ACL SETUSER modifier " + (&RuleError{string(a), errExternalPassword.Error()}).Error())
		}
		rules = append(rules, string(a))
	}
	known := e.Users.Get(name) != nil
	u, err := e.Users.Set(name, rules)
	var bad *RuleError
	switch {
	case errors.As(err, &bad) && bad.Reason == "":
		return resp.NewError("ERR " + bad.Error())
	case err != nil:
		return resp.NewError("ERR Error in ACL SETUSER modifier " + err.Error())
	}
	if known { // a newly created user has no connections to recheck
		e.Changed(u)
	}
	e.Out.Status("OK")
	return nil
}

// defaultLogCount is the number of entries that ACL LOG returns by default.
const defaultLogCount = 10

// ACL LOG [count | RESET]
func (e *Env) log(args [][]byte) error {
	count := int64(defaultLogCount)
	if len(args) > 3 {
		return arityError(args)
	}
	if len(args) == 3 {
		if strings.EqualFold(string(args[2]), "reset") {
			e.Users.ClearLog()
			e.Out.Status("OK")
			return nil
		}
		var ok bool
		if count, ok = resp.ParseInt(args[2]); !ok {
			return resp.ErrNotInteger
		}
	}
	entries := e.Users.Log(int(max(count, 0)))
	e.Out.Array(len(entries))
	for i := range entries {
		e.entry(&entries[i])
	}
	return nil
}

func (e *Env) entry(l *Entry) {
	w := e.Out
	w.Map(7 + e.ReplyVersion.Count(replyversion.Redis72, 3))
	w.BulkString("count")
	w.Int(l.Count)
	for _, s := range []string{"reason", l.Reason.String(), "context", l.Context, "object", l.Object, "username", l.User} {
		w.BulkString(s)
	}
	w.BulkString("age-seconds")
	w.Double(float64(e.Now.Sub(l.Updated).Milliseconds()) / 1000)
	w.BulkString("client-info")
	w.BulkString(e.ReplyVersion.ClientLine(l.Client))
	if !e.ReplyVersion.Has(replyversion.Redis72) {
		return
	}
	w.BulkString("entry-id")
	w.Int(l.ID)
	w.BulkString("timestamp-created")
	w.Int(l.Created.UnixMilli())
	w.BulkString("timestamp-last-updated")
	w.Int(l.Updated.UnixMilli())
}

func (e *Env) help(_ [][]byte) error {
	lines := strings.Split(helpText, "\n")
	e.Out.Array(len(lines))
	for _, l := range lines {
		e.Out.Status(l)
	}
	return nil
}

const helpText = `ACL <subcommand> [<arg> [value] [opt] ...]. Subcommands are:
CAT [<category>]
    List the categories, or the commands in a category.
DELUSER <username> [<username> ...]
    Delete users and close their connections.
DRYRUN <username> <command> [<arg> ...]
    Check whether a user may run a command, without running it.
GETUSER <username>
    Show a user's permissions.
GENPASS [<bits>]
    Generate a random password (default: 256 bits).
LIST
    Show all users in configuration file format.
LOAD
    Reload the users from the aclfile.
LOG [<count> | RESET]
    Show or clear the log of recent denials.
SAVE
    Write the users to the aclfile.
SETUSER <username> <attribute> [<attribute> ...]
    Create or modify a user with rules such as on, >password, +get, ~key:*.
USERS
    List all usernames.
WHOAMI
    Show the username of this connection.
HELP
    Show this text.`
