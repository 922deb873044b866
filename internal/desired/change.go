package desired

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Op is the operation of a [Change].
type Op string

// Operations. Repeating one has no further effect.
const (
	SetSettings Op = "set-settings" // manage Settings
	SetUser     Op = "set-user"     // apply Rules to User as ACL SETUSER does, and manage the result
	DeleteUser  Op = "delete-user"  // keep User deleted
	Unset       Op = "unset"        // stop managing or ignoring Items; the servers keep their values
	Ignore      Op = "ignore"       // stop managing Items, and allow them to differ
	// Adopt manages Items as the master has them, and ignores Ignored. It skips those that are already
	// managed or ignored.
	Adopt     Op = "adopt"
	SetRoster Op = "set-roster"

	// The steps of a password rotation of User; see [Rotation].
	AddPassword     Op = "add-password"
	UsePassword     Op = "use-password"
	RevokePasswords Op = "revoke-passwords"
)

// Change is an operator's request to change the desired state.
type Change struct {
	Op Op `json:"op"`
	// Admin is the operator's login on the data servers. It must be allowed to make such a change there.
	Admin    Login             `json:"admin"`
	Settings map[string]string `json:"settings,omitempty"`
	User     string            `json:"user,omitempty"`
	Rules    []string          `json:"rules,omitempty"`
	Items    []Item            `json:"items,omitempty"`
	Ignored  []Item            `json:"ignored,omitempty"`
	Password []byte            `json:"password,omitempty"`
	Roster   Roster            `json:"roster,omitzero"`
	// Operator says who asks, as the tool knows it. It is shown, but not verified.
	Operator string `json:"operator,omitempty"`
	// Force accepts a setting that evicts data, blocks clients or ends persistence, or replaces a rotation in progress.
	Force bool `json:"force,omitempty"`
}

// Deployment is what a change is checked against.
type Deployment struct {
	// Servers lists the reachable servers, a master first. All have Settings and Users. [Unset] and
	// [Ignore] need none.
	Servers  []Server
	Sentinel Login // the sentinels' login on the data servers
	// Allows returns a function that reports whether u may run a command, given by its ACL name such as
	// "config|set".
	Allows func(u User) func(command string) bool
}

// Next returns the state that results from applying c to s, which may be nil. It fails if c is
// malformed or unsafe. Only a server can tell whether it accepts the values; see [Changed].
func (s *State) Next(c Change, d Deployment) (*State, error) {
	next := s.successor()
	if err := next.apply(c, d); err != nil {
		return nil, err
	}
	if !next.isDefaultPassword(string(next.RequirePass)) {
		next.RequirePass = nil
	}
	if err := errors.Join(next.checkSize(), checkLockout(s, next, c.Admin, d)); err != nil {
		return nil, err
	}
	return next, nil
}

func (s *State) apply(c Change, d Deployment) error {
	switch c.Op {
	case SetSettings:
		return s.applySettings(c, d)
	case Unset, Ignore:
		return s.applyRelease(c)
	case SetRoster:
		s.Roster = c.Roster
		return c.Roster.check()
	case Adopt:
		return s.adopt(c, d)
	}
	if err := checkUserName(c.User); err != nil {
		return err
	}
	switch c.Op {
	case SetUser, DeleteUser:
		return s.applyUser(c, d)
	case AddPassword:
		return s.addPassword(c, d)
	case UsePassword, RevokePasswords:
		return s.continueRotation(c, d)
	}
	return fmt.Errorf("unknown operation %.40q", c.Op)
}

func checkUserName(name string) error {
	if name == "" || len(name) > maxNameBytes || strings.ContainsFunc(name, func(r rune) bool { return unicode.IsSpace(r) || unicode.IsControl(r) }) {
		return fmt.Errorf("%.80q is not a valid user name", name)
	}
	return nil
}

func (s *State) applySettings(c Change, d Deployment) error {
	if len(c.Settings) == 0 {
		return errors.New("no setting was given")
	}
	if err := s.checkPersistence(c, d); err != nil {
		return err
	}
	settings := map[string]string{}
	for _, given := range slices.Sorted(maps.Keys(c.Settings)) {
		name, value := CanonicalName(given), c.Settings[given]
		if err := checkSettingName(name); err != nil {
			return err
		}
		s.setSetting(name, value)
		settings[name] = value
	}
	for i := range d.Servers {
		if harms := UsageOf(d.Servers[i].Addr, &d.Servers[i].Info).Harms(settings); len(harms) > 0 && !c.Force {
			return fmt.Errorf("%s; add --force if that is intended", harms[0].Text)
		}
	}
	return nil
}

func (s *State) applyRelease(c Change) error {
	for _, item := range c.Items {
		var err error
		switch item.Kind {
		case KindUser:
			err = errors.Join(checkUserName(item.Name), s.checkNotRotating(item.Name))
		case KindSetting:
			item.Name = CanonicalName(item.Name)
			err = checkSettingSyntax(item.Name)
		default:
			err = fmt.Errorf("unknown kind %.40q", item.Kind)
		}
		if err != nil {
			return err
		}
		if s.release(item); c.Op == Ignore {
			s.Ignored = append(s.Ignored, item)
		}
	}
	if !s.Manages() {
		s.FormerLogins = nil
	}
	return nil
}

func (s *State) applyUser(c Change, d Deployment) error {
	if c.Op == DeleteUser {
		return s.deleteUser(c.User, d)
	}
	u, exists, err := s.currentUser(c.User, d)
	switch {
	case err != nil && !slices.Contains(c.Rules, "reset") && !slices.Contains(c.Rules, "resetpass"):
		return err
	case !exists && !slices.ContainsFunc(c.Rules, func(r string) bool { return strings.EqualFold(r, "on") || strings.EqualFold(r, "off") }):
		return fmt.Errorf("the master has no user %q: to create it, include the rule on or off", c.User)
	}
	edited, ineffective := u.edit(c.Rules)
	if err := ineffective.check(c.User, d); err != nil {
		return err
	}
	if edited.External {
		return errors.New("passfile and passenv are only allowed in configuration files")
	}
	if !utf8.ValidString(strings.Join(edited.Permissions(), " ")) {
		return fmt.Errorf("the user %q has a pattern that is not UTF-8 text, so it cannot be managed", c.User)
	}
	if !slices.Equal(edited.Hashes, u.Hashes) {
		if err := s.checkNotRotating(c.User); err != nil {
			return err
		}
	}
	s.setUser(c.User, &edited)
	for _, rule := range c.Rules {
		if password, added := strings.CutPrefix(rule, ">"); added {
			s.keepForRequirePass(Login{c.User, []byte(password)}, d)
		}
	}
	return nil
}

// check returns an error if the operator would wrongly believe that a rule has restricted the user.
func (r ineffectiveRules) check(name string, d Deployment) error {
	for _, hash := range r.absentHashes {
		// A replica may have a password that the master lacks. The change removes it there.
		if !slices.ContainsFunc(d.Servers, func(s Server) bool { _, has := slices.BinarySearch(s.Users[name].Hashes, hash); return has }) {
			return fmt.Errorf("the password to remove is not a password of %q; to replace all its passwords, use resetpass", name)
		}
	}
	if len(r.patterns) > 0 {
		all, reset := "keys", "resetkeys"
		if r.patterns[0][0] == '&' {
			all, reset = "channels", "resetchannels"
		}
		return fmt.Errorf("the pattern %.80q has no effect, because %q may use all %s: put %s before it", r.patterns[0], name, all, reset)
	}
	return nil
}

func (s *State) deleteUser(name string, d Deployment) error {
	_, known := s.Users[name]
	switch {
	case name == DefaultUser:
		return errors.New("the user default cannot be deleted: disable it with the rule off")
	case !known && !slices.ContainsFunc(d.Servers, func(server Server) bool { _, has := server.Users[name]; return has }):
		return fmt.Errorf("no reachable server has a user %q", name)
	}
	s.setUser(name, nil)
	return s.checkNotRotating(name)
}

// currentUser returns the managed user or, if it is not managed, the master's.
func (s *State) currentUser(name string, d Deployment) (u User, exists bool, err error) {
	u, exists = s.appliedTo(d.Servers[0]).Users[name]
	if u.External {
		err = fmt.Errorf("the password of %q comes from a file or variable: the sentinels need +acl|getuser to read its hash", name)
	}
	return u, exists, err
}

// Changed returns the part of next that is managed differently than in previous, which may be nil.
func Changed(previous, next *State) *State {
	changed := &State{Settings: maps.Clone(next.Settings), Users: maps.Clone(next.Users)}
	if previous != nil {
		maps.DeleteFunc(changed.Settings, func(name, value string) bool { old, had := previous.Settings[name]; return had && old == value })
		maps.DeleteFunc(changed.Users, func(name string, u *User) bool { old, had := previous.Users[name]; return had && old == u })
	}
	return changed
}
