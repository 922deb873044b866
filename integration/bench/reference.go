package main

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/reference"
	"github.com/vedette-ha/vedette/internal/reference/loopback"
)

// withoutTLS is the reference deployment without TLS. [vedetteSide] is the unmodified one.
const withoutTLS = "no-tls"

const durableSidesNote = "Vedette is the unmodified reference deployment, reached through a local proxy. " +
	"Redis has `appendfsync always`, two asynchronous replicas and three Redis Sentinels, but no TLS, password or proxy."

func referenceShapes() []shape {
	return []shape{
		{opSet, 100, 50, 1}, {opGet, 100, 50, 1}, {opSet, 100, 1, 1}, {opGet, 100, 1, 1},
		{opSet, 100, 1, 100}, {opSet, 1000, 1, 100}, {opSet, 500, 1, 1000},
		{opSet, 20_000, 10, 1}, {opGet, 20_000, 10, 1}, {opSet, 500_000, 4, 1},
	}
}

func referenceSuite() suite {
	return suite{
		name: "reference", title: "Reference deployment", report: reportReference,
		run:   func(ctx context.Context, b *bench) error { return b.compareShapes(ctx, referenceShapes(), shapeTime) },
		cases: func(*options) []benchCase { return shapeCases(referenceShapes()) },
	}
}

// referenceConfig returns the deployment of one side.
func (b *bench) referenceConfig(side string) loopback.Config {
	if side == redisSide {
		c := b.plainConfig(side)
		c.ServerLines = append(c.ServerLines, "appendonly yes", "appendfsync always")
		return c
	}
	c := loopback.Config{Dir: b.dir, Ports: b.ports, Binary: b.vedette, Name: masterName}
	if side == withoutTLS {
		c.Without = reference.TLS
	}
	return c
}

// compareShapes runs each shape for about d. One deployment idles while the other is measured.
func (b *bench) compareShapes(ctx context.Context, shapes []shape, d time.Duration) error {
	sets := map[string]*loopback.Set{}
	for _, side := range sides(0) {
		set, err := b.startReference(ctx, b.referenceConfig(side))
		if err != nil {
			return err
		}
		defer set.Close()
		sets[side] = set
	}
	for pair := range b.pairs {
		for _, s := range shapes {
			for _, side := range sides(pair) {
				err := b.record(s.name(), side, pair, func() (metrics, error) {
					m, err := s.measure(ctx, endpointOf(sets[side]), b.scaled(d))
					return m, cmp.Or(err, awaitQuiet(ctx, sets[side]))
				})
				if err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// awaitQuiet waits until the replicas have caught up and no server rewrites its AOF, so that a run's
// background work does not slow the next one.
func awaitQuiet(ctx context.Context, set *loopback.Set) error {
	operator, written := admin.Open(set.Admin), 0
	defer operator.Close()
	for _, p := range set.Servers {
		err := p.Until(ctx, siteTimeout, func() error {
			v, err := operator.Data(ctx, p.Addr(), "INFO", "persistence", "replication")
			offset, _ := strconv.Atoi(info.Map(v.Text())["master_repl_offset"])
			if written = cmp.Or(written, offset); offset < written || savingPattern.MatchString(v.Text()) {
				return cmp.Or(err, fmt.Errorf("%s is lagging or saving", p.Addr()))
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func reportReference(t *table, j *journal, cases []benchCase) {
	t.head = []string{"requests/s", "Vedette", "Redis", "ratio"}
	for _, c := range cases {
		if j.pairs(c.name) > 0 {
			t.compare(j, c.name, "rps", c.title, 0)
		}
	}
	t.note(durableSidesNote+" All processes and redis-benchmark share one host, and one deployment idles while the other is measured. "+
		"Requests go to random keys: at most %d, or %d MB.", maxShapeKeys, maxShapeBytes/1_000_000)
}
