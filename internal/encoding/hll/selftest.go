package hll

import (
	"encoding/binary"
	"fmt"
	"math"
)

const (
	// selfTestElements keeps the self-test to a few milliseconds, so that it does not stall a
	// production server.
	selfTestElements = 100_000
	// standardError is the standard error for 16384 registers: 1.04/√16384.
	standardError = 0.0081
	// selfTestErrors is the tolerance, in standard errors.
	selfTestErrors = 4
)

// SelfTest checks register reads and writes, and the accuracy of sparse and dense estimates. It takes a
// few milliseconds.
func SelfTest() error {
	if err := testRegisters(); err != nil {
		return err
	}
	return testEstimates()
}

func testRegisters() error {
	d, err := ToDense(New())
	if err != nil {
		return err
	}
	var model Union
	seed := uint64(1)
	for range 10 * Registers {
		seed = seed*6364136223846793005 + 1442695040888963407
		p := Update{int(seed >> 50), uint8(seed >> 20 & registerMax)}
		setDense(d, p)
		model[p.Register] = max(model[p.Register], p.Rank)
	}
	for i, want := range model {
		if got := denseRegister(d, i); got != want {
			return fmt.Errorf("register %d should be %d but is %d", i, want, got)
		}
	}
	return nil
}

func testEstimates() error {
	const sparseMax = 3000
	var u Union
	s, check := New(), uint64(1)
	for n := uint64(1); n <= selfTestElements; n++ {
		var element [8]byte
		binary.LittleEndian.PutUint64(element[:], n)
		p := UpdateFor(element[:])
		u[p.Register] = max(u[p.Register], p.Rank)
		var err error
		if s, _, err = Set(s, p, sparseMax); err != nil {
			return err
		}
		if n != check {
			continue
		}
		check *= 10
		got, err := Count(s)
		if err != nil || got != u.Count() {
			return fmt.Errorf("identical registers give different estimates: %d and %d", got, u.Count())
		}
		if off := math.Abs(float64(got) - float64(n)); off > math.Ceil(selfTestErrors*standardError*float64(n)) {
			return fmt.Errorf("estimate for %d elements is off by %.0f", n, off)
		}
	}
	return nil
}
