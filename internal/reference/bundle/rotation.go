package bundle

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"maps"
	"os"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/acl/passwords"
	"github.com/vedette-ha/vedette/internal/desired"
	"github.com/vedette-ha/vedette/internal/reference"
	"github.com/vedette-ha/vedette/internal/reference/ca"
)

// This file holds the deployment directory's part of `vedette rotate`. Invariant: the running deployment
// accepts the directory's passwords and certificates at every step, also after an interruption, so that a
// host can be replaced in the middle of a rotation. New values wait in rotationDir until that is true of them.

// RotationKind says what a rotation replaces.
type RotationKind string

// The kinds of rotation.
const (
	RotateAdmin    RotationKind = "admin"    // the administrator's passwords
	RotateInternal RotationKind = "internal" // the secrets with which Vedette's processes authenticate
	RotateCA       RotationKind = "ca"
)

// RotationKinds returns all kinds.
func RotationKinds() []RotationKind { return []RotationKind{RotateAdmin, RotateInternal, RotateCA} }

// Secrets returns the secrets that k replaces.
func (k RotationKind) Secrets() []reference.Secret {
	switch k {
	case RotateAdmin:
		return []reference.Secret{reference.ServerAdmin, reference.SentinelAdmin, reference.Dashboard}
	case RotateInternal:
		return append(hostSecrets(), reference.ServerLocalProxy, reference.SentinelLocalProxy, reference.ServerBackupHost, reference.SentinelBackupHost)
	}
	return nil
}

// RotationStep is the progress of a rotation.
type RotationStep int

// The steps. Each requires that every process has received the previous one.
const (
	StepAdd    RotationStep = iota + 1 // processes accept the new value too
	StepSwitch                         // the directory and its bundles have the new value
	StepRevoke                         // the bundles no longer trust the old CA. Passwords are revoked without bundles
)

// Rotation is a rotation in progress.
type Rotation struct {
	Kind RotationKind `json:"kind"`
	Step RotationStep `json:"step"`
	// Serial is the lowest serial number of a bundle that has the contents of Step.
	Serial int `json:"serial"`
	// Early means that direct clients get their certificates from the new CA already at [StepAdd].
	Early bool `json:"early,omitempty"`
	// Unmanaged lists the users and settings that the sentinels manage only for this rotation.
	Unmanaged []desired.Item `json:"unmanaged,omitempty"`
	// UnmanagedIn has the same for the further sets.
	UnmanagedIn map[string][]desired.Item `json:"unmanaged_in,omitempty"`
}

const (
	rotationDir = "rotation/"
	newCAFile   = rotationDir + "new-ca.pem" // the certificate and its key
	oldCAFile   = rotationDir + "old-ca.crt"
)

// validate accepts nil.
func (r *Rotation) validate() error {
	if r != nil && (!slices.Contains(RotationKinds(), r.Kind) || r.Step < StepAdd || r.Step > StepRevoke || r.Step == StepRevoke && r.Kind != RotateCA) {
		return fmt.Errorf("step %d of the rotation %q is not supported; use the Vedette version that wrote it", r.Step, r.Kind)
	}
	return nil
}

// Delivers reports whether the bundles have a new value of a secret, which must replace the installed one.
// r may be nil.
func (r *Rotation) Delivers(name reference.Secret) bool {
	return r != nil && r.Step == StepSwitch && slices.Contains(r.Kind.Secrets(), name)
}

// loadCA reads the CA that signs and, during its replacement, the other one that is trusted.
func (d *Directory) loadCA() (err error) {
	r, cert, key, other := d.Spec.Rotation, CAFile, caKeyFile, ""
	switch {
	case r == nil || r.Kind != RotateCA:
	case r.Step == StepAdd:
		other = newCAFile
	case r.Step == StepSwitch:
		cert, key, other = newCAFile, newCAFile, oldCAFile
	default:
		cert, key = newCAFile, newCAFile
	}
	if d.ca, err = ca.Load(d.File(cert), d.File(key)); err != nil {
		return fmt.Errorf("load the CA from %s: %w", d.File(cert), err)
	}
	if d.otherCA, d.clientCA = nil, nil; other == "" {
		return nil
	}
	if r.Early {
		if d.clientCA, err = ca.Load(d.File(newCAFile), d.File(newCAFile)); err != nil {
			return err
		}
	}
	text, err := os.ReadFile(d.File(other))
	if err != nil {
		return err
	}
	if d.otherCA, err = x509.ParseCertificate(findPEM(text, "CERTIFICATE").Bytes); err != nil {
		return fmt.Errorf("%s: %w", d.File(other), err)
	}
	return nil
}

// findPEM returns the first block of a type, or an empty one.
func findPEM(text []byte, kind string) *pem.Block {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == kind {
			return block
		}
	}
	return &pem.Block{Type: kind}
}

// trustedPEM returns the content of CAFile. The CA that signs comes first.
func (d *Directory) trustedPEM() []byte {
	if d.otherCA == nil {
		return d.ca.CertPEM()
	}
	return append(d.ca.CertPEM(), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: d.otherCA.Raw})...)
}

// issue returns a new certificate and its key, for the current bundles.
func (d *Directory) issue(name string, serverNames []string, now time.Time) (cert, key []byte, err error) {
	return d.ca.ForBundle(d.Spec.Serial).Issue(name, serverNames, now, d.Spec.validFor())
}

// issueDirect is like issue, for a client that has no bundle.
func (d *Directory) issueDirect(name string, now time.Time) (cert, key []byte, err error) {
	return cmp.Or(d.clientCA, d.ca).ForBundle(d.Spec.Serial).Issue(name, nil, now, d.Spec.validFor())
}

// ReissueClients sets [Rotation.Early], and saves the directory. Every host must trust the new CA.
func (d *Directory) ReissueClients(now time.Time) error {
	d.Spec.Rotation.Early = true
	if err := d.loadCA(); err != nil {
		return err
	}
	return d.Save(now, true)
}

// ClientCertificates returns when those of direct clients expire, and whether they are from the CA that a
// rotation introduces. The operator's certificate is written last, so it stands for all.
func (d *Directory) ClientCertificates() (expire time.Time, reissued bool) {
	operator, err := tls.LoadX509KeyPair(d.File(operatorFile), d.File(operatorFile))
	if err != nil {
		return time.Time{}, false
	}
	next, err := ca.Load(d.File(newCAFile), d.File(newCAFile))
	return operator.Leaf.NotAfter, d.Spec.Rotation != nil && err == nil && operator.Leaf.CheckSignatureFrom(next.Certificate()) == nil
}

// BeginRotation generates the new values, and records the rotation at [StepAdd].
func (d *Directory) BeginRotation(kind RotationKind, unmanaged map[string][]desired.Item, now time.Time) error {
	s, files, fresh := &d.Spec, map[string][]byte{}, reference.NewSecrets()
	// No earlier copy of the directory reaches this number, so hosts refuse its bundles.
	s.Serial = max(s.Serial+1, int(now.Unix()/60))
	for _, name := range kind.Secrets() {
		files[rotationDir+string(name)] = []byte(fresh[name] + "\n")
	}
	if kind == RotateCA {
		// Clients select a CA by its name, so the two must differ.
		next, key, err := ca.New(fmt.Sprintf("Vedette CA %s %d", s.ID, s.Serial), now)
		if err != nil {
			return err
		}
		files[newCAFile], files[oldCAFile] = slices.Concat(next.CertPEM(), key), d.ca.CertPEM()
	}
	if err := WriteFiles(d.Path, files); err != nil {
		return err
	}
	s.MarkRunning()
	s.Rotation = &Rotation{Kind: kind, Step: StepAdd, Serial: s.Serial + 1, Unmanaged: unmanaged[s.Master], UnmanagedIn: maps.Clone(unmanaged)}
	delete(s.Rotation.UnmanagedIn, s.Master)
	if err := d.loadCA(); err != nil {
		return err
	}
	return d.saveSpec()
}

// specText returns the content of SpecFile. During a rotation, older releases must reject it: they would
// forget the rotation, so that the old passwords stay valid, or the bundles drop a CA that is still in use.
func (d *Directory) specText() ([]byte, error) {
	s := d.Spec.stamped()
	if s.Rotation != nil {
		s.Format = max(s.Format, witnessFormat)
	}
	return json.MarshalIndent(s, "", "  ")
}

func (d *Directory) saveSpec() error {
	text, err := d.specText()
	if err != nil {
		return err
	}
	return WriteFiles(d.Path, map[string][]byte{SpecFile: text})
}

// NewSecrets returns the values to which the rotation changes its secrets.
func (d *Directory) NewSecrets() (s reference.Secrets, err error) {
	s = reference.Secrets{}
	for _, name := range d.Spec.Rotation.Kind.Secrets() {
		if d.Spec.Rotation.Step > StepAdd {
			s[name] = d.Secrets[name] // a rebuild may have replaced it again
		} else if s[name], err = passwords.ReadFile(d.File(rotationDir + string(name))); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// AdvanceRotation changes d, but none of its files, to the next step. The caller verifies that the running
// deployment accepts d's credentials, and calls [Directory.Save].
func (d *Directory) AdvanceRotation() error {
	secrets, err := d.NewSecrets()
	if err != nil {
		return err
	}
	for name, value := range secrets {
		d.Secrets[name] = value
		d.stage(string(name), []byte(value+"\n"))
	}
	d.Spec.Rotation.Step++
	d.Spec.Rotation.Serial = d.Spec.Serial + 1
	return d.loadCA()
}

// renderCA adds the CA's files to those that Save writes, and reports whether the clients' certificates are
// from a CA that is being replaced.
func (d *Directory) renderCA(files map[string][]byte) (reissue bool, err error) {
	files[CAFile] = d.trustedPEM()
	if r := d.Spec.Rotation; r == nil || r.Kind != RotateCA || r.Step == StepAdd {
		return false, nil
	}
	text, err := os.ReadFile(d.File(newCAFile))
	files[caKeyFile] = pem.EncodeToMemory(findPEM(text, "PRIVATE KEY"))
	_, reissued := d.ClientCertificates()
	return !reissued, err
}

// EndRotation records that the old values are revoked, and deletes the rotation's files. Without a
// rotation, it completes an interrupted call.
func (d *Directory) EndRotation(now time.Time) error {
	if _, err := os.Stat(d.File(rotationDir)); err != nil && d.Spec.Rotation == nil {
		return nil
	}
	d.Spec.Rotation = nil
	if err := d.Save(now, false); err != nil {
		return err
	}
	return os.RemoveAll(d.File(rotationDir))
}
