package runner

import (
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/internal/tools/admin"
)

// publishTimeout bounds the upload of a report to the sentinels.
const publishTimeout = 5 * time.Second

// Publish uploads the report to all sentinels and returns its dashboard URL, or "" if there is no
// dashboard. Redis Sentinel and older Vedette versions do not store reports.
func (s *Session) Publish(ctx context.Context) (page string, err error) {
	text, err := json.Marshal(&s.report)
	if err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), publishTimeout) // publish even if interrupted
	defer cancel()
	sentinels := s.sentinelAddrs()
	pages, errs := make([]string, len(sentinels)), make([]error, len(sentinels))
	var wg sync.WaitGroup
	for i, addr := range sentinels {
		wg.Go(func() {
			v, err := s.d.Sentinel(ctx, addr, "SENTINEL", "DRILL-REPORT", text)
			switch {
			case err == nil:
				pages[i] = v.Text()
			case v.Err() != nil && !admin.IsUnknownCommand(err):
				errs[i] = fmt.Errorf("the sentinel %s did not store the report: %w", addr, err)
			}
		})
	}
	wg.Wait()
	for i := range sentinels {
		if errs[i] != nil {
			err = errs[i]
		} else if page == "" {
			page = pages[i]
		}
	}
	return page, err
}
