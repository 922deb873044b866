package adopt

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/vedette-ha/vedette/cli/internal/adopt/plan"
	"github.com/vedette-ha/vedette/cli/internal/service"
	"github.com/vedette-ha/vedette/cli/internal/startcheck"
	"github.com/vedette-ha/vedette/internal/platform/atomicfile"
	"github.com/vedette-ha/vedette/internal/text/conf"
)

func (s *Session) execute(ctx context.Context, step plan.Step) error {
	switch step.Op {
	case plan.Write:
		return writeFile(step.Path, step.Data)
	case plan.Remove:
		return remove(step.Path)
	case plan.Systemctl:
		return s.systemctl(ctx, step.Args)
	case plan.CopyBinary:
		program, err := os.ReadFile(s.Executable)
		if err != nil {
			return err
		}
		return atomicfile.WriteBytes(step.Path, atomicfile.Options{Perm: 0o755}, program)
	case plan.SaveRecord:
		text, _ := json.Marshal(s.host.Record) // strings and a bool
		return writeFile(plan.RecordPath, string(text)+"\n")
	case plan.SaveLogin:
		return s.saveLogin()
	case plan.RemoveLogin:
		return removeLogin()
	case plan.Convert:
		return s.convert()
	case plan.Restore, plan.RestoreIfNewer:
		return s.restore(ctx, step.Op == plan.Restore)
	case plan.Archive:
		return archive()
	case plan.AwaitVedette, plan.AwaitRedis:
		return s.await(ctx, step.Op == plan.AwaitVedette)
	case plan.CheckSwitched:
		return s.sentinels(ctx).AllSwitched()
	case plan.CheckUnprotected:
		return s.checkUnprotected(ctx)
	case plan.CheckUnmarked:
		if slices.ContainsFunc(s.observe(ctx).Servers, func(server plan.Server) bool { return server.Marked() }) && exists(plan.SwitchPath) {
			return errors.New("a server has been protected meanwhile")
		}
		return nil
	case plan.SetTitle:
		_, err := s.data(ctx, step.Server, "CONFIG", "SET", "proc-title-template", step.Data)
		return err
	case plan.SaveRole:
		return s.saveRole(ctx, step.Server, step.Path)
	case plan.SetOption:
		return explain(s.d.Propose(ctx, s.view.Sentinels[0].Addr, "SENTINEL", "SET", step.Args[0], step.Args[1], step.Args[2]), sentinelOptions)
	}
	panic("adopt: unknown step")
}

// writeFile writes a file of root's. Those in plan.Dir are private.
func writeFile(path, text string) error {
	var dirMode, mode fs.FileMode = 0o755, 0o644
	if filepath.Dir(path) == plan.Dir {
		dirMode, mode = 0o700, 0o600
	}
	if err := os.MkdirAll(filepath.Dir(path), dirMode); err != nil {
		return err
	}
	return atomicfile.WriteBytes(path, atomicfile.Options{Perm: mode}, []byte(text))
}

// remove durably deletes a file if it exists, and then our directory if that is empty.
func remove(path string) error {
	if err := os.Remove(path); errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	dir := filepath.Dir(path)
	err := atomicfile.SyncDir(dir)
	if dir == plan.Dir || filepath.Ext(dir) == ".d" {
		_ = syscall.Rmdir(dir)
	}
	return err
}

// writeLike replaces the file at path, with the owner and the mode of model. It follows no link.
func writeLike(path, text string, model fs.FileInfo) error {
	owner := model.Sys().(*syscall.Stat_t)
	return atomicfile.Write(path, atomicfile.Options{Perm: model.Mode().Perm()}, func(f *os.File) error {
		if err := f.Chown(int(owner.Uid), int(owner.Gid)); err != nil {
			return err
		}
		_, err := f.WriteString(text)
		return err
	})
}

func (s *Session) systemctl(ctx context.Context, args []string) error {
	ctx, cancel := context.WithTimeoutCause(ctx, s.Wait, fmt.Errorf("timed out after %v", s.Wait))
	defer cancel()
	_, err := service.Run(ctx, "systemctl", args...)
	switch unit := args[len(args)-1]; {
	case err == nil:
		return nil
	case args[0] == "stop" && unit == plan.SentinelUnit && !exists(plan.UnitPath):
		return nil
	case args[0] == "start" && ctx.Err() == nil:
		log, _ := service.Run(ctx, "journalctl", "--no-pager", "--output=cat", "--lines=12", "--unit", unit)
		return fmt.Errorf("%s fails to start. The end of journalctl -u %[1]s:\n%s", unit, startcheck.RedactSecrets(log))
	}
	return fmt.Errorf("systemctl %s: %w", strings.Join(args, " "), err)
}

// convert reads the file after the Redis Sentinel has stopped, so it has that sentinel's last vote.
func (s *Session) convert() error {
	r := s.host.Record
	text, _, err := converted(r.Config, r.Options)
	if err != nil {
		return err
	}
	model, err := os.Stat(r.Config)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(plan.StateDir, 0o700); err != nil { // systemd gives it to the unit's user
		return err
	}
	return writeLike(plan.ConfPath, text, model)
}

// restore writes the Redis Sentinel's file, and keeps its previous version. Unless always is set, it does so only
// if a failover has outdated the file.
func (s *Session) restore(ctx context.Context, always bool) error {
	if !always && !exists(plan.SwitchPath) {
		return nil
	}
	path, err := followLinks(s.host.Record.Config)
	if err != nil {
		return err
	}
	text, _, err := restored(path)
	if err != nil {
		return err
	}
	for _, v := range []*plan.View{s.view, s.sentinels(ctx)} {
		sets := v.Sets()
		for _, name := range slices.Sorted(maps.Keys(sets)) {
			text = plan.Refresh(text, name, sets[name])
		}
	}
	previous, err := conf.ReadText(path)
	if err != nil || (!always && maps.Equal(plan.Epochs(text), plan.Epochs(previous))) {
		return err
	}
	model, err := os.Stat(path)
	if backup := plan.StateDir + "/redis-sentinel.conf"; err == nil && !exists(backup) {
		err = writeLike(backup, previous, model)
	}
	if err != nil {
		return err
	}
	return writeLike(path, text, model)
}

// followLinks returns the file that path names. The sentinel's user can create links in its directory, and must not
// make root overwrite another user's file.
func followLinks(path string) (string, error) {
	link, err := os.Lstat(path)
	if err != nil {
		return "", err
	}
	target, err := os.Stat(path)
	if err != nil {
		return "", err
	}
	if uid := link.Sys().(*syscall.Stat_t).Uid; uid != 0 && uid != target.Sys().(*syscall.Stat_t).Uid {
		return "", fmt.Errorf("%s is a link to another user's file", path)
	}
	return filepath.EvalSymlinks(path)
}

// archive moves the sentinel's state away. A later switch must not start from it.
func archive() error {
	names := stateFiles()
	if len(names) == 0 {
		return nil
	}
	dir, err := os.MkdirTemp(plan.StateDir, archivePrefix+time.Now().Format("20060102-"))
	for _, name := range names {
		if err == nil {
			err = os.Rename(filepath.Join(plan.StateDir, name), filepath.Join(dir, name))
		}
	}
	return err
}

func (s *Session) await(ctx context.Context, vedette bool) error {
	return service.Await(ctx, "the sentinels to agree", s.Wait, s.Progress, func() (bool, error) {
		v := s.sentinels(ctx)
		err := v.Agreement()
		if local := v.Local(); err == nil && (local.Vedette != vedette || local.ID != s.host.Settings.ID) {
			err = fmt.Errorf("another sentinel than the expected one replies at %s", local.Addr)
		}
		return err == nil, err
	})
}

// checkUnprotected repeats the check of the plan, after this host's sentinel has stopped.
func (s *Session) checkUnprotected(ctx context.Context) error {
	v := s.observe(ctx)
	for _, server := range s.view.Servers { // no sentinel may be left to list them
		if !slices.ContainsFunc(v.Servers, func(other plan.Server) bool { return other.Addr == server.Addr }) {
			server.Err = s.readServer(ctx, &server)
			v.Servers = append(v.Servers, server)
		}
	}
	return v.Unprotected()
}

// saveRole makes the file at path start the server in its current role. A file that cannot be rewritten is
// accepted if it has no trace of the protection.
func (s *Session) saveRole(ctx context.Context, server *plan.Server, path string) error {
	if path == "" {
		return nil
	}
	_, failure := s.data(ctx, server, "CONFIG", "REWRITE")
	ds, err := conf.LoadIn("/", path)
	marked := slices.ContainsFunc(ds, func(d conf.Directive) bool { return strings.Contains(d.Text, plan.TitleMark) })
	switch {
	case err != nil:
		return err
	case plan.Parks(ds):
		return fmt.Errorf("%s would park the server: %w", path, cmp.Or(failure, errors.New("it has replicaof with port 0")))
	case marked && failure != nil:
		return fmt.Errorf("CONFIG REWRITE on %s: %w", server.Addr, failure)
	}
	return nil
}
