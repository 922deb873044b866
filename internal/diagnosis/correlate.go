package diagnosis

import (
	"cmp"
	"fmt"
	"net"
	"slices"

	"github.com/vedette-ha/vedette/internal/text/human"
)

// correlate merges findings with a common root cause, such as a wrong password that every server
// rejects.
func (ck *checker) correlate() {
	ck.correlateClockSkew()
	ck.correlateReplicaAuth()
	for _, row := range catalog {
		if row.traits&grouped == 0 {
			continue
		}
		kind := row.Kind
		var first *Finding
		var also []string
		for _, f := range ck.found {
			switch {
			case !f.Is(kind):
			case first == nil || f.About == ck.f.Master.Addr:
				if first != nil {
					also = append(also, first.About)
				}
				first = f
			default:
				also = append(also, f.About)
			}
		}
		if len(also) == 0 {
			continue
		}
		first.impact("This also affects " + human.List(also) + ".")
		ck.found = slices.DeleteFunc(ck.found, func(f *Finding) bool { return f.Is(kind) && f != first })
	}
}

// correlateReplicaAuth merges the findings for a master that has no replica and sees repeated
// authentication failures. A new replica with a wrong masterauth explains both.
func (ck *checker) correlateReplicaAuth() {
	noReplica := slices.IndexFunc(ck.found, func(f *Finding) bool { return f.Is(KindNoReplica) })
	authFailures := slices.IndexFunc(ck.found, func(f *Finding) bool { return f.Is(KindAuthFailures) && f.About == ck.f.Master.Addr })
	if len(ck.f.Replicas) > 0 || noReplica < 0 || authFailures < 0 {
		return
	}
	host := cmp.Or(authFailureHost(&ck.f.Master), "HOST")
	ck.found[authFailures].impact("It has no replica to fail over to.").
		advise("If the source is a new replica, its masterauth is wrong. Otherwise, add a replica. To fix the password",
			cliCommand(net.JoinHostPort(host, "PORT"), "CONFIG SET masterauth PASSWORD")).Code = NoGoodReplica
	ck.found = slices.Delete(ck.found, noReplica, noReplica+1)
}

// correlateClockSkew blames the reporting sentinel's clock if every other clock appears skewed.
func (ck *checker) correlateClockSkew() {
	var skewed []*Finding
	others := -1 // excludes the reporting sentinel
	for _, s := range ck.f.Sentinels {
		if s.ClockOff != 0 || s.Self {
			others++
		}
	}
	for i := range ck.f.Replicas {
		if ck.f.Replicas[i].Info.Known() {
			others++
		}
	}
	if ck.f.Master.Info.Known() {
		others++
	}
	for _, f := range ck.found {
		if f.Is(KindClockSkew) {
			skewed = append(skewed, f)
		}
	}
	if len(skewed) < 2 || len(skewed) < others {
		return
	}
	own := "This sentinel"
	if ck.f.Via != "" {
		own = "The sentinel " + ck.f.Via
	}
	skewed[0].About = ck.f.Via
	skewed[0].Cause = fmt.Sprintf("%s has a clock that differs from all the others.", own)
	skewed[0].Consequence = "Its log timestamps are wrong."
	skewed[0].advise("Check time synchronization on its host", "timedatectl status")
	ck.found = slices.DeleteFunc(ck.found, func(f *Finding) bool { return f.Is(KindClockSkew) && f != skewed[0] })
}
