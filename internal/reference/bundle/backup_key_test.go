package bundle

import (
	"bytes"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"filippo.io/age"
)

func TestBackupKeyKeepsItsKind(t *testing.T) {
	hybrid, err := age.GenerateHybridIdentity()
	check(t, err)
	for name, own := range map[string]string{"generated": "", "post-quantum": hybrid.String()} {
		t.Run(name, func(t *testing.T) {
			d := saved(t, time.Now())
			if own != "" {
				check(t, os.WriteFile(d.File(IdentityFile), []byte("# from age-keygen\n"+own+"\n"), 0o600))
			}
			check(t, d.SetBackup(BackupSpec{Location: "/b", Encrypted: true}, nil))
			check(t, d.Save(time.Now(), false))
			first := string(readFile(t, d.File(RecipientFile)))

			check(t, d.AddBackupKey())
			check(t, d.PrepareBackups(nil))
			check(t, d.Save(time.Now(), false))
			second := string(readFile(t, d.File(RecipientFile)))

			if first == second {
				t.Error("the rotation kept the public key")
			}
			for _, public := range []string{first, second} {
				if got, want := strings.HasPrefix(public, "age1pq1"), own != ""; got != want {
					t.Errorf("%.24s is post-quantum: %v, want %v", public, got, want)
				}
				checkDecrypts(t, readFile(t, d.File(IdentityFile)), public)
			}
		})
	}
}

func checkDecrypts(t *testing.T, private []byte, public string) {
	t.Helper()
	//lint:ignore SA1019 both kinds of key are tested
	recipients, err := age.ParseRecipients(strings.NewReader(public))
	check(t, err)
	identities, err := age.ParseIdentities(bytes.NewReader(private))
	check(t, err)
	var sealed bytes.Buffer
	w, err := age.Encrypt(&sealed, recipients...)
	check(t, err)
	check(t, w.Close())
	r, err := age.Decrypt(&sealed, identities...)
	check(t, err)
	_, err = io.ReadAll(r)
	check(t, err)
}
