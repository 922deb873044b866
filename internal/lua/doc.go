// Package lua is a sandboxed Lua 5.1 interpreter compatible with Redis scripting. It has the same
// language, libraries (including cjson, cmsgpack, struct and bit), error messages and table iteration
// order. It does not depend on the server: the host registers functions such as redis.call.
//
//	s := lua.New(lua.Limits{})
//	redis := s.NewTable(0, 1)
//	redis.SetStr("call", s.Function(func(c lua.Call) int {
//		if name, ok := c.Arg(1).Str(); ok {
//			return c.Return(lua.String("you called " + name))
//		}
//		return c.Errorf("Lua redis lib command arguments must be strings or integers")
//	}).Value())
//	s.SetGlobal("redis", redis.Value())
//	f, err := s.Load("return redis.call('PING')", "@user_script", nil) // compile once
//	results, err := s.Call(f)                                          // run often
//
// A [Value] is two machine words and references strings without copying them. A [State] is not safe for
// concurrent use.
//
// The parser builds an AST (ast.go, parse.go), the compiler translates it to bytecode for a
// register-based VM (compile.go, code.go), and State.execute interprets the bytecode. Lua-to-Lua calls
// do not use the Go stack. Errors propagate as panics with an [*Error], which pcall or [State.Call]
// recovers.
package lua
