package conf

import (
	"errors"
	"strconv"
	"strings"
	"time"
)

// Day is the unit of long periods. A month has 30, and a year 365.
const Day = 24 * time.Hour

// maxDays keeps a period from overflowing.
const maxDays = 100_000

// ParsePeriod parses a positive duration, or a whole number with the unit d, w, mo or y. As in [time.ParseDuration],
// m is a minute.
func ParsePeriod(text string) (time.Duration, error) {
	d, err := time.ParseDuration(text)
	for unit, days := range map[string]uint64{"d": 1, "w": 7, "mo": 30, "y": 365} {
		if number, found := strings.CutSuffix(text, unit); found {
			var n uint64
			if n, err = strconv.ParseUint(number, 10, 32); n*days <= maxDays {
				d = time.Duration(n*days) * Day
			}
		}
	}
	if err != nil || d <= 0 {
		return 0, errors.New("not a positive period")
	}
	return d, nil
}
