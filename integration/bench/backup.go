package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

// baselineSide is what a backup command is compared with. It runs against Vedette too.
const baselineSide = "baseline"

// maxFullBackupMB is the largest dataset for which the cases that hold several copies of it are run.
const maxFullBackupMB = 1000

// A backupStep is a case of the backup suite that is repeated for each dataset size.
type backupStep struct {
	name, title       string
	large             bool // also runs above maxFullBackupMB
	measure, baseline func(*backupFixture, context.Context) (metrics, error)
}

func backupSteps() []backupStep {
	type f = backupFixture
	return []backupStep{
		{"create", "`backup create`", true, (*f).create, (*f).pipeToZstd},
		{"verify", "`backup verify`", true, (*f).verify, nil},
		{"to-dir", "`restore --to-dir`", true, (*f).restoreToDir, (*f).startOnRDB},
		{"to-empty", "`restore` into an empty server", true, (*f).restoreToEmpty, (*f).startOnRDB},
		{"to-full", "`restore` into a server with the dataset", false, (*f).restoreToFull, (*f).startOnRDB},
		{"to-set", "`restore` into a master with two replicas", false, (*f).restoreToSet, (*f).startOnRDB},
		{"run", "`backup run`, until its first backup is verified", true, (*f).run, nil},
		{"replay", "`restore --to-dir` with a replay of 20,000 writes", false, (*f).replay, (*f).startOnRDB},
	}
}

func (s backupStep) benchCase(mb int) benchCase {
	return benchCase{fmt.Sprintf("%s-%dMB", s.name, mb), fmt.Sprintf("%d MB: %s", mb, s.title)}
}

// parseBackupSizes parses the flag -backup-mb.
func parseSizes(sizes *[]int, list string) error {
	*sizes = nil
	for text := range strings.SplitSeq(list, ",") {
		mb, err := strconv.Atoi(text)
		if err != nil || mb < 1 {
			return fmt.Errorf("%q is not a positive number", text)
		}
		*sizes = append(*sizes, mb)
	}
	return nil
}

func (o *options) backupSizes() []int {
	if o.quick {
		return []int{10}
	}
	return o.backupMB
}

func backupSuite() suite {
	return suite{
		name: "backup", title: "Backup and restore", run: runBackup, report: reportBackup,
		cases: func(o *options) (cases []benchCase) {
			for _, mb := range o.backupSizes() {
				for _, s := range backupSteps() {
					if s.large || mb <= maxFullBackupMB {
						cases = append(cases, s.benchCase(mb))
					}
				}
			}
			return append(cases, benchCase{streamCost, "SET with `backup run`, requests/s"}, benchCase{recoveryPoint, "recovery point, s"})
		},
	}
}

// isPending reports whether a case is selected, and has no result for this pair yet.
func (b *bench) isPending(name string, pair int) bool {
	return slices.ContainsFunc(b.pendingCases(pair, vedetteSide), func(c benchCase) bool { return c.name == name })
}

func runBackup(ctx context.Context, b *bench) error {
	for _, mb := range b.backupSizes() {
		if err := runBackupSize(ctx, b, mb); err != nil {
			return err
		}
	}
	return runStreamCases(ctx, b)
}

func runBackupSize(ctx context.Context, b *bench, mb int) error {
	f := &backupFixture{bench: b, keys: mb * 1_000_000 / mixedValueBytes, root: filepath.Join(b.dir, "backup")}
	defer f.close()
	for pair := range b.pairs {
		f.loadTime = nil
		for _, s := range backupSteps() {
			name := s.benchCase(mb).name
			if !b.isPending(name, pair) {
				continue
			}
			if err := f.prepare(ctx); err != nil {
				return err
			}
			err := b.comparePair(name, pair, func(side string) (metrics, error) {
				switch {
				case side == vedetteSide:
					return s.measure(f, ctx)
				case s.baseline != nil:
					return s.baseline(f, ctx)
				}
				return metrics{}, nil
			})
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// comparePair measures Vedette and the baseline in alternating order, and records both.
func (b *bench) comparePair(name string, pair int, measure func(side string) (metrics, error)) (err error) {
	order, results := []string{vedetteSide, baselineSide}, map[string]metrics{}
	if pair%2 == 1 {
		slices.Reverse(order)
	}
	for _, side := range order {
		if results[side], err = measure(side); err != nil {
			return fmt.Errorf("%s, %s: %w", name, side, err)
		}
	}
	if err := b.journal.add(name, baselineSide, pair, results[baselineSide]); err != nil {
		return err
	}
	return b.journal.add(name, vedetteSide, pair, results[vedetteSide])
}

// A backupFixture is a server with a dataset, and the files that the cases pass on to each other.
type backupFixture struct {
	*bench
	keys     int
	root     string
	source   *process
	loadTime metrics // of startOnRDB, which is measured once per pair
}

// The directories of a backupFixture.
const (
	snapshotDir = "snapshot" // an archive with one backup
	streamDir   = "stream"   // an archive with one backup and later writes
	rdbDir      = "rdb"      // the restored snapshot
	scratchDir  = "scratch"
)

func (f *backupFixture) path(dir string) string { return filepath.Join(f.root, dir) }

func (f *backupFixture) prepare(ctx context.Context) (err error) {
	if f.source != nil {
		return nil
	}
	if err := os.MkdirAll(f.root, 0o700); err != nil {
		return err
	}
	if f.source, err = f.startServer(ctx, vedetteSide, "--repl-diskless-sync-delay", "0"); err != nil {
		return err
	}
	return loadMixed(ctx, f.source.Addr(), f.keys)
}

func (f *backupFixture) close() {
	if f.source != nil {
		f.source.discard()
	}
	_ = os.RemoveAll(f.root) // measureSuite removes the parent, and reports a failure
}

// discard kills p and deletes its files.
func (p *process) discard() {
	p.Kill()
	_ = os.RemoveAll(p.Dir) // as in backupFixture.close
}

// require calls produce unless an earlier case has left dir.
func (f *backupFixture) require(ctx context.Context, dir string, produce func(context.Context) (metrics, error)) error {
	_, err := os.Stat(f.path(dir))
	if err != nil {
		_, err = produce(ctx)
	}
	return err
}

func (f *backupFixture) create(ctx context.Context) (metrics, error) {
	if err := os.RemoveAll(f.path(snapshotDir)); err != nil {
		return nil, err
	}
	return f.measureTool(ctx, "backup", "create", f.path(snapshotDir), "--server", f.source.Addr())
}

func (f *backupFixture) pipeToZstd(ctx context.Context) (metrics, error) {
	file, began := f.path("dump.rdb.zst"), time.Now()
	defer os.Remove(file)
	// redis-cli 7.0 fails when it tries to truncate or fsync a pipe, so its last message decides.
	out, err := exec.CommandContext(ctx, "sh", "-c", `redis-cli -p "$0" --rdb - | zstd -q > "$1"`, strconv.Itoa(f.source.Port), file).CombinedOutput()
	if err != nil || !strings.Contains(string(out), "Transfer finished with success") {
		return nil, fmt.Errorf("redis-cli --rdb - | zstd: %v: %s", err, out)
	}
	return metrics{"time_s": time.Since(began).Seconds()}, nil
}

func (f *backupFixture) verify(ctx context.Context) (metrics, error) {
	if err := f.require(ctx, snapshotDir, f.create); err != nil {
		return nil, err
	}
	return f.measureTool(ctx, "backup", "verify", f.path(snapshotDir))
}

func (f *backupFixture) restore(ctx context.Context, args ...string) (metrics, error) {
	if err := f.require(ctx, snapshotDir, f.create); err != nil {
		return nil, err
	}
	return f.measureTool(ctx, append([]string{"restore", f.path(snapshotDir)}, args...)...)
}

func (f *backupFixture) restoreToDir(ctx context.Context) (metrics, error) {
	if err := os.RemoveAll(f.path(rdbDir)); err != nil {
		return nil, err
	}
	return f.restore(ctx, "--to-dir", f.path(rdbDir))
}

// startOnRDB measures the time until a new server has loaded the RDB file.
func (f *backupFixture) startOnRDB(ctx context.Context) (metrics, error) {
	if err := f.require(ctx, rdbDir, f.restoreToDir); err != nil || f.loadTime != nil {
		return f.loadTime, err
	}
	began := time.Now()
	p, err := f.startServer(ctx, vedetteSide, "--dir", f.path(rdbDir))
	if err != nil {
		return nil, err
	}
	defer p.discard()
	f.loadTime = metrics{"time_s": time.Since(began).Seconds()}
	return f.loadTime, f.holdsDataset(ctx, p)
}

func (f *backupFixture) holdsDataset(ctx context.Context, servers ...*process) error {
	for _, p := range servers {
		c := p.client()
		n, err := c.DBSize(ctx).Result()
		c.Close()
		if err != nil || n != int64(f.keys) {
			return unexpectedSize(n, err)
		}
	}
	return nil
}

// restoreInto restores into the deployment that args select, and checks its servers.
func (f *backupFixture) restoreInto(ctx context.Context, servers []*process, args ...string) (metrics, error) {
	m, err := f.restore(ctx, append(args, "--yes")...)
	if err != nil {
		return nil, err
	}
	return m, f.holdsDataset(ctx, servers...)
}

func (f *backupFixture) restoreToEmpty(ctx context.Context) (metrics, error) {
	p, err := f.startServer(ctx, vedetteSide)
	if err != nil {
		return nil, err
	}
	defer p.discard()
	c := p.client()
	defer c.Close()
	if err := c.Del(ctx, "absent").Err(); err != nil { // waits until the new master accepts writes
		return nil, err
	}
	return f.restoreInto(ctx, []*process{p}, "--server", p.Addr())
}

func (f *backupFixture) restoreToFull(ctx context.Context) (metrics, error) {
	return f.restoreInto(ctx, []*process{f.source}, "--server", f.source.Addr())
}

func (f *backupFixture) restoreToSet(ctx context.Context) (metrics, error) {
	d, err := startDeployment(ctx, f.bench, vedetteSide, scenario{}, nil)
	if err != nil {
		return nil, err
	}
	defer d.stop()
	if err := f.require(ctx, snapshotDir, f.create); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	began, written := time.Now(), make(chan time.Time, 1)
	go func() { written <- firstWrite(ctx, d.nodes[0]) }()
	m, err := f.restoreInto(ctx, d.nodes, "--sentinel", d.sentinels[0].Addr())
	if err != nil {
		return nil, err
	}
	m[firstWriteMetric] = (<-written).Sub(began).Seconds()
	return m, nil
}

const firstWriteMetric = "first_write_s"

// firstWrite returns the time at which a master that was empty acknowledges a write to a restored key.
func firstWrite(ctx context.Context, master *process) time.Time {
	c := master.client()
	defer c.Close()
	for ctx.Err() == nil && !c.SetXX(ctx, "item:0", "written", 0).Val() {
		time.Sleep(10 * time.Millisecond)
	}
	return time.Now()
}

// run measures `backup run` while it takes and verifies a backup, and records 10 MB of writes.
func (f *backupFixture) run(ctx context.Context) (metrics, error) {
	if err := os.RemoveAll(f.path(streamDir)); err != nil {
		return nil, err
	}
	began := time.Now()
	p, err := f.startBackupRun(ctx, f.path(streamDir), f.source)
	if err != nil {
		return nil, err
	}
	defer p.discard()
	elapsed := time.Since(began)
	if err := loadMixed(ctx, f.source.Addr(), min(f.keys, 20_000)); err != nil {
		return nil, err
	}
	time.Sleep(2 * time.Second) // the stream is stored every second
	peak, err := peakRSS(p.PID())
	return metrics{"time_s": elapsed.Seconds(), "peak_mb": peak / megabyte}, err
}

func (f *backupFixture) replay(ctx context.Context) (metrics, error) {
	if err := f.require(ctx, streamDir, f.run); err != nil {
		return nil, err
	}
	defer os.RemoveAll(f.path(scratchDir))
	return f.measureTool(ctx, "restore", f.path(streamDir), "--to-dir", f.path(scratchDir))
}

func reportBackup(t *table, j *journal, cases []benchCase) {
	t.head = []string{"seconds, unless noted", "Vedette", "baseline", "ratio", "peak RSS, MiB"}
	for _, c := range cases {
		metric, digits, peak := "time_s", 2, "–"
		if c.name == streamCost {
			metric, digits = "rps", 0
		}
		if peaks := j.values(c.name, vedetteSide, "peak_mb"); len(peaks) > 0 {
			peak = formatNumber(slices.Max(peaks), 0)
		}
		switch {
		case j.pairs(c.name) == 0:
		case c.name == recoveryPoint:
			var lags []float64
			for i := range killsPerPair {
				lags = append(lags, j.values(c.name, vedetteSide, lagMetric(i))...)
			}
			t.row(fmt.Sprintf("recovery point: median (min–max) of %d kills", len(lags)), formatRange(lags, 2), "–", "–", "–")
		default:
			t.row(c.title, formatMedian(j.values(c.name, vedetteSide, metric), digits), formatMedian(j.values(c.name, baselineSide, metric), digits),
				formatQuartiles(j.ratiosBetween(c.name, vedetteSide, baselineSide, metric), 2), peak)
		}
		if first := j.values(c.name, vedetteSide, firstWriteMetric); len(first) > 0 {
			base := j.values(c.name, baselineSide, metric)
			var ratios []float64
			for i := range min(len(first), len(base)) {
				ratios = append(ratios, first[i]/base[i])
			}
			t.row(c.title+", until the first write", formatMedian(first, 2), formatMedian(base, 2), formatQuartiles(ratios, 2), "–")
		}
	}
	t.note("Baselines: `redis-cli --rdb - | zstd > file` from the same server for `create`, starting a server on the RDB file for `restore`, and the same load without `backup run` for SET. " +
		"Peak RSS is the maximum of all runs.")
}
