// Package shared maps the code that several connectors use.
//
//	awslogin       gives the credentials with which a connector signs its requests to AWS
//	dbbuffer       keeps the rows on their way from and to a database within the worker's budget
//	dbfield        matches the fields of structs with the columns of a database
//	dblog          has what the sources that read the log of a database share
//	dbschema       decides whether a job can follow the migration of a captured table
//	cdctable       has what their SQL sides share
//	mirrortable    has what a connector tells the mirror of a whole database
//	httpretry      decides whether and when a failed HTTP request is worth another try
//	keyless        resumes the scan of a table without a key
//	lookuplimit    bounds the answer of a database to a lookup
//	protoheader    reads and makes the schema registry's header of Protobuf messages
//	schemaref      has the rules for resolving a schema of a registry
//	sinkkey        hashes the keys by which sinks get their records
//	taskport       opens the port on which a subtask serves other jobs or clients
//	upload         sends the files of sinks to remote storage
//	connectortest  runs any source or sink without a cluster
package shared
