package importer

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/desired"
	"github.com/vedette-ha/vedette/internal/desired/remote"
	"github.com/vedette-ha/vedette/internal/text/shellquote"
)

// maxUserWarnings keeps the record within its size limit.
const maxUserWarnings = 20

// users are a server's ACL users by name, or nil if it does not list them. The replication stream has no ACL
// changes, so they are compared before each cutover and rollback.
type users = map[string]desired.User

// UserBaseline shows which users change during a migration. Nothing in it is derived from a password.
type UserBaseline struct {
	Own []string `json:"own,omitempty"` // users that the target had before
	// OwnPasswords counts the passwords of the target's default user that did not come from the source.
	OwnPasswords int `json:"own_passwords,omitempty"`
	// SharedPasswords counts those that it had in common with the source's before the import.
	SharedPasswords int `json:"shared_passwords,omitempty"`
	// Source has the [digest] of each user that --import-users covers, or "" until its import is complete.
	Source map[string]string `json:"source,omitempty"`
	Target map[string]string `json:"target,omitempty"` // digests at the cutover
}

// digest identifies a user's state and permissions. Products spell rules differently, so only digests from the same
// side can be compared.
func digest(u desired.User) string { return desired.Hash(fmt.Sprint(u.Enabled, u.Permissions()))[:12] }

// extraHashes returns the password hashes of u that v lacks.
func extraHashes(u, v desired.User) []string {
	return slices.DeleteFunc(slices.Clone(u.Hashes), func(hash string) bool { return slices.Contains(v.Hashes, hash) })
}

func hashRules(hashes []string) (rules []string) {
	for _, hash := range hashes {
		rules = append(rules, "#"+hash)
	}
	return rules
}

// newUserBaseline takes the users from before the first import.
func newUserBaseline(source, target users) UserBaseline {
	b := UserBaseline{Source: map[string]string{}, OwnPasswords: len(extraHashes(target[desired.DefaultUser], source[desired.DefaultUser]))}
	b.SharedPasswords = len(target[desired.DefaultUser].Hashes) - b.OwnPasswords
	for _, name := range userNames(source, target) {
		u := source[name]
		switch existing, exists := target[name]; {
		case name == desired.DefaultUser:
		case exists && !slices.Equal(u.Rules(), existing.Rules()):
			b.Own = append(b.Own, name)
		case u.Enabled && !u.NoPass:
			b.Source[name] = digest(u)
		}
	}
	return b
}

func userNames(a, b users) []string {
	names := slices.AppendSeq(slices.Collect(maps.Keys(a)), maps.Keys(b))
	slices.Sort(names)
	return slices.Compact(names)
}

// reimports returns the changes that bring the imported users up to date.
func (b UserBaseline) reimports(source, target users) (changes []desired.Change) {
	for _, name := range userNames(source, target) {
		u := source[name]
		existing, exists := target[name]
		before, imported := b.Source[name]
		var rules []string
		switch {
		case !u.Enabled:
			if imported && existing.Enabled && before != digest(u) {
				rules = []string{"reset"} // "off" would leave open connections their permissions
			}
		case u.NoPass:
			if imported && exists && before != digest(u) { // it keeps its passwords
				u.NoPass, u.Hashes = false, existing.Hashes
				rules = u.Rules()
			}
		case name == desired.DefaultUser: // keeps the target's permissions and passwords
			if !existing.NoPass && !exceeds(existing, u) {
				rules = hashRules(extraHashes(u, existing))
			}
		case exists && !imported:
		case before != digest(u), exists && len(extraHashes(u, existing)) > 0 && exceeds(existing, u):
			rules = u.Rules()
		case exists && !slices.Equal(u.Hashes, existing.Hashes):
			rules = append([]string{"resetpass"}, hashRules(u.Hashes)...)
		}
		if len(rules) > 0 {
			changes = append(changes, desired.Change{Op: desired.SetUser, User: name, Rules: rules})
		}
	}
	return changes
}

// widenedDefault returns a reason if the source has restricted its default user since its passwords were imported.
func (b UserBaseline) widenedDefault(source, target desired.User) string {
	switch shared := len(target.Hashes) - len(extraHashes(target, source)); {
	case !target.Enabled || shared <= b.SharedPasswords:
	case !source.Enabled:
		return "the source has disabled its user default, whose imported password works on the target. Run: vedette user set default '<PASSWORD'"
	case exceeds(target, source):
		return "the imported password of the user default allows more on the target than on the source (to restrict it: " + restrictDefault(source, target) + ")"
	}
	return ""
}

// differences describes the logins that change when clients move from one side to the other.
func (b UserBaseline) differences(goal Goal, from, to users) (lines []string) {
	side, command, known := "target", "Run: vedette user set", b.Source
	if goal == Rollback {
		side, command, known = "source", "Send each of its servers: ACL SETUSER", b.Target
	}
	for _, name := range userNames(from, to) {
		u, v, command := from[name], to[name], command
		report := func(fault string, rules ...string) {
			line := fmt.Sprintf("the user %s %s on the %s. %s", name, fault, side, command)
			for _, word := range append([]string{name}, rules...) {
				line += " " + shellquote.Quote(word)
			}
			lines = append(lines, line)
		}
		whole, ownPasswords := append([]string{"reset", "on", ">PASSWORD"}, u.Permissions()...), 0
		if name == desired.DefaultUser && goal == Cutover {
			ownPasswords = b.OwnPasswords
		}
		lockedOut := !v.NoPass && (u.NoPass || len(extraHashes(u, v)) > 0)
		switch {
		case slices.Contains(b.Own, name):
			if goal == Cutover && u.Enabled && (lockedOut || !v.Enabled) {
				lines = append(lines, "the target has another user "+name+". Give its clients a new one: vedette user set NAME on RULE ... --new-password-file FILE")
			}
		case !u.Enabled:
			if v.Enabled && known[name] != "" && known[name] != digest(u) {
				report("was deleted or disabled, but can log in", "off")
			}
		case !v.Enabled:
			report("is missing or disabled", whole...)
		case u.NoPass && lockedOut:
			report("needs a password, which its clients must send,", ">PASSWORD")
		case name == desired.DefaultUser && goal == Cutover && lockedOut && exceeds(v, u):
			lines = append(lines, "the user default lacks one of its clients' passwords on the target, where it has more permissions. Run: "+restrictDefault(u, v)+" '>PASSWORD'")
		case name != desired.DefaultUser && known[name] != "" && known[name] != digest(u):
			report("has outdated permissions", whole...)
		default:
			if lockedOut {
				report("lacks one of its clients' passwords", ">PASSWORD")
			}
			if len(extraHashes(v, u)) > ownPasswords { // applications that have not moved may depend on it
				command = "Keep it if any client still uses it. Otherwise " + strings.ToLower(command[:1]) + command[1:]
				report("has an extra password, which may have been revoked,", "<OLD-PASSWORD")
			}
		}
	}
	if more := len(lines) - maxUserWarnings; more > 0 {
		lines = append(lines[:maxUserWarnings], fmt.Sprintf("%d more logins differ: compare ACL LIST on both sides", more))
	}
	return lines
}

// readServer returns a server's settings and users.
func readServer(ctx context.Context, c *conn) (*desired.Server, error) {
	ctx, cancel := context.WithTimeout(ctx, replyTimeout)
	defer cancel()
	return remote.Server{Addr: c.addr, Do: c.Do}.Read(ctx)
}

// sides has the settings and users of the source and the target.
type sides struct {
	source, target *desired.Server
	uneven         []string // users whose permissions differ among the source's shards; they count as disabled
	unlisted       bool     // the source refuses COMMAND INFO
}

// readSides reads both sides, and translates the source's users. The target has the keys of all shards, so a password
// counts only if each shard gives it the same permissions.
func readSides(ctx context.Context, masters shards, target *conn) (s sides, err error) {
	for _, sh := range masters {
		server, err := readServer(ctx, sh.conn)
		if err != nil {
			return s, err
		}
		table, listed, err := readCommandTable(sh)
		if err != nil {
			return s, err
		}
		for name, u := range server.Users {
			server.Users[name] = table.translate(u)
		}
		if s.unlisted = s.unlisted || !listed; s.source == nil || server.Users == nil {
			s.source = server
		} else {
			s.uneven = append(s.uneven, intersect(s.source.Users, server.Users)...)
		}
	}
	s.target, err = readServer(ctx, target)
	return s, err
}

// intersect disables the users of all that allow a password more than another shard does, and returns their names.
func intersect(all, shard users) (disabled []string) {
	for _, name := range slices.Sorted(maps.Keys(all)) {
		u, v := all[name], shard[name]
		if u.Enabled && (!v.Enabled || exceeds(u, v) || !v.NoPass && len(extraHashes(u, v)) > 0) {
			all[name], disabled = u.With("off"), append(disabled, name)
		}
	}
	return disabled
}

// reviewUsers repeats --import-users before a cutover, and records the logins that still differ. It returns a
// reason if an import has failed.
func (d *Driver) reviewUsers(ctx context.Context, s *State, sourceMaster *conn) (reason string, err error) {
	c, err := d.dialTarget(ctx)
	if err != nil {
		return "", err
	}
	defer c.close()
	f, err := sourceMaster.info()
	masters := shards{{conn: sourceMaster, fields: f}}
	if err == nil && s.Cluster() {
		if masters, err = d.dialShards(ctx, &s.Plan); err == nil {
			defer masters.close()
		}
	}
	if err != nil {
		return "", err
	}
	both, err := readSides(ctx, masters, c)
	if err != nil {
		return "", err
	}
	source, target := both.source.Users, both.target.Users
	if source != nil && target != nil && s.Goal == Cutover && slices.Contains(s.Imported, "import-users") {
		if reason, err := d.reimportUsers(ctx, s, source, target); reason != "" || err != nil {
			return reason, err
		}
		if both.target, err = readServer(ctx, c); err != nil {
			return "", err
		}
		target = both.target.Users
	}
	_, err = d.commit(ctx, func(now *State) error {
		switch {
		case source == nil || target == nil:
			now.UserWarnings = []string{"users were not compared, because a side refuses ACL LIST"}
		case s.Goal == Rollback:
			now.UserWarnings = now.Users.differences(Rollback, target, source)
		default:
			now.UserWarnings, now.Users.Target = now.Users.differences(Cutover, source, target), map[string]string{}
			for name, u := range target {
				now.Users.Target[name] = digest(u)
			}
		}
		return nil
	})
	return "", err
}

func (d *Driver) reimportUsers(ctx context.Context, s *State, source, target users) (reason string, err error) {
	if reason := s.Users.widenedDefault(source[desired.DefaultUser], target[desired.DefaultUser]); reason != "" {
		return reason, nil
	}
	for _, change := range s.Users.reimports(source, target) {
		record := func(digest string) error {
			return d.advance(ctx, s, s.Phase, func(s *State) {
				if s.Users.Source == nil {
					s.Users.Source = map[string]string{}
				}
				if change.User != desired.DefaultUser {
					s.Users.Source[change.User] = digest
				}
			})
		}
		// Recording the name first keeps the next driver from taking a new user for the target's own.
		if err := record(s.Users.Source[change.User]); err != nil {
			return "", err
		}
		if err := d.Import(change); err != nil {
			return fmt.Sprintf("the user %s has changed on the source, and cannot be imported: %s", change.User, strings.TrimSuffix(err.Error(), ".")), ctx.Err()
		}
		if err := record(digest(source[change.User])); err != nil {
			return "", err
		}
	}
	return "", nil
}
