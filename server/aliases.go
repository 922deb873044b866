package server

import (
	"github.com/vedette-ha/vedette/internal/text/conf"
	"github.com/vedette-ha/vedette/server/config"
)

// These aliases let programs that embed the server avoid importing package config. Code in this
// repository uses package config directly.

// Configuration types.
type (
	AppendFsync      = config.AppendFsync
	Config           = config.Config
	ConfigUser       = config.User
	Directive        = config.Directive
	Dormant          = config.Dormant
	Endpoint         = config.Endpoint
	LogLevel         = config.LogLevel
	MaxMemoryPolicy  = config.MaxMemoryPolicy
	OOMScoreAdj      = config.OOMScoreAdj
	OutputLimit      = config.OutputLimit
	Pair             = config.Pair
	PropagationError = config.PropagationError
	ProtectedAction  = config.ProtectedAction
	ReplDisklessLoad = config.ReplDisklessLoad
	SanitizeDump     = config.SanitizeDump
	SavePoint        = config.SavePoint
	SetContext       = config.SetContext
	ShutdownOn       = config.ShutdownOn
	Supervised       = config.Supervised
	TLSAuthClients   = config.TLSAuthClients
	TLSConfig        = config.TLS
)

// Directive values.
const (
	FsyncNo       = config.FsyncNo
	FsyncEverySec = config.FsyncEverySec
	FsyncAlways   = config.FsyncAlways

	LogDebug   = config.LogDebug
	LogVerbose = config.LogVerbose
	LogNotice  = config.LogNotice
	LogWarning = config.LogWarning
	LogNothing = config.LogNothing

	NoEviction     = config.NoEviction
	VolatileLRU    = config.VolatileLRU
	VolatileLFU    = config.VolatileLFU
	VolatileRandom = config.VolatileRandom
	VolatileTTL    = config.VolatileTTL
	AllKeysLRU     = config.AllKeysLRU
	AllKeysLFU     = config.AllKeysLFU
	AllKeysRandom  = config.AllKeysRandom

	OOMNo       = config.OOMNo
	OOMRelative = config.OOMRelative
	OOMAbsolute = config.OOMAbsolute

	PropagationIgnore          = config.PropagationIgnore
	PropagationPanic           = config.PropagationPanic
	PropagationPanicOnReplicas = config.PropagationPanicOnReplicas

	ActionNo    = config.ActionNo
	ActionYes   = config.ActionYes
	ActionLocal = config.ActionLocal

	DisklessLoadDisabled  = config.DisklessLoadDisabled
	DisklessLoadOnEmptyDB = config.DisklessLoadOnEmptyDB
	DisklessLoadSwapDB    = config.DisklessLoadSwapDB

	SanitizeNo      = config.SanitizeNo
	SanitizeYes     = config.SanitizeYes
	SanitizeClients = config.SanitizeClients

	ShutdownSave   = config.ShutdownSave
	ShutdownNoSave = config.ShutdownNoSave
	ShutdownNow    = config.ShutdownNow
	ShutdownForce  = config.ShutdownForce

	SupervisedNo      = config.SupervisedNo
	SupervisedUpstart = config.SupervisedUpstart
	SupervisedSystemd = config.SupervisedSystemd
	SupervisedAuto    = config.SupervisedAuto

	TLSAuthYes      = config.TLSAuthYes
	TLSAuthNo       = config.TLSAuthNo
	TLSAuthOptional = config.TLSAuthOptional
)

// NewConfig is [config.New].
func NewConfig() *Config { return config.New() }

// LoadConfig is [config.Load].
func LoadConfig(file string, directives []conf.Directive) (*Config, error) {
	return config.Load(file, directives)
}

// Directives is [config.Directives].
func Directives() []Directive { return config.Directives() }

// ExpandTitle is [config.ExpandTitle].
func ExpandTitle(template string, values map[string]string) (title string, ok bool) {
	return config.ExpandTitle(template, values)
}
