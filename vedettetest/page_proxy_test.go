package vedettetest_test

import (
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/vedette-ha/vedette/vedettetest"
)

func TestCrashGoesUnnoticed(t *testing.T) {
	set := vedettetest.StartSet(t, vedettetest.SetOptions{Reference: true})
	db := redis.NewClient(&redis.Options{Addr: set.ProxyAddr()})
	defer db.Close()

	db.Incr(t.Context(), "orders")
	set.Master().Kill()
	if n, err := db.Incr(t.Context(), "orders").Result(); n != 2 {
		t.Errorf("after the crash there are %d orders, %v", n, err)
	}
}
