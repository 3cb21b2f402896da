package model

import "slices"

// MinSamples is the least length of a series for Grows.
const MinSamples = 8

// Grows reports whether the use of a resource does not level off. The first quarter of the series is warm-up. Of the
// others only the minima count, so that garbage and logs may pile up between their collections. It grows if both steps
// between those exceed the noise, and the second is more than half of the first.
func Grows(series []int64, noise int64) (minima [3]int64, grows bool) {
	for i := range minima {
		minima[i] = slices.Min(series[(i+1)*len(series)/4 : (i+2)*len(series)/4])
	}
	first, second := minima[1]-minima[0], minima[2]-minima[1]
	return minima, first > noise && second > noise && 2*second > first
}
