package server

import (
	"slices"
	"strconv"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
)

// debugRows are DEBUG's subcommands: not in the command table, whose DEBUG has
// none, and not for production.
func (s *Server) debugRows() []command.Row {
	return []command.Row{
		{Name: "DIGEST", Run: s.cmdDebugDigest},
		{Name: "DIGEST-VALUE", Run: s.cmdDebugDigestValue},
		{Name: "ERROR", Run: cmdDebugError},
		{Name: "HTSTATS", Run: s.cmdDebugHTStats},
		{Name: "HTSTATS-KEY", Run: cmdDebugHTStatsKey},
		{Name: "LISTPACK", Run: s.cmdDebugListpack},
		{Name: "LOADAOF", Run: s.cmdDebugLoadAOF},
		{Name: "LOG", Run: s.cmdDebugLog},
		{Name: "OBJECT", Run: s.cmdDebugObject},
		{Name: "POPULATE", Run: s.cmdDebugPopulate},
		{Name: "PROTOCOL", Run: cmdDebugProtocol},
		{Name: "QUICKLIST", Run: s.cmdDebugQuicklist},
		{Name: "QUICKLIST-PACKED-THRESHOLD", Run: s.cmdDebugPlainThreshold},
		{Name: "REPLICATE", Run: cmdDebugReplicate},
		{Name: "SLEEP", Run: cmdDebugSleep},
		{Name: "RELOAD", Run: s.cmdDebugReload},
		{Name: "STRINGMATCH-LEN", Run: cmdDebugStringMatch},
		{Name: "CLIENT-EVICTION", Run: s.cmdDebugClientEviction},
		{Name: "CONFIG-REWRITE-FORCE-ALL", Run: s.cmdDebugRewriteAll},
		{Name: "REPLYBUFFER", Run: s.cmdDebugReplyBuffer},
		{Name: "CHANGE-REPL-ID", Run: s.cmdDebugChangeReplID},
		{Name: "HELP", Run: cmdDebugHelp},
	}
}

// DEBUG subcommand [argument ...]
func (s *Server) cmdDebug(ctx *command.Ctx) error {
	for _, r := range slices.Concat(s.debugRows(), s.node.DebugCommands(), s.debugSwitches(), s.crashRows()) {
		if resp.Is(ctx.Args[1], r.Name) {
			return r.Run(ctx)
		}
	}
	return debugUnknown(ctx)
}

func debugUnknown(ctx *command.Ctx) error {
	return resp.BadSubcommand("DEBUG", ctx.Args[1])
}

// DEBUG SLEEP seconds
func cmdDebugSleep(ctx *command.Ctx) error {
	if len(ctx.Args) != 3 {
		return debugUnknown(ctx)
	}
	secs, err := strconv.ParseFloat(string(ctx.Args[2]), 64)
	if err != nil {
		secs = 0
	}
	time.Sleep(time.Duration(secs * float64(time.Second))) // on the loop: that is its purpose
	ctx.Out.Status("OK")
	return nil
}

// DEBUG CHANGE-REPL-ID
func (s *Server) cmdDebugChangeReplID(ctx *command.Ctx) error {
	if len(ctx.Args) != 2 {
		return debugUnknown(ctx)
	}
	s.log.Info().Msg("Changing replication IDs after receiving change-repl-id")
	s.repl.Stream().Renew()
	ctx.Out.Status("OK")
	return nil
}

// DEBUG HELP
func cmdDebugHelp(ctx *command.Ctx) error {
	ctx.Help(
		"ASSERT",
		"    End the process as a failed assertion does.",
		"CHANGE-REPL-ID",
		"    Begin another replication history: replicas copy everything again. For tests.",
		"CLIENT-EVICTION",
		"    Show how much memory clients of which size have (maxmemory-clients).",
		"CLUSTERLINK KILL <to|from|all> <node-id>",
		"    Close the connections of the cluster bus to a node, from it, or both.",
		"CONFIG-REWRITE-FORCE-ALL",
		"    Like CONFIG REWRITE, but with every option, those that have their default",
		"    value and no line in the file included.",
		"CRASH-AND-RECOVER [<milliseconds>]",
		"    End at once, without saving, and start again after that time.",
		"DICT-RESIZING <0|1>",
		"    Accepted, and without effect.",
		"DIGEST",
		"    Show a digest of all data: the same data have the same digest.",
		"DIGEST-VALUE <key> [<key> ...]",
		"    Show a digest of each key's value.",
		"DROP-CLUSTER-PACKET-FILTER <type>",
		"    Ignore packets of this type on the cluster bus; -1: none.",
		"ERROR <string>",
		"    Answer with this error, for tests of clients.",
		"LOG <message>",
		"    Write a line to the log.",
		"HTSTATS <dbid> [full]",
		"    Show how full the table of a database is.",
		"HTSTATS-KEY <key> [full]",
		"    The same for the table behind a large value.",
		"LISTPACK <key>",
		"    Show the elements of a value that is stored as one listpack.",
		"LOADAOF",
		"    Write what the append-only file lacks, and load all data from it.",
		"REPLICATE <string>",
		"    Send words to the replicas that this server does not execute. For tests.",
		"OBJECT <key>",
		"    Show how a key and its value are stored.",
		"OOM",
		"    End the process as if there were no memory.",
		"PANIC",
		"    End the process as an internal error does.",
		"PAUSE-CRON <0|1>",
		"    Whether the work that is done several times a second rests.",
		"POPULATE <count> [<prefix>] [<size>]",
		"    Make <count> strings called key:0, key:1 and so on, or with another prefix.",
		"    Replicas do not get them.",
		"PROTOCOL <type>",
		"    Answer with an example of this type: array, attrib, bignum, double, false,",
		"    integer, map, null, push, set, string, true or verbatim.",
		"QUICKLIST <key> [<0|1>]",
		"    Show the nodes of a large list; with 1, their elements, too.",
		"QUICKLIST-PACKED-THRESHOLD <size>",
		"    From which size on an element of a list has a node of its own: 1 GB unless",
		"    told, 4 GB at most, 0 for the default.",
		"RELOAD [option ...]",
		"    Save all data, forget them and load them again. Options:",
		"    * NOSAVE: load the file that is there",
		"    * NOFLUSH: forget nothing; a key that is there already ends the process",
		"    * MERGE: with NOFLUSH, such a key is replaced instead",
		"REPLYBUFFER PEAK-RESET-TIME <NEVER|RESET|milliseconds>",
		"    For how long the largest reply of a client counts for the size of its buffer.",
		"REPLYBUFFER RESIZING <0|1>",
		"    Whether the buffers for replies are fitted to what clients need.",
		"RESTART [<milliseconds>]",
		"    Save the configuration and the data, end, and start again after that time.",
		"SEGFAULT",
		"    End the process by a wrong access to memory.",
		"SET-DISABLE-DENY-SCRIPTS <0|1>",
		"    Accepted, and without effect: scripts keep to the rules.",
		"SET-SKIP-CHECKSUM-VALIDATION <0|1>",
		"    With 1, checksums of RDB files and of RESTORE are not looked at.",
		"SLEEP <seconds>",
		"    Do nothing at all for that time, such as 0.5.",
		"STRINGMATCH-LEN <length> <pattern>",
		"    Match <pattern> against a string of <length> times the letter a.",
		"SET-ACTIVE-EXPIRE <0|1>",
		"    With 0, keys and fields whose time has come stay until somebody asks for",
		"    them; with 1, the default, they go by themselves.",
	)
	return nil
}
