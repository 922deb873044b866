package tlsconfig

import (
	"crypto/x509"
	"errors"
	"net"
	"strings"
	"time"
)

var errNoCertificate = errors.New("the server presented no certificate")

// DescribeCertError returns a readable description of err if it is a certificate error, and ""
// otherwise. Package diagnosis matches the phrase "its TLS certificate".
func DescribeCertError(err error) string {
	var invalid x509.CertificateInvalidError
	var authority x509.UnknownAuthorityError
	var remote *net.OpError
	switch {
	case errors.Is(err, errNoCertificate):
		return "it presented no TLS certificate"
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired && invalid.Cert.NotAfter.Before(time.Now()):
		return "its TLS certificate expired on " + invalid.Cert.NotAfter.UTC().Format(time.RFC3339)
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		return "its TLS certificate is not valid before " + invalid.Cert.NotBefore.UTC().Format(time.RFC3339)
	case errors.As(err, &invalid):
		return "its TLS certificate is not valid: " + invalid.Error()
	case errors.As(err, &authority):
		return "its TLS certificate was signed by an untrusted CA"
	case errors.As(err, &remote) && remote.Op == "remote error" && strings.Contains(remote.Err.Error(), "certificate"):
		return "it does not accept the TLS certificate of this side: " + strings.TrimPrefix(remote.Err.Error(), "tls: ")
	}
	return ""
}
