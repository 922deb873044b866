package tlsconfig

import (
	"crypto/tls"
	"errors"
)

// ClientOptions are what a tool knows that only connects.
type ClientOptions struct {
	Files             // CACert or CADir; Cert and Key if the servers ask for a certificate
	ServerName string // sent as SNI, and then the server's certificate must carry it
	Insecure   bool   // take any certificate
}

// ClientConfig is the configuration of a TLS client. A server counts if an authority of ours
// signed its certificate, whatever name that carries, as it does for other nodes; without an
// authority of ours the system's count, and the name must be that of the host.
func ClientConfig(o ClientOptions) (*tls.Config, error) {
	conf := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: o.ServerName, InsecureSkipVerify: o.Insecure}
	if (o.Cert == "") != (o.Key == "") {
		return nil, errors.New("a certificate needs its key, and a key its certificate")
	}
	authorities, err := o.authorities()
	if err != nil {
		return nil, err
	}
	if len(authorities.certs) == 0 && o.CADir != "" {
		return nil, authorities.noneIn(o.CADir)
	}
	if o.Cert != "" {
		own, err := readPair(o.Cert, o.Key, o.KeyPass, authorities.certs)
		if err != nil {
			return nil, err
		}
		showAlways(conf, &own)
	}
	if len(authorities.certs) == 0 || o.Insecure {
		return conf, nil
	}
	trust := authorities.trust(0)
	conf.InsecureSkipVerify = true // VerifyConnection does
	conf.VerifyConnection = func(s tls.ConnectionState) error {
		err := trust.server(s)
		if err == nil && o.ServerName != "" {
			err = s.PeerCertificates[0].VerifyHostname(o.ServerName)
		}
		return err
	}
	return conf, nil
}
