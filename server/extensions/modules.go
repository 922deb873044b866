package extensions

import (
	"bytes"
	"slices"
	"strconv"
	"strings"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/wasm"
)

// moduleCommands: https://redis.io/docs/latest/commands/?group=server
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

// modules are those that clients loaded, or our files or our master have. They are part of the data
// set: replicas and files get them.
type modules struct {
	all  []*module // in the order in which they came
	used int64     // bytes of their files, and of the memory they have taken
}

// module is one of them.
type module struct {
	*wasm.Module
	file []byte
	path string   // where it came from
	args [][]byte // that it was loaded with

	program *wasm.Program // nil until there is machine code
	failed  error         // why there is none
	waiting []func()      // run the commands that wait for it
	counted int64         // its part of modules.used
	gone    bool          // it was unloaded, or replaced
}

// owner is who the commands belong to: see [Host].Offer.
func (m *module) owner() string { return "module " + m.Name }

// called returns the place of a module by its name, or -1.
func (l *modules) called(name string) int {
	return slices.IndexFunc(l.all, func(m *module) bool { return m.Name == name })
}

// count follows a change of the memory that a module takes.
func (l *modules) count(m *module) {
	now := int64(len(m.file))
	if m.program != nil {
		now += int64(m.program.Memory())
	}
	l.used += now - m.counted
	m.counted = now
}

// same reports whether a module came from the same file, with the same arguments.
func (m *module) same(o *module) bool {
	return bytes.Equal(m.file, o.file) && slices.EqualFunc(m.args, o.args, bytes.Equal)
}

// putModule offers the commands of a module, in the place of those it had before. It is called on the
// loop, between commands or by one. Our master and our files may have a name that has become one of the
// server: then its own command wins.
func (s *Set) putModule(m *module, obey bool) error {
	var all []command.Added
	for i, d := range m.Commands {
		if obey && s.host.Table().Taken(d.Name, m.owner()) {
			s.log.Warn().Str("module", m.Name).Msgf("The server has a command %s already, which cannot be replaced", d.Name)
			continue
		}
		doc := *d
		doc.Name, doc.Group, doc.Module = strings.ToUpper(d.Name), "module", m.Name
		doc.Flags = append(slices.Clip(d.Flags), "SKIP_MONITOR") // it is shown before what it calls
		all = append(all, command.Added{Doc: &doc, Run: func(ctx *command.Ctx) error { return s.runModule(ctx, m, i) }})
	}
	if err := s.host.Offer(m.owner(), all); err != nil {
		return err
	}
	if at := s.modules.called(m.Name); at >= 0 {
		s.endModule(s.modules.all[at])
		s.modules.all[at] = m
	} else {
		s.modules.all = append(s.modules.all, m)
	}
	s.modules.count(m)
	return nil
}

// dropModule takes a module's commands away. Values of its types stay.
func (s *Set) dropModule(at int) {
	m := s.modules.all[at]
	s.modules.all = slices.Delete(s.modules.all, at, at+1)
	_ = s.host.Offer(m.owner(), nil) // to offer nothing cannot fail
	s.endModule(m)
}

// endModule gives back what a module has, and lets go on who waits for it.
func (s *Set) endModule(m *module) {
	s.modules.used -= m.counted
	m.counted, m.gone = 0, true
	if m.program != nil {
		m.program.Close()
	}
	s.wakeForModule(m)
}

// MODULE UNLOAD name
func (s *Set) cmdModuleUnload(ctx *command.Ctx) error {
	name := string(ctx.Args[2])
	at := s.modules.called(name)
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

// builtIn is a module of Redis whose commands this server has itself. Clients look for the
// names before they use the commands.
type builtIn struct {
	name    string
	version int64 // of the module that answers alike
}

// builtInModules are named by MODULE LIST, HELLO and INFO.
func builtInModules() []builtIn {
	return []builtIn{{"ReJSON", 80001}, {"bf", 80001}, {"timeseries", 80001}, {"search", 80001}}
}

// WriteModules writes the reply to MODULE LIST, which HELLO has, too.
func (s *Set) WriteModules(o *resp.Writer) {
	all := builtInModules()
	o.Array(len(all) + len(s.modules.all))
	write := func(name string, version int64, path string, args [][]byte) {
		o.Map(4)
		o.BulkString("name")
		o.BulkString(name)
		o.BulkString("ver")
		o.Int(version)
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

// AppendInfo appends the section Modules of INFO.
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
		if m.failed != nil {
			state = "failed"
		} else if p := m.program; p != nil {
			calls, crashes, state = p.Calls, p.Crashes, "ready"
		}
		b = append(b, ",state="+state+",calls="...)
		b = strconv.AppendUint(b, calls, 10)
		b = append(b, ",crashes="...)
		b = strconv.AppendUint(b, crashes, 10)
		b = append(b, ",memory="...)
		b = strconv.AppendInt(b, m.counted, 10)
		b = append(b, "\r\n"...)
	}
	return b
}

// MODULE HELP
func cmdModuleHelp(ctx *command.Ctx) error {
	ctx.Help(
		"LIST",
		"    List the modules that are loaded, and those of Redis whose commands the server",
		"    has itself.",
		"LOAD <path> [<arg> ...]",
		"    Load a WebAssembly module, or another version of it.",
		"LOADEX <path> [[CONFIG NAME VALUE] [CONFIG NAME VALUE]] [ARGS ...]",
		"    The same. Modules have no settings here: give them arguments.",
		"RESTORE <file> <path> [<arg> ...]",
		"    Load a module whose file the client sends.",
		"UNLOAD <name>",
		"    Take the commands of a module away. Values of its types stay.",
	)
	return nil
}
