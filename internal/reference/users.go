package reference

import (
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
)

// Secret is the path of a secret in the deployment directory and, where it has a file, in a bundle.
type Secret string

// ApplicationDir is the part of the deployment directory that applications get.
const ApplicationDir = "application"

// The secrets of a deployment. Passwords are named after the process that accepts them and the user.
const (
	ServerDefault      Secret = ApplicationDir + "/secrets/server-default.password"
	ServerAdmin        Secret = "secrets/server-admin.password"
	ServerReplication  Secret = "secrets/server-replication.password"
	ServerSentinel     Secret = "secrets/server-sentinel.password"
	ServerLocalProxy   Secret = "secrets/server-local-proxy.password"
	ServerBackupHost   Secret = "secrets/server-backup-host.password"
	SentinelDefault    Secret = ApplicationDir + "/secrets/sentinel-default.password"
	SentinelAdmin      Secret = "secrets/sentinel-admin.password"
	SentinelPeer       Secret = "secrets/sentinel-peer.password"
	SentinelLocalProxy Secret = "secrets/sentinel-local-proxy.password"
	SentinelBackupHost Secret = "secrets/sentinel-backup-host.password"
	Dashboard          Secret = "secrets/dashboard-admin.password"
	ClusterSecret      Secret = "secrets/cluster-secret"
)

// LocalProxyUser is the user of proxies on application hosts, on both data servers and sentinels.
const LocalProxyUser = "local-proxy"

// BackupHostUser is the user of `vedette backup run`, on both data servers and sentinels. It is not "backup",
// which deployments with a manually installed backup already have.
const BackupHostUser = "backup-host"

// AllSecrets returns the names of the reference's secrets.
func AllSecrets() []Secret { return new(Deployment).SecretNames() }

// SecretNames returns the names of the secrets that d needs if it has [Users].
func (d *Deployment) SecretNames() []Secret {
	list := []Secret{Dashboard, ClusterSecret}
	for _, u := range slices.Concat(d.ServerUsers(), d.SentinelUsers()) {
		list = append(list, u.Password)
	}
	return list
}

// Secrets holds the values of secrets.
type Secrets map[Secret]string

// NewSecrets returns a random value for every secret.
func NewSecrets() Secrets {
	s := Secrets{}
	for _, name := range AllSecrets() {
		value := make([]byte, 24)
		rand.Read(value)
		s[name] = hex.EncodeToString(value)
	}
	return s
}

// User is an ACL user of the data servers or of the sentinels.
type User struct {
	Name     string
	Password Secret
	Rules    string
}

// Directive returns the line that defines u in a configuration file. It has only the password's hash.
func (u User) Directive(secrets Secrets) string {
	return fmt.Sprintf("user %s on #%x %s", u.Name, sha256.Sum256([]byte(secrets[u.Password])), u.Rules)
}

// ServerUsers returns the users of the reference's data servers.
func ServerUsers() []User { return new(Deployment).ServerUsers() }

// SentinelUsers returns the users of the reference's sentinels.
func SentinelUsers() []User { return new(Deployment).SentinelUsers() }

// ServerUsers returns the users that the data servers have with [Users].
func (d *Deployment) ServerUsers() []User {
	tunnels := d.rule(ProxyTunnels, "+proxy.tunnel") // a built-in proxy logs in as its sentinel
	users := []User{
		{"default", cmp.Or(d.DefaultPassword, ServerDefault), "~* &* +@all -@admin +role"},
		{"admin", ServerAdmin, "~* &* +@all"},
		{"replication", ServerReplication, "+psync +replconf +ping"},
		{"sentinel", ServerSentinel, "&__sentinel__:hello +subscribe +publish +failover +script|kill +function|kill +ping +info +multi +exec +slaveof " +
			"+config|rewrite +client|kill +client|setname +client|pause +client|unpause +client|unblock " +
			"+noloss +config|get +config|set +acl|list +acl|getuser +acl|setuser +acl|deluser +acl|save +role" + tunnels},
	}
	if d.has(LocalProxy) {
		// Only for health checks and tunnels. The proxy's clients log in as themselves.
		users = append(users, User{LocalProxyUser, ServerLocalProxy, "+ping +info" + tunnels})
	}
	if d.has(BackupHost) {
		users = append(users, User{BackupHostUser, ServerBackupHost, "+psync +replconf +info +ping +client|setname"})
	}
	for i := range users {
		if rules := clusterRules()[users[i].Name]; d.Sharded && rules != "" {
			users[i].Rules = rules + " " + users[i].Rules
		}
	}
	return users
}

// clusterRules returns what the users of a cluster node need in addition.
func clusterRules() map[string]string {
	return map[string]string{
		"replication":  "~* +@all -@admin +cluster", // a slot migration replays writes, and a search queries all shards
		"sentinel":     "+cluster",
		BackupHostUser: "+cluster|nodes",
	}
}

// SentinelUsers returns the users that the sentinels have with [Users]. Applications are the default user,
// because many client libraries cannot send a user name to a sentinel.
func (d *Deployment) SentinelUsers() []User {
	applications := "&* +ping +role +hello +client|setname +client|setinfo +@pubsub -publish +sentinel|get-master-addr-by-name " +
		"+sentinel|master +sentinel|masters +sentinel|replicas +sentinel|slaves +sentinel|sentinels"
	if d.has(SentinelTracking) {
		applications += " +client|tracking" // rueidis enables it on every connection
	}
	users := []User{
		{"default", SentinelDefault, applications},
		{"admin", SentinelAdmin, "~* &* +@all"},
		{"peer", SentinelPeer, "&* +client|setname +ping +info +role +publish +subscribe +sentinel"},
	}
	if d.has(LocalProxy) {
		users = append(users, User{LocalProxyUser, SentinelLocalProxy, "&+switch-master &+promoted-slave &__sentinel__:proxy +ping +subscribe " +
			"+sentinel|master +sentinel|get-master-addr-by-name +sentinel|sentinels +sentinel|replicas +sentinel|myid +sentinel|proxy" +
			d.rule(ProxyRelay, "+sentinel|relay")})
	}
	if d.has(BackupHost) {
		// +sentinel|backup includes BACKUP-CONFIG, whose name would keep an older sentinel from starting.
		users = append(users, User{BackupHostUser, SentinelBackupHost, "+ping +client|setname +sentinel|myid +sentinel|masters +sentinel|master " +
			"+sentinel|replicas +sentinel|sentinels +sentinel|get-master-addr-by-name +sentinel|raft-status +sentinel|backup"})
	}
	return users
}

// rule returns an ACL rule after a space, or "" if d lacks the feature. Older versions reject commands
// that they do not know.
func (d *Deployment) rule(f Features, rule string) string {
	if !d.has(f) {
		return ""
	}
	return " " + rule
}
