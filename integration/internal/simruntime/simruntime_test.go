package simruntime

import (
	cryptorand "crypto/rand"
	"flag"
	"fmt"
	"hash/maphash"
	"maps"
	randv1 "math/rand"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"sync"
	"testing"
	"time"
)

var drawSeed = flag.Uint64("draw", 0, "make TestSourcesFollowTheSeed print what it draws with this seed")

func TestMain(m *testing.M) { os.Exit(Main(m)) }

// Each source of randomness gives the same values in two processes with one seed, and others with another.
func TestSourcesFollowTheSeed(t *testing.T) {
	if !Seeded() {
		t.Skip("needs the seeded runtime")
	}
	if *drawSeed != 0 {
		Run(t, *drawSeed, printDraws)
		return
	}
	draw := func(seed string) []string {
		out, err := Output(t.Name(), "-draw="+seed)
		lines := regexp.MustCompile(`drew .*`).FindAllString(out, -1)
		if err != nil || len(lines) != 7 {
			t.Fatal(err, out)
		}
		return lines
	}
	first, again, other := draw("1"), draw("1"), draw("2")
	for i := range first {
		if first[i] != again[i] || first[i] == other[i] {
			t.Errorf("seed 1 %s\nseed 1 %s\nseed 2 %s", first[i], again[i], other[i])
		}
	}
}

func printDraws(t *testing.T) {
	set, cases, woken, closed := map[string]bool{}, "", make(chan int, 40), make(chan int)
	close(closed)
	var wg sync.WaitGroup
	for i := range cap(woken) {
		set[fmt.Sprint(i)] = true
		select {
		case <-closed:
			cases += "a"
		case <-closed:
			cases += "b"
		}
		wg.Go(func() {
			time.Sleep(time.Second)
			woken <- i
		})
	}
	wg.Wait()
	t.Log("drew crypto/rand", cryptorand.Text())
	t.Log("drew math/rand", randv1.Int63())
	t.Log("drew math/rand/v2", rand.Uint64())
	t.Log("drew maphash", maphash.String(maphash.MakeSeed(), "key"))
	t.Log("drew map order", slices.Collect(maps.Keys(set)))
	t.Log("drew select", cases)
	t.Log("drew timers", <-woken, <-woken, <-woken, <-woken)
}
