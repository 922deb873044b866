package kubernetes

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// monitorEndpoint is the part of a ServiceMonitor's endpoint that says how to connect.
type monitorEndpoint struct {
	Port, Scheme string
	TLSConfig    *struct {
		ServerName string
		CA, Cert   struct{ Secret corev1.SecretKeySelector }
		KeySecret  corev1.SecretKeySelector
	}
}

// verifyServiceMonitors follows the ServiceMonitors as Prometheus would, and checks that they lead to
// the metrics of every server, sentinel and proxy.
func (r *release) verifyServiceMonitors() {
	var monitors struct {
		Items []struct {
			Spec struct {
				Selector  metav1.LabelSelector
				Endpoints []monitorEndpoint
			}
		}
	}
	r.ok(json.Unmarshal([]byte(r.kubectl("get", "servicemonitors", "-o", "json")), &monitors))
	scraped := 0
	for _, monitor := range monitors.Items {
		endpoint := monitor.Spec.Endpoints[0]
		// EndpointSlices inherit the labels of their Service.
		list, err := r.api.DiscoveryV1().EndpointSlices(r.name).List(r.Context(), metav1.ListOptions{LabelSelector: metav1.FormatLabelSelector(&monitor.Spec.Selector)})
		r.ok(err)
		for _, slice := range list.Items {
			for _, port := range slice.Ports {
				for _, target := range slice.Endpoints {
					if *port.Name == endpoint.Port {
						r.scrape(endpoint, fmt.Sprint(target.Addresses[0], ":", *port.Port))
						scraped++
					}
				}
			}
		}
	}
	if want := len(r.pods("vedette-se")) + len(r.pods("vedette-proxy")); scraped != want {
		r.Errorf("the ServiceMonitors select %d targets, want %d", scraped, want)
	}
}

func (r *release) scrape(endpoint monitorEndpoint, addr string) {
	transport := &http.Transport{DisableKeepAlives: true}
	if c := endpoint.TLSConfig; c != nil {
		read := func(s corev1.SecretKeySelector) []byte { return []byte(r.secret(s.Name, s.Key)) }
		cert, err := tls.X509KeyPair(read(c.Cert.Secret), read(c.KeySecret))
		r.ok(err)
		transport.TLSClientConfig = &tls.Config{ServerName: c.ServerName, RootCAs: x509.NewCertPool(), Certificates: []tls.Certificate{cert}}
		transport.TLSClientConfig.RootCAs.AppendCertsFromPEM(read(c.CA.Secret))
	}
	response, err := (&http.Client{Transport: transport, Timeout: clientTimeout}).Get(cmp.Or(endpoint.Scheme, "http") + "://" + addr + "/metrics")
	r.ok(err)
	defer response.Body.Close()
	if body, _ := io.ReadAll(response.Body); !strings.Contains(string(body), "\nvedette_") {
		r.Errorf("%s serves no metrics: %s %.200s", addr, response.Status, body)
	}
}
