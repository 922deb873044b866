package session

import (
	"bytes"
	crand "crypto/rand"
	"encoding/binary"
	"encoding/hex"
	"math/rand/v2"
	"slices"
	"strconv"

	"github.com/vedette-ha/vedette/internal/failpoint"
	"github.com/vedette-ha/vedette/internal/proxymsg"
	"github.com/vedette-ha/vedette/internal/resp"
)

const (
	// channelPrefix begins the marker channel of every event loop of every proxy. Sessions hide such channels.
	channelPrefix = proxymsg.MarkerPrefix + "m:"
	// tokenLength is the length of a marker's message, a random number in hexadecimal.
	tokenLength = 16
)

// MarkerMode is the configuration of no-loss mode over Redis.
type MarkerMode struct {
	On    bool
	Reads bool // replies to reads need a marker too
}

// Member is a process to whose marker channel an event loop is subscribed.
type Member struct{ Addr, RunID string }

// tokenTable has the markers of one event loop that a session may be waiting for. Applications may publish on the
// channel too, so the tokens are unpredictable.
type tokenTable struct {
	channel string
	header  []byte // a PUBLISH request, up to its token
	random  *rand.ChaCha8
	owners  map[uint64]*Session
}

func newTokenTable() tokenTable {
	var seed [32]byte
	_, _ = crand.Read(seed[:]) // it never fails
	t := tokenTable{channel: channelPrefix + crand.Text()[:12], random: rand.NewChaCha8(seed), owners: map[uint64]*Session{}}
	request := resp.AppendCommandString(nil, "PUBLISH", t.channel, string(make([]byte, tokenLength)))
	t.header = request[:len(request)-tokenLength-len(crlf)]
	return t
}

func (t *tokenTable) issue(s *Session) uint64 {
	for {
		if token := t.random.Uint64(); t.owners[token] == nil {
			t.owners[token] = s
			return token
		}
	}
}

func (t *tokenTable) revoke(token uint64) { delete(t.owners, token) }

func (t *tokenTable) appendPublish(dst []byte, token uint64) []byte {
	var raw [tokenLength / 2]byte
	binary.BigEndian.PutUint64(raw[:], token)
	return append(hex.AppendEncode(append(dst, t.header...), raw[:]), crlf...)
}

// MarkerChannel returns the channel on which the sessions of this event loop publish their markers.
func (sh *Shared) MarkerChannel() string { return sh.tokens.channel }

// DeliverMarker handles a message on that channel. It returns the session whose replies it has confirmed, or nil.
func (sh *Shared) DeliverMarker(from Member, message []byte) *Session {
	var raw [tokenLength / 2]byte
	if len(message) != tokenLength {
		return nil
	}
	if _, err := hex.Decode(raw[:], message); err != nil {
		return nil
	}
	token := binary.BigEndian.Uint64(raw[:])
	s := sh.tokens.owners[token]
	if s == nil || !s.isWitness(from) {
		return nil
	}
	sh.tokens.revoke(token)
	s.confirm(token)
	return s
}

// isWitness reports whether m is known to be another process than the session's server. Addresses do not suffice,
// because a server can have several.
func (s *Session) isWitness(m Member) bool {
	other := s.link.runID != "" && m.RunID != s.link.runID && m.Addr != s.link.Addr
	return other || failpoint.Enabled(failpoint.OwnMarker)
}

// isMarkerMessage reports whether a complete push carries a marker of any proxy.
func isMarkerMessage(push []byte) bool {
	const maxChannelDistance = 128 // bytes from the end, so that large messages are not searched
	if !bytes.Contains(push[max(len(push)-maxChannelDistance, 0):], []byte(channelPrefix)) {
		return false
	}
	v, err := decode(push)
	return err == nil && len(v.Array) >= 3 && bytes.HasSuffix(v.Array[0].Str, []byte("message")) &&
		hasPrefix(v.Array[len(v.Array)-2].Str, channelPrefix)
}

// hideChannels removes the marker channels from a complete reply to PUBSUB CHANNELS, or to an EXEC that includes it.
func (s *Session) hideChannels(r *request, reply []byte) []byte {
	tx := s.state.multi
	if r.listsChannels && tx == nil {
		return withoutMarkerChannels(reply)
	}
	if r.kind != kindExec || tx == nil || reply[0] != '*' || !slices.ContainsFunc(tx.queued, func(q request) bool { return q.listsChannels }) {
		return reply
	}
	_, rest, _ := bytes.Cut(reply, crlf)
	out := bytes.Clone(reply[:len(reply)-len(rest)])
	for i := 0; i < len(tx.queued) && len(rest) > 0; {
		n, _, _ := new(framer).scan(rest)
		element := rest[:n]
		rest = rest[n:]
		if element[0] != '>' {
			if tx.queued[i].listsChannels {
				element = withoutMarkerChannels(element)
			}
			i++
		}
		out = append(out, element...)
	}
	return append(out, rest...)
}

func withoutMarkerChannels(list []byte) []byte {
	if list[0] != '*' || !bytes.Contains(list, []byte(channelPrefix)) {
		return list
	}
	var kept []byte
	count := 0
	for _, rest, _ := bytes.Cut(list, crlf); len(rest) > 0; {
		n, _, _ := new(framer).scan(rest)
		if _, name, _ := bytes.Cut(rest[:n], crlf); !hasPrefix(name, channelPrefix) {
			kept, count = append(kept, rest[:n]...), count+1
		}
		rest = rest[n:]
	}
	return slices.Concat([]byte("*"+strconv.Itoa(count)), crlf, kept)
}
