// Package sqlhooks gives the SQL engine the functions of connectors that are no part of their API.
//
// A connector sets its variables when it is initialized, and they never change afterwards. Because the connectors
// import this package, their own types appear here as any.
package sqlhooks

import "context"

// ForgottenFiles returns how many files a source with file.Watch has seen go, given its discovery state.
var ForgottenFiles func(discoveryState []byte) (int, error)

// Kafka returns the topics of a *kafka.SourceConfig.
var Kafka func(config any) Topics

// Topics are those that a Kafka source reads.
type Topics interface {
	// ReadAs changes the configuration.
	ReadAs(Role)
	// HasRecords reports whether some of the topics has had a record that is still retained.
	HasRecords(ctx context.Context) (bool, error)
	// MissingHistory says which records a refill would miss, because retention or compaction has removed them, or
	// returns "". read has the positions of the running job, by split.
	MissingHistory(ctx context.Context, read map[string][][]byte) (string, error)
	// KeyPartitioner returns the function by which a sink would now choose the partition of a key in the only topic.
	KeyPartitioner(ctx context.Context) (func(key []byte) int32, error)
}

// Role says what the records of topics are to a SQL job.
type Role int

// The roles.
const (
	// Events all count. It is the role of any source of a Go program.
	Events Role = iota
	// Upserts replace the earlier records of their keys, so compaction removes nothing that counts.
	Upserts
	// Target has the upserts that a refill compares with its result. A Stop at Latest waits for the transactions that
	// are open, and reads those that commit.
	Target
)

// RecordAttributes are what a Kafka record has besides its message. A decoder of batches with a method
// UseAttributes(*RecordAttributes) first gets the place where those of each message are while it is added.
type RecordAttributes struct {
	TimestampType string // CreateTime, LogAppendTime or NoTimestampType
	LeaderEpoch   int32  // negative if the record's format has none
}

var (
	// Postgres returns the table of a postgres.Relation.
	Postgres func(relation any) Table
	// CaptureTogether returns a postgres.ChangesOption that replaces the relation of a source by several, whose rows have
	// their index as TextRow.Table. It must be the first option. The source connects by the DSN of the first table, and
	// can restore the state of a source of one.
	CaptureTogether func(tables []Captured) any
	// SearchNeighbors makes a *postgres.Lookup by a vector find its neighbors, the nearest first. Each has its score as a
	// further value.
	SearchNeighbors func(lookup any, s Search)
)

// Table is a target of a refill in PostgreSQL.
type Table interface {
	HasRows(ctx context.Context) (bool, error)
	// DeletionEffects says what is lost if a row is deleted and inserted again, or returns "". It also describes the
	// relation's Key.
	DeletionEffects(ctx context.Context) (effects string, key []KeyColumn, err error)
}

// KeyColumn says how a column stores its values.
type KeyColumn struct {
	Type     uint32 // the OID; for a domain, that of its base
	Modifier int32  // as in pg_attribute.atttypmod
	Bytewise bool   // it has no collation that takes different texts for one
}

// Captured is one of the tables that share a replication slot.
type Captured struct {
	Relation any // a postgres.Relation
	// Name is the table's name in the job. A table that an upgrade reads under another name gets a new snapshot.
	Name      string
	WholeRows bool // it requires REPLICA IDENTITY FULL
}

// MaxNeighbors is the most rows that a search in an HNSW index can be made to consider at once.
const MaxNeighbors = 1000

// Search describes a search for the rows whose vectors, of pgvector's type vector or halfvec, are nearest to a key.
type Search struct {
	// Metric is cosine, inner-product, euclidean or manhattan. The score of a row is the cosine, the inner product, or
	// 1 / (1 + distance).
	Metric    string
	Neighbors int // from 1 to MaxNeighbors
	// Candidates and Probes are hnsw.ef_search and ivfflat.probes, or 0 for the server's settings.
	Candidates, Probes int
}
