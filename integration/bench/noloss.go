package main

import (
	"context"
	"fmt"
	"strings"
	"time"
)

// The settings of part noloss, next to [ours], which is no-loss operation switched on, and
// [theirs], which is Redis with WAIT after each write.
const withoutNoLoss = "off"

func noLossPart() part {
	return part{
		name: "noloss", title: "No-loss operation", run: runNoLoss, report: reportNoLoss,
		cases: func(*options) []measured {
			var cases []measured
			for _, l := range noLossLoads() {
				cases = append(cases, measured{l.name, l.title})
			}
			return cases
		},
	}
}

func noLossLoads() []typeLoad {
	const set = "SET key:" + randomWord + " "
	value := strings.Repeat("x", 100)
	return []typeLoad{
		{name: "set-P1", title: "SET 100 B, 50 connections, pipeline 1", command: set + value, conns: 50, pipeline: 1, requests: 200_000, spread: servingKeys},
		{name: "set-P16", title: "SET 100 B, 50 connections, pipeline 16", command: set + value, conns: 50, pipeline: 16, requests: 3_200_000, spread: servingKeys},
	}
}

// runNoLoss measures a master with two replicas and three sentinels of each side.
func runNoLoss(ctx context.Context, b *bench) error {
	sets := map[string]*deployment{}
	for _, side := range []string{ours, theirs} {
		d, err := startDeployment(ctx, b, side, scenario{}, nil)
		if err != nil {
			return err
		}
		defer d.stop()
		sets[side] = d
	}
	sets[withoutNoLoss] = sets[ours]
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
				if err := d.guard(ctx, setting); err != nil {
					return err
				}
				if setting == theirs {
					l.after = "WAIT 1 0"
				}
				f, err := d.nodes[0].repeat(ctx, l)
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

// noLossSettings is the order in which a pair measures them.
func noLossSettings(pair int) []string {
	all := []string{ours, theirs, withoutNoLoss}
	return append(all[pair%len(all):], all[:pair%len(all)]...)
}

// guard switches no-loss operation on or off, and waits until it holds.
func (d *deployment) guard(ctx context.Context, setting string) error {
	if setting == theirs {
		return nil
	}
	p, word := d.sentinels[0], "yes"
	if setting == withoutNoLoss {
		word = "no"
	}
	c := p.client()
	defer c.Close()
	if err := c.Do(ctx, "SENTINEL", "SET", masterName, "no-loss", word).Err(); err != nil {
		return err
	}
	return p.Until(ctx, time.Minute, func() error {
		m, err := c.Do(ctx, "SENTINEL", "MASTER", masterName).Slice()
		if err != nil {
			return err
		}
		if is := fmt.Sprint(m); strings.Contains(is, "no-loss-state safe") != (setting == ours) {
			return fmt.Errorf("no-loss %s: %s", word, is)
		}
		return nil
	})
}

func reportNoLoss(t *table, j *journal, cases []measured) {
	t.head = []string{"writes/s", "no-loss on", "off", "Redis with WAIT 1", "on/off", "on/Redis"}
	for _, c := range cases {
		if j.pairs(c.name) == 0 {
			continue
		}
		t.row(c.title, mid(j.values(c.name, ours, "rps"), 0), mid(j.values(c.name, withoutNoLoss, "rps"), 0), mid(j.values(c.name, theirs, "rps"), 0),
			spread(j.over(c.name, ours, withoutNoLoss, "rps"), 2), spread(j.over(c.name, ours, theirs, "rps"), 2))
		t.row(c.title+": p99, ms", mid(j.values(c.name, ours, "p99_ms"), 2), mid(j.values(c.name, withoutNoLoss, "p99_ms"), 2), mid(j.values(c.name, theirs, "p99_ms"), 2),
			spread(j.over(c.name, ours, withoutNoLoss, "p99_ms"), 2), spread(j.over(c.name, ours, theirs, "p99_ms"), 2))
	}
	t.note("The master, two replicas, three sentinels and the client share two cores.")
}
