package failover

import "time"

// checkCertificateExpiry warns that a data server's TLS certificate has expired or expires soon.
// Neither triggers a failover.
func (m *Machine) checkCertificateExpiry(w *watch, n *node, now *Info) {
	if now.Expiring > n.info.Expiring && !n.probe {
		m.nodeEvent(Warning, "+certificate-expires", w, n, now.CertificateExpires.UTC().Format(time.RFC3339))
	}
}
