package reference

import (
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
	ServerDefault     Secret = ApplicationDir + "/secrets/server-default.password"
	ServerAdmin       Secret = "secrets/server-admin.password"
	ServerReplication Secret = "secrets/server-replication.password"
	ServerSentinel    Secret = "secrets/server-sentinel.password"
	SentinelDefault   Secret = ApplicationDir + "/secrets/sentinel-default.password"
	SentinelAdmin     Secret = "secrets/sentinel-admin.password"
	SentinelPeer      Secret = "secrets/sentinel-peer.password"
	Dashboard         Secret = "secrets/dashboard-admin.password"
	ClusterSecret     Secret = "secrets/cluster-secret"
)

// AllSecrets returns the names of a deployment's secrets.
func AllSecrets() []Secret {
	list := []Secret{Dashboard, ClusterSecret}
	for _, u := range slices.Concat(ServerUsers(), SentinelUsers()) {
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

// ServerUsers returns the users of the data servers.
func ServerUsers() []User {
	return []User{
		{"default", ServerDefault, "~* &* +@all -@admin +role"},
		{"admin", ServerAdmin, "~* &* +@all"},
		{"replication", ServerReplication, "+psync +replconf +ping"},
		{"sentinel", ServerSentinel, "&__sentinel__:hello +subscribe +publish +failover +script|kill +function|kill +ping +info +multi +exec +slaveof " +
			"+config|rewrite +client|kill +client|setname +client|pause +client|unpause +client|unblock " +
			"+noloss +config|get +config|set +acl|list +acl|getuser +acl|setuser +acl|deluser +acl|save +role"},
	}
}

// SentinelUsers returns the users of the sentinels. Applications are the default user, because many
// client libraries cannot send a user name to a sentinel.
func SentinelUsers() []User {
	return []User{
		{"default", SentinelDefault, "&* +ping +role +hello +client|setname +client|setinfo +@pubsub -publish +sentinel|get-master-addr-by-name " +
			"+sentinel|master +sentinel|masters +sentinel|replicas +sentinel|slaves +sentinel|sentinels"},
		{"admin", SentinelAdmin, "~* &* +@all"},
		{"peer", SentinelPeer, "&* +client|setname +ping +info +role +publish +subscribe +sentinel"},
	}
}
