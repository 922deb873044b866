package frontend

import (
	"strings"

	"github.com/vedette-ha/vedette/internal/resp"
)

// ClientHelp answers CLIENT HELP for a role.
func (r Role) ClientHelp(o *resp.Writer) {
	text := clientHelp
	if r == OfSentinel { // which has no keys
		text = strings.NewReplacer(noTouchHelp, "", capaHelp, "").Replace(text)
	}
	Help(o, "CLIENT", strings.Split(text, "\n")...)
}

const noTouchHelp = `NO-TOUCH (ON|OFF)
    Whether what this connection reads leaves the age and the use of keys as they are.
`

const capaHelp = `CAPA <capability> [<capability> ...]
    Declare what the client supports. REDIRECT: a replica redirects it to the master.
`

const clientHelp = `CACHING (YES|NO)
    Say whether the client caches what the next command reads (modes OPTIN and OPTOUT).
` + capaHelp + `GETREDIR
    Show the id of the client that hears of changed keys for this one.
GETNAME
    Show the name that SETNAME gave this connection.
ID
    Show the number of this connection.
INFO
    Show the line of LIST about this connection.
KILL <ip:port>
    Close the connection that comes from this address.
KILL <option> <value> [<option> <value> [...]]
    Close the connections that fit all options:
    * ADDR (<ip:port>|<unixsocket>:0)
      those that come from this address
    * LADDR (<ip:port>|<unixsocket>:0)
      those that came in at this address of the server
    * TYPE (NORMAL|MASTER|REPLICA|PUBSUB)
      those of this kind
    * USER <username>
      those that logged in as this user
    * MAXAGE <seconds>
      those that are as old, or older
    * SKIPME (YES|NO)
      whether this connection is spared; it is unless told
    * ID <client-id>
      the one with this number
LIST [options ...]
    Show a line for each connection, or for some:
    * TYPE (NORMAL|MASTER|REPLICA|PUBSUB)
      those of this kind
    * ID <client-id> [<client-id> ...]
      those with these numbers
NO-EVICT (ON|OFF)
    Whether this connection is spared when clients take too much memory.
` + noTouchHelp + `PAUSE <timeout> [WRITE|ALL]
    Hold the commands of clients back for <timeout> milliseconds: all, or those that write.
REPLY (ON|OFF|SKIP)
    Whether this connection gets replies; SKIP: not to the next command.
SETINFO <option> <value>
    Tell which library the client uses:
    * LIB-NAME: its name
    * LIB-VER: its version
SETNAME <name>
    Give this connection a name, for LIST and the log.
TRACKING (ON|OFF) [REDIRECT <id>] [BCAST] [PREFIX <prefix> [...]]
         [OPTIN] [OPTOUT] [NOLOOP]
    Tell this client, or the one with <id>, when keys change that it has read.
TRACKINGINFO
    Show how TRACKING is set for this connection.
UNBLOCK <clientid> [TIMEOUT|ERROR]
    End the wait of a client that waits, with no result or with an error.
UNPAUSE
    End a PAUSE before its time.`
