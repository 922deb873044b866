// Package script runs Lua for the data server. It holds the EVAL script cache and the function
// libraries, provides the redis.* API, and converts between RESP replies and Lua values. It has no
// access to sockets or keys: its [Host] executes the commands that scripts call.
//
// Reading order: engine.go (running a script or function), api.go (redis.call and the rest of the API),
// reply.go (conversions), header.go (the "#!lua" shebang), scripts.go (the script cache), libraries.go
// (FUNCTION), custom_types.go (the custom type interface), values.go and commands.go (custom types and
// commands for functions).
//
// https://redis.io/docs/latest/develop/programmability/
package script
