package debugging

import (
	"bytes"
	"math/rand/v2"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
)

// Lolwut implements LOLWUT [VERSION version].
func Lolwut(ctx *command.Ctx) error {
	if len(ctx.Args) >= 3 && resp.Is(ctx.Args[1], "VERSION") {
		if _, ok := resp.ParseInt(ctx.Args[2]); !ok {
			return resp.ErrNotInteger
		}
	}
	rnd := rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64()))
	ctx.Out.Verbatim("txt", sentryAtNight(rnd)+"\nRedis ver. "+resp.RedisVersion+"\n")
	return nil
}

const (
	nightWidth  = 66
	nightHeight = 18
)

// rider is the ASCII sprite of a vedette, a mounted sentry. Dots are transparent.
var rider = [...]string{
	"....o......",
	".../|\\_|...",
	".~_/_\\_^^..",
	"..(____)'..",
	"..//..\\\\...",
}

// sentryAtNight draws the LOLWUT art: random hills and stars, with a sentry on the highest hill.
func sentryAtNight(rnd *rand.Rand) string {
	night := make([][]byte, nightHeight)
	for y := range night {
		night[y] = bytes.Repeat([]byte{' '}, nightWidth)
		for range rnd.IntN(3) {
			night[y][rnd.IntN(nightWidth)] = ".*+'"[rnd.IntN(4)]
		}
	}
	ground := hills(rnd)
	top := 8
	for x := range nightWidth {
		if x > 6 && x < nightWidth-8 && ground[x] < ground[top] {
			top = x
		}
		for y := ground[x]; y < nightHeight; y++ {
			night[y][x] = "\"^.,:;"[min(y-ground[x], 5)]
		}
	}
	for y, line := range rider {
		for x, ch := range []byte(line) {
			if at := ground[top] - len(rider) + y; ch != '.' && at >= 0 {
				night[at][top-5+x] = ch
			}
		}
	}
	return string(bytes.Join(night, []byte{'\n'})) + "\n"
}

// hills returns, for each column, the row at which the ground starts.
func hills(rnd *rand.Rand) (ground [nightWidth]int) {
	height, slope := 11+rnd.IntN(4), 0
	for x := range ground {
		if rnd.IntN(4) == 0 {
			slope = rnd.IntN(3) - 1
		}
		if rnd.IntN(2) == 0 {
			height = min(max(height+slope, 7), nightHeight-2)
		}
		ground[x] = height
	}
	return ground
}
