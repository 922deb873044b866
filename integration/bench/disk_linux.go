package main

import "github.com/vedette-ha/vedette/integration/internal/chaos/sandbox"

func newSlowDisk() (disk slowDisk, release func(), err error) { return sandbox.NewLocalHost() }
