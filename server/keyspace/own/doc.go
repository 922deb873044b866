// Package own stores values of client-defined custom types. A value is a map of byte strings, tagged
// with a type name and a layout version. Only the client's code interprets the contents; this package
// runs no client code and is independent of RESP.
//
// A small value is a blob that the keyspace stores inline with its key; a large value is a [Map].
// [View] reads and [Edit] modifies both forms. [Draft] buffers uncommitted changes.
package own
