package sentinel

import (
	"github.com/vedette-ha/vedette/internal/text/conf"
	"github.com/vedette-ha/vedette/sentinel/config"
)

// This file re-exports package config for programs that embed a sentinel.

// Aliases for the types of package config.
type (
	Conf          = config.Conf
	Config        = config.Config
	Elsewhere     = config.Elsewhere
	IdleLine      = config.IdleLine
	KnownSentinel = config.KnownSentinel
	MissingScript = config.MissingScript
	NodePasswords = config.NodePasswords
	State         = config.State
	User          = config.User
)

// DefaultPort is [config.DefaultPort].
const DefaultPort = config.DefaultPort

// ReadConf is [config.ReadConf].
func ReadConf(path string, more ...conf.Directive) (*Conf, error) {
	return config.ReadConf(path, more...)
}

// NewConf is [config.NewConf].
func NewConf(path string, ds []conf.Directive) (*Conf, error) { return config.NewConf(path, ds) }

// DirectiveNames is [config.DirectiveNames].
func DirectiveNames() []string { return config.DirectiveNames() }

// PlainDirectives is [config.PlainDirectives].
func PlainDirectives() []string { return config.PlainDirectives() }
