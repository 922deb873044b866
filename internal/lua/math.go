package lua

import "math"

func mathLibrary() []entry {
	one := func(f func(float64) float64) GoFunc {
		return func(c Call) int { return c.Return(number(f(c.number(1)))) }
	}
	two := func(f func(x, y float64) float64) GoFunc {
		return func(c Call) int {
			y := c.number(2) // if both arguments are invalid, report the second
			return c.Return(number(f(c.number(1), y)))
		}
	}
	return []entry{
		{"abs", one(math.Abs)},
		{"acos", one(math.Acos)},
		{"asin", one(math.Asin)},
		{"atan", one(math.Atan)},
		{"atan2", two(math.Atan2)},
		{"ceil", one(math.Ceil)},
		{"cos", one(math.Cos)},
		{"cosh", one(math.Cosh)},
		{"deg", one(func(x float64) float64 { return x / (math.Pi / 180) })},
		{"exp", one(math.Exp)},
		{"floor", one(math.Floor)},
		{"fmod", two(func(x, y float64) float64 { return domainNaN(math.Mod(x, y), x+y) })},
		{"frexp", mathFrexp},
		{"ldexp", two(func(x, y float64) float64 { return math.Ldexp(x, int(int32(toInt(y)))) })},
		{"log", one(func(x float64) float64 { return domainNaN(math.Log(x), x) })},
		{"log10", one(func(x float64) float64 { return domainNaN(math.Log10(x), x) })},
		{"max", func(c Call) int { return extreme(c, func(x, best float64) bool { return x > best }) }},
		{"min", func(c Call) int { return extreme(c, func(x, best float64) bool { return x < best }) }},
		{"mod", two(func(x, y float64) float64 { return domainNaN(math.Mod(x, y), x+y) })},
		{"modf", mathModf},
		{"pow", two(power)},
		{"rad", one(func(x float64) float64 { return x * (math.Pi / 180) })},
		{"random", mathRandom},
		{"randomseed", func(c Call) int { c.s.Seed(int64(c.int(1))); return 0 }},
		{"sin", one(math.Sin)},
		{"sinh", one(math.Sinh)},
		{"sqrt", one(math.Sqrt)},
		{"tan", one(math.Tan)},
		{"tanh", one(math.Tanh)},
	}
}

// domainNaN gives a NaN caused by a domain error the sign it has in C. Other values of f are unchanged.
func domainNaN(f, argument float64) float64 {
	if f != f && argument == argument {
		return math.Copysign(f, -1)
	}
	return f
}

func power(x, y float64) float64 { return domainNaN(math.Pow(x, y), x+y) }

func extreme(c Call, better func(x, best float64) bool) int {
	best := c.number(1)
	for i := 2; i <= c.Len(); i++ {
		if x := c.number(i); better(x, best) {
			best = x
		}
	}
	return c.Return(number(best))
}

func mathFrexp(c Call) int {
	fraction, exponent := math.Frexp(c.number(1))
	return c.Return(number(fraction), Int(exponent))
}

func mathModf(c Call) int {
	x := c.number(1)
	if math.IsInf(x, 0) {
		return c.Return(number(x), number(math.Copysign(0, x)))
	}
	whole, fraction := math.Modf(x)
	return c.Return(number(whole), number(math.Copysign(fraction, x)))
}

// mathRandom implements math.random with the POSIX lrand48 generator, so each seed yields the same
// sequence as in Redis.
func mathRandom(c Call) int {
	c.s.random = (c.s.random*0x5deece66d + 0xb) & (1<<48 - 1)
	const randMax = 1<<31 - 1
	r := float64(c.s.random>>17%randMax) / randMax
	switch c.Len() {
	case 0:
		return c.Return(number(r))
	case 1:
		upper := float64(c.int32(1))
		if upper < 1 {
			return c.ArgError(1, "interval is empty")
		}
		return c.Return(number(math.Floor(r*upper) + 1))
	case 2:
		lower, upper := float64(c.int32(1)), float64(c.int32(2))
		if lower > upper {
			return c.ArgError(2, "interval is empty")
		}
		return c.Return(number(math.Floor(r*(upper-lower+1)) + lower))
	}
	return c.Errorf("wrong number of arguments")
}
