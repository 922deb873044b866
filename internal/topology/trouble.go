package topology

// Trouble classifies an instance's fault in more detail than s_down. It is a Vedette extension,
// reported in its own field and in the +trouble and -trouble events.
type Trouble string

// Fault classes. Credential, name and certificate errors alone never cause a failover.
const (
	TroubleNone     Trouble = ""
	TroubleRefused  Trouble = "refused"         // connection refused
	TroubleSilent   Trouble = "silent"          // unresponsive
	TroubleLoading  Trouble = "loading"         // loading its dataset
	TroubleBusy     Trouble = "busy"            // running a script
	TroubleDisk     Trouble = "disk_error"      // cannot write to disk
	TroubleDenied   Trouble = "denied"          // wrong password or missing permission
	TroubleRenamed  Trouble = "renamed_command" // PING or INFO is an unknown command
	TroubleName     Trouble = "unresolved"      // disconnected, and the host name does not resolve
	TroubleCert     Trouble = "certificate"     // its TLS certificate, or ours, is not accepted
	TroubleRole     Trouble = "wrong_role"      // the reported role differs from the assigned one
	TroubleEmpty    Trouble = "empty"           // a master that came back without data
	TroubleStale    Trouble = "stale"           // a master that came back with older data
	TroubleStranger Trouble = "stranger"        // a foreign server has taken over the address
	// TroubleNoConnections is a server that responds on its links but accepts no new connections.
	TroubleNoConnections Trouble = "no_connections"
)
