// Package connector maps what the connectors share with the SQL engine, but not with users.
//
//	sqlhooks  the functions of connectors that only SQL calls
package connector
