// Package acl implements Redis access control lists: users, passwords, and permissions for commands,
// keys and channels.
//
// A server describes its commands once ([NewCommands]), keeps a [Users], associates each connection
// with its authenticated [User], and calls [User.Check] before each command. Data servers and sentinels
// share the ACL subcommands ([Subcommands]).
//
// Permissions are copy-on-write behind an atomic pointer, so checks are lock-free and safe during
// updates. For an unrestricted user, a check is one load and one comparison ([User.Unlimited]).
//
// Source: https://redis.io/docs/latest/operate/oss_and_stack/management/security/acl/
package acl
