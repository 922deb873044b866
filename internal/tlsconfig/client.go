package tlsconfig

import (
	"crypto/tls"
	"errors"
)

// ClientOptions holds the TLS options of a command-line client.
type ClientOptions struct {
	Files             // CACert or CADir; Cert and Key if the servers ask for a certificate
	ServerName string // if set, sent as SNI and verified against the server's certificate
	Insecure   bool   // skip certificate verification
}

// ClientConfig returns a TLS client configuration. If CAs are configured, it accepts any certificate
// they signed, and checks the name only if ServerName is set. Otherwise it uses the system roots and
// verifies the host name.
func ClientConfig(o ClientOptions) (*tls.Config, error) {
	conf := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: o.ServerName, InsecureSkipVerify: o.Insecure}
	if (o.Cert == "") != (o.Key == "") {
		return nil, errors.New("a certificate and its key must be given together")
	}
	cas, err := o.loadCAs()
	if err != nil {
		return nil, err
	}
	if len(cas.certs) == 0 && o.CADir != "" {
		return nil, cas.noCAError(o.CADir)
	}
	if o.Cert != "" {
		own, err := readKeyPair(o.Cert, o.Key, o.KeyPass, cas.certs)
		if err != nil {
			return nil, err
		}
		alwaysPresentCert(conf, &own)
	}
	if len(cas.certs) == 0 || o.Insecure {
		return conf, nil
	}
	trust := cas.newVerifier(0)
	conf.InsecureSkipVerify = true // VerifyConnection verifies instead
	conf.VerifyConnection = func(s tls.ConnectionState) error {
		err := trust.verifyServer(s)
		if err == nil && o.ServerName != "" {
			err = s.PeerCertificates[0].VerifyHostname(o.ServerName)
		}
		return err
	}
	return conf, nil
}
