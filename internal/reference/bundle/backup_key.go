package bundle

import (
	"bytes"

	"filippo.io/age"
)

// backupKey is the key for new backups: the first one in IdentityFile.
type backupKey struct {
	public      string
	postQuantum bool
}

func parseBackupKey(file []byte) (key backupKey, ok bool) {
	identities, err := age.ParseIdentities(bytes.NewReader(file))
	if err != nil {
		return key, false
	}
	switch identity := identities[0].(type) {
	case *age.X25519Identity:
		return backupKey{public: identity.Recipient().String()}, true
	case *age.HybridIdentity:
		return backupKey{public: identity.Recipient().String(), postQuantum: true}, true
	}
	return key, false
}

// generateBackupKey returns a line for IdentityFile.
func generateBackupKey(postQuantum bool) ([]byte, error) {
	if postQuantum {
		identity, err := age.GenerateHybridIdentity()
		if err != nil {
			return nil, err
		}
		return []byte(identity.String() + "\n"), nil
	}
	//lint:ignore SA1019 release 0.3.0 and Debian 12's age read only this kind from the file
	identity, err := age.GenerateX25519Identity()
	if err != nil {
		return nil, err
	}
	return []byte(identity.String() + "\n"), nil
}
