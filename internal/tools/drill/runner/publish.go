package runner

import (
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/internal/tools/admin"
)

// publishPatience is how long a sentinel may take to keep a report.
const publishPatience = 5 * time.Second

// Publish gives the report to all sentinels, and returns the address of its page on a dashboard,
// or "" if none has one. Redis's sentinels, and ours of an older version, do not keep reports.
func (s *Session) Publish(ctx context.Context) (page string, err error) {
	text, err := json.Marshal(&s.report)
	if err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), publishPatience) // an interrupted drill has a report, too
	defer cancel()
	guards := s.guards()
	pages, errs := make([]string, len(guards)), make([]error, len(guards))
	var crew sync.WaitGroup
	for i, addr := range guards {
		crew.Go(func() {
			v, err := s.d.Sentinel(ctx, addr, "SENTINEL", "DRILL-REPORT", text)
			switch {
			case err == nil:
				pages[i] = v.Text()
			case v.Err() != nil && !admin.IsUnknownCommand(err):
				errs[i] = fmt.Errorf("the sentinel %s does not keep the report: %w", addr, err)
			}
		})
	}
	crew.Wait()
	for i := range guards {
		if errs[i] != nil {
			err = errs[i]
		} else if page == "" {
			page = pages[i]
		}
	}
	return page, err
}
