package main

import (
	"bufio"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
)

const (
	files = 2

	csvHeader = "ts,user,page,country,status,bytes,millis,agent\n"
	csvLine   = `%d,u-%08x,/products/item-%d,%s,%d,%d,%.2f,"Mozilla/5.0 (X11, Linux x86_64) Browser/%d.0"` + "\n"
	jsonLine  = `{"ts":%d,"user":"u-%08x","page":"/products/item-%d","country":%q,"status":%d,"bytes":%d,"millis":%.2f,` +
		`"agent":"Mozilla/5.0 (X11; Linux x86_64) Browser/%d.0","tags":["web","exp-%d"]}` + "\n"
)

var countries = []string{"DE", "US", "JP", "BR", "IN", "FR"}

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "gen:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	csv, extension := len(args) > 0 && args[0] == "-csv", "jsonl"
	if csv {
		args, extension = args[1:], "csv"
	}
	if len(args) != 2 {
		return errors.New("usage: gen [-csv] DIR N")
	}
	events, err := strconv.Atoi(args[1])
	if err != nil {
		return fmt.Errorf("number of events: %w", err)
	}
	if err := os.MkdirAll(args[0], 0o755); err != nil {
		return err
	}
	random := rand.New(rand.NewPCG(1, 2))
	g := generator{csv: csv, random: random, pages: rand.NewZipf(random, 1.1, 4, 20000), windows: map[pageMinute]bool{}}
	for first := range files {
		if err := g.writeFile(filepath.Join(args[0], fmt.Sprintf("clicks-%d.%s", first, extension)), first, events); err != nil {
			return err
		}
	}
	if csv {
		fmt.Printf("csv %d %d\n", len(g.windows), g.allBytes)
		return nil
	}
	fmt.Printf("etl %d %d\nwindow %d %d\n", g.successful, g.successfulBytes, len(g.windows), g.allBytes)
	return nil
}

type pageMinute struct{ page, minute int64 }

// generator draws events and adds up the results that the jobs must have.
type generator struct {
	csv                                   bool
	random                                *rand.Rand
	pages                                 *rand.Zipf
	windows                               map[pageMinute]bool
	successful, successfulBytes, allBytes int64
}

// writeFile writes one file's share of the events. There is one event per millisecond, up to 2 s out of order.
func (g *generator) writeFile(path string, first, events int) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	w, r := bufio.NewWriter(f), g.random
	if g.csv {
		fmt.Fprint(w, csvHeader)
	}
	for i := first; i < events; i += files {
		ts := 1_700_000_000_000 + int64(i) - r.Int64N(2000)
		page, size, status := int64(g.pages.Uint64()), r.Int64N(90000), 304
		if r.IntN(2) != 0 {
			status = 200
			g.successful++
			g.successfulBytes += size
		}
		g.allBytes += size
		g.windows[pageMinute{page, ts / 60000}] = true
		user, country := r.IntN(500000), countries[r.IntN(len(countries))]
		fields := []any{ts, user, page, country, status, size, r.Float64() * 900, 100 + r.IntN(40), r.IntN(9)}
		if g.csv {
			fmt.Fprintf(w, csvLine, fields[:len(fields)-1]...) // without the tags
		} else {
			fmt.Fprintf(w, jsonLine, fields...)
		}
	}
	return errors.Join(w.Flush(), f.Close())
}
