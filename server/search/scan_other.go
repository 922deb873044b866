//go:build !amd64

package search

func fastScans() scans { return plainScans() }
