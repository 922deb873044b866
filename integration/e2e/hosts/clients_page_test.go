package hosts

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/integration/internal/hosts"
	"github.com/vedette-ha/vedette/internal/testsupport/skip"
)

// What the examples of docs/how-to/clients.md leave out.
const (
	goExampleFrame = `package main

import ("context"; "crypto/tls"; "crypto/x509"; "fmt"; "log"; "net"; "os"; "time"; "github.com/redis/go-redis/v9"; "github.com/redis/rueidis")

%s
func main() {
	ctx := context.Background()
	if os.Args[1] == "go-redis" { %s } else { %s }
}`
	// It uses the SSLContext as Jedis does, on a host's proxy port, which requires a client certificate.
	javaExampleFrame = `import java.io.*; import java.security.KeyStore; import javax.net.ssl.*;
class Example { public static void main(String[] args) throws Exception {
	%s
	var socket = (SSLSocket) tls.getSocketFactory().createSocket("10.0.0.1", 6380);
	socket.setSSLParameters(verifyHost);
	socket.getOutputStream().write(("AUTH " + System.getenv("REDIS_PASSWORD") + "\r\nSET greeting hello\r\n").getBytes());
	var replies = new BufferedReader(new InputStreamReader(socket.getInputStream()));
	if (replies.readLine().equals("+OK") && replies.readLine().equals("+OK")) System.out.println("hello");
} }`
	phpSessionCheck = "session_write_close(); $_SESSION = []; session_start(); echo $_SESSION['greeting'];\n"
)

// The examples in docs/how-to/clients.md write and read on the deployment that vedette init writes, and no server
// or sentinel denies them a command.
func runClientsPage(t *testing.T, f *hosts.Fleet) {
	harness.Need(t, "redis-cli")
	goBlocks := harness.CodeOf(t, "how-to/clients.md", "Go: go-redis and rueidis", "go")
	save := func(file, program string) string {
		// Longer timeouts keep a busy host from failing the examples.
		patient := strings.NewReplacer("2 * time.Second", "time.Minute", "timeout=2", "timeout=60", "2, null, 0, 2", "60, null, 0, 60")
		f.Check(os.WriteFile(filepath.Join(f.Dir, file), []byte(patient.Replace(program)), 0o600))
		return "$FLEET/" + file
	}
	// Build without a timeout: it can take minutes on a busy host with a cold cache.
	save("main.go", fmt.Sprintf(goExampleFrame, goBlocks[0], goBlocks[1], goBlocks[2]))
	if out, err := exec.Command("go", "build", "-o", f.Dir+"/example", f.Dir+"/main.go").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	setUp := harness.CodeOf(t, "how-to/clients.md", "Through a local proxy", "")[0] + harness.CodeOf(t, "how-to/clients.md", "Through the sentinels", "")[0]
	if out := f.Run(hosts.From("app1", setUp)); !strings.HasPrefix(out, f.Master()+"\n") {
		t.Errorf("redis-cli does not print the master: %s", out)
	}

	const python, node = "/usr/bin/python3 ", "NODE_PATH=/usr/share/nodejs node "
	const hasPython, hasPHP = python + "-c 'import redis'", "php -r 'new Redis();'"
	local := func(language string) string {
		return harness.CodeOf(t, "how-to/clients.md", "Through a local proxy", language)[0]
	}
	for _, example := range []struct{ name, probe, command string }{
		{"redis-py with a URL", hasPython, python + save("url.py", local("python"))},
		{"node-redis with a URL", node + `-e 'require("redis")'`, node + save("url.js", local("js"))},
		{"PHP sessions", hasPHP, "php -d session.use_cookies=0 -d session.cache_limiter= " + save("session.php", local("php")+phpSessionCheck)},
		{"go-redis", "true", "$FLEET/example go-redis"},
		{"rueidis", "true", "$FLEET/example rueidis"},
		{"redis-py", hasPython, python + save("direct.py", harness.CodeOf(t, "how-to/clients.md", "Python: redis-py", "python")[0])},
		{"phpredis", hasPHP, "php " + save("direct.php", harness.CodeOf(t, "how-to/clients.md", "PHP: phpredis", "php")[0])},
		{"Java", "command -v javac", "java " + save("Example.java", fmt.Sprintf(javaExampleFrame, harness.CodeOf(t, "how-to/clients.md", "Java: Jedis and Lettuce", "java")[0]))},
	} {
		t.Run(example.name, func(t *testing.T) {
			if f.Command(example.probe).Run() != nil {
				skip.Missing(t, example.name)
			}
			if out, err := f.Try(hosts.From("app1", "vedette cli -e -h 10.0.0.1 -p 6380 del greeting\n"+setUp+example.command)); err != nil || !strings.Contains(out, "\nhello") {
				t.Errorf("%v: %s", err, out)
			}
		})
	}
	for _, host := range f.Hosts() {
		f.CheckNoDenials(host)
	}
}
