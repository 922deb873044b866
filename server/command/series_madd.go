package command

import (
	"strconv"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/keyspace/series"
)

// maxBackfillSamples is the number of decompressed samples (16 MB) that a command may buffer before
// flushing them.
const maxBackfillSamples = 1 << 20

// multiAdd is the state of one TS.MADD. It batches out-of-order samples, so that chunks and compaction
// buckets are rewritten once per batch. Rejected and ignored samples are not propagated, so they must
// not affect batch boundaries; otherwise replicas would build different chunks.
type multiAdd struct {
	*Ctx
	late     map[string]*lateSamples
	order    []*lateSamples // batches in order of their first sample
	buffered int
}

// lateSamples is a batch of out-of-order samples for one series.
type lateSamples struct {
	*series.Backfill
	key   []byte
	s     *series.Series
	times []int64
}

// TS.MADD key timestamp value [key timestamp value ...]
func cmdTSMAdd(c *Ctx) error {
	if len(c.Args)%3 != 1 {
		return resp.Errorf("ERR wrong number of arguments for 'ts.madd' command")
	}
	m, effect := multiAdd{Ctx: c}, [][]byte{c.Args[0]}
	c.Out.Array(len(c.Args) / 3)
	for i := 1; i < len(c.Args); i += 3 {
		dirty := c.Dirty()
		t, err := m.add(c.Args[i], c.Args[i+1], c.Args[i+2])
		if err != nil {
			c.Out.Error(err.Error())
			continue
		}
		if c.Dirty() > dirty {
			effect = append(effect, c.Args[i], strconv.AppendInt(nil, t, 10), c.Args[i+2])
		}
		c.Out.Int(t)
	}
	m.flush()
	if c.Dirty() > 0 {
		c.Effect(effect...)
	}
	return nil
}

func (m *multiAdd) add(key, at, value []byte) (int64, error) {
	s, err := m.mutableSeries(key)
	if err != nil || s == nil {
		return 0, errTSNotSeries
	}
	var x series.Sample
	if x.Time, err = m.sampleTime(at); err != nil {
		return 0, err
	}
	if x.Value, err = sampleValue(value); err != nil {
		return 0, err
	}
	// Never batch for a compaction destination, because rules write to it directly.
	if s.Late(x.Time) && s.Source == "" {
		return x.Time, m.addLate(key, s, x)
	}
	if len(m.order) > 0 && !s.Ignores(x) {
		if s.Source != "" {
			m.flush()
		} else if l := m.late[string(key)]; l != nil && s.CheckNewest(x, s.Policy) == nil {
			m.flushOne(l)
		}
	}
	return m.addSample(key, s, x, series.NoPolicy)
}

func (m *multiAdd) addLate(key []byte, s *series.Series, x series.Sample) error {
	l := m.late[string(key)]
	if l == nil {
		l = &lateSamples{Backfill: s.Backfill(), key: key, s: s}
	}
	held := l.Held()
	if err := l.Add(x, s.Policy); err != nil {
		return resp.Errorf("ERR TSDB: %v", err)
	}
	if m.late == nil {
		m.late = make(map[string]*lateSamples)
	}
	if held == 0 {
		m.late[string(key)], m.order = l, append(m.order, l)
	}
	l.times = append(l.times, x.Time)
	m.Changed(ModuleEvent, "ts.add", key)
	if m.buffered += l.Held() - held; m.buffered > maxBackfillSamples {
		m.flush()
	}
	return nil
}

func (m *multiAdd) flushOne(l *lateSamples) {
	m.buffered -= l.Held()
	l.Flush()
	m.compact(l.key, l.s, l.times...)
	l.times = nil
}

func (m *multiAdd) flush() {
	for _, l := range m.order {
		m.flushOne(l)
	}
	m.late, m.order = nil, nil
}
