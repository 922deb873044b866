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

// The commands in deploy/compose/cluster.yml create a six-node cluster. The test runs them without
// Docker, giving each node its own loopback ports and directory.
func TestComposeCluster(t *testing.T) {
	t.Parallel()
	file, err := os.ReadFile("../deploy/compose/cluster.yml")
	if err != nil {
		t.Fatal(err)
	}
	const conf = "/etc/vedette/node.conf"
	if !strings.Contains(string(file), `"./node.conf:`+conf+`:ro"`) {
		t.Fatalf("node.conf is not mounted at %s", conf)
	}
	common, err := os.ReadFile("../deploy/compose/node.conf")
	if err != nil {
		t.Fatal(err)
	}
	command := regexp.MustCompile(`(?m)^    command: (.+)$`)
	var create []string
	addrs := map[string]string{} // container address -> loopback address
	for _, m := range command.FindAllStringSubmatch(string(file), -1) {
		args := strings.Fields(m[1])
		if args[0] != "server" {
			create = args
			continue
		}
		port, dir := freePort(t), t.TempDir()
		containerAddr := argOf(t, args, "--cluster-announce-hostname") + ":" + argOf(t, args, "--port")
		addrs[containerAddr] = "127.0.0.1:" + strconv.Itoa(port)
		for i := range args {
			switch args[max(i, 1)-1] {
			case "--port":
				args[i] = strconv.Itoa(port)
			case "--http-port":
				args[i] = strconv.Itoa(freePort(t))
			}
			if args[i] == conf {
				args[i] = filepath.Join(dir, "node.conf")
			}
		}
		text := strings.Replace(string(common), "dir /data\n", "dir "+dir+"\n", 1)
		if err := os.WriteFile(filepath.Join(dir, "node.conf"), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		launch(t, vedette, port, dir, append(args, "--bind", "127.0.0.1", "--cluster-port", strconv.Itoa(freePort(t)))...).waitReady()
	}
	first := ""
	for i, arg := range create {
		if addr := addrs[arg]; addr != "" {
			create[i] = addr
			first = addr
		}
	}
	for range 2 { // create is idempotent
		if out, err := output(t, exec.Command(vedette, create...), waitTimeout); err != nil {
			t.Fatalf("%q: %v\n%s", create, err, out)
		}
	}
	eventually(t, func() error {
		r, err := queryAddr(first, "CLUSTER", "SLOTS")
		if err != nil || len(r.elems) != 3 {
			return fmt.Errorf("%d masters: %v", len(r.elems), err)
		}
		for _, shard := range r.elems {
			if len(shard.elems) != 4 || !strings.HasPrefix(shard.elems[2].elems[0].text, "node") {
				return fmt.Errorf("want a master with a hostname and one replica, got %q", shard.raw)
			}
		}
		return nil
	})
}

// argOf returns the value of flag in args.
func argOf(t *testing.T, args []string, flag string) string {
	t.Helper()
	for i, arg := range args[:len(args)-1] {
		if arg == flag {
			return args[i+1]
		}
	}
	t.Fatalf("%q has no %s", args, flag)
	return ""
}
