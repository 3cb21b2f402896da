// Package iceberg reads and writes the tables of Apache Iceberg through a REST catalog.
//
// [Table] reads one snapshot in parallel, and [Appends] follows a table to which rows are added. Both read Parquet
// files in formats 1 to 3, with position deletes, deletion vectors and equality deletes. Tables are named
// namespace.table. For tables on S3, the program passes job.Storage("s3", s3.Scheme()) to job.Execute.
//
// A record is a struct. Each exported field belongs to the column named by its `iceberg` tag, or else to the column
// with the same name apart from case and underscores. `iceberg:"-"` excludes a field. Structs, slices and maps nest.
// Use pointers for columns that may be NULL. A date or timestamp is read as a time.Time in UTC, a time as a
// time.Duration, a decimal as a string, big.Rat or float64, and a UUID as a string or [16]byte.
package iceberg
