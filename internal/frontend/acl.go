package frontend

import (
	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/resp"
)

// ACLRequest builds the ACL request for a command call, appending its keys to keyBuf.
func (s *Spec) ACLRequest(args [][]byte, keyBuf []acl.Key) acl.Request {
	r := acl.Request{ID: s.ID, Added: s.Added, Args: args, Keys: keyBuf}
	if s.HasKeys() {
		refs, _ := s.Keys(args) // malformed arguments yield no keys; the handler reports the error
		for _, ref := range refs {
			r.Keys = append(r.Keys, keyAccess(args[ref.Pos], ref.Flags))
		}
	}
	if len(args) == 1 {
		return r // redis.acl_check_cmd may pass only the command name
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

// AddDatabases adds the databases that the command accesses to r; db is the selected one. An invalid
// database index is skipped, because the command will reject it.
func (s *Spec) AddDatabases(r *acl.Request, db int) {
	add := func(index int, shown []byte) {
		r.Databases[r.NumDatabases] = acl.Database{Index: index, Shown: shown}
		r.NumDatabases++
	}
	addArg := func(at, shown int) {
		if at >= len(r.Args) {
			return
		}
		if n, ok := resp.ParseInt(r.Args[at]); ok && n >= 0 {
			add(int(n), r.Args[shown])
		}
	}
	switch s.Full {
	case "select":
		addArg(1, 1)
		return
	case "swapdb":
		addArg(1, 1)
		addArg(2, 2)
		return
	case "flushall":
		add(acl.AllDatabases, r.Args[0])
		return
	case "move":
		addArg(2, 2)
	case "copy":
		for i := len(r.Args) - 2; i >= 3 && r.NumDatabases == 0; i-- { // the last DB option counts
			if resp.Is(r.Args[i], "DB") {
				addArg(i+1, 0)
			}
		}
	}
	if len(r.Keys) > 0 && !s.Has(PubSub) || s.Has(Write|ReadOnly) || s.Doc.Group == "search" ||
		s.Full == "cluster|getkeysinslot" || s.Full == "cluster|countkeysinslot" {
		add(db, r.Args[0])
	}
}

// keyAccess derives the required read and write permissions from key specification flags.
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
