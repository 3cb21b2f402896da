// Package contract decides whether the records of a Job Pipeline topic have the fields that its subscribers read.
//
// A publisher has a Type, and each subscriber a Reading. Compare matches the two, and a Contract, which the publisher
// keeps in the registry, judges another Type by all of its subscribers. The functions are pure, and any goroutine may
// call them. Package contractcheck applies them to the graph of a job.
package contract
