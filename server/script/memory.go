package script

import "github.com/vedette-ha/vedette/internal/lua"

// Memory holds the scripting statistics for INFO. Sizes are in bytes.
type Memory struct {
	Scripts, ScriptBytes, ScriptVM                 int // EVAL scripts
	Evicted                                        int // scripts evicted from the cache since startup
	Libraries, Functions, LibraryBytes, FunctionVM int // function libraries
}

// Memory returns the current statistics.
func (e *Engine) Memory() Memory {
	e.Settle()
	return Memory{
		Scripts: len(e.scripts.bySHA), ScriptBytes: e.scripts.bytes, ScriptVM: usedBytes(e.scripts.vm),
		Evicted:   e.scripts.evicted,
		Libraries: len(e.libraries.byName), Functions: len(e.libraries.functions),
		LibraryBytes: e.libraries.bytes, FunctionVM: usedBytes(e.libraries.vm),
	}
}

// Kept returns the bytes that count toward maxmemory: code and state retained for clients, excluding
// the interpreters' base size.
func (e *Engine) Kept() int64 {
	return int64(e.scripts.bytes + e.libraries.bytes + retainedBytes(e.scripts.vm) + retainedBytes(e.libraries.vm))
}

// Settle updates the accounting for memory that functions have released. Call it periodically, between
// commands.
func (e *Engine) Settle() {
	vm := e.libraries.vm
	switch {
	case vm == nil:
	case e.libraries.changed: // one recount covers any number of library changes
		vm.Count()
	default:
		vm.Settle()
	}
	e.libraries.changed = false
}

// baseVMBytes is the approximate size of an interpreter with no user state.
const baseVMBytes = 64 << 10

func retainedBytes(vm *lua.State) int { return max(usedBytes(vm)-baseVMBytes, 0) }

func usedBytes(vm *lua.State) int {
	if vm == nil {
		return 0
	}
	return vm.MemoryUsed()
}
