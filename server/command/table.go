package command

import "github.com/vedette-ha/vedette/internal/frontend"

// Command table types from package frontend, instantiated for handlers that take a [Ctx].
type (
	Row     = frontend.Row[func(*Ctx) error]
	Command = frontend.Command[func(*Ctx) error]
	Table   = frontend.Table[func(*Ctx) error]
	Flags   = frontend.Flags
	Stats   = frontend.Stats
	Added   = frontend.ModuleCommand[func(*Ctx) error]
)

// NewTable builds the command table by pairing each handler with its metadata; see [frontend.NewTable].
func NewTable(families ...[]Row) *Table { return frontend.NewTable(frontend.RoleServer, families...) }

// Command flags that the server checks, re-exported from package frontend.
const (
	Write           = frontend.Write
	ReadOnly        = frontend.ReadOnly
	DenyOOM         = frontend.DenyOOM
	Admin           = frontend.Admin
	PubSub          = frontend.PubSub
	NoScript        = frontend.NoScript
	Loading         = frontend.Loading
	Stale           = frontend.Stale
	SkipMonitor     = frontend.SkipMonitor
	SkipSlowlog     = frontend.SkipSlowlog
	Fast            = frontend.Fast
	Asking          = frontend.Asking
	NoAuth          = frontend.NoAuth
	MayReplicate    = frontend.MayReplicate
	NoMandatoryKeys = frontend.NoMandatoryKeys
	Protected       = frontend.Protected
	NoAsyncLoading  = frontend.NoAsyncLoading
	NoMulti         = frontend.NoMulti
	AllowBusy       = frontend.AllowBusy
)
