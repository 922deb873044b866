package bundle

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"time"

	"software.sslmate.com/src/go-pkcs12"
)

// This file issues the certificates with which clients log in as an ACL user.

// ClientsDir has a directory for each such user. Deleting one ends the renewals of its certificate.
const ClientsDir = "clients"

// CheckClientName returns an error unless user can be a directory's name and, untruncated, a common name.
func CheckClientName(user string) error {
	if !label.MatchString(user) {
		return fmt.Errorf("the user name %q may have only up to 63 letters, digits and . _ -", user)
	}
	return nil
}

// IssueClient writes a new certificate whose common name is user, and returns its directory.
func (d *Directory) IssueClient(user string, now time.Time) (dir string, err error) {
	if err := CheckClientName(user); err != nil {
		return "", err
	}
	files, err := d.clientFiles(user, now)
	if err != nil {
		return "", err
	}
	return d.File(path.Join(ClientsDir, user)), WriteFiles(d.Path, files)
}

func (d *Directory) clientFiles(user string, now time.Time) (map[string][]byte, error) {
	cert, key, err := cmp.Or(d.clientCA, d.ca).Issue(user, nil, now, d.Spec.validFor())
	if err != nil {
		return nil, err
	}
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return nil, err
	}
	store, err := pkcs12.Modern2023.Encode(pair.PrivateKey, pair.Leaf, nil, storePassword)
	dir := path.Join(ClientsDir, user) + "/"
	return map[string][]byte{dir + "client.crt": cert, dir + "client.key": key, dir + "client.p12": store}, err
}

// renewUserCertificates adds new certificates for all users in ClientsDir to files.
func (d *Directory) renewUserCertificates(files map[string][]byte, now time.Time) error {
	entries, err := os.ReadDir(d.File(ClientsDir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, e := range entries {
		if !e.IsDir() || CheckClientName(e.Name()) != nil {
			continue
		}
		issued, err := d.clientFiles(e.Name(), now)
		if err != nil {
			return err
		}
		maps.Copy(files, issued)
	}
	return nil
}
