package server

import (
	"cmp"

	"github.com/vedette-ha/vedette/internal/fairshare"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/human"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/script"
)

// With fair-client-limits, the script cache and the function libraries each have a limit. Clients load a missing
// script again, so scripts are evicted. Libraries are data, so a new one is refused.

const (
	// The source of each kind may use 1/codeDivisor of maxmemory, and at least minCodeLimit bytes.
	codeDivisor, minCodeLimit = 16, 2 << 20
	// trimDivisor is the part of the limit that is freed in one step, because each step ranks all scripts.
	trimDivisor = 8
)

// codeLimit returns the limit in bytes, or 0 for none.
func (s *Server) codeLimit() int {
	total := cmp.Or(s.maxMemory(), s.buffers.machine/2)
	if !s.cfg.FairClientLimits || total == 0 {
		return 0
	}
	return int(max(total/codeDivisor, minCodeLimit))
}

// adoptScript implements extensions.Set.Adopt. A script from the master or the AOF has no owner, and is never evicted
// here, because an EVALSHA that follows must not fail.
func (s *Server) adoptScript(ctx *command.Ctx, added *script.Script) {
	if ctx.Obey || s.loads.Active() {
		return
	}
	c, engine, limit := sessionOf(ctx), &s.code.Engine, s.codeLimit()
	owner := c.usage(0).Client
	added.Owner = owner
	switch {
	case limit == 0:
	case added.Size() > limit:
		engine.Evict(added)
		s.signals.ClientScripts(owner, ctx.Cmd.Full, "a script is too large for the cache", limit)
	case engine.ScriptBytes() > limit:
		s.trimScripts(added, limit)
	}
}

// trimScripts evicts the least recently used scripts of the heaviest clients, except for added.
func (s *Server) trimScripts(added *script.Script, limit int) {
	engine := &s.code.Engine
	var ranked []fairshare.Usage[struct{}]
	owned := map[fairshare.Client][]*script.Script{}
	for _, sc := range engine.ScriptsByAge() {
		if owner, ok := sc.Owner.(fairshare.Client); ok && sc != added {
			ranked = append(ranked, fairshare.Usage[struct{}]{Client: owner, Amount: int64(sc.Size())})
			owned[owner] = append(owned[owner], sc)
		}
	}
	if len(ranked) == 0 {
		return
	}
	fairshare.Rank(ranked)
	s.signals.ClientScripts(ranked[0].Client, "", "it has the most scripts in the full cache, so they are evicted", limit)
	var victims []*script.Script
	excess := engine.ScriptBytes() - (limit - limit/trimDivisor)
	for _, u := range ranked {
		if excess <= 0 {
			break
		}
		oldest := owned[u.Client][0]
		owned[u.Client] = owned[u.Client][1:]
		victims = append(victims, oldest)
		excess -= oldest.Size()
	}
	engine.Evict(victims...)
}

// admitLibrary implements extensions.Set.AdmitLibrary.
func (s *Server) admitLibrary(ctx *command.Ctx, code []byte) error {
	limit := s.codeLimit()
	if limit == 0 || ctx.Obey || s.loads.Active() {
		return nil
	}
	before, after := s.code.Engine.LibraryBytesWith(code)
	if after <= max(before, limit) {
		return nil
	}
	s.signals.ClientScripts(sessionOf(ctx).usage(0).Client, ctx.Cmd.Full, "its function libraries are refused", limit)
	return resp.Errorf("%s: function libraries may use %s; delete those that are unused", writeTooLarge, human.Size(int64(limit)))
}

// ScriptMemoryLimit keeps one script from using up the host's memory. Package script calls it.
func (h scriptHost) ScriptMemoryLimit() int {
	const least, most = 64 << 20, 1 << 30
	if !h.sharesDataset() {
		return 0
	}
	return int(min(max(h.maxMemory(), least), most))
}
