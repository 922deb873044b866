package judge

import (
	"fmt"
	"slices"
	"time"
)

// The names of violations that subscribers behind a proxy observe.
const (
	LostMessage      = "lost-message"
	RepeatedMessage  = "repeated-message"
	SubscriberClosed = "subscriber-closed"
)

// A Subscription is one connection's view of a channel on which one client publishes consecutive numbers.
type Subscription struct {
	Client string
	// Highest is the highest number received. It begins as the last one sent before the subscription was confirmed.
	Highest  int64
	Acked    int64     // the publisher's last acknowledged number, if the connection stayed open
	ClosedAt time.Time // otherwise, when it was closed
	Repeats  []time.Time

	began bool // Highest was received
	gap   string
}

// Receive records a message.
func (s *Subscription) Receive(n int64, at time.Time) {
	switch {
	case n > s.Highest+1 && s.gap == "":
		s.gap = fmt.Sprintf("%s received %d after %d, at %s", s.Client, n, s.Highest, at.Format(TimeFormat))
	case n <= s.Highest && s.began:
		s.Repeats = append(s.Repeats, at)
	}
	s.Highest, s.began = max(s.Highest, n), s.began || n >= s.Highest
}

// Messages is what the subscribers observed.
type Messages struct {
	Subscriptions []*Subscription
	CountedGaps   int // the connections that the proxies report as closed for a gap
	// No subscriber may be closed during an Ordinary fault, and no message may repeat during a Lossless one.
	Ordinary, Lossless []Outage
}

// Check returns the first violation, if any.
func (m *Messages) Check() []Violation {
	during := func(faults []Outage) func(time.Time) bool {
		return func(t time.Time) bool {
			return slices.ContainsFunc(faults, func(o Outage) bool { return t.After(o.From) && t.Before(o.To) })
		}
	}
	closed := 0
	for _, s := range m.Subscriptions {
		if !s.ClosedAt.IsZero() {
			closed++
		}
		switch i := slices.IndexFunc(s.Repeats, during(m.Lossless)); {
		case s.gap != "":
			return []Violation{{LostMessage, s.gap}}
		case s.Highest < s.Acked:
			return []Violation{{LostMessage, fmt.Sprintf("%s received only %d of %d", s.Client, s.Highest, s.Acked)}}
		case i >= 0:
			return []Violation{{RepeatedMessage, s.Client + " at " + s.Repeats[i].Format(TimeFormat)}}
		case during(m.Ordinary)(s.ClosedAt), closed > m.CountedGaps:
			return []Violation{{SubscriberClosed, fmt.Sprintf("%s at %s; the proxies count %d gaps", s.Client, s.ClosedAt.Format(TimeFormat), m.CountedGaps)}}
		}
	}
	return nil
}
