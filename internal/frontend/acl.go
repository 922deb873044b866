package frontend

import (
	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/resp"
)

// ACLRequest describes one call to package acl, with the keys appended to room.
func (s *Spec) ACLRequest(args [][]byte, room []acl.Key) acl.Request {
	r := acl.Request{ID: s.ID, Added: s.Added, Args: args, Keys: room}
	if s.HasKeys() {
		refs, _ := s.Keys(args) // arguments that do not fit have no keys: the command says so itself
		for _, ref := range refs {
			r.Keys = append(r.Keys, keyAccess(args[ref.Pos], ref.Flags))
		}
	}
	if len(args) == 1 {
		return r // redis.acl_check_cmd asks about a name alone, too
	}
	switch s.Name {
	case "PUBLISH", "SPUBLISH":
		r.Channels = []acl.Channel{{Name: args[1]}}
	case "SUBSCRIBE", "PSUBSCRIBE", "SSUBSCRIBE":
		for _, name := range args[1:] {
			r.Channels = append(r.Channels, acl.Channel{Name: name, Pattern: s.Name == "PSUBSCRIBE"})
		}
	}
	return r
}

// AddDatabases completes a request of a session that has selected database db. An argument that is
// not a database index is left out: the command rejects it.
func (s *Spec) AddDatabases(r *acl.Request, db int) {
	add := func(index int, shown []byte) {
		r.Databases[r.NumDatabases] = acl.Database{Index: index, Shown: shown}
		r.NumDatabases++
	}
	named := func(at, shown int) {
		if at >= len(r.Args) {
			return
		}
		if n, ok := resp.ParseInt(r.Args[at]); ok && n >= 0 {
			add(int(n), r.Args[shown])
		}
	}
	switch s.Full {
	case "select":
		named(1, 1)
		return
	case "swapdb":
		named(1, 1)
		named(2, 2)
		return
	case "flushall":
		add(acl.AllDatabases, r.Args[0])
		return
	case "move":
		named(2, 2)
	case "copy":
		for i := len(r.Args) - 2; i >= 3 && r.NumDatabases == 0; i-- { // the last DB option counts
			if resp.Is(r.Args[i], "DB") {
				named(i+1, 0)
			}
		}
	}
	if len(r.Keys) > 0 && !s.Has(PubSub) || s.Has(Write|ReadOnly) || s.Doc.Group == "search" ||
		s.Full == "cluster|getkeysinslot" || s.Full == "cluster|countkeysinslot" {
		add(db, r.Args[0])
	}
}

// keyAccess says what a command does with the data of a key, by the flags of its
// specification.
func keyAccess(name []byte, flags []string) acl.Key {
	k := acl.Key{Name: name}
	for _, f := range flags {
		switch f {
		case "ACCESS":
			k.Read = true
		case "INSERT", "DELETE", "UPDATE":
			k.Write = true
		}
	}
	return k
}

// ACLRequestOf describes a request for ACL DRYRUN.
func (t *Table[Run]) ACLRequestOf(args [][]byte) (acl.Request, error) {
	c := t.Lookup(args[0])
	if c != nil && c.IsContainer() && len(args) > 1 {
		c = c.Sub(args[1])
	}
	if c == nil {
		return acl.Request{}, resp.Errorf("ERR Command '%s' not found", args[0])
	}
	if !c.ArityOK(len(args)) {
		return acl.Request{}, resp.BadArity(c.Full)
	}
	return c.ACLRequest(args, nil), nil
}
