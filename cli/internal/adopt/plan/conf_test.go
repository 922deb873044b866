package plan

import (
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/text/conf"
)

const redisConf = `# ours
port 26379
daemonize yes
logfile "/var/log/redis/sentinel.log"
dir "/var/lib/redis"
aclfile users.acl
SENTINEL monitor m 10.0.0.1 6379 2
sentinel auth-pass m "a b"
sentinel notification-script m ./notify
sentinel config-epoch m 3
sentinel leader-epoch m 4
sentinel current-epoch 4
sentinel known-replica m 10.0.0.2 6379`

func equal(t *testing.T, got, want any) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got\n%v\nwant\n%v", got, want)
	}
}

func TestConversion(t *testing.T) {
	const common = `# ours
port 26379
aclfile /var/lib/redis/users.acl
SENTINEL monitor m 10.0.0.1 6379 2
sentinel auth-pass m "a b"
sentinel notification-script m /var/lib/redis/notify
sentinel config-epoch m 3
sentinel leader-epoch m 4
sentinel current-epoch 4
sentinel known-replica m 10.0.0.2 6379
`
	ours := ToVedette(redisConf, "/var/lib/redis")
	equal(t, ours, common+"dir /var/lib/vedette-sentinel\nlogfile \"\"\npidfile \"\"\n")
	back, dropped, err := ToRedis(ours+"sentinel crash-down-after-milliseconds m 20\nsentinel parallel-syncs m 2\n", redisConf)
	equal(t, back, common+"sentinel parallel-syncs m 2\ndaemonize yes\nlogfile /var/log/redis/sentinel.log\ndir /var/lib/redis\n")
	equal(t, dropped, []string{"sentinel crash-down-after-milliseconds"})
	equal(t, err, nil)
	for _, line := range []string{"requirepass-file /x", "sentinel auth-pass-env m X", "sentinel proxy-port m 6380"} {
		if _, _, err := ToRedis(ours+line, redisConf); err == nil {
			t.Errorf("%s was dropped", line)
		}
	}
}

// No directive that the reference marks as Vedette's reaches a Redis Sentinel.
func TestVedetteDirectivesDoNotReturn(t *testing.T) {
	text, err := os.ReadFile("../../../../sentinel.conf.example")
	if err != nil {
		t.Fatal(err)
	}
	checked := 0
	for section := range strings.SplitSeq(string(text), "\n\n") {
		if !strings.Contains(strings.ReplaceAll(section, "\n# ", " "), "Vedette only.") {
			continue
		}
		for _, m := range regexp.MustCompile(`(?m)^# (sentinel [a-z-]+) (<|yes\|no)`).FindAllStringSubmatch(section, -1) {
			checked++
			if isRedisDirective(m[1]) {
				t.Errorf("%s is kept", m[1])
			}
		}
	}
	if checked < 20 {
		t.Errorf("found only %d directives", checked)
	}
}

func TestRefresh(t *testing.T) {
	set := Set{Master: "10.0.0.2:6379", Epoch: 3, Replicas: []Replica{{Addr: "10.0.0.1:6379"}}}
	equal(t, Refresh(redisConf, "m", set), redisConf)
	set.Epoch = 7
	equal(t, Refresh(redisConf, "unknown", set), redisConf)
	_, state, _ := strings.Cut(Refresh(redisConf, "m", set), "users.acl\n")
	equal(t, state, `sentinel monitor m 10.0.0.2 6379 2
sentinel auth-pass m "a b"
sentinel notification-script m ./notify
sentinel known-replica m 10.0.0.1 6379
sentinel config-epoch m 7
sentinel leader-epoch m 7
sentinel current-epoch 7
`)
}

func TestLoginFromSettings(t *testing.T) {
	for text, want := range map[string]Login{
		"bind 10.0.0.1 -::1\nrequirepass p\nsentinel sentinel-pass q\nsentinel known-sentinel m 10.0.0.2 26379 id": {
			Sentinels: []string{"10.0.0.1:26379", "10.0.0.2:26379"}, Sentinel: Credentials{"", "p"}},
		"bind 10.0.0.1 127.0.0.1\nport 5000\nsentinel sentinel-user u\nsentinel sentinel-pass q": {
			Sentinels: []string{"127.0.0.1:5000"}, Sentinel: Credentials{"u", "q"}},
		"port 0\ntls-port 5001\ntls-replication yes\ndir /d\ntls-ca-cert-file ca\ntls-cert-file /c\ntls-key-file /k": {
			Sentinels: []string{"127.0.0.1:5001"}, TLS: map[string]string{"tls": "yes", "cacert": "/d/ca", "cert": "/c", "key": "/k"}},
	} {
		ds, err := conf.Parse("sentinel.conf", text)
		equal(t, err, nil)
		equal(t, ReadSettings(ds).Login, want)
	}
}

func TestUnits(t *testing.T) {
	old := Service{Name: "valkey-sentinel@a.service", Args: strings.Fields("/usr/bin/valkey-server /etc/a.conf --sentinel --port 5000 --daemonize no"),
		Unit: unit("[Service]\nUser=valkey\nRuntimeDirectory=sentinel-%i\nProtectSystem=full\n")}
	equal(t, old.IsSentinel(), true)
	equal(t, old.Options(), "port 5000\ndaemonize no\n")
	u := unit(old.replacement(unit("[Service]\nDynamicUser=yes\nProtectHome=yes\nProtectSystem=strict\nSystemCallFilter=@system-service\n"), "/v"))
	equal(t, u.Service(), map[string]string{"User": "valkey", "RuntimeDirectory": "sentinel-a", "ProtectSystem": "full", "StateDirectoryMode": "0700",
		"ExecStart": "/v sentinel /var/lib/vedette-sentinel/sentinel.conf --supervised systemd --daemonize no"})

	server := Service{Unit: unit("[Service]\nExecStart=/old\nExecStart=\nExecStart=/usr/bin/redis-server /etc/%i.conf $OPTIONS\nExecStop=/shutdown\n")}
	u = unit(server.protection(&Server{Addr: "10.0.0.1:6379", Set: "m%", Title: "{title} " + TitleMark}, "/v"))
	equal(t, slices.Concat(u.Values("Service", "ExecStart"), u.Values("Service", "ExecStop")), []string{
		"", `/usr/bin/redis-server /etc/%i.conf $OPTIONS --replicaof 127.0.0.1 0 --proc-title-template "{title} vedette-parked-start"`,
		"", "-+/v failover --master m%% --before-stop 10.0.0.1:6379 --profile /etc/vedette-over-redis/profile", "/shutdown"})
}
