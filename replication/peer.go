package replication

import (
	"fmt"
	"net"
	"strconv"
	"strings"
	"unicode"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/resp"
)

// Peer holds the options that a client announced with REPLCONF before SYNC or PSYNC. The zero value
// means that it announced none.
type Peer struct {
	Port       int    // listening-port; 0 if unknown
	IP         string // ip-address; if "", the connection's source address is used
	EOF        bool   // capa eof: accepts a snapshot delimited by an EOF mark
	PSYNC2     bool   // capa psync2: accepts +CONTINUE with a new replication ID
	FieldTTL   bool   // capa field-ttl: supports hash field TTLs
	MaxRDB     int    // newest Redis RDB version it is known to support; if 0, see RDBVersion
	Version    string // the replica's server version; Redis does not send one
	RDBOnly    bool   // rdb-only: wants the snapshot but not the stream
	Observer   bool   // observer: reads the snapshot or the stream but is not a replica
	NoData     bool   // rdb-filter-only without keys
	NoFunction bool   // rdb-filter-only without functions

	copyID, nextCopyID string // IDs of its dataset now and after a full sync (no-loss mode); see Node.Meet
	linkID             string // the same on each connection of one replica; see Node.Syncs
	zone               info.ZoneID
}

// maxIPLen limits ip-address to the maximum length of a host name.
const maxIPLen = 255

// filtered reports whether the peer requested only part of the dataset.
func (p *Peer) filtered() bool { return p.NoData || p.NoFunction }

// set applies one REPLCONF option and its value.
func (p *Peer) set(option, value string) error {
	switch strings.ToLower(option) {
	case "listening-port":
		n, ok := resp.ParseInt([]byte(value))
		if !ok {
			return resp.ErrNotInteger
		}
		p.Port = int(n)
	case "ip-address":
		if len(value) > maxIPLen {
			return resp.Errorf("ERR REPLCONF ip-address provided by replica instance is too long: %d bytes", len(value))
		}
		if strings.ContainsFunc(value, func(r rune) bool { return r == ' ' || r == ',' || unicode.IsControl(r) }) { // prevent injection into INFO
			return resp.Errorf("ERR REPLCONF ip-address is not a valid address")
		}
		p.IP = value
	case "capa":
		p.addCapability(value)
	case "version":
		p.Version = value
	case "set-cluster-node-id": // only a Valkey master needs it
	case "rdb-only":
		return parseFlag(&p.RDBOnly, value)
	case "observer":
		return parseFlag(&p.Observer, value)
	case "rdb-filter-only":
		return p.setFilter(value)
	default:
		return resp.Errorf("ERR Unrecognized REPLCONF option: %s", option)
	}
	return nil
}

// addCapability records a REPLCONF capa value. Unknown values are ignored for forward compatibility.
func (p *Peer) addCapability(arg string) {
	switch strings.ToLower(arg) {
	case "eof":
		p.EOF = true
	case "psync2":
		p.PSYNC2 = true
	case capaFieldTTL:
		p.FieldTTL = true
	case capaRDB14:
		p.MaxRDB = rdb.VersionArrays
	case capaRDBChannel:
		p.MaxRDB = max(p.MaxRDB, rdb.VersionFieldTTL)
	}
	if id, ok := strings.CutPrefix(arg, capaLinkID); ok && info.IsCopyID(id) {
		p.linkID = id
	}
	if id, ok := strings.CutPrefix(arg, capaZone); ok {
		zone, _ := resp.ParseInt([]byte(id))
		p.zone = info.ZoneID(zone)
	}
}

// capaRDBChannel is announced only by Redis 8.0 and later, so it proves support for field TTLs. Vedette
// does not use the RDB channel itself.
const capaRDBChannel = "rdb-channel-repl"

// The capabilities that only Vedette announces.
const (
	capaFieldTTL = "field-ttl"
	capaRDB14    = "rdb-14"
	capaLinkID   = "link-" // followed by the ID
	capaZone     = "zone-" // likewise
)

// IsVedette reports whether the peer is a Vedette server.
func (p *Peer) IsVedette() bool { return p.FieldTTL && p.Version != "" }

// IsValkey reports whether the peer is Valkey 8 or later. Redis announces no version.
func (p *Peer) IsValkey() bool { return !p.FieldTTL && p.Version != "" }

func (p *Peer) isValkey9() bool {
	major, _, _ := strings.Cut(p.Version, ".")
	n, _ := strconv.Atoi(major)
	return p.IsValkey() && n >= 9
}

// RDBVersion returns the newest Redis RDB version whose data types the peer is known to support. An
// observer, or a peer that only downloads an RDB file, accepts every version.
func (p *Peer) RDBVersion() int {
	switch {
	case p.RDBOnly || p.NoData || p.Observer:
		return rdb.VersionArrays
	case p.FieldTTL || p.isValkey9():
		return max(p.MaxRDB, rdb.VersionFieldTTL)
	}
	return max(p.MaxRDB, rdb.Version)
}

// KnowsFieldTTL reports whether the peer supports hash field TTLs or only downloads an RDB file.
func (p *Peer) KnowsFieldTTL() bool { return p.RDBVersion() >= rdb.VersionFieldTTL }

// parseFlag parses the value of a boolean REPLCONF option.
func parseFlag(flag *bool, value string) error {
	n, ok := resp.ParseInt([]byte(value))
	if !ok {
		return resp.ErrNotInteger
	}
	if n < 0 || n > 1 {
		return resp.Errorf("ERR value is out of range, value must between 0 and 1")
	}
	*flag = n == 1
	return nil
}

// setFilter parses rdb-filter-only, which lists what the snapshot should contain.
func (p *Peer) setFilter(value string) error {
	if strings.Count(value, `"`)%2 == 1 || strings.Count(value, `'`)%2 == 1 {
		return resp.Errorf("ERR Missing rdb-filter-only values")
	}
	p.NoData, p.NoFunction = true, true
	for arg := range strings.FieldsSeq(value) {
		if !strings.EqualFold(strings.Trim(arg, `"'`), "functions") {
			return resp.Errorf("ERR Unsupported rdb-filter-only option: %s", arg)
		}
		p.NoFunction = false
	}
	return nil
}

// Addr returns the address at which the peer listens. from is the address of its connection.
func (p *Peer) Addr(from string) string {
	host := p.IP
	if host == "" {
		host = hostOf(from)
	}
	return addrOf(host, p.Port)
}

// name returns the replica's name for log messages: its host and, if announced, its port.
func (p *Peer) name(host string) string {
	if p.IP != "" {
		host = p.IP
	}
	if p.Port == 0 {
		return fmt.Sprintf("%s:<unknown-replica-port>", host)
	}
	return net.JoinHostPort(host, strconv.Itoa(p.Port))
}
