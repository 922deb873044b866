package desired

import "slices"

// A server stores requirepass apart from the default user, and ACL SETUSER does not update it. A revoked
// password would stay in CONFIG GET and in the configuration file, and would be valid again if the file's
// user directive were lost.

// keepForRequirePass records a new password if it is the default user's and servers use requirepass.
func (s *State) keepForRequirePass(l Login, d Deployment) {
	if l.Name() == DefaultUser && slices.ContainsFunc(d.Servers, func(server Server) bool { return server.Settings["requirepass"] != "" }) {
		s.RequirePass = l.Password
	}
}

// isDefaultPassword reports whether the default user is managed and has this password.
func (s *State) isDefaultPassword(password string) bool {
	u := s.Users[DefaultUser]
	return u != nil && slices.Contains(u.Hashes, Hash(password))
}

// RequirePassUpdate returns the commands that replace a revoked password in a server's requirepass, or nil
// if there is none. It waits until the server has the default user, which proves that it accepts its rules.
func (t *Tracker) RequirePassUpdate(s *State, server *Server) [][]string {
	user, want, current := Item{KindUser, DefaultUser}, s.Users[DefaultUser], server.Settings["requirepass"]
	if want == nil || current == "" || s.isDefaultPassword(current) || !t.has(s, server, user) {
		return nil
	}
	set := []string{"CONFIG", "SET", "requirepass", string(s.RequirePass)}
	if len(s.RequirePass) > 0 && len(want.Hashes) == 1 {
		return [][]string{set}
	}
	// Setting requirepass replaces the user's passwords, and an empty one lets every client in.
	return [][]string{{"MULTI"}, set, s.Command(user), {"EXEC"}}
}
