package epoch_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/flink-go/flink-go/internal/testkit/prereq"
)

// A restarted table has nothing to read, so its readers ask for one checkpoint after the other. Its inputs only agree
// where its logs are held, and those requests must not keep them from meeting there.
func TestWaitingReadersDoNotKeepATableTorn(t *testing.T) {
	for seed := range prereq.Size(12, 300) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			b := newBank(t, seed)
			b.rarity = oneOf(b.world, 2, 2, 20, 100)
			root := b.create(time.Second, relation{0, 0})
			joined := b.create(time.Second, root, relation{0, 1})
			for _, x := range b.tables {
				x.cost = oneOf[time.Duration](b.world, 10, 300, 900) * time.Millisecond
				x.logLag = oneOf[time.Duration](b.world, 0, 500, 1500, 3000) * time.Millisecond
			}
			b.run(20*time.Second + time.Duration(b.random.IntN(800))*beat)
			joined.awaited = true
			joined.stop(time.Duration(b.random.IntN(3000)) * time.Millisecond)
			took := b.await(false, joined)
			if took > 30*time.Second {
				t.Errorf("a reader waits for %v, with lags of %v and %v", took, root.logLag, joined.logLag)
			}
		})
	}
}
