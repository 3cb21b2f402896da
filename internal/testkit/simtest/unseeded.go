//go:build !seeded

package simtest

// Seeded tells whether the runtime repeats its choices, so that a seed repeats a run step by step.
const Seeded = false

func swapWallOffset(*int64) (before *int64) { return nil }
