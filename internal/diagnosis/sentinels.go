package diagnosis

import (
	"fmt"
	"strings"

	"github.com/vedette-ha/vedette/internal/text/human"
	"github.com/vedette-ha/vedette/internal/topology"
)

// isCredentialError reports whether text describes wrong or missing credentials.
func isCredentialError(text string) bool {
	return strings.Contains(text, "NOAUTH") || strings.Contains(text, "WRONGPASS") || strings.Contains(text, "invalid password")
}

// checkSentinels runs all checks on the sentinels.
func (ck *checker) checkSentinels() {
	for i := range ck.f.Sentinels {
		s := &ck.f.Sentinels[i]
		ck.checkSentinel(s)
		ck.checkRejectedReplicas(s)
		ck.checkCertExpiry(s.Addr, sentinelSubject(s), s.Expires)
		if skew := max(s.ClockOff, -s.ClockOff); skew >= clockSkewWarn && !s.Self {
			ck.reportClockSkew(s.Addr, sentinelSubject(s), s.ClockOff)
		}
		if s.Twin != "" {
			text := fmt.Sprintf("The sentinels %s and %s have the same myid: one was cloned from the other.", s.Addr, s.Twin)
			// The clone announced itself last and replaced the original's address, so only the clone
			// can be named.
			if s.Addr == s.Twin {
				text = fmt.Sprintf("The sentinel %s has the same myid as another sentinel: it is a clone.", s.Twin)
			}
			ck.report(KindDuplicateID, s.Twin, text).impact("The duplicate cannot vote.").
				advise("Stop the duplicate, delete all files in its directory except sentinel.conf, remove the sentinel myid line, and restart it.")
		}
		for _, l := range s.Ignored {
			ck.reportIgnored(s, l)
		}
		if s.Unproven {
			ck.report(KindSecretMismatch, s.Addr, "The sentinel "+s.Addr+" has a different cluster-secret from its peers, or none.").impact("It remains a member for now.").
				instruct("Set the same secret as on its peers", cliCommand(s.Addr, "SENTINEL CONFIG SET cluster-secret SECRET"))
		}
	}
	ck.checkDuplicateAddress()
	ck.checkSentinelUsers()
	for _, addr := range ck.f.Foreign {
		ck.report(KindSecretMismatch, addr, "The sentinel at "+addr+" failed cluster-secret authentication and cannot vote.").
			instruct("If it belongs to this sentinel cluster", cliCommand(addr, "SENTINEL CONFIG SET cluster-secret SECRET"))
	}
	if ck.f.Contested {
		ck.report(KindContested, "", "Another sentinel cluster also monitors "+ck.f.Name+" and may fail it over independently.").
			advise("A sentinel can belong to only one cluster: run a separate sentinel for each replica set. To list this cluster's members", reads(ck.sentinelCommand("RAFT STATUS"))).Code = NoQuorum
	}
}

// checkDuplicateAddress reports sentinels that announce the same address, which is common in containers
// and behind NAT. They cannot discover each other.
func (ck *checker) checkDuplicateAddress() {
	seen := map[string]bool{}
	for i := range ck.f.Sentinels {
		addr := ck.f.Sentinels[i].Addr
		if !seen[addr] || addr == "" {
			seen[addr] = true
			continue
		}
		found := ck.report(KindSameAddress, addr, "More than one sentinel announces the address "+addr+".").
			advise("In containers or behind NAT, set sentinel announce-ip and sentinel announce-port in each sentinel.conf to an address that its peers can reach.")
		if ck.f.Undecided.Code != "" {
			found.impact("They cannot discover each other, so automatic failover is not possible.").Code = NoQuorum
		}
		return
	}
}

// sentinelSubject names s at the start of a message. A sentinel does not know its own address until its first
// connection.
func sentinelSubject(s *topology.Sentinel) string {
	if s.Addr == "" {
		return "This sentinel"
	}
	return "The sentinel " + s.Addr
}

// checkSentinel runs the per-sentinel checks.
func (ck *checker) checkSentinel(s *topology.Sentinel) {
	subject, retire := sentinelSubject(s), " Only if it is permanently gone, remove it with SENTINEL RESET "+ck.name()+"."
	if _, listed := ck.f.Config.Roster.Find(topology.RoleSentinel, s.Addr); listed {
		retire = " If its host is lost, replace that in vedette.yaml."
	}
	switch {
	case s.OtherDeployment:
		ck.report(KindForeignSentinel, s.Addr, subject+" belongs to another deployment, which also has a master named "+ck.f.Name+". It is ignored.").
			impact("Client libraries that ask it are sent to the other deployment.").
			advise("Remove the address from the clients' lists of sentinels, or move that sentinel. A different sentinel password for each deployment prevents this.")
	case s.Store != "":
		ck.reportStoreFault(s, subject)
	case s.Text != "":
		ck.reportCertError(s.Addr, subject, s.Text).reclassify(KindSentinelCertificate)
	case s.Refusal != "":
		ck.reportPeerRejection(s)
	case s.Language != "":
		ck.report(KindSentinelTLSMismatch, s.Addr, subject+" is unreachable: "+s.Language+".").
			advise("TLS between sentinels requires tls-replication yes and tls-port. Set both on all sentinels, or on none.")
	case s.Refused && !s.Up:
		ck.report(KindSentinelRefused, s.Addr, subject+" is not running: connection refused.").advise("Start it." + retire)
	case s.Down || s.Asked && s.Answer != "" && !s.Up:
		text := subject + " is not responding."
		if s.Silent >= topology.UnresponsiveAfter {
			text = fmt.Sprintf("%s has not responded for %s.", subject, human.Duration(s.Silent))
		}
		ck.report(KindSentinelUnresponsive, s.Addr, text).advise("Check its host and network." + retire)
	case s.NonVoter && ck.f.Undecided.Code == "" && ck.f.Voters() < faultTolerantVoters:
		ck.reportNotJoined(s, subject).impact("Until it has, a failover needs every other sentinel.")
	case s.Joining:
		ck.report(KindSentinelJoining, s.Addr, subject+" has just started and is joining the sentinel cluster.")
	// Not a partition: the quorum is lost because the peers are stopped, so this sentinel gets no
	// finding.
	case s.State == "no-quorum" && ck.f.MajorityStopped():
	case s.Asked && s.State == "no-quorum":
		ck.report(KindSentinelPartitioned, s.Addr, subject+" cannot reach a majority of the sentinels: it takes no action, and its view may be stale.").
			advise("Check that the other sentinels are running, and its network connection to them.")
	case ck.f.Undecided.Code == topology.Forming && (s.Self || s.State == topology.Forming): // reportNoQuorum covers all sentinels in one finding
	case s.Asked && s.State == "forming":
		ck.reportNotJoined(s, subject)
	case s.Tilt:
		ck.report(KindTilt, s.Addr, subject+" stalled and is in TILT mode: for 30 seconds, it starts no failover that could lose writes.").advise("Check the load on its host.")
	}
	if s.Store == "" {
		ck.checkFiles(s.Addr, subject, s.FileFaults, "")
	}
	if s.SlowWrites > 0 && s.Store == "" {
		ck.report(KindSentinelDiskSlow, s.Addr, fmt.Sprintf("The disk of the sentinel %s is slow: a write takes %d ms.", s.Addr, s.SlowWrites.Milliseconds())).
			impact("A failover needs three disk writes, or about nine if the Raft leader also fails.").advise("Move its directory to a faster or less busy disk.")
	}
	if s.FullIn > 0 && s.Store == "" {
		ck.report(KindDiskSoon, s.Addr, fmt.Sprintf("The disk of the sentinel %s will be full in %s at the current rate.", s.Addr, human.Duration(s.FullIn))).impact("The sentinel will then be unable to vote.").advise("Free disk space.")
	}
	if s.Master != "" && s.Master != ck.f.Master.Addr && s.State != "no-quorum" {
		ck.report(KindSentinelDisagrees, s.Addr, fmt.Sprintf("%s directs clients to %s instead of %s.", subject, s.Master, ck.f.Master.Addr)).advise("The majority's view is authoritative. Check whether this sentinel is partitioned from its peers.")
	}
}

func (ck *checker) reportNotJoined(s *topology.Sentinel, subject string) *Finding {
	f := ck.report(KindSentinelForming, s.Addr, subject+" has not joined the sentinel cluster yet.").advise("All sentinels must monitor the same master and be able to reach each other.")
	if s.Waits != "" {
		f.Cause = subject + " has not joined the sentinel cluster yet: it is waiting " + s.Waits + "."
	}
	return f
}

// faultTolerantVoters is the smallest Raft cluster that tolerates a failure.
const faultTolerantVoters = 3

func (ck *checker) reportStoreFault(s *topology.Sentinel, subject string) {
	disk := "The disk of " + human.LowerFirst(subject)
	text, impact := subject+" cannot write to its disk", "The sentinel cannot vote until this is fixed, and its view may be stale."
	advice := "Free disk space or repair the disk."
	switch {
	case s.Store == "full":
		text, impact, advice = disk+" is full", "The sentinel may be unable to vote until this is fixed.", "Free disk space."
	case s.Store == "stalled":
		text, advice = disk+" is stalled: a write has not returned", "Check the disk and the kernel's log."
	case s.StoreText != "":
		text += ": " + strings.TrimRight(strings.ReplaceAll(s.StoreText, "\n", "; "), ".")
	}
	ck.report(KindSentinelDisk, s.Addr, text+".").impact(impact).advise(advice + " The sentinel recovers automatically.")
}

// reportPeerRejection reports a peer that denies access to the reporting sentinel.
func (ck *checker) reportPeerRejection(s *topology.Sentinel) {
	f := ck.report(KindSentinelDeniesPeer, s.Addr, fmt.Sprintf("The sentinel %s denies access to this sentinel: %s.", s.Addr, strings.TrimRight(s.Refusal, ".")))
	switch {
	case strings.Contains(s.Refusal, "cluster-secret"):
		f.instruct("Set the peers' secret on this sentinel", ck.sentinelCommand("CONFIG SET cluster-secret SECRET"))
	case strings.HasPrefix(s.Refusal, "NOPERM"):
		f.instruct("Grant the permission to this sentinel's ACL user", cliCommand(s.Addr, "ACL SETUSER USER +sentinel"))
	default:
		f.instruct("Correct the password that this sentinel sends", ck.sentinelCommand("CONFIG SET sentinel-pass PASSWORD"))
	}
}

// StandbyText explains that another sentinel cluster supervises the servers ([topology.Standby]). name is the
// master's name in that cluster.
func StandbyText(name string) string {
	if name == "" {
		return "this sentinel is checking whether another sentinel cluster supervises these servers."
	}
	return "another sentinel cluster supervises these servers as " + name + "."
}

func (ck *checker) reportStandby() {
	name := ck.f.Undecided.Text
	found := ck.report(KindStandby, "", human.UpperFirst(StandbyText(name))).impact("This sentinel does not reconfigure them, and starts no failover.")
	if found.Code = NoQuorum; name == "" {
		found.advise("Retry in a few seconds.")
		return
	}
	found.instruct("To join that cluster, restart with an empty directory and the same master name. Otherwise", ck.sentinelCommand("REMOVE %s", ck.name()))
}
