// Package format maps the codecs and stored descriptions that several layers share.
//
//	avrowire       the schemas of Avro, and the primitives of its encoding
//	connectschema  the schemas of Kafka Connect, and how Debezium encodes decimals and times
//	csvcodec       CSV records and structs
//	csvscan        the cells of CSV records
//	exported       the structs of which a format would write nothing
//	hive           partition values in directory names
//	jsonfields     the fields of a struct that encoding/json reads and writes
//	jsonmethods    the methods by which a type writes or reads its own JSON
//	jsonscan       the tokens of JSON
//	jsonstruct     JSON objects into and out of Go structs, with vector instructions
//	keystore       the certificates and keys of Java clients: JKS, PKCS #12 and PEM
//	parquetfile    the footers and pages of Parquet files
//	protostruct    generated Protobuf messages, without reflection
//	snappy         a decoder of Snappy blocks for columns
//	sqlstate       what the state of a SQL operator holds, and which edits keep it
//	swar           digits and delimiters, eight bytes at a time
//	timetext       times as people and programs write them
//	watchstate     the files that a watching source has listed
package format
