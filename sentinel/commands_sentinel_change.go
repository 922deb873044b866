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

var errNotAgreed = resp.NewError(failover.NotAgreed)

// lookupTimeout is how long the look-up of a host name may take for a client.
const lookupTimeout = 2 * time.Second

// change proposes a command to the cluster and waits until it is committed. It returns an error for
// the client if the command was rejected, or if that is not known.
func (c *session) change(ctx context.Context, body failover.Body) error { return c.s.change(ctx, body) }

func (s *Sentinel) change(ctx context.Context, body failover.Body) error {
	r, err := s.quorum.Propose(ctx, failover.Command{From: s.id, At: time.Now(), Body: body})
	if err != nil {
		return notAgreed(err)
	}
	return refusal(r)
}

// notAgreed is what a client reads of a proposal that failed.
func notAgreed(err error) error {
	if errors.Is(err, quorum.ErrNoQuorum) || errors.Is(err, quorum.ErrUnformed) {
		return errNotAgreed
	}
	return err
}

// refusal is the error that a client gets for the result of a change, nil if it was made.
func refusal(r failover.Result) error {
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
	if !c.s.knowsHost(ctx, host) {
		return resp.NewError("ERR Invalid IP address or hostname specified")
	}
	if !parse.IsWord(string(args[2])) {
		return resp.NewError("ERR Invalid master name")
	}
	if port <= 0 || port > 65535 {
		return resp.NewError("ERR Invalid port number.")
	}
	settings, timers := failover.DefaultSettings(int(quorum)), c.s.timers()
	settings.DownAfter, settings.FailoverTimeout = timers.DefaultDownAfter, timers.DefaultFailoverTimeout
	err := c.change(ctx, failover.Monitor{
		Name: string(args[2]), Addr: failover.Addr{Host: host, Port: int(port)}, Settings: settings,
	})
	return c.ok(err)
}

// knowsHost says whether host is an IP address or, with resolve-hostnames, the name of
// one.
func (s *Sentinel) knowsHost(ctx context.Context, host string) bool {
	if !s.usable(host) || !parse.IsWord(host) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	ip, _ := s.names.Resolve(ctx, host)
	return ip != ""
}

// ok answers OK unless there is an error.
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
	if done, err := c.giveBack(ctx, string(args[2]), len(args) == 4); done || err != nil {
		return c.ok(err)
	}
	return c.ok(c.change(ctx, failover.Remove{Name: string(args[2]), Now: len(args) == 4,
		Why: c.s.quorum.Reason("SENTINEL REMOVE from " + address(c.conn.RemoteAddr()))}))
}

var errTakingOver = resp.NewError("INPROG The cluster is being taken over, try again in some seconds")

// giveBack has votes decide again in a Redis Cluster that the sentinels lead. Nodes that are away are told
// when they are back; now forgets them. It answers false if there is a master of that name to be removed.
func (c *session) giveBack(ctx context.Context, name string, now bool) (done bool, err error) {
	var cluster *failover.Cluster
	monitored, keeps := false, ""
	if err := c.s.do(ctx, func(lp *loop) {
		agreed := lp.m.Agreed()
		if known := agreed.Redis(name); known != nil {
			its := *known
			cluster = &its
		}
		monitored = agreed.Master(name) != nil
		for i := range agreed.Masters {
			if m := &agreed.Masters[i]; m.Shard != nil && m.Shard.Cluster == name && m.Settings.NoLoss {
				keeps = m.Name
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
	case !cluster.Ending() && keeps != "":
		return false, resp.Errorf("ERR %s is in no-loss operation, which votes do not know. First: SENTINEL SET %s no-loss no", keeps, cluster.Name)
	case !cluster.Ending():
		return true, c.change(ctx, failover.ClusterEnd{Name: name, Change: cluster.Change})
	case now:
		return true, c.change(ctx, failover.ClusterFreed{Name: name, Change: cluster.Change, Nodes: cluster.Nodes})
	}
	return true, nil
}

// SENTINEL RESET pattern: sentinels that do not answer are forgotten, too.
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
		return notAgreed(err)
	}
	reset := 0
	for _, r := range results {
		switch err := refusal(r); err {
		case nil:
			reset++
		case errNoSuchMaster: // removed meanwhile
		default:
			return err
		}
	}
	if reset > 0 {
		if err := c.s.quorum.RemoveAbsent(ctx); err != nil {
			c.s.log.Warn().Err(err).Msg("sentinels that do not answer stay members: RESET could not take them out")
		}
	}
	c.w.Int(int64(reset))
	return nil
}

// SENTINEL SET name option value [option value ...]: the options before a bad one
// stay set, as in Redis. The name of a Redis Cluster that the sentinels lead stands for all its shards.
func sentinelSet(ctx context.Context, c *session, args [][]byte) error {
	return c.ok(c.eachOf(ctx, args[2], func(name string) error { return c.set(ctx, []byte(name), args[3:]) }))
}

// eachOf calls f with the name of a master, or with those of all shards if it is that of a cluster, until there
// is an error.
func (c *session) eachOf(ctx context.Context, name []byte, f func(name string) error) error {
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

// shardsOf are the masters of a cluster that the sentinels lead; none if a master has that name, or nobody.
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
	if err := c.look(ctx, name, func(_ *loop, m *failover.Master) { settings = m.Settings.Clone() }); err != nil {
		return err
	}
	edits, bad := c.parseEdits(settings, options)
	begins := bad == nil && beginsNoLoss(edits)
	if err := c.allowsNoLoss(ctx, name, edits, begins); err != nil {
		return err
	}
	var shared, own []failover.Edit
	for _, e := range edits {
		if failover.IsScript(strings.ToLower(e.Option)) {
			own = append(own, e)
		} else {
			shared = append(shared, e)
		}
	}
	if len(shared) > 0 {
		from, err := c.noLossBeginning(ctx, name, shared)
		if err != nil {
			return err
		}
		if err := c.change(ctx, failover.Set{Name: string(name), Edits: shared, NoLoss: from}); err != nil {
			return err
		}
	}
	if len(own) > 0 {
		if err := c.setScripts(ctx, string(name), own); err != nil {
			return err
		}
	}
	if begins {
		return c.awaitNoLoss(ctx, name)
	}
	return bad
}

// setScripts changes scripts of this sentinel alone. They are stored only in its sentinel.conf, so it
// is an error if that cannot be written.
func (c *session) setScripts(ctx context.Context, master string, edits []failover.Edit) error {
	for _, e := range edits {
		if why := scripts.Trouble(e.Values[0]); why != "" {
			c.s.explainScript(e.Values[0], why)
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
		c.s.log.Warn().Err(err).Str("master", master).Msg("sentinel.conf cannot be written: the script is forgotten at the next start")
		return resp.NewError("ERR Failed to save config file. Check server logs.")
	}
	return nil
}

// parseEdits reads options up to the first bad one; bad says what is wrong with it.
func (c *session) parseEdits(s failover.Settings, words [][]byte) (edits []failover.Edit, bad error) {
	for len(words) > 0 {
		option := string(words[0])
		n := failover.OptionValues(option)
		if n == 0 || len(words) < 1+n {
			return edits, errUnknownOption(option)
		}
		e := failover.Edit{Option: strings.ToLower(option)}
		for _, v := range words[1 : 1+n] {
			e.Values = append(e.Values, string(v))
		}
		if err := c.checkScript(e); err != nil {
			return edits, err
		}
		if err := s.Set(e); err != nil {
			var invalid *failover.InvalidValueError
			if errors.As(err, &invalid) {
				return edits, errInvalidValue(invalid, option)
			}
			return edits, errUnknownOption(option)
		}
		e.Option = option // as it was typed: so +set shows it
		edits = append(edits, e)
		words = words[1+n:]
	}
	return edits, nil
}

func errUnknownOption(option string) error {
	return resp.Errorf("ERR Unknown option or number of arguments for SENTINEL SET '%s'", option)
}

func errInvalidValue(bad *failover.InvalidValueError, option string) error {
	if bad.Takes != "" {
		return resp.Errorf("ERR Invalid argument '%s' for SENTINEL SET '%s': it takes %s", bad.Value, option, bad.Takes)
	}
	return resp.Errorf("ERR Invalid argument '%s' for SENTINEL SET '%s'", bad.Value, option)
}

// checkScript refuses scripts that must not be set from afar, or cannot be run.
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
