// Package ledger defines the records of the audit program and knows what its output must be, however often the job
// that wrote it was killed: docs/design/failure-model.md. Everything is a function of the plan, so nothing need be remembered.
package ledger
