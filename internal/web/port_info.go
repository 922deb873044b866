package web

// PortInfo describes the metric that ties a scrape target to the address of a server or sentinel.
// Alerting rules use it to tell the processes on one host apart.
func PortInfo() Metric {
	return Gauge("vedette_port_info", "Always 1; the label is a port by which sentinels know this process.", "port")
}
