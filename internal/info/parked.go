package info

// ParkHost, with port 0, is the master address of a parked server.
const ParkHost = "127.0.0.1"

// Parked reports whether the server is a replica of an address that refuses connections. It keeps its data and
// offset, and refuses writes and replicas, until the sentinels give it a role.
func (s *Server) Parked() bool { return s.Role == RoleSlave && s.MasterAddr == Addr{Host: ParkHost} }
