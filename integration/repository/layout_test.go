package repository

import (
	"os/exec"
	"path"
	"slices"
	"strings"
	"testing"
)

// A packageSet is a list of patterns, separated by spaces. Packages of this module begin with "./".
// "x/..." matches x and everything below it, * matches one path element, and a leading "-" excludes.
// The last matching pattern decides.
type packageSet string

func (s packageSet) has(name string) (found bool) {
	for pattern := range strings.FieldsSeq(string(s)) {
		pattern, excludes := strings.CutPrefix(pattern, "-")
		pattern, isTree := strings.CutSuffix(pattern, "/...")
		elements := strings.Split(name, "/")
		if isTree {
			elements = elements[:min(len(elements), strings.Count(pattern, "/")+1)]
		}
		if ok, _ := path.Match(pattern, strings.Join(elements, "/")); ok {
			found = !excludes
		}
	}
	return found
}

const (
	// testOnly exists for tests and benchmarks.
	testOnly packageSet = ` ./integration/... ./vedettetest ./internal/testsupport/... ./*/internal/model/...
		./*/internal/*test ./*/*/internal/*test ./server/persist/aof/frail `
	// primitives are formats and data structures that know nothing of servers or deployments.
	primitives packageSet = ` ./internal/text/... ./internal/encoding/... ./internal/resp ./internal/rope ./internal/ordered
		./internal/slot ./internal/lua ./internal/tunnel ./internal/proxyproto ./internal/replyversion ./internal/failpoint `
	// storage holds the dataset and serializes it.
	storage packageSet = ` ./server/keyspace/... ./server/internal/array ./server/search/... ./server/codec ./server/persist/... `
	// operatorTools act on a deployment from outside.
	operatorTools packageSet = ` ./internal/admin/... ./internal/reference/... ./internal/drill/... ./internal/platform/child `
	// decisions are the state machines and rules, which the simulator and the replay run deterministically.
	decisions packageSet = ` ./failover/... -./failover/internal/model/... ./server/cluster ./server/internal/admission
		./sentinel/internal/membership ./sentinel/internal/featurelevel ./backup/internal/catalog ./internal/cutover ./internal/desired ./internal/diagnosis
		./internal/topology ./internal/lineage ./internal/quarantine `
	// pureLibraries need no I/O or synchronization. failpoint is a no-op without its build tag.
	pureLibraries packageSet = ` bytes cmp container/heap crypto/sha256 encoding/base64 encoding/hex encoding/json errors fmt iter
		maps math math/bits slices sort strconv strings time unicode/... ./internal/failpoint ./internal/info
		./internal/lineage/generation ./internal/ordered ./internal/proxymsg ./internal/slot ./internal/text/bit ./internal/text/bytecount
		./internal/text/glob ./internal/text/release ./internal/text/human ./internal/text/plural ./internal/text/shellquote ./server/cluster/wire `
)

// An importRule restricts the imports of non-test files.
type importRule struct {
	name    string
	forbids func(importer, imported string) bool
	rejects []string // examples, as "importer imported"
}

func never(from, to packageSet) func(string, string) bool {
	return func(importer, imported string) bool { return from.has(importer) && to.has(imported) }
}

// only forbids all packages of this module except those in to.
func only(from, to packageSet) func(string, string) bool {
	return func(importer, imported string) bool {
		return from.has(importer) && isLocal(imported) && !to.has(imported)
	}
}

func isLocal(name string) bool { return strings.HasPrefix(name, "./") }

// importRules are explained in docs/internals/architecture.md.
func importRules() []importRule {
	return []importRule{
		{"top-level directories import only downward", importsUpward,
			[]string{"./internal/acl ./server/config", "./sentinel ./server", "./module ./internal/resp", "./unlisted ./server"}},
		{"a component does not import the package that assembles it", importsAssembler,
			[]string{"./server/internal/held ./server", "./sentinel/quorum/internal/store ./sentinel/quorum"}},
		{"the product does not import test support",
			func(importer, imported string) bool { return !testOnly.has(importer) && testOnly.has(imported) },
			[]string{"./server ./internal/testsupport/memnet", "./proxy ./proxy/internal/model"}},
		{"a model shares no code with what it specifies",
			only("./*/internal/model/... ./internal/testsupport/modelcheck", "./internal/testsupport/modelcheck ./internal/testsupport/tier"),
			[]string{"./failover/internal/model/lease ./internal/lineage"}},
		{"primitives and platform code import only each other",
			only(primitives+"./internal/platform/...", primitives+"./internal/platform/... ./internal/info"),
			[]string{"./internal/encoding/rdb ./internal/client", "./internal/platform/durable ./internal/topology"}},
		{"storage knows nothing of commands, configuration or connections",
			only(storage, storage+primitives+"./internal/platform/... ./internal/lineage"),
			[]string{"./server/keyspace/hash ./server/config", "./server/persist ./internal/netpoll"}},
		{"key commands and script runtimes know nothing of the event loop, files or replication",
			only("./server/command ./server/script ./server/wasm",
				storage+primitives+"-./server/persist/... ./server/script ./server/internal/fanout ./internal/acl ./internal/frontend"),
			[]string{"./server/command ./replication", "./server/command ./server/persist", "./server/script ./server/loop"}},
		{"the data path does not import operator tools",
			never("./server/... ./replication/... ./proxy/... ./sentinel/quorum/... ./sentinel/internal/raft*/... ./internal/frontend/... ./internal/netpoll", operatorTools),
			[]string{"./proxy ./internal/admin"}},
		{"operator tools reach the roles over the network",
			never("./cli/internal/... -./cli/internal/daemon", "./server/... -./server/config ./sentinel/... ./proxy/..."),
			[]string{"./cli/internal/rolling ./sentinel"}},
		{"examples of embedding use only the public API", never("./integration/embedded/...", "./internal/... ./*/internal/..."),
			[]string{"./integration/embedded/pair ./internal/client"}},
		{"decisions are pure", importsImpure,
			[]string{"./failover/internal/state sync", "./server/cluster net", "./internal/diagnosis ./internal/client"}},
		{"third-party libraries are confined", escapesConfinement,
			[]string{"./sentinel github.com/hashicorp/raft", "./cli/internal/top github.com/urfave/cli/v2", "./server example.com/unlisted"}},
	}
}

func importsUpward(importer, imported string) bool {
	below := map[string]packageSet{
		"main":        "./internal/... ./cli",
		"cli":         "./internal/... ./server/... ./sentinel ./proxy ./backup",
		"backup":      "./internal/... ./server/...",
		"server":      "./internal/... ./replication",
		"sentinel":    "./internal/... ./failover ./proxy",
		"proxy":       "./internal/...",
		"failover":    "./internal/...",
		"replication": "./internal/...",
		"vedettetest": "./internal/... ./server ./sentinel ./proxy",
		"integration": "./...",
	}
	top := func(name string) string { return strings.Split(name, "/")[1] }
	return isLocal(imported) && top(importer) != top(imported) && !below[top(importer)].has(imported)
}

func importsAssembler(importer, imported string) bool {
	return packageSet("./* ./sentinel/quorum").has(imported) && strings.HasPrefix(importer, imported+"/") && !testOnly.has(importer)
}

func importsImpure(importer, imported string) bool {
	parsesAddresses := imported == "net" && packageSet("./internal/diagnosis ./internal/topology").has(importer)
	namesFlagsAndReplies := importer == "./server/internal/admission" && packageSet("./internal/frontend ./internal/resp").has(imported)
	return decisions.has(importer) && !(decisions + pureLibraries).has(imported) && !parsesAddresses && !namesFlagsAndReplies
}

func escapesConfinement(importer, imported string) bool {
	for libraries, importers := range map[packageSet]packageSet{
		"github.com/rs/zerolog golang.org/x/sys/... golang.org/x/sync/...": "./... -./module",

		"filippo.io/age/...": "./backup/internal/archive ./internal/reference/bundle ./cli/internal/operators",
		"filippo.io/edwards25519/... golang.org/x/crypto/ssh": "./cli/internal/operators",

		"github.com/hashicorp/... go.etcd.io/bbolt/...":   "./sentinel/quorum/... ./sentinel/internal/raft*/...",
		"github.com/klauspost/compress/...":               "./backup/internal/archive ./internal/reference/bundle",
		"golang.org/x/exp/apidiff golang.org/x/tools/...": "./integration/...",
		"charm.land/bubbletea/...":                        "./cli/internal/top",
		"github.com/blevesearch/...":                      "./server/search",
		"github.com/coreos/go-systemd/...":                "./cli/internal/systemd ./internal/platform/fdstore",
		"github.com/minio/...":                            "./backup/internal/objects",
		"github.com/prometheus/...":                       "./internal/web",
		"github.com/redis/go-redis/...":                   "./integration/bench ./integration/internal/hosts",
		"github.com/tetratelabs/wazero/...":               "./server/wasm",
		"github.com/tidwall/redcon":                       "./internal/netpoll ./cli/internal/dev",
		"github.com/urfave/cli/...":                       "./cli",
		"github.com/youmark/pkcs8":                        "./internal/tlsconfig",
		"github.com/zeebo/xxh3":                           "./server/command",
		"golang.org/x/net/dns/dnsmessage":                 "./integration/...",
		"go.yaml.in/yaml/v3":                              "./cli/internal/deployfile",
		"golang.org/x/term":                               "./cli ./cli/internal/shell",
		"mvdan.cc/sh/...":                                 "./cli/internal/sh",
		"software.sslmate.com/src/go-pkcs12":              "./internal/reference/bundle",
	} {
		if libraries.has(imported) {
			return !importers.has(importer)
		}
	}
	return packageSet("?*.*/...").has(imported) // begins with a domain name
}

func TestImportRules(t *testing.T) {
	relative := strings.NewReplacer(module+"/", "./", module, "./main").Replace
	rules := importRules()
	for _, p := range listPackages(t) {
		for _, imported := range p.Imports {
			for _, rule := range rules {
				if rule.forbids(relative(p.ImportPath), relative(imported)) {
					t.Errorf("%s imports %s, but %s", relative(p.ImportPath), relative(imported), rule.name)
				}
			}
		}
	}
}

// Each example breaks only its own rule, so no rule is redundant.
func TestImportRulesRejectViolations(t *testing.T) {
	for _, rule := range importRules() {
		if len(rule.rejects) == 0 {
			t.Errorf("%q has no example", rule.name)
		}
		for _, example := range rule.rejects {
			importer, imported, _ := strings.Cut(example, " ")
			for _, other := range importRules() {
				if got := other.forbids(importer, imported); got != (other.name == rule.name) {
					t.Errorf("%s imports %s: rejected by %q: %v", importer, imported, other.name, got)
				}
			}
		}
	}
}

// The project is built on these libraries, so the binary must contain each of them.
func TestRequiredLibrariesAreInTheBinary(t *testing.T) {
	out, err := exec.Command("go", "list", "-deps", ".").Output()
	if err != nil {
		t.Fatal(err)
	}
	for _, required := range []string{"github.com/hashicorp/raft", "github.com/hashicorp/raft-boltdb/v2", "github.com/tidwall/redcon",
		"github.com/urfave/cli/v2", "github.com/rs/zerolog"} {
		if !slices.Contains(strings.Fields(string(out)), required) {
			t.Errorf("the binary lacks %s", required)
		}
	}
}
