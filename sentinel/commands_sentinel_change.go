package sentinel

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/glob"
	"github.com/vedette-ha/vedette/sentinel/parse"
	"github.com/vedette-ha/vedette/sentinel/quorum"
	"github.com/vedette-ha/vedette/sentinel/scripts"
)

var errNoQuorum = resp.NewError(failover.NotAgreed)

// lookupTimeout bounds a DNS lookup made on behalf of a client.
const lookupTimeout = 2 * time.Second

// commit proposes a command to Raft and waits for the result. It returns an error reply if the command
// was rejected or its outcome is unknown.
func (c *session) commit(ctx context.Context, body failover.Body) error { return c.s.commit(ctx, body) }

func (s *Sentinel) commit(ctx context.Context, body failover.Body) error {
	r, err := s.quorum.Propose(ctx, failover.Command{From: s.id, At: time.Now(), Body: body})
	if err != nil {
		return proposalError(err)
	}
	return resultError(r)
}

// proposalError maps a failed Raft proposal to an error reply.
func proposalError(err error) error {
	if errors.Is(err, quorum.ErrNoQuorum) || errors.Is(err, quorum.ErrUnformed) {
		return errNoQuorum
	}
	return err
}

// resultError maps the result of a committed command to an error reply, or nil if it was applied.
func resultError(r failover.Result) error {
	switch r.Reason {
	case "":
		return nil
	case failover.NoSuchMaster:
		return errNoSuchMaster
	case failover.DuplicateMaster:
		return resp.NewError("ERR Duplicate master name.")
	}
	return resp.Errorf("ERR %s: %s", r.Reason, r.Text)
}

// SENTINEL MONITOR name ip port quorum
func sentinelMonitor(ctx context.Context, c *session, args [][]byte) error {
	quorum, ok := resp.ParseInt(args[5])
	if !ok {
		return resp.NewError("ERR Invalid quorum")
	}
	port, ok := resp.ParseInt(args[4])
	if !ok {
		return resp.NewError("ERR Invalid port")
	}
	if quorum <= 0 || quorum > 1<<31-1 {
		return resp.NewError("ERR Quorum must be 1 or greater.")
	}
	host := string(args[3])
	if !c.s.isResolvable(ctx, host) {
		return resp.NewError("ERR Invalid IP address or hostname specified")
	}
	if !parse.IsWord(string(args[2])) {
		return resp.NewError("ERR Invalid master name")
	}
	if port <= 0 || port > 65535 {
		return resp.NewError("ERR Invalid port number.")
	}
	if done, err := c.addShard(ctx, string(args[2]), failover.Addr{Host: host, Port: int(port)}); done || err != nil {
		return c.ok(err)
	}
	settings, timers := failover.DefaultSettings(int(quorum)), c.s.timers()
	settings.DownAfter, settings.FailoverTimeout = timers.DefaultDownAfter, timers.DefaultFailoverTimeout
	err := c.commit(ctx, failover.Monitor{
		Name: string(args[2]), Addr: failover.Addr{Host: host, Port: int(port)}, Settings: settings,
	})
	return c.ok(err)
}

// addShard registers an empty master as the next shard of a supervised Redis Cluster, as its first slot migration
// would. It can then gain in-sync replicas before it has a slot. done is false if name is not that shard's.
func (c *session) addShard(ctx context.Context, name string, addr failover.Addr) (done bool, err error) {
	var request failover.ClusterGive
	cluster, owner := name[:max(strings.LastIndex(name, "/"), 0)], ""
	if err := c.s.do(ctx, func(lp *loop) {
		agreed, next := lp.m.Agreed(), 1
		for agreed.Master(failover.ShardName(cluster, next)) != nil {
			next++
		}
		for i := range agreed.Masters {
			if m := &agreed.Masters[i]; m.Shard != nil && m.Shard.Cluster == cluster && name == failover.ShardName(cluster, next) {
				if request.Name == "" {
					request = failover.ClusterGive{Name: m.Name, Epoch: m.Shard.Epoch, To: addr}
				}
				if m.Addr == addr || m.Replica(addr) != nil {
					owner = m.Name
				}
			}
		}
	}); err != nil || request.Name == "" {
		return false, err
	}
	if owner != "" {
		return true, resp.Errorf("ERR That node belongs to the shard %s", owner)
	}
	return true, c.commit(ctx, request)
}

// isResolvable reports whether host is an IP address or, with resolve-hostnames, a name that resolves.
func (s *Sentinel) isResolvable(ctx context.Context, host string) bool {
	if !s.usable(host) || !parse.IsWord(host) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	ip, _ := s.resolver.Resolve(ctx, host)
	return ip != ""
}

// ok replies OK if err is nil, and returns err.
func (c *session) ok(err error) error {
	if err == nil {
		c.w.Status("OK")
	}
	return err
}

// SENTINEL REMOVE name [NOW]
func sentinelRemove(ctx context.Context, c *session, args [][]byte) error {
	if len(args) > 4 || len(args) == 4 && !resp.Is(args[3], "now") {
		return resp.BadArity("sentinel|remove")
	}
	if done, err := c.releaseCluster(ctx, string(args[2]), len(args) == 4); done || err != nil {
		return c.ok(err)
	}
	return c.ok(c.commit(ctx, failover.Remove{Name: string(args[2]), Now: len(args) == 4,
		Why: c.s.quorum.Reason("SENTINEL REMOVE from " + address(c.conn.RemoteAddr()))}))
}

var errTakingOver = resp.NewError("INPROG The cluster is being taken over by the sentinels, try again in a few seconds")

// releaseCluster ends supervision of a Redis Cluster, returning it to native elections. Unreachable
// nodes are released when they return, unless the call is repeated with now == true, which gives up on
// them. done is false if the caller should remove an ordinary master of that name instead.
func (c *session) releaseCluster(ctx context.Context, name string, now bool) (done bool, err error) {
	var cluster *failover.Cluster
	monitored, noLossShard := false, ""
	if err := c.s.do(ctx, func(lp *loop) {
		agreed := lp.m.Agreed()
		if known := agreed.Redis(name); known != nil {
			clone := *known
			cluster = &clone
		}
		monitored = agreed.Master(name) != nil
		for i := range agreed.Masters {
			if m := &agreed.Masters[i]; m.Shard != nil && m.Shard.Cluster == name && m.Settings.NoLoss {
				noLossShard = m.Name
			}
		}
	}); err != nil {
		return false, err
	}
	switch {
	case cluster == nil || monitored && cluster.Ending():
		return false, nil
	case monitored:
		return false, errTakingOver
	case !cluster.Ending() && noLossShard != "":
		return false, resp.Errorf("ERR %s is in no-loss mode, which requires sentinel supervision. First run: SENTINEL SET %s no-loss no", noLossShard, cluster.Name)
	case !cluster.Ending():
		return true, c.commit(ctx, failover.ClusterEnd{Name: name, Change: cluster.Change})
	case now:
		return true, c.commit(ctx, failover.ClusterFreed{Name: name, Change: cluster.Change, Nodes: cluster.Nodes})
	}
	return true, nil
}

// SENTINEL RESET pattern. It also removes unresponsive sentinels from the Raft cluster.
func sentinelReset(ctx context.Context, c *session, args [][]byte) error {
	var names []string
	if err := c.s.do(ctx, func(lp *loop) { names = lp.m.Names() }); err != nil {
		return err
	}
	var resets []failover.Command
	for _, name := range names {
		if glob.Match(string(args[2]), name) {
			resets = append(resets, failover.Command{From: c.s.id, At: time.Now(), Body: failover.Reset{Name: name}})
		}
	}
	results, err := c.s.quorum.ProposeAll(ctx, resets)
	if err != nil {
		return proposalError(err)
	}
	reset := 0
	for _, r := range results {
		switch err := resultError(r); err {
		case nil:
			reset++
		case errNoSuchMaster: // removed concurrently
		default:
			return err
		}
	}
	if reset > 0 {
		if err := c.s.quorum.RemoveAbsent(ctx); err != nil {
			c.s.log.Warn().Err(err).Msg("SENTINEL RESET could not remove unresponsive sentinels from the Raft cluster")
		}
	}
	c.w.Int(int64(reset))
	return nil
}

// SENTINEL SET name option value [option value ...]. As in Redis, options that precede an invalid one
// are applied. Naming a supervised Redis Cluster applies the options to all its shards.
func sentinelSet(ctx context.Context, c *session, args [][]byte) error {
	return c.ok(c.forEachMaster(ctx, args[2], func(name string) error { return c.set(ctx, []byte(name), args[3:]) }))
}

// forEachMaster calls f with name or, if name is a Redis Cluster, with each of its shards. It stops at
// the first error.
func (c *session) forEachMaster(ctx context.Context, name []byte, f func(name string) error) error {
	shards, err := c.shardsOf(ctx, string(name))
	if err != nil {
		return err
	}
	if len(shards) == 0 {
		shards = []string{string(name)}
	}
	for _, shard := range shards {
		if err := f(shard); err != nil {
			return err
		}
	}
	return nil
}

// shardsOf returns the shard names of a supervised Redis Cluster, or nil if the name is unknown or
// belongs to an ordinary master.
func (c *session) shardsOf(ctx context.Context, cluster string) (names []string, err error) {
	err = c.s.do(ctx, func(lp *loop) {
		agreed := lp.m.Agreed()
		if agreed.Master(cluster) != nil {
			return
		}
		for i := range agreed.Masters {
			if m := &agreed.Masters[i]; m.Shard != nil && m.Shard.Cluster == cluster {
				names = append(names, m.Name)
			}
		}
	})
	return names, err
}

// set changes the settings of one master.
func (c *session) set(ctx context.Context, name []byte, options [][]byte) error {
	var settings failover.Settings
	if err := c.withMaster(ctx, name, func(_ *loop, m *failover.Master) { settings = m.Settings.Clone() }); err != nil {
		return err
	}
	edits, bad := c.parseEdits(settings, options)
	enables := bad == nil && enablesNoLoss(edits)
	if err := c.validateSites(ctx, name, edits); err != nil {
		return err
	}
	if err := c.validateNoLoss(ctx, name, edits, enables); err != nil {
		return err
	}
	var shared, local []failover.Edit
	for _, e := range edits {
		if failover.IsScript(strings.ToLower(e.Option)) {
			local = append(local, e)
		} else {
			shared = append(shared, e)
		}
	}
	if len(shared) > 0 {
		from, err := c.noLossBeginning(ctx, name, shared)
		if err != nil {
			return err
		}
		if err := c.s.commitSet(ctx, failover.Set{Name: string(name), Edits: shared, NoLoss: from}, &settings); err != nil {
			return err
		}
	}
	if len(local) > 0 {
		if err := c.setScripts(ctx, string(name), local); err != nil {
			return err
		}
	}
	if enables {
		return c.awaitNoLoss(ctx, name)
	}
	return bad
}

// setScripts changes script paths on this sentinel only. They are persisted only in sentinel.conf, so a
// failed rewrite is an error.
func (c *session) setScripts(ctx context.Context, master string, edits []failover.Edit) error {
	for _, e := range edits {
		if reason := scripts.Trouble(e.Values[0]); reason != "" {
			c.s.logScriptError(e.Values[0], reason)
		}
	}
	if err := c.s.do(ctx, func(lp *loop) {
		for _, e := range edits {
			lp.step(failover.SetScript{At: time.Now(), Master: master, Edit: e})
		}
	}); err != nil {
		return err
	}
	if _, err := c.s.flushConfig(ctx); err != nil {
		c.s.log.Warn().Err(err).Str("master", master).Msg("cannot write sentinel.conf: the script setting will be lost on restart")
		return resp.NewError("ERR Failed to save config file. Check server logs.")
	}
	return nil
}

// parseEdits parses options up to the first invalid one, whose error it returns as bad.
func (c *session) parseEdits(s failover.Settings, args [][]byte) (edits []failover.Edit, bad error) {
	for len(args) > 0 {
		option := string(args[0])
		n := failover.OptionValues(option)
		if n == 0 || len(args) < 1+n {
			return edits, errUnknownOption(option)
		}
		e := failover.Edit{Option: strings.ToLower(option)}
		for _, v := range args[1 : 1+n] {
			e.Values = append(e.Values, string(v))
		}
		if err := c.checkScript(e); err != nil {
			return edits, err
		}
		if err := s.Set(e); err != nil {
			if invalid, ok := errors.AsType[*failover.InvalidValueError](err); ok {
				return edits, errInvalidValue(invalid, option)
			}
			return edits, errUnknownOption(option)
		}
		e.Option = option // the +set event preserves the client's spelling
		edits = append(edits, e)
		args = args[1+n:]
	}
	return edits, nil
}

func errUnknownOption(option string) error {
	return resp.Errorf("ERR Unknown option or number of arguments for SENTINEL SET '%s'", option)
}

func errInvalidValue(bad *failover.InvalidValueError, option string) error {
	if bad.Takes != "" {
		return resp.Errorf("ERR Invalid argument '%s' for SENTINEL SET '%s': expected %s", bad.Value, option, bad.Takes)
	}
	return resp.Errorf("ERR Invalid argument '%s' for SENTINEL SET '%s'", bad.Value, option)
}

// checkScript rejects a script option if deny-scripts-reconfig is on or the file is not executable.
func (c *session) checkScript(e failover.Edit) error {
	if !strings.HasSuffix(e.Option, "-script") {
		return nil
	}
	if !c.s.settings().AllowScriptsReconfig {
		return resp.NewError("ERR Reconfiguration of scripts path is denied for security reasons. " +
			"Check the deny-scripts-reconfig configuration directive in your Sentinel configuration")
	}
	if path := e.Values[0]; path != "" && !scripts.Executable(path) {
		return resp.Errorf("ERR %s script seems non existing or non executable", scripts.Kind(e.Option))
	}
	return nil
}

// SENTINEL FLUSHCONFIG
func sentinelFlushConfig(ctx context.Context, c *session, _ [][]byte) error {
	if _, err := c.s.flushConfig(ctx); err != nil {
		c.s.log.Warn().Err(err).Msg("sentinel.conf cannot be written")
		return resp.NewError("ERR Failed to save config file. Check server logs.")
	}
	c.w.Status("OK")
	return nil
}
