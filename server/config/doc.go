// Package config implements the data server's configuration: the redis.conf directives, their defaults
// and validation, and CONFIG GET, SET and REWRITE.
//
// Each directive is an entry in a table (table.go; noop.go lists those that have no effect in Vedette).
// The entry is bound to a [Config] field by a value that can parse, format and restore it (value.go;
// lists.go and special.go cover directives with their own syntax). load.go loads files, set.go
// implements CONFIG GET and SET, rewrite.go implements CONFIG REWRITE, and users.go validates ACL user
// lines.
//
// The package modifies only the Config. The server registers the side effects of a change with
// [Config.OnChange].
//
// Source: https://redis.io/docs/latest/operate/oss_and_stack/management/config/
package config
