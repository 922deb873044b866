package desired

import (
	"errors"
	"fmt"
	"slices"
	"unicode/utf8"
)

// Rotation is a password change in progress. Both passwords are valid in between its steps:
//
//  1. [AddPassword] adds the new password to the user.
//  2. [UsePassword] makes replicas and sentinels log in with it, if they use that user. The operator
//     then updates the applications.
//  3. [RevokePasswords] removes all other passwords.
//
// Each step requires that the reachable servers have applied the previous one.
type Rotation struct {
	Login      // the user and its new password
	InUse bool `json:"in_use,omitempty"` // step 2 is committed
}

// maxPasswordBytes is the limit that password files have.
const maxPasswordBytes = 4096

func (s *State) checkNotRotating(user string) error {
	if s.Rotation != nil && s.Rotation.Name() == user {
		return fmt.Errorf("the password of %q is being rotated: finish that first with vedette rotate-password", user)
	}
	return nil
}

func (s *State) addPassword(c Change, d Deployment) error {
	login := Login{c.User, c.Password}
	u, exists, err := s.currentUser(c.User, d)
	switch r := s.Rotation; {
	case len(c.Password) == 0 || len(c.Password) > maxPasswordBytes || !utf8.Valid(c.Password):
		return fmt.Errorf("the new password must be UTF-8 text of 1 to %d bytes", maxPasswordBytes)
	case r != nil && r.Equal(login):
		return nil
	case r != nil && r.Name() != c.User:
		return s.checkNotRotating(r.Name())
	case r != nil && !c.Force:
		return fmt.Errorf("the password of %q is being rotated to a different one: finish that first, or add --force to replace it", c.User)
	case err != nil:
		return err
	case !exists:
		return fmt.Errorf("the master has no user %q", c.User)
	case u.NoPass:
		return fmt.Errorf("the user %q needs no password, so adding one would lock its clients out: use vedette user set", c.User)
	}
	u = u.With(">" + string(c.Password))
	s.setUser(c.User, &u)
	s.Rotation = &Rotation{Login: login}
	if s.Rotation.Replaces(d.Sentinel) {
		older := slices.DeleteFunc(slices.Clone(s.FormerLogins), d.Sentinel.Equal)
		s.FormerLogins = append([]Login{d.Sentinel}, older[:min(len(older), maxFormerLogins-1)]...)
	}
	return nil
}

func (s *State) continueRotation(c Change, d Deployment) error {
	r := s.Rotation
	switch {
	case r == nil && c.Op == RevokePasswords && s.Users[c.User] != nil && len(s.Users[c.User].Hashes) == 1:
		return nil // a retry
	case r == nil || r.Name() != c.User:
		return fmt.Errorf("the password of %q is not being rotated", c.User)
	case len(c.Password) > 0 && !r.Equal(Login{c.User, c.Password}):
		return fmt.Errorf("the password of %q is being rotated to a different one", c.User)
	}
	for i := range d.Servers {
		if server := &d.Servers[i]; !slices.Contains(server.Users[c.User].Hashes, Hash(string(r.Password))) {
			return fmt.Errorf("%s does not have the new password yet", server.Addr)
		}
	}
	if c.Op == UsePassword {
		return s.usePassword(d)
	}
	return s.revokePasswords(d)
}

func (s *State) usePassword(d Deployment) error {
	r := s.Rotation
	if slices.ContainsFunc(d.Servers, r.replicatesWithUser) {
		if slices.ContainsFunc(d.Servers, func(server Server) bool { return server.Settings["masterauth"] != "" && !r.replicatesWithUser(server) }) {
			return errors.New("the servers replicate as different users: give them the same masteruser first, with vedette config set")
		}
		s.setSetting("masteruser", r.replicationUser())
		s.setSetting("masterauth", string(r.Password))
	}
	s.Rotation = &Rotation{Login: r.Login, InUse: true}
	return nil
}

func (s *State) revokePasswords(d Deployment) error {
	r := s.Rotation
	if !r.InUse {
		return errors.New("the replicas and sentinels do not use the new password yet")
	}
	for i := range d.Servers {
		if server := &d.Servers[i]; r.Replaces(server.replicationLogin()) {
			return fmt.Errorf("%s still has the old password in masterauth", server.Addr)
		}
	}
	u := s.Users[r.Name()].With("resetpass", ">"+string(r.Password))
	s.setUser(r.Name(), &u)
	s.keepForRequirePass(r.Login, d)
	s.Rotation = nil
	return nil
}

// Replaces reports whether l has the rotated user and an old password. r may be nil.
func (r *Rotation) Replaces(l Login) bool {
	return r != nil && len(l.Password) > 0 && l.Name() == r.Name() && !l.Equal(r.Login)
}

func (r *Rotation) replicatesWithUser(server Server) bool {
	l := server.replicationLogin()
	return len(l.Password) > 0 && l.Name() == r.Name()
}

// replicationUser returns the value of masteruser, which is empty for the default user.
func (r *Rotation) replicationUser() string {
	if r.Name() == DefaultUser {
		return ""
	}
	return r.User
}
