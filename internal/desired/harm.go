package desired

import (
	"cmp"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/text/bytecount"
)

// HarmKind says what clients lose.
type HarmKind string

// The kinds of harm.
const (
	EvictsKeys    HarmKind = "evict-keys"
	StopsWrites   HarmKind = "stop-writes"
	BlocksClients HarmKind = "block-clients"
)

// Harm is what settings do to a running server as soon as they are applied.
type Harm struct {
	Kind HarmKind
	Text string
}

// Usage is what a running server needs of its settings.
type Usage struct {
	Addr              string
	Memory, MaxMemory int64 // Memory is the part that counts against the limit
	Policy            string
	Clients           int64
	Master            bool
	Replicas          int // those that are online
}

// UsageOf returns the usage that a server has reported.
func UsageOf(addr string, in *info.Server) Usage {
	return Usage{addr, in.MemoryCounted, in.MemoryMax, in.Policy, in.Clients, in.RoleName() == "master", len(in.Acks)}
}

// MemoryHarm returns what a server that is over its limit does under an eviction policy.
func MemoryHarm(policy string) HarmKind {
	if strings.EqualFold(cmp.Or(policy, "noeviction"), "noeviction") {
		return StopsWrites
	}
	return EvictsKeys
}

// spareClients is how many connections maxclients must leave for sentinels and tools that reconnect.
const spareClients = 16

// Harms judges the state that settings, by canonical name, produce together. It leaves invalid values to the servers.
func (u Usage) Harms(settings map[string]string) (harms []Harm) {
	add := func(kind HarmKind, format string, args ...any) {
		harms = append(harms, Harm{kind, fmt.Sprintf(format, args...)})
	}
	limit, policy := u.MaxMemory, cmp.Or(settings["maxmemory-policy"], u.Policy)
	if bytes, ok := bytecount.Parse(settings["maxmemory"]); ok && settings["maxmemory"] != "" {
		limit = int64(min(bytes, math.MaxInt64))
	}
	switch kind := MemoryHarm(policy); {
	case limit == 0 || u.Memory <= limit:
	case u.MaxMemory == 0 || limit < u.MaxMemory:
		add(kind, "%s uses %d bytes, so this maxmemory would evict keys or reject writes", u.Addr, u.Memory)
	case kind == EvictsKeys && MemoryHarm(u.Policy) != EvictsKeys:
		add(kind, "%s is over maxmemory, so this policy would evict keys", u.Addr)
	}
	if n, _ := strconv.ParseInt(settings["maxclients"], 10, 64); n > 0 && n < u.Clients+spareClients {
		add(BlocksClients, "%s has %d connections, so this maxclients would turn clients and sentinels away", u.Addr, u.Clients)
	}
	if n, _ := strconv.Atoi(settings["min-replicas-to-write"]); u.Master && n > 0 && n >= u.Replicas {
		add(StopsWrites, "the master %s has %d online replicas, so this value would reject all writes now or after one failure", u.Addr, u.Replicas)
	}
	return harms
}
