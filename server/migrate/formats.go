package migrate

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/codec"
	"github.com/vedette-ha/vedette/server/keyspace"
)

// Redis and Valkey encode hashes with field TTLs differently, so MIGRATE identifies the target before
// sending such a hash.

func hasFieldTTLs(v keyspace.Value) bool { return v.RDBVersion() == rdb.VersionFieldTTL }

// identify detects whether the target is Valkey 9 or later, if any key's encoding depends on it. It
// uses INFO, or HELLO if INFO is denied. It returns only connection errors.
func (m *migration) identify(ctx context.Context) error {
	if m.conn.identified || !slices.ContainsFunc(m.keys, func(k sentKey) bool { return hasFieldTTLs(k.value) }) {
		return nil
	}
	if auth := m.auth(); auth != nil {
		// Ignore an error reply: the AUTH sent with the keys reports a wrong password.
		if _, err := m.roundTrip(ctx, auth); err != nil {
			return err
		}
	}
	v, err := m.roundTrip(ctx, resp.AppendCommandString(nil, "INFO", "server"))
	_, version, _ := strings.Cut(v.Text(), "valkey_version:")
	if err == nil && v.Err() != nil {
		v, err = m.roundTrip(ctx, resp.AppendCommandString(nil, "HELLO", "2"))
		if pairs := v.Array; len(pairs) >= 4 && pairs[1].Text() == "valkey" {
			version = pairs[3].Text()
		}
	}
	major, _, _ := strings.Cut(version, ".")
	n, _ := strconv.Atoi(major)
	m.conn.identified, m.conn.valkey9 = v.Err() == nil, n >= 9
	return err
}

// roundTrip sends a command and returns its reply, which may be an error reply.
func (m *migration) roundTrip(ctx context.Context, command []byte) (resp.Value, error) {
	if err := m.write(command); err != nil {
		return resp.Value{}, err
	}
	ctx, stop := context.WithTimeout(ctx, m.timeout)
	defer stop()
	v, err := m.conn.Receive(ctx)
	if v.Err() != nil {
		err = nil
	}
	return v, err
}

// payload serializes k in the DUMP format that the target needs.
func (m *migration) payload(k *sentKey, compress bool) []byte {
	switch c := m.conn; {
	case c.valkey9 && hasFieldTTLs(k.value):
		return c.dump.DumpIn(rdb.VersionValkey, k.value, compress)
	case m.inCluster: // the slot's other keys will be migrated too
		return c.dump.DumpKey(k.key, k.value, compress)
	}
	return m.conn.dump.Dump(k.value, compress)
}

// explain adds the key and the cause to the error of a target that cannot read a payload.
func explain(err error, k *sentKey) error {
	if text := err.Error(); !strings.Contains(text, "Bad data format") && !strings.Contains(text, "payload version") {
		return err
	}
	switch version := k.value.RDBVersion(); {
	case version > rdb.Version:
		return resp.Errorf("%v. Key %.64q is %s", err, k.key, rdb.Requirement(version))
	case codec.Type(k.value, rdb.Version) == rdb.TypeModule2:
		return resp.Errorf("%v. Key %.64q has the type %s, which needs a module on the target", err, k.key, k.value.Kind)
	}
	return resp.Errorf("%v. Key %.64q needs Redis 7.0 or later", err, k.key)
}
