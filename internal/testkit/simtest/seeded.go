//go:build seeded

package simtest

import "time"

// Seeded tells whether the runtime repeats its choices, so that a seed repeats a run step by step.
const Seeded = true

func swapWallOffset(offset *int64) (before *int64) { return time.SwapWallOffset(offset) }
