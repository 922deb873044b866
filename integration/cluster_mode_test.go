package integration

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

const (
	// otherNode is another node, which never answers: it has the slots from 0 to 8191.
	otherNode = "00000000000000000000000000000000000000ff"
	// thirdNode has no slots.
	thirdNode = "00000000000000000000000000000000000000fe"
)

// TestClusterScripts sends the scripts of testdata/cluster, which are like those of
// TestDifferentialScripts, to nodes of a cluster: alone.txt to one that is alone and has no slots,
// all others to one that has half of them. {me} stands for the id of the node itself.
func TestClusterScripts(t *testing.T) {
	t.Parallel()
	scripts, err := filepath.Glob("testdata/cluster/*.txt")
	if err != nil || len(scripts) == 0 {
		t.Fatalf("no scripts: %v", err)
	}
	known := knownDifferences(t)
	silent := holdPort(t)
	for _, script := range scripts {
		name := strings.TrimSuffix(filepath.Base(script), ".txt")
		for _, proto := range []string{"2", "3"} {
			t.Run(name+"/resp"+proto, func(t *testing.T) {
				t.Parallel()
				w := clusterTwins(t, proto, silent, name == "alone")
				scriptRun{w, known}.run(script)
			})
		}
	}
}

// holdPort is a port of this test where nobody answers.
func holdPort(t *testing.T) int {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	return ln.Addr().(*net.TCPAddr).Port
}

func clusterTwins(t *testing.T, proto string, silent int, alone bool) *twins {
	w := newTwins(t, nil, nil, proto)
	var hidden []string
	for i, start := range []func(*testing.T, ...string) *process{startVedette, startRedis} {
		bus, file := freePort(t), filepath.Join(t.TempDir(), "nodes.conf")
		if !alone {
			text := fmt.Sprintf(`%040d 127.0.0.1:0@0 myself,master - 0 0 2 connected 8192-16383
%s 127.0.0.1:%[3]d@%[3]d master - 0 0 1 connected 0-8191
%s 127.0.0.1:%[3]d@%[3]d master - 0 0 3 connected
vars currentEpoch 3 lastVoteEpoch 0
`, i, otherNode, silent, thirdNode)
			if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		p := start(t, "--cluster-enabled", "yes", "--cluster-port", strconv.Itoa(bus), "--cluster-config-file", file,
			"--cluster-node-timeout", "600000")
		w.procs[i] = p
		id := dial(t, p).do("CLUSTER", "MYID").text
		w.own[i] = map[string]string{"{me}": id}
		hidden = append(hidden, id, strings.Repeat("I", 40), strconv.Itoa(p.Port), "PORT", strconv.Itoa(bus), "BUS")
	}
	w.hides = strings.NewReplacer(hidden...)
	if !alone {
		for _, p := range w.procs {
			eventually(t, func() error {
				if info := dial(t, p).do("CLUSTER", "INFO").text; !strings.Contains(info, "cluster_state:ok") {
					return fmt.Errorf("%s is down: %s", p.name, info)
				}
				return nil
			})
		}
	}
	return w
}

// A slot that was moved here key by key is ours as soon as the node has said so, even if it dies the moment
// after.
func TestMovedSlotsOutliveTheProcess(t *testing.T) {
	t.Parallel()
	bus, silent, file := freePort(t), holdPort(t), filepath.Join(t.TempDir(), "nodes.conf")
	text := fmt.Sprintf("%040d 127.0.0.1:0@0 myself,master - 0 0 2 connected 100-16383\n"+
		"%s 127.0.0.1:%[3]d@%[3]d master - 0 0 1 connected 0-99\nvars currentEpoch 2 lastVoteEpoch 0\n", 1, otherNode, silent)
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	p := startVedette(t, "--cluster-enabled", "yes", "--cluster-port", strconv.Itoa(bus), "--cluster-config-file", file)
	me := fmt.Sprintf("%040d", 1)
	for next := 0; next < 60; {
		for range 1 + next/6 {
			for _, words := range [][]string{{"IMPORTING", otherNode}, {"NODE", me}} {
				mustAsk(t, p.Addr(), append([]string{"CLUSTER", "SETSLOT", strconv.Itoa(next)}, words...)...)
			}
			next++
		}
		p.Kill()
		p.restart()
		nodes, err := ask(p, "CLUSTER", "NODES")
		if want := " 0-" + strconv.Itoa(next-1) + " "; next > 1 && !strings.Contains(nodes.text, want) {
			t.Fatalf("%d slots were moved here, and it has (%v)\n%s", next, err, nodes.text)
		}
	}
}
