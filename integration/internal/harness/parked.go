package harness

// RedisServers runs n of Debian's Redis servers.
func RedisServers(n int) Variation {
	return func(s *spec) {
		s.servers = nil
		for range n {
			s.servers = append(s.servers, "redis-server")
		}
	}
}

// ParkStarts makes the next starts of a data server parked: it waits until the sentinels give it a role.
func (p *Process) ParkStarts() { p.Args = append(p.Args, "--replicaof", "127.0.0.1", "0") }

// RequirePassword gives running data servers without users a password, and tells the sentinels.
func (s *Set) RequirePassword(password string) {
	s.T.Helper()
	for _, p := range s.Servers {
		MustOK(s.T, p.Addr(), "CONFIG", "SET", "masterauth", password, "requirepass", password)
		p.login = []string{"AUTH", password}
	}
	s.SentinelCommand(0, "SET", MasterName, "auth-pass", password)
}
