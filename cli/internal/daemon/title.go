package daemon

import (
	"fmt"

	"github.com/vedette-ha/vedette/server"
)

// setTitle sets the process title according to set-proc-title and proc-title-template. mode is
// "[cluster]", "[sentinel]" or empty.
func (p *process) setTitle(cfg *server.Config, port int, mode string) {
	if p.env.Title == nil || !cfg.SetProcTitle {
		return
	}
	name := p.env.Args[0]
	if !p.inv.AsRedis && len(p.env.Args) > 1 {
		name += " " + p.env.Args[1]
	}
	listen := cfg.UnixSocket
	shown := port
	if shown == 0 {
		shown = cfg.TLSPort
	}
	if shown > 0 {
		host := "*"
		if len(cfg.Bind) > 0 {
			host = cfg.Bind[0]
		}
		listen = fmt.Sprintf("%s:%d", host, shown)
	}
	file := "-"
	if cfg.File() != "" {
		file = cfg.File()
	}
	title, _ := server.ExpandTitle(cfg.ProcTitleTemplate, map[string]string{
		"title": name, "listen-addr": listen, "server-mode": mode, "port": fmt.Sprint(port),
		"tls-port": fmt.Sprint(cfg.TLSPort), "unixsocket": cfg.UnixSocket, "config-file": file})
	p.env.Title(title)
}
