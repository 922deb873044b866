package sentinel

import (
	"context"
	"fmt"
	"net"
	"net/url"
	"path/filepath"
	"strconv"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/tools/drill/store"
)

// drillShelf is where this sentinel keeps reports of drills; nil: its store is in memory.
func (s *Sentinel) drillShelf() *store.Shelf {
	if s.opts.Disk != nil {
		return nil
	}
	return &store.Shelf{Dir: filepath.Join(s.opts.Config.Dir, fmt.Sprintf("vedette-drills-%d", s.opts.Config.StorePort()))}
}

// SENTINEL DRILL-REPORT json: keeps the report of a drill, and answers with the address of its page
// on the dashboard, or nil if the dashboard is off.
func sentinelDrillReport(_ context.Context, c *session, args [][]byte) error {
	if c.s.drills == nil {
		return resp.Errorf("ERR this sentinel keeps nothing on a disk")
	}
	id, err := c.s.drills.Put(args[2])
	if err != nil {
		return resp.Errorf("ERR %v", err)
	}
	page := c.s.pageOf("/drills/" + id)
	if page == "" {
		c.w.Null()
		return nil
	}
	c.w.BulkString(page)
	return nil
}

// pageOf returns the URL of a page of the dashboard for other machines, "" if there is no dashboard or
// our address is unknown.
func (s *Sentinel) pageOf(path string) string {
	config := s.settings()
	host, _, err := net.SplitHostPort(s.announcedAddr())
	if config.HTTPPort == 0 || err != nil {
		return ""
	}
	u := url.URL{Scheme: "http", Host: net.JoinHostPort(host, strconv.Itoa(config.HTTPPort)), Path: path}
	if config.TLSPort != 0 {
		u.Scheme = "https"
	}
	return u.String()
}
