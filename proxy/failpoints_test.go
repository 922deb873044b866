//go:build failpoints

package proxy_test

import (
	"testing"

	"github.com/vedette-ha/vedette/internal/failpoint"
)

// Clients observe each seeded bug in the proxy's rules for Redis servers.
func TestFailpointsAreFound(t *testing.T) {
	failpoint.UnmarkedReply.MustBeFound(t, "^TestUnreplicatedWriteIsNotAcknowledged$")
	failpoint.OwnMarker.MustBeFound(t, "^TestUnreplicatedWriteIsNotAcknowledged$")
	failpoint.UnconfirmedMaster.MustBeFound(t, "^TestUnconfirmedRedisMasterIsNotUsed$")
}
