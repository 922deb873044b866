// Package remote reads, validates and changes the settings and ACL users of one data server, which may
// be Vedette, Redis or Valkey. Package desired decides what to change.
package remote

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/desired"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/resp"
)

// Server is a data server to which the caller is logged in.
type Server struct {
	Addr string
	// Do sends one command. It returns an error reply as a [*resp.Error].
	Do func(ctx context.Context, args ...any) (resp.Value, error)
}

// hashPattern matches a password hash, which an error reply to ACL SETUSER may quote.
var hashPattern = regexp.MustCompile(`[0-9a-f]{64}`)

// maxRefusalBytes limits the error replies that are passed on.
const maxRefusalBytes = 300

// call sends a command. It returns an error reply as refusal, without secrets, and only a connection
// failure as err.
func (s Server) call(ctx context.Context, command ...string) (v resp.Value, refusal string, err error) {
	args := make([]any, len(command))
	for i, word := range command {
		args[i] = word
	}
	v, err = s.Do(ctx, args...)
	var reply *resp.Error
	if !errors.As(err, &reply) {
		return v, "", err
	}
	// An "unknown command" reply quotes the arguments.
	refusal, _, _ = strings.Cut(reply.Error(), ", with args")
	refusal = hashPattern.ReplaceAllString(refusal, desired.Hidden)
	return v, resp.Printable(refusal[:min(len(refusal), maxRefusalBytes)]), nil
}

// LogIn authenticates the connection. It returns a [*resp.Error] if the server rejects the login. Like a
// sentinel, it tolerates a password that the server does not need.
func (s Server) LogIn(ctx context.Context, l desired.Login) error {
	args := []any{"AUTH", l.User, l.Password}
	switch {
	case len(l.Password) == 0:
		return nil
	case l.User == "":
		args = []any{"AUTH", l.Password}
	}
	_, err := s.Do(ctx, args...)
	if err != nil && strings.Contains(err.Error(), "without any password configured") {
		return nil
	}
	return err
}

// Read returns the server's INFO, settings and users. hidden names settings that CONFIG GET * may omit.
func (s Server) Read(ctx context.Context, hidden ...string) (*desired.Server, error) {
	v, refusal, err := s.call(ctx, "INFO")
	if err != nil || refusal != "" {
		return &desired.Server{Addr: s.Addr, Refusal: refusal}, err
	}
	return s.ReadWith(ctx, info.ParseServer(v.Text(), time.Time{}), hidden...)
}

// ReadWith is like Read for a caller that has the server's INFO.
func (s Server) ReadWith(ctx context.Context, in info.Server, hidden ...string) (*desired.Server, error) {
	server := &desired.Server{Addr: s.Addr, Info: in}
	if err := s.readSettings(ctx, server, hidden); err != nil {
		return nil, err
	}
	return server, s.readUsers(ctx, server)
}

func (s Server) readSettings(ctx context.Context, server *desired.Server, hidden []string) error {
	settings := map[string]string{}
	// With config-get-without-permission, "*" may list only some settings. The request for dir is then refused.
	for _, pattern := range append([]string{"*", "dir"}, hidden...) {
		if _, listed := settings[pattern]; listed {
			continue
		}
		v, refusal, err := s.call(ctx, "CONFIG", "GET", pattern)
		if server.Refusal = refusal; err != nil || refusal != "" {
			return err
		}
		for i := 0; i+1 < len(v.Array); i += 2 {
			settings[desired.CanonicalName(v.Array[i].Text())] = v.Array[i+1].Text()
		}
	}
	server.Settings = settings
	return nil
}

// ParseUser parses a line of ACL LIST.
func ParseUser(line string) (name string, u desired.User) {
	listed := acl.ParseListed(line)
	return listed.Name, desired.User{}.With(listed.Rules...)
}

func (s Server) readUsers(ctx context.Context, server *desired.Server) error {
	v, refusal, err := s.call(ctx, "ACL", "LIST")
	if err != nil || refusal != "" {
		server.Refusal = refusal
		return err
	}
	users := make(map[string]desired.User, len(v.Array))
	for _, line := range v.Array {
		name, u := ParseUser(line.Text())
		if u.External { // ACL LIST shows the password's source, and ACL GETUSER its hash
			if v, refusal, err = s.call(ctx, "ACL", "GETUSER", name); err != nil {
				return err
			}
			hashes, _ := v.Lookup("passwords")
			for _, hash := range hashes.Array {
				u = u.With("#" + hash.Text())
			}
			u.External = refusal != ""
		}
		users[name] = u
	}
	server.Users = users
	return nil
}

// CONFIG SET and ACL SETUSER are atomic, and their error reply names the first invalid argument. With an
// invalid last argument they change nothing, but prove that the server accepts everything before it and
// that the caller has the permission.
const invalidArgument = "vedette-dry-run"

// dryRun returns the server's objection to a CONFIG SET, ACL SETUSER or ACL DELUSER, or "".
func (s Server) dryRun(ctx context.Context, command []string) (objection string, err error) {
	var last []string
	var expected string
	switch {
	case command[1] == "DELUSER":
		last, expected = []string{desired.DefaultUser}, "cannot be removed"
	case command[1] == "SETUSER":
		last, expected = []string{invalidArgument}, "'"+invalidArgument+"'"
	case command[2] == "hz":
		last, expected = []string{"timeout", invalidArgument}, "'timeout'"
	default:
		last, expected = []string{"hz", invalidArgument}, "'hz'"
	}
	_, refusal, err := s.call(ctx, slices.Concat(command, last)...)
	switch {
	case err != nil || strings.Contains(refusal, expected):
		return "", err
	case refusal == "":
		return "it accepted an invalid argument", nil
	}
	return refusal, nil
}

// Validate returns an error if the server would reject an item of state that current lacks. It changes
// nothing. Settings require Redis 7.0 or later.
func (s Server) Validate(ctx context.Context, state *desired.State, current *desired.Server) error {
	for _, item := range new(desired.Tracker).Outdated(state, current) {
		objection, err := s.dryRun(ctx, state.Command(item))
		if err != nil {
			return err
		}
		if objection != "" {
			return fmt.Errorf("%s rejects the %s: %s", s.Addr, item, objection)
		}
	}
	return nil
}

// CheckAdministrator returns a [*resp.Error] unless the caller may change both settings and users.
func (s Server) CheckAdministrator(ctx context.Context) error {
	for _, command := range [][]string{{"ACL", "SETUSER", desired.DefaultUser}, {"CONFIG", "SET", "timeout", "0"}} {
		objection, err := s.dryRun(ctx, command)
		if err != nil {
			return err
		}
		if objection != "" {
			return resp.NewError(objection)
		}
	}
	return nil
}

// Apply gives the server the desired value of an item. It returns the error reply, if any.
func (s Server) Apply(ctx context.Context, state *desired.State, item desired.Item) (refusal string, err error) {
	_, refusal, err = s.call(ctx, state.Command(item)...)
	return refusal, err
}

// UpdateRequirePass sends the commands from [desired.Tracker.RequirePassUpdate], unless the password comes from
// a file or a variable, which the operator maintains.
func (s Server) UpdateRequirePass(ctx context.Context, commands [][]string) (updated bool, err error) {
	for _, source := range []string{"requirepass-file", "requirepass-env"} {
		v, _, err := s.call(ctx, "CONFIG", "GET", source)
		if value, _ := v.Lookup(source); err != nil || value.Text() != "" {
			return false, err
		}
	}
	var rejected string
	for i, command := range commands {
		_, refusal, err := s.call(ctx, command...)
		if err != nil {
			return false, err
		}
		// After a rejected MULTI, the commands would run one by one. A later rejection makes EXEC fail.
		if rejected = cmp.Or(rejected, refusal); rejected != "" && i == 0 {
			break
		}
	}
	if rejected != "" {
		return false, errors.New("it keeps a revoked password in requirepass: " + rejected)
	}
	return true, nil
}

// Save writes the server's settings and users to its files. It returns the first error reply, if any.
func (s Server) Save(ctx context.Context, state *desired.State, current *desired.Server) (refusal string, err error) {
	separate := current.Settings["aclfile"] != ""
	if separate && len(state.Users) > 0 {
		if _, refusal, err = s.call(ctx, "ACL", "SAVE"); err != nil {
			return "", err
		}
	}
	if separate && len(state.Settings) == 0 && (state.Users[desired.DefaultUser] == nil || current.Settings["requirepass"] == "") {
		return refusal, nil
	}
	_, rewriteRefusal, err := s.call(ctx, "CONFIG", "REWRITE")
	return cmp.Or(refusal, rewriteRefusal), err
}
