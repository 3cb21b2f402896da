package decimal

import (
	"errors"
	"fmt"
	"math/big"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/flink-go/flink-go/internal/testkit/prereq"
)

// number is a DECIMAL together with its exact value.
type number struct {
	x     Int128
	scale int
	exact *big.Rat
}

func power(n int) *big.Rat {
	r, _ := new(big.Rat).SetString(fmt.Sprint("1e", n))
	return r
}

// random prefers runs of 0, 9 and 5, which carry and round, and values near the limits of 64 bits.
func random(r *rand.Rand) number {
	digits, alphabet := make([]byte, 1+r.IntN(38)), []string{"0123456789", "9", "09", "05", "0001"}[r.IntN(5)]
	for i := range digits {
		digits[i] = alphabet[r.IntN(len(alphabet))]
	}
	b, _ := new(big.Int).SetString(string(digits), 10)
	if r.IntN(8) == 0 {
		b.Lsh(big.NewInt(1), 63+r.UintN(2)).Add(b, big.NewInt(r.Int64N(3)-1))
	}
	if r.IntN(2) == 0 {
		b.Neg(b)
	}
	x, _ := FromBig(b)
	scale := r.IntN(39)
	return number{x, scale, new(big.Rat).Quo(new(big.Rat).SetInt(b), power(scale))}
}

// round is the oracle: the unscaled value of an exact number.
func round(exact *big.Rat, scale int, mode Rounding) *big.Int {
	shifted := new(big.Rat).Mul(exact, power(scale))
	switch mode {
	case HalfUp:
		n, _ := new(big.Int).SetString(shifted.FloatString(0), 10)
		return n
	case Down:
		return new(big.Int).Quo(shifted.Num(), shifted.Denom())
	case Floor:
		return new(big.Int).Div(shifted.Num(), shifted.Denom())
	default:
		n := round(shifted.Neg(shifted), 0, Floor)
		return n.Neg(n)
	}
}

func TestArithmeticAgainstBig(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range prereq.Size(4000, 20000) {
		a, b, scale, mode := random(r), random(r), r.IntN(39), Rounding(r.IntN(4))
		check := func(op string, exact *big.Rat, scale int, mode Rounding) func(Int128, bool) {
			return func(got Int128, ok bool) {
				want := round(exact, scale, mode)
				fits := len(strings.TrimPrefix(want.String(), "-")) <= 38
				if (ok && got.Fits(38)) != fits || fits && got.Big().Cmp(want) != 0 {
					t.Fatalf("%s %s %s at scale %d: got %s, %t; want %s",
						a.exact.FloatString(a.scale), op, b.exact.FloatString(b.scale), scale, got.Big(), ok, want)
				}
			}
		}
		check("shift", a.exact, scale, mode)(Shift(a.x, scale-a.scale, mode))
		check("+", new(big.Rat).Add(a.exact, b.exact), scale, HalfUp)(Sum(a.x, a.scale, b.x, b.scale, scale))
		drop := min(r.IntN(60), a.scale+b.scale)
		check("*", new(big.Rat).Mul(a.exact, b.exact), a.scale+b.scale-drop, HalfUp)(Product(a.x, b.x, drop))
		if b.x.Sign() != 0 {
			ratio := new(big.Rat).Quo(a.exact, b.exact)
			check("/", ratio, scale, HalfUp)(Quotient(a.x, b.x, scale-a.scale+b.scale))
			rest := new(big.Rat).SetInt(round(ratio, 0, Down))
			rest.Sub(a.exact, rest.Mul(rest, b.exact))
			check("%", rest, max(a.scale, b.scale), Down)(Remainder(a.x, a.scale, b.x, b.scale), true)
		}
		if got, want := Compare(a.x, b.x), a.x.Big().Cmp(b.x.Big()); got != want {
			t.Fatalf("Compare(%s, %s) = %d", a.x.Big(), b.x.Big(), got)
		}
		text := string(Append(nil, a.x, a.scale))
		if want := a.exact.FloatString(a.scale); text != want {
			t.Fatalf("Append gave %s, want %s", text, want)
		}
		exponent := r.IntN(21) - 10
		parsed, err := Parse(fmt.Sprintf("%se%d", text, exponent), 38, scale)
		check("parse", new(big.Rat).Mul(a.exact, power(exponent)), scale, HalfUp)(parsed, err == nil)
		if want, _ := a.exact.Float64(); a.x.Float(a.scale) != want {
			t.Fatalf("%s as float: got %v, want %v", text, a.x.Float(a.scale), want)
		}
	}
}

func TestParseErrors(t *testing.T) {
	for text, want := range map[string]error{
		"": ErrSyntax, "-": ErrSyntax, ".": ErrSyntax, "1.2.3": ErrSyntax, "1e": ErrSyntax, "e1": ErrSyntax,
		"1 ":  ErrSyntax,
		"100": ErrRange, "99.995": ErrRange, "1e2000000000": ErrRange, "007": nil, "1e-2000000000": nil,
		"0e2000000000": nil,
	} {
		if _, err := Parse(text, 4, 2); !errors.Is(err, want) {
			t.Errorf("%q: got %v, want %v", text, err, want)
		}
	}
}
