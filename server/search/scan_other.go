//go:build !amd64

package search

func fastScans() scanKernels { return genericScans() }
