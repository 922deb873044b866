package deployfile

import (
	"fmt"
	"math/big"
	"regexp"
	"strings"

	"github.com/vedette-ha/vedette/internal/text/conf"
)

// People write sizes and periods as Kubernetes and other tools do. This file respells them as every version of the
// servers and of the backup process reads them.

var size = regexp.MustCompile(`(?i)\b(\d{1,18}(?:\.\d{1,9})?) ?([kmgt])(ib|i|b|)\b`)

// respellSizes rewrites the sizes in a value. As in Redis, 1gb is 2^30 bytes and 1g is 10^9.
func respellSizes(value string) string {
	return size.ReplaceAllStringFunc(value, func(text string) string {
		parts := size.FindStringSubmatch(strings.ToLower(text))
		base := int64(1024)
		if parts[3] == "" {
			base = 1000
		}
		exact, _ := new(big.Rat).SetString(parts[1]) // it is a decimal number
		for range strings.Index("kmgt", parts[2]) + 1 {
			exact.Mul(exact, big.NewRat(base, 1))
		}
		bytes, unit := new(big.Int).Quo(exact.Num(), exact.Denom()), ""
		for _, larger := range []string{"kb", "mb", "gb"} {
			if bytes.Sign() == 0 || bytes.TrailingZeroBits() < 10 {
				break
			}
			bytes, unit = bytes.Rsh(bytes, 10), larger
		}
		return bytes.String() + unit
	})
}

// respellPeriod rewrites months and years as days.
func respellPeriod(value string) string {
	if period, err := conf.ParsePeriod(value); err == nil && (strings.HasSuffix(value, "mo") || strings.HasSuffix(value, "y")) {
		return fmt.Sprintf("%dd", period/conf.Day)
	}
	return value
}
