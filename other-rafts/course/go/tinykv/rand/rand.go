//go:build go1.27

// Package rand takes the place of math/rand in the copy of a solution. It draws the same number every time, because a
// server has to repeat itself. The check decides whose timer runs out.
package rand

import "math/rand"

// The types of math/rand.
type (
	Rand   = rand.Rand
	Source = rand.Source
)

type constant struct{}

func (constant) Seed(int64) {}

// Int63 is small, but not 0, at which Shuffle would draw again for ever.
func (constant) Int63() int64 { return 1 << 32 }

var shared = rand.New(constant{})

// NewSource returns the source that knows one number.
func NewSource(int64) Source { return constant{} }

// The functions of math/rand.
var (
	New, Seed, Perm, Shuffle = rand.New, shared.Seed, shared.Perm, shared.Shuffle
	Int, Int31, Int63        = shared.Int, shared.Int31, shared.Int63
	Intn, Int31n, Int63n     = shared.Intn, shared.Int31n, shared.Int63n
	Uint32, Uint64           = shared.Uint32, shared.Uint64
	Float32, Float64         = shared.Float32, shared.Float64
)
