package diagnosis

import "fmt"

// copies is about no-loss operation. If a copy is missing, its server is the cause, and that writes stop is
// the consequence.
func (j *judge) copies() {
	c := j.f.Copies
	if text := j.f.NotInForce; text != "" && j.f.Undecided.Code != Forming {
		j.say("not-in-force", "", text).help("It comes into force by itself once nothing is in the way.")
		return
	}
	if c == nil || c.State == "safe" || c.State == "" || j.f.Running != nil {
		return
	}
	if c.State == "superseded" {
		j.superseded()
		return
	}
	kind, then := "copies", ""
	switch {
	case c.State == "starting":
		then = fmt.Sprintf("No-loss operation is not in force yet: it takes %d copies of the data.", c.Need)
	case c.State == "blocked":
		kind, then = "blocked", fmt.Sprintf("Writes wait or are refused: %d copies of the data, the master's included, must confirm them (no-loss operation).", c.Need)
	case c.Prefer:
		then = fmt.Sprintf("Answered writes can be lost with one more failure: %d copies of the data are meant to have them, and %d do.", c.Need, c.Have)
	default:
		then = "If one more copy of the data is lost, writes stop (no-loss operation)."
	}
	if j.f.Master.Down {
		j.lastCopies()
		return
	}
	if c.Pending {
		j.say(kind, j.f.Master.Addr, "The master does not take part in no-loss operation yet.").so(then).
			help("If that lasts, it cannot write to its dir, which its log says, or the sentinels' user lacks the right", at(j.f.Master.Addr, "ACL SETUSER USER +noloss"))
		return
	}
	var first *Finding
	for i := range j.f.Replicas {
		r := &j.f.Replicas[i]
		found := j.about(r.Addr)
		if found == nil && r.Copy != "" {
			found = j.copyMissing(r)
		}
		if found != nil && first == nil && (r.Copy != "" || c.State == "blocked") {
			first = found
		}
	}
	switch {
	case first != nil && c.State == "blocked":
		first.Kind = kind
		fallthrough
	case first != nil:
		first.so(then)
	case len(j.f.Replicas) < c.Need:
		j.say(kind, "", then).help("One more replica makes up for a server that fails: " + j.follow("HOST:PORT"))
	default:
		j.say(kind, "", then).help("The lag of each replica shows which one the master does not hear from", at(j.f.Master.Addr, "INFO replication"))
	}
}

func (j *judge) copyMissing(r *Server) *Finding {
	f := j.say("copies", r.Addr, "The copy on "+r.Addr+" does not count: "+r.WhyNoCopy()+".")
	switch r.Copy {
	case CopyOld:
		return f.help("Install the master's version there.")
	case CopySyncing, CopyBehind:
		return f.help("Wait: it counts by itself after that.")
	case CopyApart:
		return f.help("Its log says why.")
	case CopyPending:
		return f.help("If that lasts, it cannot write to its dir, which its log says, or the sentinels' user lacks the right", at(r.Addr, "ACL SETUSER USER +noloss"))
	}
	return f.help("Start it.")
}

// WhyNoCopy says why the data of a replica do not count in no-loss operation; empty if they do.
func (s *Server) WhyNoCopy() string {
	switch s.Copy {
	case CopyOld:
		return "its version does not know no-loss operation"
	case CopySyncing:
		return "it is receiving the master's data"
	case CopyApart:
		return "it has no link to the master"
	case CopyPending:
		return "it does not take part yet"
	case CopyBehind:
		return "it lacks answered writes"
	case CopyLost:
		return "it restarted without them"
	case CopyAway:
		return s.away()
	}
	return ""
}

// lastCopies is about a master that is down and that no replica may replace: it says where the copies with
// every answered write are.
func (j *judge) lastCopies() {
	if j.f.Next != "" {
		return
	}
	for i := range j.f.Replicas {
		r := &j.f.Replicas[i]
		switch r.Copy {
		case CopyLost:
			j.say("copies", r.Addr, "The copy on "+r.Addr+" had every answered write: it restarted without them.")
		case CopyAway:
			if r.HadAll {
				j.say("copies", r.Addr, "The copy on "+r.Addr+" has every answered write, and does not answer.").
					help("Start it, or look at its network: the set goes on by itself when it is back.")
			}
		}
	}
}

// superseded is about a set whose no-loss operation is led by other sentinels.
func (j *judge) superseded() {
	c := j.f.Copies
	if c.NeverLed {
		j.say("blocked", "", "The master serves nobody: its configuration says no-loss yes, and no sentinel has told it that it leads.").
			help("Have these sentinels do that", j.sentinel("SET %s no-loss yes", j.name()))
		return
	}
	what := "its servers refuse to change their roles for these"
	if c.Led {
		what = "they took over from these"
	}
	f := j.say("superseded", "", "The set is in no-loss operation by the word of other sentinels, or of these before they forgot it: "+what+".")
	if j.f.Master.Down {
		f.help("End it on all servers that answer", j.sentinel("SET %s no-loss no", j.name()))
		return
	}
	f.help("If the other sentinels are gone, go on with the master's data", j.sentinel("SET %s no-loss yes", j.name()))
}
