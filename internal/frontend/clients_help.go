package frontend

import (
	"strings"

	"github.com/vedette-ha/vedette/internal/resp"
)

// ClientHelp writes the CLIENT HELP reply for role r.
func (r Role) ClientHelp(o *resp.Writer) {
	text := clientHelp
	if r == RoleSentinel { // sentinels have no keyspace
		text = strings.NewReplacer(noTouchHelp, "", capaHelp, "").Replace(text)
	}
	Help(o, "CLIENT", strings.Split(text, "\n")...)
}

const noTouchHelp = `NO-TOUCH (ON|OFF)
    Stop this connection's reads from updating the LRU/LFU data of keys.
`

const capaHelp = `CAPA <capability> [<capability> ...]
    Declare what the client supports. REDIRECT: a replica redirects it to the master.
`

const clientHelp = `CACHING (YES|NO)
    Set whether the next command's keys are tracked (OPTIN and OPTOUT modes).
` + capaHelp + `GETREDIR
    Show the ID of the client that receives this one's invalidation messages.
GETNAME
    Show the connection name set by SETNAME.
ID
    Show the ID of this connection.
INFO
    Show the LIST entry for this connection.
KILL <ip:port>
    Close the connection from this address.
KILL <option> <value> [<option> <value> [...]]
    Close the connections that match all filters:
    * ADDR (<ip:port>|<unixsocket>:0)
      remote address
    * LADDR (<ip:port>|<unixsocket>:0)
      local address
    * TYPE (NORMAL|MASTER|REPLICA|PUBSUB)
      client type
    * USER <username>
      authenticated user
    * MAXAGE <seconds>
      connected for at least this long
    * SKIPME (YES|NO)
      whether to exclude this connection (default: YES)
    * ID <client-id>
      client ID
LIST [options ...]
    List connections, optionally filtered by:
    * TYPE (NORMAL|MASTER|REPLICA|PUBSUB)
      client type
    * ID <client-id> [<client-id> ...]
      client IDs
NO-EVICT (ON|OFF)
    Exempt this connection from client eviction.
` + noTouchHelp + `PAUSE <timeout> [WRITE|ALL]
    Suspend all commands, or only writes, for <timeout> milliseconds.
REPLY (ON|OFF|SKIP)
    Enable or disable replies. SKIP suppresses only the next reply.
SETINFO <option> <value>
    Identify the client library:
    * LIB-NAME: library name
    * LIB-VER: library version
SETNAME <name>
    Set the connection name shown by LIST and in logs.
TRACKING (ON|OFF) [REDIRECT <id>] [BCAST] [PREFIX <prefix> [...]]
         [OPTIN] [OPTOUT] [NOLOOP]
    Send invalidation messages for client-side caching to this client, or to <id>.
TRACKINGINFO
    Show the tracking settings of this connection.
UNBLOCK <clientid> [TIMEOUT|ERROR]
    Unblock a blocked client, as if it had timed out or with an error.
UNPAUSE
    End a PAUSE early.`
