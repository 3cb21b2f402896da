//go:build unix

package main

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"time"
)

// click is like the records of the Kafka benchmark.
type click struct {
	TS, Status, Bytes          int64
	User, Page, Country, Agent string
	Millis                     float64
	Tags                       []string
}

func newClick(r *rand.Rand) click {
	return click{
		1_700_000_000_000 + r.Int64N(1e6), 200, r.Int64N(90000), fmt.Sprintf("u-%08x", r.IntN(500000)),
		fmt.Sprint("/products/item-", r.IntN(20000)), "DE", "Mozilla/5.0 (X11; Linux x86_64) Browser/120.0",
		float64(r.IntN(90000)) / 100, []string{"web", fmt.Sprint("exp-", r.IntN(9))},
	}
}

// order is nested, and its keys vary.
type order struct {
	ID     uint64
	At     time.Time
	Paid   bool
	Coupon string `json:",omitempty"`
	Items  []item
}

type item struct {
	SKU   string
	Count int32
	Price float64
}

func newOrder(r *rand.Rand) order {
	o := order{r.Uint64(), time.UnixMilli(r.Int64N(2e12)).UTC(), r.IntN(2) == 0, strings.Repeat("SALE", r.IntN(2)), nil}
	for range 1 + r.IntN(4) {
		o.Items = append(o.Items, item{fmt.Sprint("sku-", r.IntN(1e6)), r.Int32N(9), float64(r.IntN(1e4)) / 100})
	}
	return o
}

// post has a long text, with escapes and characters outside ASCII.
type post struct {
	Score float64
	Text  string
}

func newPost(r *rand.Rand) post {
	parts := []string{
		"The quick brown fox jumps over the lazy dog. ", "Grüße aus Köln! ", "日本語の文。", "She said \"no\".\n",
	}
	var text strings.Builder
	for range 5 + r.IntN(10) {
		text.WriteString(parts[max(r.IntN(8)-4, 0)])
	}
	return post{1 + r.Float64(), text.String()}
}
