package sentinel

import (
	"sync"
	"testing"
	"time"
)

// However many clients ask, a peer's request finds only a few of them ahead of it.
func TestClientsWaitOutsideTheQueueOfTheEventLoop(t *testing.T) {
	for _, command := range []string{"SENTINEL GET-MASTER-ADDR-BY-NAME m", "SENTINEL MASTER m", "SENTINEL MASTERS", "SENTINEL REPLICAS m",
		"SENTINEL SENTINELS m", "SENTINEL CKQUORUM m", "ROLE", "INFO", `SENTINEL PROXY m {"id":"p"}`} {
		withEnv(t, func(w *testEnv) {
			x := w.sentinels[0]
			x.stall(40 * time.Millisecond)
			var clients sync.WaitGroup
			for range 60 {
				clients.Go(func() {
					if _, err := x.do(command); err != nil {
						t.Errorf("%s: %v", command, err)
					}
				})
			}
			time.Sleep(30 * time.Millisecond)
			if queued := len(x.s.calls); queued == 0 || queued > 2*proxyTurns {
				t.Errorf("%s: %d calls are queued", command, queued)
			}
			clients.Wait()
		})
	}
}
