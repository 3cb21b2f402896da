module github.com/flink-go/flink-go/bench/peers/pipeline

go 1.26.0

require (
	github.com/nats-io/nats.go v1.55.0
	github.com/twmb/franz-go v1.22.4
	github.com/twmb/franz-go/pkg/kadm v1.19.0
	golang.org/x/sys v0.51.0
)

require (
	github.com/klauspost/compress v1.21.0 // indirect
	github.com/nats-io/nkeys v0.4.16 // indirect
	github.com/nats-io/nuid v1.0.1 // indirect
	github.com/pierrec/lz4/v4 v4.1.35 // indirect
	github.com/twmb/franz-go/pkg/kmsg v1.15.3 // indirect
	golang.org/x/crypto v0.61.0 // indirect
)

require github.com/flink-go/flink-go v0.0.0

replace github.com/flink-go/flink-go => ../../..
