package session

import (
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/resp"
)

// replayPolicy says when a request that may have reached a lost server can be sent again.
type replayPolicy uint8

const (
	replayAlways replayPolicy = iota // the request changes no data
	// The request may write, so it is resent only if the server proves that it changed no data.
	replayWithProof
	replayNever // the request acts on one server, as SHUTDOWN and CONFIG SET do
)

// kind selects the special handling of a request.
type kind uint8

const (
	kindPlain   kind = iota
	kindSetting      // sets a connection attribute
	kindTracking
	kindCaching
	kindMulti
	kindExec
	kindDiscard
	kindWatch
	kindUnwatch
	kindScan
	kindIdentifier // issues or uses a search cursor or a client ID
	kindEval
	kindEvalSHA
	kindScriptLoad
	kindScriptFlush
	kindWait

	// The remaining kinds are exclusive: no other request is in flight at the same time.
	kindAuth
	kindHello
	kindReset
	kindQuit
	kindSubscribe // also the UNSUBSCRIBE commands
	kindBlocking
	kindPassthrough // the replies can no longer be matched to requests
)

// class is what the proxy knows about a command.
type class struct {
	kind     kind
	policy   replayPolicy
	writes   bool // may write, so the read-only port refuses it
	unknown  bool // not in the command table
	runsCode bool // runs a script or module, so an error reply does not prove that nothing ran
	hasSubs  bool // the second argument is part of the name
	blockOpt bool // it blocks only with a BLOCK option
	// it issues or uses a cursor or client ID, which is valid on one server
	usesCursor bool
	quick      bool // it is too fast to hang a server
	topology   bool // its reply names cluster nodes
	// These decide whether its reply needs a marker. Unlike writes, changesData excludes PUBLISH and CONFIG SET.
	changesData, readsData bool
	listsChannels          bool
}

func (c class) hasIdentifiers() bool { return c.usesCursor || c.kind == kindIdentifier }

// classTable maps upper-case command names, such as "GET" and "CLIENT KILL", to their classes.
type classTable map[string]class

func newClassTable() classTable {
	t := classTable{}
	for _, d := range frontend.RoleServer.Docs() {
		c := t[d.Name]
		switch has := func(flag string) bool { return slices.Contains(d.Flags, flag) }; {
		case has("ADMIN"):
			c.policy, c.writes = replayNever, true
		case has("WRITE"):
			c.policy, c.writes = replayWithProof, true
		}
		if slices.Contains(d.Flags, "BLOCKING") {
			c.kind = kindBlocking
		}
		c.changesData, c.readsData = slices.Contains(d.Flags, "WRITE"), slices.Contains(d.Flags, "READONLY")
		c.quick = slices.Contains(d.Flags, "FAST")
		t[d.Name] = c
		if parent, _, ok := strings.Cut(d.Name, " "); ok {
			t[parent] = class{hasSubs: true}
		}
	}
	for k, names := range map[kind]string{
		kindSetting: "SELECT,READONLY,READWRITE,CLIENT SETNAME,CLIENT SETINFO,CLIENT NO-EVICT,CLIENT NO-TOUCH,CLIENT IMPORT-SOURCE",
		kindMulti:   "MULTI", kindExec: "EXEC", kindDiscard: "DISCARD", kindWatch: "WATCH", kindUnwatch: "UNWATCH",
		kindTracking: "CLIENT TRACKING", kindCaching: "CLIENT CACHING", kindScan: "SCAN,HSCAN,SSCAN,ZSCAN",
		kindEval: "EVAL,EVAL_RO", kindEvalSHA: "EVALSHA,EVALSHA_RO", kindScriptLoad: "SCRIPT LOAD", kindScriptFlush: "SCRIPT FLUSH",
		kindWait: "WAIT,WAITAOF", kindAuth: "AUTH", kindHello: "HELLO", kindReset: "RESET", kindQuit: "QUIT",
		kindIdentifier:  "FT.CURSOR,FT.CURSOR READ,FT.CURSOR DEL,CLIENT ID,CLIENT INFO,CLIENT LIST,CLIENT KILL,CLIENT UNBLOCK",
		kindSubscribe:   "SUBSCRIBE,PSUBSCRIBE,SSUBSCRIBE,UNSUBSCRIBE,PUNSUBSCRIBE,SUNSUBSCRIBE",
		kindPassthrough: "MONITOR,SYNC,PSYNC,REPLCONF,CLIENT REPLY,SCRIPT DEBUG,PROXY.ATTACH,PROXY.TUNNEL,POST,HOST:",
	} {
		t.update(names, func(c *class) { c.kind = k })
	}
	t.update("EVAL,EVALSHA,FCALL", func(c *class) { c.policy, c.writes, c.changesData = replayWithProof, true, true })
	t.update("PUBSUB CHANNELS", func(c *class) { c.listsChannels = true })
	t.update("EVAL,EVALSHA,FCALL,EVAL_RO,EVALSHA_RO,FCALL_RO", func(c *class) { c.runsCode = true })
	t.update("EXEC", func(c *class) { c.policy = replayWithProof })
	t.update("PUBLISH,SPUBLISH,FT.CONFIG,SCRIPT FLUSH,SCRIPT KILL,FUNCTION KILL", func(c *class) { c.writes = true })
	t.update("MIGRATE,FT.CONFIG,SCRIPT KILL,FUNCTION KILL,FT.CURSOR,FT.CURSOR READ", func(c *class) { c.policy = replayNever })
	t.update("SCAN,HSCAN,SSCAN,ZSCAN,FT.CURSOR,FT.CURSOR READ,FT.CURSOR DEL,CLIENT ID", func(c *class) { c.usesCursor = true })
	t.update("SET,SETEX,PSETEX,MSET,SUBSCRIBE,PSUBSCRIBE,SSUBSCRIBE,UNSUBSCRIBE,PUNSUBSCRIBE,SUNSUBSCRIBE", func(c *class) { c.quick = true })
	t.update("CLUSTER SLOTS,CLUSTER SHARDS,CLUSTER NODES,CLUSTER MYID,CLUSTER MYSHARDID,CLUSTER REPLICAS,CLUSTER SLAVES",
		func(c *class) { c.topology, c.policy = true, replayAlways })
	t.update("XREAD,XREADGROUP,TS.READ", func(c *class) { c.blockOpt = true })
	t.update("ROLE,LASTSAVE,CONFIG GET,CLIENT LIST,CLIENT NO-EVICT,SLOWLOG GET,SLOWLOG LEN,LATENCY LATEST,LATENCY HISTOGRAM,"+
		"LATENCY HISTORY,MODULE LIST,ACL LIST,ACL USERS,ACL GETUSER", func(c *class) { c.policy, c.writes = replayAlways, false })
	return t
}

func (t classTable) update(names string, change func(*class)) {
	for name := range strings.SplitSeq(names, ",") {
		c := t[name]
		change(&c)
		t[name] = c
	}
}

// maxNameBytes exceeds the length of every command and subcommand name.
const maxNameBytes = 32

// classify returns the class of a request. An unknown command, such as a module's, may write.
func (t classTable) classify(args [][]byte) class {
	name := appendUpper(make([]byte, 0, 2*maxNameBytes+1), args[0])
	c, known := t[string(name)]
	if c.hasSubs && len(args) > 1 {
		c, known = t[string(appendUpper(append(name, ' '), args[1]))]
	}
	switch {
	case !known:
		return class{policy: replayWithProof, writes: true, changesData: true, unknown: true, runsCode: true}
	case c.blockOpt && optionIndex(args, "BLOCK") < 0,
		c.kind == kindPassthrough && len(args) == 3 && resp.Is(args[1], "REPLY") && resp.Is(args[2], "ON"):
		c.kind = kindPlain
	case c.kind == kindTracking:
		c.usesCursor = slices.ContainsFunc(args, func(arg []byte) bool { return resp.Is(arg, "REDIRECT") })
	case string(name) == "FT.AGGREGATE" && slices.ContainsFunc(args, func(arg []byte) bool { return resp.Is(arg, "WITHCURSOR") }):
		c.kind, c.usesCursor = kindIdentifier, true
	}
	return c
}

func appendUpper(dst, name []byte) []byte {
	for _, b := range name[:min(len(name), maxNameBytes)] {
		if 'a' <= b && b <= 'z' {
			b -= 'a' - 'A'
		}
		dst = append(dst, b)
	}
	return dst
}

// optionIndex returns the position of an option of XREAD, XREADGROUP or TS.READ that is followed by a
// value, or -1.
func optionIndex(args [][]byte, option string) int {
	i := 1
	if resp.Is(args[0], "TS.READ") {
		i = 3
	}
	for ; i < len(args)-1; i++ {
		switch {
		case resp.Is(args[i], option):
			return i
		case resp.Is(args[i], "GROUP"):
			i += 2
		case resp.Is(args[i], "STREAMS"):
			return -1
		}
	}
	return -1
}
