package frontend

import (
	"bytes"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/vedette-ha/vedette/internal/resp"
)

// filter is a condition of CLIENT LIST and CLIENT KILL.
type filter[C any] func(C) bool

// selection holds the filters of a command. A session must meet all of them.
type selection[C any] struct {
	filters []filter[C]
	ids     []int64 // values of the ID filter, in argument order
	skipMe  bool
}

func (s *selection[C]) matches(c C) bool {
	return !slices.ContainsFunc(s.filters, func(f filter[C]) bool { return !f(c) })
}

// parseFilters reads the filters of CLIENT LIST, or of CLIENT KILL.
func (cs *Clients[C]) parseFilters(args [][]byte, kill bool) (s selection[C], err error) {
	s.skipMe = kill
	for len(args) > 0 {
		if len(args) < 2 {
			return s, resp.ErrSyntax
		}
		name, negated := strings.CutPrefix(strings.ToUpper(string(args[0])), "NOT-")
		value := string(args[1])
		var f filter[C]
		switch {
		case name == "ID":
			var ids []int64
			if ids, err = parseClientIDs(args[1:], kill); err != nil {
				return s, err
			} else if !negated {
				s.ids = ids
			}
			set := make(map[int64]bool, len(ids))
			for _, id := range ids {
				set[id] = true
			}
			f, args = func(c C) bool { return set[cs.ID(c)] }, args[len(ids)-1:]
		case negated && (name == "SKIPME" || name == "MAXAGE" || name == "IDLE"):
			err = resp.ErrSyntax
		case name == "SKIPME":
			if s.skipMe = strings.EqualFold(value, "yes"); !s.skipMe && !strings.EqualFold(value, "no") {
				err = resp.ErrSyntax
			}
		default:
			f, err = cs.filter(name, value)
		}
		if args = args[2:]; err != nil {
			return s, err
		} else if f != nil {
			s.filters = append(s.filters, func(c C) bool { return f(c) != negated })
		}
	}
	if len(s.filters) > maxFilters {
		return s, resp.Errorf("ERR too many filters")
	}
	return s, nil
}

// maxFilters limits the filters in one CLIENT LIST or KILL, since each is evaluated for every session.
const maxFilters = 64

// parseClientIDs parses one or more client IDs from the start of args.
func parseClientIDs(args [][]byte, kill bool) (ids []int64, err error) {
	for i, arg := range args {
		id, ok := resp.ParseInt(arg)
		switch {
		case !ok && i > 0 && (kill || i+1 < len(args)): // start of the next filter
			return ids, nil
		case kill && (!ok || id < 1):
			return nil, resp.Errorf("ERR client-id should be greater than 0")
		case !ok:
			return nil, resp.Errorf("ERR Invalid client ID")
		}
		ids = append(ids, id)
	}
	return ids, nil
}

// filter builds the predicate for a single-value filter.
func (cs *Clients[C]) filter(name, value string) (filter[C], error) {
	n, isNumber := resp.ParseInt([]byte(value))
	switch name {
	case "TYPE":
		kind, err := clientType(value)
		return func(c C) bool { return cs.Type(c) == kind }, err
	case "ADDR":
		return func(c C) bool { return cs.Addr(c) == value }, nil
	case "LADDR":
		return func(c C) bool { return cs.LocalAddr(c) == value }, nil
	case "IP":
		return func(c C) bool {
			host, _, _ := net.SplitHostPort(cs.Addr(c))
			return host == value
		}, nil
	case "USER":
		user := cs.Users.Get(value)
		if user == nil && cs.Visible == nil {
			return nil, resp.Errorf("ERR No such user '%s'", value)
		}
		return func(c C) bool { return cs.User(c) == user }, nil
	case "NAME", "LIB-NAME", "LIB-VER":
		return func(c C) bool { return cs.field(c, name) == value }, nil
	case "FLAGS", "CAPA": // the client must have every listed letter
		if value == "" {
			return nil, resp.ErrSyntax
		}
		return func(c C) bool { return strings.Trim(value, cs.field(c, name)) == "" }, nil
	case "DB":
		if !isNumber || n < 0 {
			return nil, resp.Errorf("ERR DB is not an integer or out of range")
		}
		return func(c C) bool { return cs.field(c, name) == value }, nil
	case "MAXAGE", "IDLE":
		if !isNumber {
			return nil, resp.Errorf("ERR %s is not an integer or out of range", strings.ToLower(name))
		} else if n < 1 {
			return nil, resp.Errorf("ERR %s should be greater than 0", strings.ToLower(name))
		} else if name == "MAXAGE" {
			return func(c C) bool { return cs.Age(c) >= n }, nil
		}
		return func(c C) bool {
			idle, _ := strconv.ParseInt(cs.field(c, name), 10, 64)
			return idle >= n
		}, nil
	}
	return nil, resp.ErrSyntax
}

// field returns a value of the session's line in CLIENT LIST. Values have no spaces.
func (cs *Clients[C]) field(c C, name string) string {
	_, rest, _ := bytes.Cut(cs.Line(nil, c), []byte(" "+strings.ToLower(name)+"="))
	value, _, _ := bytes.Cut(rest, []byte(" "))
	return string(value)
}

// clientType normalizes the argument of the TYPE filter.
func clientType(arg string) (string, error) {
	switch name := strings.ToLower(arg); name {
	case "slave":
		return "replica", nil
	case "primary":
		return "master", nil
	case "normal", "replica", "pubsub", "master":
		return name, nil
	}
	return "", resp.Errorf("ERR Unknown client type '%s'", arg)
}
