//go:build !linux

package proctitle

// Take returns nil, because this platform is not supported.
func Take() *Area { return nil }
