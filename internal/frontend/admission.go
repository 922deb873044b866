package frontend

import (
	"net"
	"syscall"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/resp"
)

// Why a connection is not served.
var (
	ErrTooMany   = resp.NewError("ERR max number of clients reached")
	ErrProtected = resp.NewError("DENIED Redis is running in protected mode because protected mode is enabled " +
		"and no password is set for the default user. In this mode connections are only accepted from the " +
		"loopback interface. If you want to connect from external computers to Redis you may adopt one of " +
		"the following solutions: 1) Just disable protected mode sending the command 'CONFIG SET " +
		"protected-mode no' from the loopback interface by connecting to Redis from the same host the server " +
		"is running, however MAKE SURE Redis is not publicly accessible from internet if you do so. Use " +
		"CONFIG REWRITE to make this change permanent. 2) Alternatively you can just disable the protected " +
		"mode by editing the Redis configuration file, and setting the protected mode option to 'no', and " +
		"then restarting the server. 3) If you started the server manually just for testing, restart it with " +
		"the '--protected-mode no' option. 4) Setup a an authentication password for the default user. NOTE: " +
		"You only need to do one of the above things in order for the server to start accepting connections " +
		"from the outside.")
)

// refusalTime is how long writing the reason may take. The reason fits the socket's buffer, so it is
// not the client that uses this time up, but a machine that is too busy to begin the write.
const refusalTime = 5 * time.Second

// Refuse tells a connection why it is not served, and closes it. It does not wait.
func Refuse(nc net.Conn, why error) {
	go func() {
		_ = nc.SetWriteDeadline(time.Now().Add(refusalTime))
		_, _ = nc.Write([]byte("-" + why.Error() + "\r\n"))
		nc.Close()
	}()
}

// IsLocal reports whether a connection comes from this machine: protected-mode lets others in
// only if they need a password.
func IsLocal(nc net.Conn) bool {
	tcp, ok := nc.RemoteAddr().(*net.TCPAddr)
	return !ok || tcp.IP.IsLoopback()
}

// reservedFiles is what a process opens besides clients: listeners, files, links.
const reservedFiles = 32

// ClientsPossible returns how many clients the process can serve with its limit of open files.
func ClientsPossible() int {
	var lim syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &lim); err != nil || lim.Cur > 1<<30 {
		return 1 << 30
	}
	return max(int(lim.Cur)-reservedFiles, 1)
}

// LimitClients returns maxclients, or less if the limit of open files allows less. (The Go
// runtime has raised the soft limit to the hard one.)
func LimitClients(maxclients int, log *zerolog.Logger) int {
	n := ClientsPossible()
	if maxclients <= n {
		return maxclients
	}
	log.Warn().Msgf("You requested maxclients of %d requiring at least %d max file descriptors.", maxclients, maxclients+reservedFiles)
	log.Warn().Msgf("Current maximum open files is %d. maxclients has been reduced to %d to compensate for low ulimit. If you need higher maxclients increase 'ulimit -n'.",
		n+reservedFiles, n)
	return n
}
