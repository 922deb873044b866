package main

import (
	"context"
	"fmt"
	"strings"
	"time"
)

// withoutNoLoss is Vedette with no-loss mode off. In this suite [vedetteSide] has it on, and
// [redisSide] sends WAIT after each write.
const withoutNoLoss = "off"

func noLossSuite() suite {
	return suite{
		name: "noloss", title: "No-loss mode", run: runNoLoss, report: reportNoLoss,
		cases: func(*options) []benchCase {
			var cases []benchCase
			for _, l := range noLossLoads() {
				cases = append(cases, benchCase{l.name, l.title})
			}
			return cases
		},
	}
}

func noLossLoads() []typeLoad {
	const set = "SET key:" + randPlaceholder + " "
	value := strings.Repeat("x", 100)
	return []typeLoad{
		{name: "set-P1", title: "SET 100 B, 50 connections, pipeline 1", command: set + value, conns: 50, pipeline: 1, requests: 200_000, randRange: servingKeys},
		{name: "set-P16", title: "SET 100 B, 50 connections, pipeline 16", command: set + value, conns: 50, pipeline: 16, requests: 3_200_000, randRange: servingKeys},
	}
}

// runNoLoss measures write throughput on a master with two replicas and three sentinels.
func runNoLoss(ctx context.Context, b *bench) error {
	sets := map[string]*deployment{}
	for _, side := range []string{vedetteSide, redisSide} {
		d, err := startDeployment(ctx, b, side, scenario{}, nil)
		if err != nil {
			return err
		}
		defer d.stop()
		sets[side] = d
	}
	sets[withoutNoLoss] = sets[vedetteSide]
	for pair := range b.pairs {
		for _, setting := range noLossSettings(pair) {
			d := sets[setting]
			for _, l := range noLossLoads() {
				if !b.includes(l.name) || b.journal.has(l.name, setting, pair) {
					continue
				}
				if b.quick {
					l.requests /= 50
				}
				if err := d.setNoLoss(ctx, setting); err != nil {
					return err
				}
				if setting == redisSide {
					l.after = "WAIT 1 0"
				}
				f, err := d.nodes[0].runCounted(ctx, l)
				if err == nil {
					err = b.journal.add(l.name, setting, pair, f)
				}
				if err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// noLossSettings returns the three benchmarked configurations, rotated so that each repetition (pair)
// starts with a different one.
func noLossSettings(pair int) []string {
	all := []string{vedetteSide, redisSide, withoutNoLoss}
	return append(all[pair%len(all):], all[:pair%len(all)]...)
}

// setNoLoss turns no-loss mode on or off and waits for the change to take effect.
func (d *deployment) setNoLoss(ctx context.Context, setting string) error {
	if setting == redisSide {
		return nil
	}
	p, value := d.sentinels[0], "yes"
	if setting == withoutNoLoss {
		value = "no"
	}
	c := p.client()
	defer c.Close()
	if err := c.Do(ctx, "SENTINEL", "SET", masterName, "no-loss", value).Err(); err != nil {
		return err
	}
	return p.Until(ctx, time.Minute, func() error {
		m, err := c.Do(ctx, "SENTINEL", "MASTER", masterName).Slice()
		if err != nil {
			return err
		}
		if state := fmt.Sprint(m); strings.Contains(state, "no-loss-state safe") != (setting == vedetteSide) {
			return fmt.Errorf("no-loss %s: %s", value, state)
		}
		return nil
	})
}

func reportNoLoss(t *table, j *journal, cases []benchCase) {
	t.head = []string{"writes/s", "no-loss on", "off", "Redis with WAIT 1", "on/off", "on/Redis"}
	for _, c := range cases {
		if j.pairs(c.name) == 0 {
			continue
		}
		t.row(c.title, formatMedian(j.values(c.name, vedetteSide, "rps"), 0), formatMedian(j.values(c.name, withoutNoLoss, "rps"), 0), formatMedian(j.values(c.name, redisSide, "rps"), 0),
			formatQuartiles(j.ratiosBetween(c.name, vedetteSide, withoutNoLoss, "rps"), 2), formatQuartiles(j.ratiosBetween(c.name, vedetteSide, redisSide, "rps"), 2))
		t.row(c.title+": p99, ms", formatMedian(j.values(c.name, vedetteSide, "p99_ms"), 2), formatMedian(j.values(c.name, withoutNoLoss, "p99_ms"), 2), formatMedian(j.values(c.name, redisSide, "p99_ms"), 2),
			formatQuartiles(j.ratiosBetween(c.name, vedetteSide, withoutNoLoss, "p99_ms"), 2), formatQuartiles(j.ratiosBetween(c.name, vedetteSide, redisSide, "p99_ms"), 2))
	}
	t.note("The master, two replicas, three sentinels and the client share two cores.")
}
