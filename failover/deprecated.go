package failover

import (
	"time"

	"github.com/vedette-ha/vedette/internal/diagnosis"
)

// Why returns the lines of SENTINEL WHY for a master, or false if the name is unknown.
//
// Deprecated: Use [Machine.Facts], or package overview.
func (m *Machine) Why(now time.Time, name string) ([]string, bool) {
	f := m.Facts(now, name)
	if f == nil {
		return nil, false
	}
	return diagnosis.Lines(f), true
}

// Outlook predicts the failover that would follow if a master failed now.
//
// Deprecated: Use [Machine.Facts].
type Outlook struct {
	Next  Addr            // the replica that would be promoted; zero if there is none
	Unfit map[Addr]string // the reason why each ineligible replica cannot be promoted
	Votes int             // the number of sentinels that report the master down
}

// Outlook returns the prediction for a master, or the zero value if the name is unknown.
//
// Deprecated: Use [Machine.Facts].
func (m *Machine) Outlook(now time.Time, name string) Outlook {
	f := m.Facts(now, name)
	if f == nil {
		return Outlook{}
	}
	o := Outlook{Votes: f.Votes, Unfit: map[Addr]string{}}
	o.Next, _ = ParseAddr(f.Next) // an empty string yields the zero Addr
	for _, r := range f.Replicas {
		if addr, err := ParseAddr(r.Addr); err == nil && r.Unfit != "" {
			o.Unfit[addr] = r.WhyUnfit()
		}
	}
	return o
}

// Obstacle is a condition that prevents a failover.
//
// Deprecated: Use overview.Problem.
type Obstacle struct {
	Code string // error prefix: NOQUORUM, NOGOODSLAVE or PAUSED
	Text string // description and remedy
}

// Obstacles returns the conditions that would prevent a failover of the master now.
//
// Deprecated: Use overview.Master.Problems.
func (m *Machine) Obstacles(now time.Time, name string) (found []Obstacle) {
	f := m.Facts(now, name)
	if f == nil {
		return nil
	}
	for _, finding := range diagnosis.Diagnose(f) {
		if finding.Code != "" {
			found = append(found, Obstacle{finding.Code, finding.Line()})
		}
	}
	return found
}

// Expiring returns one line for each server of a replica set whose TLS certificate expires soon.
//
// Deprecated: Use overview.Master.Warnings.
func (m *Machine) Expiring(name string) (lines []string) {
	w := m.watch(name)
	if w == nil {
		return nil
	}
	for _, n := range w.Servers {
		if n.Info.Expiring > 0 && !n.Probe {
			lines = append(lines, "The TLS certificate of "+m.Shown(n.ID.Addr).String()+" expires at "+
				n.Info.CertificateExpires.UTC().Format(time.DateTime)+". Replace its file; no restart is needed.")
		}
	}
	return lines
}

// Unproven returns one line for each sentinel whose cluster-secret differs from this sentinel's.
//
// Deprecated: Use [Machine.Facts].
func (m *Machine) Unproven() (lines []string) {
	const remedy = " Run SENTINEL CONFIG SET cluster-secret <secret> on it."
	for _, id := range m.quorum.Lacking {
		if p := m.mon.Peer(id); p != nil && p.Up {
			lines = append(lines, "Sentinel "+m.sentinelName(id)+" has a different cluster-secret, but is still a member."+remedy)
		}
	}
	for _, addr := range m.quorum.Strangers {
		lines = append(lines, "Sentinel "+addr+" has a different cluster-secret, and cannot join."+remedy)
	}
	return lines
}
