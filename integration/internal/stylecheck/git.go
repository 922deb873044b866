package main

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// repository is a working tree and the commit to compare it with.
type repository struct {
	root string
	base string // a full hash
}

func openRepository(dir, revision string) (repository, error) {
	root, err := git(dir, "", "rev-parse", "--show-toplevel")
	if err != nil {
		return repository{}, fmt.Errorf("the check needs a git clone that contains commit %s: %w", revision, err)
	}
	base, err := git(dir, "", "rev-parse", "--verify", "--end-of-options", revision+"^{commit}")
	if err != nil {
		return repository{}, fmt.Errorf("this clone lacks commit %s; if it is shallow, run `git fetch --unshallow`: %w", revision, err)
	}
	return repository{root: strings.TrimSpace(root), base: strings.TrimSpace(base)}, nil
}

func (r repository) readChange() (change, error) {
	edited, err := r.goFiles("diff", "-z", "--name-only", "--no-renames", r.base, "--")
	if err != nil {
		return change{}, err
	}
	untracked, err := r.goFiles("ls-files", "-z", "--others", "--exclude-standard")
	if err != nil {
		return change{}, err
	}
	c := change{touched: map[string]bool{}}
	for _, name := range slices.Concat(edited, untracked) {
		c.touched[name] = true
	}
	if c.before, err = r.readBase(c.touched); err != nil {
		return change{}, err
	}
	c.after, err = r.readWorkingTree()
	return c, err
}

// readBase returns those of the wanted files that the base commit has.
func (r repository) readBase(wanted map[string]bool) (sources, error) {
	names, err := r.goFiles("ls-tree", "-z", "-r", "--name-only", r.base)
	if err != nil {
		return nil, err
	}
	names = slices.DeleteFunc(names, func(name string) bool { return !wanted[name] })
	var request strings.Builder
	for _, name := range names {
		fmt.Fprintf(&request, "%s:%s\n", r.base, name)
	}
	// Each reply is the size, a newline, the contents, and a newline.
	replies, err := git(r.root, request.String(), "cat-file", "--batch=%(objectsize)")
	if err != nil {
		return nil, err
	}
	files := sources{}
	for _, name := range names {
		header, rest, _ := strings.Cut(replies, "\n")
		var size int
		if _, err := fmt.Sscanf(header+"\n", "%d\n", &size); err != nil {
			return nil, fmt.Errorf("read %s from the base commit: git replied %q", name, header)
		}
		files[name] = rest[:size]
		replies = rest[size+1:]
	}
	return files, nil
}

func (r repository) readWorkingTree() (sources, error) {
	names, err := r.goFiles("ls-files", "-z", "--cached", "--others", "--exclude-standard")
	if err != nil {
		return nil, err
	}
	files := sources{}
	for _, name := range names {
		text, err := os.ReadFile(filepath.Join(r.root, name))
		if errors.Is(err, fs.ErrNotExist) {
			continue // deleted, but still in the index
		}
		if err != nil {
			return nil, err
		}
		files[name] = string(text)
	}
	return files, nil
}

// goFiles runs a git command that lists files, and returns the Go files outside testdata.
func (r repository) goFiles(args ...string) ([]string, error) {
	list, err := git(r.root, "", args...)
	if err != nil {
		return nil, err
	}
	var names []string
	for name := range strings.SplitSeq(list, "\x00") {
		if path.Ext(name) == ".go" && !strings.Contains("/"+name, "/testdata/") {
			names = append(names, name)
		}
	}
	return names, nil
}

func git(dir, stdin string, args ...string) (string, error) {
	cmd := exec.Command("git", args...)
	cmd.Dir = dir
	cmd.Stdin = strings.NewReader(stdin)
	out, err := cmd.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return "", fmt.Errorf("git %s: %s", args[0], bytes.TrimSpace(exit.Stderr))
	}
	return string(out), err
}
