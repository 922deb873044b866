package diagnosis

import (
	"cmp"
	"fmt"
	"net"
	"slices"
)

// together makes one finding of several that have one cause: a password that is wrong is wrong
// for all servers, and a clock that differs from all others is wrong itself.
func (j *judge) together() {
	j.ownClock()
	j.replicaLockedOut()
	for _, kind := range []string{"password", "permission", "renamed", "certificate", "tls", "protected", "flaps"} {
		var first *Finding
		var also []string
		for _, f := range j.found {
			switch {
			case f.Kind != kind:
			case first == nil || f.About == j.f.Master.Addr:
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
		first.so("It is the same with " + list(also) + ".")
		j.found = slices.DeleteFunc(j.found, func(f *Finding) bool { return f.Kind == kind && f != first })
	}
}

// replicaLockedOut is about a master that has no replica and refuses a password again and again. A new
// replica with a wrong masterauth explains both.
func (j *judge) replicaLockedOut() {
	lacks := slices.IndexFunc(j.found, func(f *Finding) bool { return f.Kind == "no-replica" })
	refuses := slices.IndexFunc(j.found, func(f *Finding) bool { return f.Kind == "logins" && f.About == j.f.Master.Addr })
	if len(j.f.Replicas) > 0 || lacks < 0 || refuses < 0 {
		return
	}
	host := cmp.Or(j.f.Master.badLoginFrom(), "HOST")
	j.found[refuses].so("It has no replica that could take its place.").
		help("If that is a new replica, its masterauth is wrong. Otherwise add one. To mend the password",
			at(net.JoinHostPort(host, "PORT"), "CONFIG SET masterauth PASSWORD")).Code = NoGoodReplica
	j.found = slices.Delete(j.found, lacks, lacks+1)
}

// ownClock is about the clock that all others are compared with.
func (j *judge) ownClock() {
	var off []*Finding
	others := -1 // without the one whose view this is
	for _, s := range j.f.Sentinels {
		if s.ClockOff != 0 || s.Self {
			others++
		}
	}
	for i := range j.f.Replicas {
		if j.f.Replicas[i].Info.Known() {
			others++
		}
	}
	if j.f.Master.Info.Known() {
		others++
	}
	for _, f := range j.found {
		if f.Kind == "clock" {
			off = append(off, f)
		}
	}
	if len(off) < 2 || len(off) < others {
		return
	}
	own := "This sentinel"
	if j.f.Via != "" {
		own = "The sentinel " + j.f.Via
	}
	off[0].About = j.f.Via
	off[0].Cause = fmt.Sprintf("%s has another time than all the others.", own)
	off[0].Consequence = "Times in its log are wrong."
	off[0].help("On its machine, look at the time service", "timedatectl status")
	j.found = slices.DeleteFunc(j.found, func(f *Finding) bool { return f.Kind == "clock" && f != off[0] })
}
