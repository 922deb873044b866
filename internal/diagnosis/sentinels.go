package diagnosis

import (
	"fmt"
	"strings"
)

// isPassword reports whether an error is about a password or a user.
func isPassword(text string) bool {
	return strings.Contains(text, "NOAUTH") || strings.Contains(text, "WRONGPASS") || strings.Contains(text, "invalid password")
}

// sentinels looks for what is wrong with the sentinels.
func (j *judge) sentinels() {
	for i := range j.f.Sentinels {
		s := &j.f.Sentinels[i]
		j.watcher(s)
		j.expires(s.Addr, s.who(), s.Expires)
		if off := max(s.ClockOff, -s.ClockOff); off >= clockLeast && !s.Self {
			j.clock(s.Addr, s.who(), s.ClockOff)
		}
		if s.Twin != "" {
			text := fmt.Sprintf("The sentinels %s and %s have the same myid: one machine is a copy of the other.", s.Addr, s.Twin)
			if s.Addr == s.Twin { // the copy was heard last, so only its address is known
				text = fmt.Sprintf("The sentinel %s has the myid of another one: its machine is a copy.", s.Twin)
			}
			j.say("twins", s.Twin, text).so("The second one takes part in no decision.").
				help("Stop that one, remove its folder's files but sentinel.conf, remove the line sentinel myid there, and start it.")
		}
		for _, l := range s.Ignored {
			j.ignored(s, l)
		}
		if s.Unproven {
			j.say("secret", s.Addr, "The sentinel "+s.Addr+" has another cluster-secret than the others, or none.").so("It counts all the same for now.").
				help("Give it theirs", at(s.Addr, "SENTINEL CONFIG SET cluster-secret SECRET"))
		}
	}
	j.sameAddress()
	for _, addr := range j.f.Foreign {
		j.say("secret", addr, "The sentinel at "+addr+" does not prove the cluster-secret, and takes part in no decision.").
			help("If it belongs here", at(addr, "SENTINEL CONFIG SET cluster-secret SECRET"))
	}
	if j.f.Contested {
		j.say("contested", "", "Sentinels of another cluster watch "+j.f.Name+", too, and may fail it over by themselves.").
			help("A sentinel belongs to one cluster: run one of its own for each set. Who belongs to this one", j.sentinel("RAFT STATUS")).Code = NoQuorum
	}
}

// sameAddress finds sentinels that name one address, as those in containers and behind NAT do. They
// cannot find each other.
func (j *judge) sameAddress() {
	seen := map[string]bool{}
	for i := range j.f.Sentinels {
		addr := j.f.Sentinels[i].Addr
		if !seen[addr] || addr == "" {
			seen[addr] = true
			continue
		}
		found := j.say("same-address", addr, "More than one sentinel says that it is at "+addr+".").
			help("Containers and NAT hide who is who: sentinel announce-ip and sentinel announce-port, in the sentinel.conf of each, say how the others reach it.")
		if j.f.Undecided.Code != "" {
			found.so("They do not find each other, so nobody would replace the master if it died.").Code = NoQuorum
		}
		return
	}
}

// who names a sentinel at the start of a sentence. It learns its own address from its first link.
func (s *Sentinel) who() string {
	if s.Addr == "" {
		return "This sentinel"
	}
	return "The sentinel " + s.Addr
}

// watcher says what is wrong with one sentinel.
func (j *judge) watcher(s *Sentinel) {
	who := s.who()
	switch {
	case s.Store != "":
		j.store(s, who)
	case s.Text != "":
		j.certificate(s.Addr, who, s.Text).Kind = "sentinel-certificate"
	case s.Refusal != "":
		j.turnedAway(s)
	case s.Language != "":
		j.say("sentinel-tls", s.Addr, who+" cannot be spoken to: "+s.Language+".").
			help("Sentinels speak TLS to each other with tls-replication yes, on their tls-port: give all of them both lines in sentinel.conf, or none.")
	case s.Refused && !s.Up:
		j.say("sentinel-refused", s.Addr, who+" does not run: nobody listens at its address.").help("Start it. If it is gone for good, forget it", j.sentinel("RESET %s", j.name()))
	case s.Down || s.Asked && s.Answer != "" && !s.Up:
		text := who + " does not answer."
		if s.Silent >= silentLeast {
			text = fmt.Sprintf("%s has not answered for %s.", who, Span(s.Silent))
		}
		j.say("sentinel-silent", s.Addr, text).help("Look at its machine and its network. If it is gone for good, forget it", j.sentinel("RESET %s", j.name()))
	case s.Joining:
		j.say("sentinel-joins", s.Addr, who+" has just started, and is joining the others.")
	case s.Asked && s.State == "no-quorum":
		j.say("sentinel-cut-off", s.Addr, who+" does not reach the others: it decides nothing, and what it says may be old.").help("Look at its network.")
	case j.f.Undecided.Code == Forming && (s.Self || s.State == Forming): // see undecided: that is about all of them
	case s.Asked && s.State == "forming":
		f := j.say("sentinel-forming", s.Addr, who+" has not joined the others yet.").help("All must watch the same master, and reach each other's ports.")
		if s.Waits != "" {
			f.Cause = who + " has not joined the others yet: it waits " + s.Waits + "."
		}
	case s.Tilt:
		j.say("tilt", s.Addr, who+" was held up and does not trust its own clock: it decides nothing for half a minute.").help("Look at the load of its machine.")
	}
	if s.SlowWrites > 0 && s.Store == "" {
		j.say("sentinel-disk-slow", s.Addr, fmt.Sprintf("The disk of the sentinel %s is slow: a write takes %d ms.", s.Addr, s.SlowWrites.Milliseconds())).
			so("A failover waits for three writes, and for about nine if the Raft leader fails, too.").help("Move its dir to a faster or less busy disk.")
	}
	if s.FullIn > 0 && s.Store == "" {
		j.say("disk-soon", s.Addr, fmt.Sprintf("The disk of the sentinel %s is full in %s, if it goes on like that.", s.Addr, Span(s.FullIn))).so("Then it decides nothing.").help("Make room there.")
	}
	if s.Master != "" && s.Master != j.f.Master.Addr && s.State != "no-quorum" {
		j.say("disagree", s.Addr, fmt.Sprintf("%s sends clients to %s, not to %s.", who, s.Master, j.f.Master.Addr)).help("Believe the majority. It may be cut off from the others.")
	}
}

func (j *judge) store(s *Sentinel, who string) {
	text := map[string]string{"full": "The disk of " + lower(who) + " is full", "stalled": "The disk of " + lower(who) + " hangs"}[s.Store]
	if text == "" {
		text = who + " cannot write to its disk"
	}
	if s.StoreText != "" && s.Store != "full" {
		text += ": " + strings.TrimRight(s.StoreText, ".")
	}
	j.say("sentinel-disk", s.Addr, text+".").so("It decides nothing until that is over.").help("Make room there, or repair the disk: it goes on by itself.")
}

func lower(who string) string { return strings.ToLower(who[:1]) + who[1:] }

// turnedAway is about a sentinel that refuses the one whose view this is.
func (j *judge) turnedAway(s *Sentinel) {
	f := j.say("sentinel-refuses", s.Addr, fmt.Sprintf("The sentinel %s refuses this one: %s.", s.Addr, strings.TrimRight(s.Refusal, ".")))
	switch {
	case strings.Contains(s.Refusal, "cluster-secret"):
		f.help("Give this one the secret of the others", j.sentinel("CONFIG SET cluster-secret SECRET"))
	case strings.HasPrefix(s.Refusal, "NOPERM"):
		f.help("Give its user the right", at(s.Addr, "ACL SETUSER USER +sentinel"))
	default:
		f.help("Change the password that this one sends", j.sentinel("CONFIG SET sentinel-pass PASSWORD"))
	}
}

// StandbyText explains [Standby], given the master's name in the other cluster.
func StandbyText(name string) string {
	if name == "" {
		return "this sentinel is checking whether another sentinel cluster supervises these servers."
	}
	return "another sentinel cluster supervises these servers as " + name + "."
}

func (j *judge) standby() {
	name := j.f.Undecided.Text
	found := j.say(Standby, "", capital(StandbyText(name))).so("This sentinel does not reconfigure them, and starts no failover.")
	if found.Code = NoQuorum; name == "" {
		found.help("Ask again in some seconds.")
		return
	}
	found.help("To join that cluster, start with an empty directory and its name for the master. Otherwise", j.sentinel("REMOVE %s", j.name()))
}
