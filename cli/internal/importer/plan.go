package importer

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/cli/internal/migration"
	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/cutover"
	"github.com/vedette-ha/vedette/internal/desired"
	"github.com/vedette-ha/vedette/internal/info"
)

// Plan describes the source. The fields that begin with No are empty, or say why the source lacks an ability.
type Plan struct {
	Source     string   `json:"source"`
	MasterName string   `json:"source_master_name,omitempty"` // empty without sentinels
	Sentinels  []string `json:"source_sentinels,omitempty"`
	// VedetteSentinels is set if one of the source's sentinels is Vedette's.
	VedetteSentinels bool     `json:"source_vedette_sentinels,omitempty"`
	Nodes            []string `json:"source_nodes,omitempty"` // of a Redis Cluster, as of the last copy
	Product          string   `json:"source_product"`         // such as redis-7.0
	Replace          bool     `json:"replace,omitempty"`
	NoStream         string   `json:"no_stream,omitempty"`
	NoFence          string   `json:"no_fence,omitempty"`
	NoWayBack        string   `json:"no_rollback_reason,omitempty"`
	TargetShards     int      `json:"target_shards,omitempty"` // 0 unless the target is a cluster
	// VolatileFence is set if, despite NoFence, the source can be fenced until it restarts.
	VolatileFence bool `json:"volatile_fence,omitempty"`
}

// ChosenScan is the [Plan.NoStream] of a source that the operator wants scanned.
const ChosenScan = "it is copied with --scan"

const noOffset = "its INFO has no replication offset"

// Cluster reports whether the source is a Redis Cluster.
func (p *Plan) Cluster() bool { return len(p.Nodes) > 0 }

// keepsFailingOver reports whether the fence leaves the source's failovers enabled. Such a source cannot follow
// the target.
func (p *Plan) keepsFailingOver() bool { return p.Cluster() || p.VedetteSentinels }

// Survey is what is known before a migration starts.
type Survey struct {
	Plan
	Findings []migration.Finding `json:"findings"`
	// Users and Settings are the changes that would give the target the source's.
	Users    []desired.Change  `json:"-"`
	Settings map[string]string `json:"settings"`
	Baseline UserBaseline      `json:"-"`
	// ReplyVersion is the reply-version that the target needs, if it has none.
	ReplyVersion string `json:"reply_version,omitempty"`

	readOnly                      bool // the source must stay unchanged, so CONFIG REWRITE is not tried
	datasetBytes, targetMaxMemory int64
	userFindings                  []migration.Finding // they apply only with --import-users
}

// NewState returns the first state of the migration.
func (v *Survey) NewState() *State {
	return &State{ID: rand.Text(), Phase: cutover.Starting, Plan: v.Plan, Users: v.Baseline, Progress: Progress{LagBytes: -1}}
}

func endpoint(addr string, o client.Options) migration.Endpoint {
	return migration.Endpoint{Addr: addr, Client: o, Timeout: replyTimeout}
}

// Survey inspects both sides. p has the operator's choices. Unless readOnly is set, it makes the source save its
// configuration, to learn whether a fence would last.
func (d *Driver) Survey(ctx context.Context, p Plan, readOnly bool) (*Survey, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	d.target = d.Target.Access().Node
	v := &Survey{Plan: p, readOnly: readOnly}
	all, err := d.surveyTarget(ctx, p.Replace)
	if err == nil {
		if all.sharded() {
			v.TargetShards = len(all)
		}
		err = d.findSentinels(ctx, &v.Plan)
	}
	if err != nil {
		return nil, err
	}
	masters, err := d.dialShards(ctx, &v.Plan)
	if err == nil {
		v.Nodes, err = masters.nodeAddrs()
	}
	if err != nil {
		return nil, err
	}
	f := masters[0].fields
	if slices.ContainsFunc(all, func(t *target) bool { return t.fields["master_replid"] == f["master_replid"] }) {
		return nil, refusef("the source and the target are the same replica set")
	}
	for _, sh := range masters {
		if err := d.surveyMaster(ctx, v, sh); err != nil {
			return nil, err
		}
	}
	v.VolatileFence = v.NoFence != "" && !readOnly && masters.each(tryFenceCommands) == nil
	if difference, err := masters.disagreement(); err != nil {
		return nil, err
	} else if difference != "" {
		v.Findings = append(v.Findings, migration.Finding{Level: migration.Blocker, Area: "functions", Detail: difference})
	}
	if size := info.Int(f["repl_backlog_size"], 0); size < 16<<20 && v.NoStream == "" {
		v.warn("directives", "repl-backlog-size", fmt.Sprintf("an interruption of more than %d bytes of writes needs a new copy", size))
	}
	return v, v.offer(ctx, masters, all[0].conn)
}

// tryFenceCommands returns an error if a master forbids the commands of a volatile fence. It changes no value.
func tryFenceCommands(_ int, sh shard) error {
	value, err := sh.setting("min-replicas-to-write")
	if err != nil || value == "" {
		return cmp.Or(err, errors.ErrUnsupported)
	}
	return sh.all([]any{"CLIENT", "LIST"}, []any{"CONFIG", "SET", "min-replicas-to-write", value})
}

// SurveyImports is [Driver.Survey] for a migration that has begun. It finds only the users and settings.
func (d *Driver) SurveyImports(ctx context.Context, p Plan) (*Survey, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	d.target = d.Target.Access().Node
	target, err := d.dialTarget(ctx)
	if err != nil {
		return nil, err
	}
	masters, err := d.dialShards(ctx, &p)
	if err != nil {
		return nil, err
	}
	v := &Survey{Plan: p}
	return v, v.offer(ctx, masters, target)
}

// surveyMaster adds a master's limits and findings.
func (d *Driver) surveyMaster(ctx context.Context, v *Survey, sh shard) error {
	before := v.Plan
	if err := d.surveyAbilities(ctx, v, sh.conn, sh.fields); err != nil {
		return err
	}
	v.NoFence = cmp.Or(before.NoFence, v.NoFence)
	if sh.fields["used_memory_dataset"] == "" {
		v.warn("directives", "maxmemory", "the source does not report the size of its data: check that the target can hold it")
	}
	if v.NoStream != "" {
		if indexes, _ := sh.do("FT._LIST"); len(indexes.Array) > 0 { // most servers lack the command
			v.Findings = append(v.Findings, migration.Finding{Level: migration.Blocker, Area: "indexes", Detail: "a scan does not copy search indexes: create them after the cutover"})
		}
	}
	if reason, err := d.unknownSentinels(ctx, &v.Plan, sh.conn); err != nil {
		return err
	} else if reason != "" {
		return refusef("%s", reason)
	}
	if fenced, _ := isFenced(sh.conn); fenced { // it may forbid CONFIG
		return refusef("an earlier cutover has fenced %s, so its data may be out of date. To copy it anyway, reset min-replicas-to-write "+
			"on the source's servers, and the quorum of its sentinels", sh.addr)
	}
	v.datasetBytes += info.Int(sh.fields["used_memory_dataset"], 0)
	if info.Int(sh.fields["number_of_cached_scripts"], 0) > 0 {
		v.warn("commands", "EVALSHA", "cached scripts are not copied: clients get NOSCRIPT from the target until they load them again")
	}
	to, _ := migration.ParseTarget("vedette")
	r, err := migration.Check(ctx, endpoint(sh.addr, d.Source), migration.CheckOptions{Target: to, Merge: true, Sharded: v.TargetShards > 0, Rate: d.Rate, Progress: func(_, _ int64) {}})
	if err != nil {
		return err
	}
	for _, f := range r.Findings {
		if f.Level != migration.Note && !slices.Contains(v.Findings, f) {
			v.Findings = append(v.Findings, f)
		}
	}
	return nil
}

// checkDatabases adds a finding if the target has fewer databases than the source. A count is 0 if it is unknown.
func (v *Survey) checkDatabases(masters shards, source, target int64) {
	var highest int64
	for _, sh := range masters {
		for name := range sh.fields {
			if number, ok := strings.CutPrefix(name, "db"); ok {
				highest = max(highest, info.Int(number, 0))
			}
		}
	}
	remedy := fmt.Sprintf("give the target the setting databases: %d in vedette.yaml and run vedette apply, or add that directive to the "+
		"configuration file of each of its servers and restart them", max(source, highest+1))
	switch {
	case target == 0, v.TargetShards > 0: // migration.Check names the databases that shards lack
	case highest >= target:
		v.Findings = append(v.Findings, migration.Finding{Level: migration.Blocker, Area: "directives", Subject: "databases",
			Detail: fmt.Sprintf("the source has keys in database %d, and the target has only 0 to %d: %s", highest, target-1, remedy)})
	case source > target:
		v.warn("directives", "databases", fmt.Sprintf("a write to a database above %d would stop the migration. If clients use those, %s", target-1, remedy))
	}
}

func (v *Survey) warn(area, subject, detail string) {
	if f := (migration.Finding{Level: migration.Warning, Area: area, Subject: subject, Detail: detail}); !slices.Contains(v.Findings, f) {
		v.Findings = append(v.Findings, f)
	}
}

// surveyTarget returns connections to the target's masters, if they can take an import.
func (d *Driver) surveyTarget(ctx context.Context, replace bool) (targets, error) {
	if err := d.checkTarget(ctx, d.Name); err != nil {
		return nil, fmt.Errorf("a migration needs a working target in no-loss mode: %w", err)
	}
	all, err := d.dialTargets(ctx)
	if cannotImport(err) {
		return nil, refusef("the target's data servers cannot import: upgrade them to this version of Vedette")
	} else if err != nil {
		return nil, err
	}
	for _, t := range all[1:] {
		if err := d.checkTarget(ctx, t.set); err != nil {
			return nil, fmt.Errorf("a migration needs every shard in no-loss mode: %s: %w", t.set, err)
		}
	}
	for _, addr := range all.servers() { // an older replica would drop the marker
		replica, err := dial(ctx, addr, d.target)
		if err != nil {
			return nil, err
		}
		if _, err := replica.do("DATASET", "IMPORT"); cannotImport(err) {
			return nil, refusef("the target's replica %s cannot import: upgrade it to this version of Vedette", addr)
		}
	}
	contents, err := all.contents()
	if err == nil && contents != "" && !replace {
		err = errHasData(contents)
	}
	return all, err
}

// cannotImport reports whether err is the reply of an older version to DATASET IMPORT.
func cannotImport(err error) bool {
	return admin.IsUnknownCommand(err) || isReply(err) && strings.Contains(err.Error(), "not supported in cluster mode")
}

// contentsOf describes a server's data, or returns "" if it has none.
func contentsOf(c *conn) (string, error) {
	f, err := c.info()
	if err != nil || f.keys() > 0 {
		return fmt.Sprintf("data (%d keys)", f.keys()), err
	}
	for _, args := range [][]any{{"FUNCTION", "LIST"}, {"FT._LIST"}} {
		if v, err := c.do(args...); err != nil || len(v.Array) > 0 {
			return "function libraries or search indexes", err
		}
	}
	return "", nil
}

func errHasData(contents string) error {
	return refusef("the target has %s. Pass --replace to overwrite it; the master then saves a rescue file", contents)
}

// findSentinels completes p if its source is a sentinel or a cluster node.
func (d *Driver) findSentinels(ctx context.Context, p *Plan) error {
	var c *conn
	var f fields
	var err error
	for _, login := range []client.Options{d.SourceSentinel, d.Source} { // the kind of process is not known yet
		if c, err = dial(ctx, p.Source, login); err == nil {
			f, err = c.info()
		}
		if !isReply(err) {
			break
		}
	}
	if err != nil {
		return fmt.Errorf("%w (see the --source-* options)", err)
	}
	if cmp.Or(f["redis_mode"], f["server_mode"]) != "sentinel" {
		if p.MasterName != "" {
			return refusef("--source-master needs the address of a sentinel, and %s is a data server", p.Source)
		}
		if f["cluster_enabled"] == "1" {
			p.Nodes = []string{p.Source}
		} else if f["role"] == "slave" {
			return d.refuseReplica(ctx, c, f)
		}
		return nil
	}
	p.VedetteSentinels = f["vedette_version"] != ""
	masters, err := c.do("SENTINEL", "MASTERS")
	if err != nil {
		return err
	}
	names := admin.NamesOf(masters)
	if p.MasterName == "" && len(names) == 1 {
		p.MasterName = names[0]
	}
	if !slices.Contains(names, p.MasterName) {
		return refusef("pass --source-master with one of the masters that %s monitors: %s", p.Source, strings.Join(names, ", "))
	}
	if p.VedetteSentinels {
		if err := checkUnmanaged(c, p.MasterName); err != nil {
			return err
		}
	}
	peers, err := c.do("SENTINEL", "SENTINELS", p.MasterName)
	p.Sentinels = []string{p.Source}
	for _, peer := range peers.Array {
		p.Sentinels = append(p.Sentinels, addrOf(peer))
		if other, err := dial(ctx, addrOf(peer), d.SourceSentinel); err == nil { // the cutover waits for those that are down
			f, _ := other.info()
			p.VedetteSentinels = p.VedetteSentinels || f["vedette_version"] != ""
		}
	}
	return err
}

// surveyAbilities finds out whether the source can be followed, fenced and rolled back to.
func (d *Driver) surveyAbilities(ctx context.Context, v *Survey, c *conn, f fields) error {
	product, version := "redis", f["redis_version"]
	if f["valkey_version"] != "" {
		product, version = "valkey", f["valkey_version"]
	}
	v.Product = product + "-" + version[:max(strings.LastIndex(version, "."), 0)]
	noStream, noReplicaOf, err := probeReplication(c, f)
	if v.NoStream = cmp.Or(v.NoStream, noStream); err != nil {
		return err
	}
	_, hidden := isFenced(c)
	secure, err := c.setting("tls-replication")
	switch {
	case isReply(err):
		v.NoFence = "it forbids CONFIG"
	case err != nil:
		return err
	case hidden != nil:
		v.NoFence = "it does not report min-replicas-to-write"
	case f["config_file"] == "":
		v.NoFence = "it has no configuration file, so a restart would lift the fence"
	case !v.readOnly:
		if _, err := c.do("CONFIG", "REWRITE"); isReply(err) {
			v.NoFence = fmt.Sprintf("it cannot save its configuration file (%v); make that writable, abort, and start again", err)
		} else if err != nil {
			return err
		}
	}
	_, unknownProduct := migration.ParseTarget(v.Product)
	switch {
	case v.TargetShards > 0:
		v.NoWayBack = "the source cannot follow a sharded target"
	case v.Cluster():
		v.NoWayBack = "a Redis Cluster cannot follow the target"
	case v.VedetteSentinels:
		v.NoWayBack = "the source's Vedette sentinels would not let its master follow the target"
	case cmp.Or(v.NoStream, v.NoFence, noReplicaOf) != "":
		v.NoWayBack = "the source cannot follow the target, because " + cmp.Or(v.NoStream, v.NoFence, noReplicaOf)
	case f["vedette_version"] != "":
		v.NoWayBack = "the source is a Vedette server"
	case unknownProduct != nil:
		v.NoWayBack = v.Product + " is not known to read Vedette's snapshots"
	case secure == "yes" && relayCertFault(d.Source.TLS) != "":
		v.NoWayBack = relayCertFault(d.Source.TLS)
	case secure != "yes" && d.Source.TLS != nil:
		v.warn("directives", "tls-replication", "it is off, so the source will follow the target without TLS")
	}
	if readOnly, _ := c.setting("replica-read-only"); readOnly == "no" && v.NoWayBack == "" { // a rollback checks again
		v.warn("directives", "replica-read-only", "a rollback will be refused, because "+writableReplica)
	}
	if f.scriptsEvadeFence() && v.NoFence == "" {
		v.warn("commands", "EVAL", errScriptsUnfenced.Error())
	}
	return ctx.Err()
}
