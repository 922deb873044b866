package info

import "strings"

// Standing is a data server's state in no-loss mode.
//
// A copy ID identifies one server's copy of the dataset. It changes whenever the server may have lost
// data, so a server that restarts empty at the same address is not mistaken for an in-sync replica.
type Standing struct {
	Copy      string // ID of this copy of the dataset; empty without no-loss support
	On        bool   // no-loss mode is enabled
	NoTerm    bool   // no sentinel has assigned the server a role yet
	Leads     bool   // the server is the master of Term
	Term      uint64 // the highest no-loss term that the server has seen
	Version   uint64 // version number of the in-sync set
	Set       []Copy // the in-sync set, as the master knows it
	MinCopies int    // the smallest in-sync set with which the master accepts writes
	Wish      []Copy // the in-sync set that the master proposes; nil for no change
	Why       string // why the master proposes to remove in-sync replicas
	Slow      []Copy // the replicas whose disks are much slower than those of the in-sync set
	Stuck     bool   // the master cannot acknowledge writes for lack of in-sync replicas
	// Recovered is set if the dataset was loaded from disk, until the server has been master or has
	// caught up with one.
	Recovered bool
	// Fenced is set if the server loaded its data from disk and does not replicate until it learns the
	// current no-loss term.
	Fenced bool
	// Waivable is set on a master that accepts NOLOSS WAIVE.
	Waivable bool `json:"-"`
	// Joining lists the replicas outside Set that the master also waits for.
	Joining []Copy `json:"-"`
	// Unsynced is the length of the stream that a master which needs no replica has yet to fsync, in bytes.
	Unsynced int64 `json:"-"`
	// Lagging lists the replicas outside the in-sync set that are far behind, and that writes do not wait for.
	Lagging []Copy `json:",omitzero"`
	// Sites is the master's [Sites]. It is empty if the server has no zone, or does not support distant-zones.
	Sites string `json:",omitzero"`
}

// FileNoLossMarker names the file with a server's copy ID in [Server.FileFaults].
const FileNoLossMarker = "no-loss marker file"

// WhyDisconnected is the [Standing.Why] of a removal that the master requests without waiting for a timeout.
const WhyDisconnected = "has lost its connection to the master"

// SyncPostponed is part of a master's reply to PSYNC while a replica's full syncs back off.
const SyncPostponed = "Full sync postponed, because this replica keeps falling behind"

// Copy identifies a member of the in-sync set. A server that loses its data gets a new ID.
type Copy struct {
	Addr Addr   `json:"addr"` // for display, and to recognize an earlier ID of the same server
	ID   string `json:"id"`
}

// String returns host:port=id.
func (c Copy) String() string { return c.Addr.String() + "=" + c.ID }

// ParseCopy is the inverse of [Copy.String].
func ParseCopy(s string) (Copy, bool) {
	addr, id, ok := strings.Cut(s, "=")
	a, err := ParseAddr(addr)
	return Copy{Addr: a, ID: id}, ok && err == nil && IsCopyID(id)
}

const maxCopyIDBytes = 64

// IsCopyID reports whether s is a valid copy ID, the identifier of one server's copy of the dataset.
func IsCopyID(s string) bool {
	return s != "" && len(s) <= maxCopyIDBytes && strings.Trim(s, "0123456789abcdef") == ""
}

func (n *Standing) parse(f Field) {
	switch value := f.Value; f.Name {
	case "noloss_state":
		n.On, n.NoTerm = value != "off", value == "no_term"
		n.Stuck = value == "too_few_copies" || value == "unsure"
		n.Leads = value == "leading" || n.Stuck
	case "noloss_term":
		n.Term = uint64(count(value))
	case "noloss_version":
		n.Version = uint64(count(value))
	case "noloss_copy":
		if IsCopyID(value) {
			n.Copy = value
		}
	case "noloss_recovered":
		n.Recovered, n.Fenced = true, value == "fenced"
	case "noloss_waivable":
		n.Waivable = value == "1"
	case "noloss_sites":
		n.Sites = value
	case "noloss_set":
		n.Set = parseCopies(value)
	case "noloss_min_copies":
		n.MinCopies = int(count(value))
	case "noloss_joining":
		n.Joining = parseCopies(value)
	case "noloss_unsynced":
		n.Unsynced = count(value)
	case "noloss_slow":
		n.Slow = parseCopies(value)
	case "noloss_lagging":
		n.Lagging = parseCopies(value)
	case "noloss_wish":
		n.Wish = parseCopies(value)
	case "noloss_wish_reason":
		n.Why = removalReason(value)
	}
}

// removalReason explains why a replica leaves the in-sync set. It turns the INFO field
// noloss_wish_reason into the text of the -copy-out event.
func removalReason(code string) string {
	switch code {
	case "disconnected":
		return WhyDisconnected
	case "stopping":
		return "is shutting down"
	case "slow":
		return "has a much slower disk than the other in-sync servers"
	case "silent":
		return "has acknowledged nothing for ack-patience-milliseconds"
	}
	return ""
}

// parseCopies parses "host:port=id,…". It returns nil if any entry is invalid.
func parseCopies(value string) (set []Copy) {
	for entry := range strings.SplitSeq(value, ",") {
		c, ok := ParseCopy(entry)
		if !ok || !IsToken(c.Addr.Host) {
			return nil
		}
		set = append(set, c)
	}
	return set
}
