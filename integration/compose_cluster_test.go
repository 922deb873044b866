package integration

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// The commands of deploy/compose/cluster.yml make a cluster of six, without Docker too: here all nodes are
// on the loopback interface, with ports and folders of their own.
func TestComposeCluster(t *testing.T) {
	t.Parallel()
	file, err := os.ReadFile("../deploy/compose/cluster.yml")
	if err != nil {
		t.Fatal(err)
	}
	const conf = "/etc/vedette/node.conf"
	if !strings.Contains(string(file), `"./node.conf:`+conf+`:ro"`) {
		t.Fatalf("node.conf is not %s in the containers", conf)
	}
	common, err := os.ReadFile("../deploy/compose/node.conf")
	if err != nil {
		t.Fatal(err)
	}
	command := regexp.MustCompile(`(?m)^    command: (.+)$`)
	var create []string
	addrs := map[string]string{} // here, by the name and port there
	for _, m := range command.FindAllStringSubmatch(string(file), -1) {
		words := strings.Fields(m[1])
		if words[0] != "server" {
			create = words
			continue
		}
		port, dir := freePort(t), t.TempDir()
		there := argOf(t, words, "--cluster-announce-hostname") + ":" + argOf(t, words, "--port")
		addrs[there] = "127.0.0.1:" + strconv.Itoa(port)
		for i := range words {
			switch words[max(i, 1)-1] {
			case "--port":
				words[i] = strconv.Itoa(port)
			case "--http-port":
				words[i] = strconv.Itoa(freePort(t))
			}
			if words[i] == conf {
				words[i] = filepath.Join(dir, "node.conf")
			}
		}
		text := strings.Replace(string(common), "dir /data\n", "dir "+dir+"\n", 1)
		if err := os.WriteFile(filepath.Join(dir, "node.conf"), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		launch(t, vedette, port, dir, append(words, "--bind", "127.0.0.1", "--cluster-port", strconv.Itoa(freePort(t)))...).waitReady()
	}
	first := ""
	for i, word := range create {
		if addr := addrs[word]; addr != "" {
			create[i] = addr
			first = addr
		}
	}
	for range 2 { // if the cluster is there, it changes nothing
		if out, err := output(t, exec.Command(vedette, create...), patience); err != nil {
			t.Fatalf("%q: %v\n%s", create, err, out)
		}
	}
	eventually(t, func() error {
		r, err := askAt(first, "CLUSTER", "SLOTS")
		if err != nil || len(r.elems) != 3 {
			return fmt.Errorf("%d masters: %v", len(r.elems), err)
		}
		for _, shard := range r.elems {
			if len(shard.elems) != 4 || !strings.HasPrefix(shard.elems[2].elems[0].text, "node") {
				return fmt.Errorf("a master has not one replica, or no name: %q", shard.raw)
			}
		}
		return nil
	})
}

// argOf is what follows a flag.
func argOf(t *testing.T, words []string, flag string) string {
	t.Helper()
	for i, word := range words[:len(words)-1] {
		if word == flag {
			return words[i+1]
		}
	}
	t.Fatalf("%q has no %s", words, flag)
	return ""
}
