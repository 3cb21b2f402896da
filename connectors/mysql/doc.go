// Package mysql reads, captures and writes tables of MySQL 8.0 and later, and of MariaDB.
//
// [Table] reads a table once and in parallel. [Changes] captures the changes of a table from the binary log, and
// [DatabaseChanges] those of many. [Append], [Upsert] and [Mirror] write to tables, and send the rows that the server
// rejects to their dead letters, if the job reads those.
//
// A record is a struct. Each exported field belongs to the column named by its `db` tag, or else to the column with the
// same name apart from case and underscores. `db:"-"` excludes a field. Use pointers for columns that may be NULL.
// A string or []byte holds the text of any column. Numbers, bool, time.Time in UTC, time.Duration for TIME, and types
// with Scan and Value methods convert as usual, and an overflow is an error. All other types are JSON.
//
// dsn has the form USER:PASSWORD@tcp(HOST:3306)/DATABASE of github.com/go-sql-driver/mysql, with its parameters tls,
// timeout and readTimeout, and session variables. It never appears in plans, logs or errors. A table is NAME or
// DATABASE.NAME, where each part may be in backticks.
package mysql
