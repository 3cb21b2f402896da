package main

import (
	"cmp"
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/flink-go/flink-go/formats/json"
)

// runBare does the work of a job in one loop and one transaction, with the same JSON codec. It has no checkpoints, no
// watermarks and no shuffle.
func runBare(ctx context.Context, name, broker, output string) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(broker), kgo.ConsumeTopics(inputTopic),
		kgo.DefaultProduceTopic(output),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.TransactionalID(output),
		kgo.TransactionTimeout(15*time.Minute),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		return err
	}
	defer client.Close()
	err = client.BeginTransaction()
	encoder, sent := json.NewEncoder(), kgo.AbortingFirstErrPromise(client)
	emit := func(v any) {
		value, encodeErr := encoder.Append(make([]byte, 0, 256), v)
		err = cmp.Or(err, encodeErr)
		client.Produce(ctx, &kgo.Record{Value: value}, sent.Promise())
	}
	var c click
	sums := map[pageMinute]int64{}
	for read := 0; read < *records && err == nil; {
		fetches := client.PollFetches(ctx)
		err, read = fetches.Err(), read+fetches.NumRecords()
		for r := range fetches.RecordsAll() {
			if err = cmp.Or(err, json.Decode(r.Value, &c)); name == "window" {
				sums[pageMinute{c.Page, c.TS / 60000}] += c.Bytes
			} else if c.Status == 200 {
				emit(&c)
			}
		}
	}
	for key, bytes := range sums {
		emit(&traffic{key.page, bytes})
	}
	if err = cmp.Or(err, client.Flush(ctx), sent.Err()); err != nil {
		return err
	}
	return client.EndTransaction(ctx, kgo.TryCommit)
}
