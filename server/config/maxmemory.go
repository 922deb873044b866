package config

import (
	"strconv"
	"strings"
)

const (
	autoPrefix       = "auto:"
	errAutoServers   = valueError("auto: must be followed by the number of data servers, as in auto:3")
	errAutoAtRuntime = valueError("auto is valid only at startup; give a size")
)

// maxMemoryValue implements maxmemory. Besides a size it accepts auto:N, which asks the sentinels to set a size
// that fits all N servers. Until they do, there is no limit, and CONFIG GET returns 0.
type maxMemoryValue struct {
	*numberValue[uint64]
	auto *int
}

func (v maxMemoryValue) set(args []string) (err error) {
	servers := 0
	if count, auto := strings.CutPrefix(strings.ToLower(args[0]), autoPrefix); auto {
		if servers, err = strconv.Atoi(count); err != nil || servers < 1 {
			return errAutoServers
		}
		args = []string{"0"}
	}
	if err = v.numberValue.set(args); err == nil {
		*v.auto = servers
	}
	return err
}

func (v maxMemoryValue) snapshot() func() {
	size, auto := *v.p, *v.auto
	return func() { *v.p, *v.auto = size, auto }
}

func (v maxMemoryValue) lines() []string {
	if *v.auto > 0 {
		return []string{autoPrefix + strconv.Itoa(*v.auto)}
	}
	return v.numberValue.lines()
}

// unlimited reports whether the server neither has a maxmemory nor waits for one.
func (c *Config) unlimited() bool { return c.MaxMemory == 0 && c.MaxMemoryAuto == 0 }
