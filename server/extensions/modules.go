package extensions

import (
	"bytes"
	"slices"
	"strconv"
	"strings"

	"github.com/vedette-ha/vedette/internal/replyversion"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/wasm"
)

// moduleCommands returns the MODULE subcommands. See
// https://redis.io/docs/latest/commands/?group=server
func (s *Set) moduleCommands() []command.Row {
	return []command.Row{
		{Name: "MODULE LIST", Run: s.cmdModuleList},
		{Name: "MODULE LOAD", Run: s.cmdModuleLoad},
		{Name: "MODULE LOADEX", Run: s.cmdModuleLoadEx},
		{Name: "MODULE RESTORE", Run: s.cmdModuleRestore},
		{Name: "MODULE UNLOAD", Run: s.cmdModuleUnload},
		{Name: "MODULE HELP", Run: cmdModuleHelp},
	}
}

// modules holds the loaded modules. They are part of the dataset, so they are replicated and persisted.
type modules struct {
	all  []*module // in load order
	used int64     // bytes in the modules' binaries and linear memories
}

// module is a loaded WebAssembly module.
type module struct {
	*wasm.Module
	file []byte
	path string   // path it was originally loaded from
	args [][]byte // load arguments

	program        *wasm.Program // nil until compiled
	compileErr     error
	waiting        []func() // retry functions of blocked commands
	accountedBytes int64    // contribution to modules.used
	unloaded       bool     // unloaded or replaced
}

// owner returns the name under which m's commands are registered; see [Host].Offer.
func (m *module) owner() string { return "module " + m.Name }

// indexOf returns the index of the named module, or -1.
func (l *modules) indexOf(name string) int {
	return slices.IndexFunc(l.all, func(m *module) bool { return m.Name == name })
}

// updateMemory updates l.used with m's current memory usage.
func (l *modules) updateMemory(m *module) {
	now := int64(len(m.file))
	if m.program != nil {
		now += int64(m.program.Memory())
	}
	l.used += now - m.accountedBytes
	m.accountedBytes = now
}

// same reports whether m and o have the same binary and arguments.
func (m *module) same(o *module) bool {
	return bytes.Equal(m.file, o.file) && slices.EqualFunc(m.args, o.args, bytes.Equal)
}

// registerModule registers m's commands, replacing any earlier version of the module. It runs on the
// event loop. A trusted module, from the master or from disk, may define a command that the server
// already has; the existing command then takes precedence.
func (s *Set) registerModule(m *module, trusted bool) error {
	var all []command.Added
	for i, d := range m.Commands {
		if trusted && s.host.Table().Taken(d.Name, m.owner()) {
			s.log.Warn().Str("module", m.Name).Msgf("Command %s already exists and cannot be replaced", d.Name)
			continue
		}
		doc := *d
		doc.Name, doc.Group, doc.Module = strings.ToUpper(d.Name), "module", m.Name
		doc.Flags = append(slices.Clip(d.Flags), "SKIP_MONITOR") // runModule feeds MONITOR before any nested calls
		all = append(all, command.Added{Doc: &doc, Run: func(ctx *command.Ctx) error { return s.runModule(ctx, m, i) }})
	}
	if err := s.host.Offer(m.owner(), all); err != nil {
		return err
	}
	if at := s.modules.indexOf(m.Name); at >= 0 {
		s.closeModule(s.modules.all[at])
		s.modules.all[at] = m
	} else {
		s.modules.all = append(s.modules.all, m)
	}
	s.modules.updateMemory(m)
	return nil
}

// dropModule unloads a module and unregisters its commands. Values of its types remain.
func (s *Set) dropModule(at int) {
	m := s.modules.all[at]
	s.modules.all = slices.Delete(s.modules.all, at, at+1)
	_ = s.host.Offer(m.owner(), nil) // unregistering cannot fail
	s.closeModule(m)
}

// closeModule frees m's resources and wakes the commands blocked on it.
func (s *Set) closeModule(m *module) {
	s.modules.used -= m.accountedBytes
	m.accountedBytes, m.unloaded = 0, true
	if m.program != nil {
		m.program.Close()
	}
	s.wakeForModule(m)
}

// MODULE UNLOAD name
func (s *Set) cmdModuleUnload(ctx *command.Ctx) error {
	name := string(ctx.Args[2])
	at := s.modules.indexOf(name)
	if at < 0 && slices.ContainsFunc(builtInModules(), func(m builtIn) bool { return m.name == name }) {
		return resp.Errorf("ERR Error unloading module: its commands are part of this server")
	}
	if at < 0 {
		return resp.Errorf("ERR Error unloading module: no such module with that name")
	}
	if !ctx.Obey && s.host.IsReplica() && s.cfg.ReplicaReadOnly {
		return resp.ErrReadOnly
	}
	s.dropModule(at)
	ctx.AddDirty(1)
	ctx.Out.Status("OK")
	return nil
}

// builtIn is a Redis module whose commands Vedette implements natively. It is advertised because
// clients check for the module before using its commands.
type builtIn struct {
	name    string
	version int64 // version of the compatible Redis module
}

// builtInModules returns the built-in modules listed by MODULE LIST, HELLO and INFO.
func builtInModules() []builtIn {
	return []builtIn{{"ReJSON", 80001}, {"bf", 80001}, {"timeseries", 80001}, {"search", 80001}}
}

// WriteModules writes the module list for MODULE LIST and HELLO.
func (s *Set) WriteModules(o *resp.Writer) {
	all := builtInModules()
	o.Array(len(all) + len(s.modules.all))
	write := func(name string, version int64, path string, args [][]byte) {
		o.Map(2 + s.cfg.ReplyVersion.Count(replyversion.Redis70, 2))
		o.BulkString("name")
		o.BulkString(name)
		o.BulkString("ver")
		o.Int(version)
		if !s.cfg.ReplyVersion.Has(replyversion.Redis70) {
			return
		}
		o.BulkString("path")
		o.BulkString(path)
		o.BulkString("args")
		o.Array(len(args))
		for _, a := range args {
			o.Bulk(a)
		}
	}
	for _, m := range all {
		write(m.name, m.version, "", nil)
	}
	for _, m := range s.modules.all {
		write(m.Name, int64(m.Version), m.path, m.args)
	}
}

// MODULE LIST
func (s *Set) cmdModuleList(ctx *command.Ctx) error {
	s.WriteModules(ctx.Out)
	return nil
}

// AppendInfo appends the Modules section of INFO.
func (s *Set) AppendInfo(b []byte) []byte {
	begin := func(name string, version int64) {
		b = append(b, "module:name="+name+",ver="...)
		b = strconv.AppendInt(b, version, 10)
		b = append(b, ",api=1,filters=0,usedby=[],using=[],options=[]"...)
	}
	for _, m := range builtInModules() {
		begin(m.name, m.version)
		b = append(b, "\r\n"...)
	}
	for _, m := range s.modules.all {
		begin(m.Name, int64(m.Version))
		calls, crashes, state := uint64(0), uint64(0), "compiling"
		if m.compileErr != nil {
			state = "failed"
		} else if p := m.program; p != nil {
			calls, crashes, state = p.Calls, p.Crashes, "ready"
		}
		b = append(b, ",state="+state+",calls="...)
		b = strconv.AppendUint(b, calls, 10)
		b = append(b, ",crashes="...)
		b = strconv.AppendUint(b, crashes, 10)
		b = append(b, ",memory="...)
		b = strconv.AppendInt(b, m.accountedBytes, 10)
		b = append(b, "\r\n"...)
	}
	return b
}

// MODULE HELP
func cmdModuleHelp(ctx *command.Ctx) error {
	ctx.Help(
		"LIST",
		"    List the loaded modules, and the Redis modules whose commands are built into",
		"    the server.",
		"LOAD <path> [<arg> ...]",
		"    Load a WebAssembly module, or replace it with another version.",
		"LOADEX <path> [[CONFIG NAME VALUE] [CONFIG NAME VALUE]] [ARGS ...]",
		"    Like LOAD. CONFIG is not supported; use ARGS instead.",
		"RESTORE <file> <path> [<arg> ...]",
		"    Load a module from a binary sent by the client.",
		"UNLOAD <name>",
		"    Unload a module and remove its commands. Values of its types remain.",
	)
	return nil
}
