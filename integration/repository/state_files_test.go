package repository

import (
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"path"
	"regexp"
	"slices"
	"testing"
)

// fileWriters lists the functions of the server and the sentinel that create or replace files. Each either
// writes a file that is registered in the process's durable.Set, or says why a restart does not rely on it.
// A new state file needs no entry if it is a durable.File.
func fileWriters() map[string]string {
	const (
		aof, rdb, nodes = "checked: append-only file", "checked: RDB file", "checked: nodes.conf"
		store, conf     = "checked: Raft store", "checked: configuration file"
		temporary       = "a temporary file"
		operators       = "the operator's file, written by a command that replies with the error"
		offline         = "an offline tool"
	)
	return map[string]string{
		"internal/acl/run.go:Env.save":                          operators,
		"replication/internal/spool/spool.go:createUnlinked":    temporary,
		"replication/receive.go:handshake.receive":              temporary,
		"sentinel/config/rewrite.go:Conf.ForgetSentinels":       offline,
		"sentinel/config/rewrite.go:Conf.Rewrite":               conf,
		"sentinel/internal/raftstore/store.go:Store.openFiles":  store,
		"sentinel/internal/raftstore/store.go:lockDir":          store,
		"sentinel/internal/raftstore/bolt.go:openBolt":          store,
		"sentinel/internal/raftstore/corrupt.go:quarantine":     "evidence for the operator",
		"sentinel/internal/raftstore/corrupt.go:verifyFile":     store,
		"sentinel/internal/raftstore/corrupt.go:verifyPages":    store,
		"sentinel/state_files.go:confFile.restore":              conf,
		"server/config/rewrite.go:Config.rewrite":               operators,
		"server/internal/restore/restore.go:replaceWithLink":    rdb,
		"server/internal/restore/upload.go:Manager.beginUpload": temporary,
		"server/persist/spill.go:spill.open":                    temporary,
		"server/process/oom.go:OOMScore.Set":                    "a kernel setting",
		"server/internal/bulkio/free.go:Pin":                    "shrinks only deleted files",
		"server/missing/cache.go:Notes.renameRDB":               "evidence for the operator",
		"server/internal/masterlink/link.go:replaceRDB":         rdb,
		"server/internal/damage/damage.go:moveFile":             "evidence for the operator",
		"server/internal/diskroom/ballast_linux.go:allocate":    temporary,
		"server/internal/diskroom/ballast_linux.go:preallocate": aof,
		"server/node/file.go:nodesFile.relock":                  nodes,
		"server/node/file.go:nodesFile.write":                   nodes,
		"server/persist/aof/fs.go:Disk.Link":                    aof,
		"server/persist/aof/fs.go:Disk.OpenFile":                aof,
		"server/persist/aof/fs.go:Disk.Rename":                  aof,
		"server/persist/file.go:ReplaceFile":                    "deprecated and unused",
		"server/persist/file.go:SaveFile":                       rdb,
		"server/internal/snapshot/encode.go:saveFile":           rdb,
		"server/internal/snapshot/job.go:job.producer":          rdb,
	}
}

// A write that bypasses package durable is neither retried nor reported, and its file is never checked.
func TestStateFilesAreChecked(t *testing.T) {
	inScope := regexp.MustCompile(`^(server|sentinel|replication|failover|internal/(acl|frontend))/`)
	outOfScope := regexp.MustCompile(`_test\.go$|/testdata/|^server/persist/inspect/`)
	writes := regexp.MustCompile(`^(os\.(WriteFile|Create|CreateTemp|OpenFile|OpenRoot|Rename|Link|Symlink|Truncate|CopyFS)|(unix|syscall)\.(Open|Creat|Rename)(at2?)?|` +
		`atomicfile\.Write.*|conf\.WriteAtomic|persist\.(SaveFile|ReplaceFile)|bbolt\.Open|raftboltdb\.New|raft\.NewFile.*)$`)
	known, found := fileWriters(), map[string]bool{}
	for _, name := range allFiles(t) {
		if path.Ext(name) != ".go" || !inScope.MatchString(name) || outOfScope.MatchString(name) {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for _, d := range file.Decls {
			site := name
			if f, ok := d.(*ast.FuncDecl); ok {
				site += ":" + funcName(f)
			}
			ast.Inspect(d, func(n ast.Node) bool {
				if s, ok := n.(*ast.SelectorExpr); ok {
					if pkg, ok := s.X.(*ast.Ident); ok && writes.MatchString(pkg.Name+"."+s.Sel.Name) {
						found[site] = true
					}
				}
				return true
			})
		}
	}
	for _, site := range slices.Sorted(maps.Keys(found)) {
		if known[site] == "" {
			t.Errorf("%s writes a file: use durable.File, or register a durable.Watch and add it to fileWriters", site)
		}
	}
	for site := range known {
		if !found[site] {
			t.Errorf("%s writes no file: take it out of fileWriters", site)
		}
	}
}
