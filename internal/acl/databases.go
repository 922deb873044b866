package acl

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/vedette-ha/vedette/internal/resp"
)

// databases are the database permissions of a selector, as in Valkey 9.1. The zero value allows all.
type databases struct {
	restricted bool
	allowed    []int // sorted; never modified in place
	stated     bool  // set explicitly by a rule, including alldbs
}

// Database is a database that a command accesses.
type Database struct {
	Index int    // or [AllDatabases]
	Shown []byte // the argument reported in a denial
}

// AllDatabases is the index of a command that accesses every database.
const AllDatabases = -1

const errDatabaseRange ruleError = "The provided database ID is out of range"

// apply handles alldbs, resetdbs and db=0,2, given in lower case. It returns false for other rules.
func (d *databases) apply(rule string) (handled bool, err error) {
	list, isList := strings.CutPrefix(rule, "db=")
	if !isList {
		if handled = rule == "alldbs" || rule == "resetdbs"; handled {
			*d = databases{restricted: rule == "resetdbs", stated: true}
		}
		return handled, nil
	}
	var allowed []int
	for word := range strings.SplitSeq(list, ",") {
		n, ok := resp.ParseInt([]byte(word))
		if !ok {
			return true, errSyntax
		}
		if n < 0 || n > math.MaxInt32 {
			return true, errDatabaseRange
		}
		allowed = append(allowed, int(n))
	}
	slices.Sort(allowed)
	*d = databases{restricted: true, allowed: slices.Compact(allowed), stated: true}
	return true, nil
}

func (d *databases) allows(index int) bool {
	if !d.restricted {
		return true
	}
	_, found := slices.BinarySearch(d.allowed, index)
	return found
}

// rule formats d as an ACL rule.
func (d *databases) rule() string {
	switch {
	case !d.restricted:
		return "alldbs"
	case len(d.allowed) == 0:
		return "resetdbs"
	}
	words := make([]string, len(d.allowed))
	for i, n := range d.allowed {
		words[i] = strconv.Itoa(n)
	}
	return "db=" + strings.Join(words, ",")
}

// showsDatabases reports whether ACL LIST and GETUSER have Valkey's form, which includes the
// databases of every user. They do if any user has a database rule; otherwise they have Redis's
// form. Files only ever contain restrictions, because Redis refuses alldbs.
func (us *Users) showsDatabases() bool {
	stated := func(s *selector) bool { return s.databases.stated }
	us.mu.RLock()
	defer us.mu.RUnlock()
	for _, u := range us.byName {
		if p := u.p.Load(); stated(p.root) || slices.ContainsFunc(p.others, stated) {
			return true
		}
	}
	return false
}
