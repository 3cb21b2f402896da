// Package sys maps small packages that know nothing of streams. They import nothing else of the project.
//
//	accesskeys  carries the keys for an object store in a context
//	clip        shortens text for messages, and suggests spellings
//	fileaccess  keeps SQL from the files and variables of its cluster
//	fsync       makes files durable
//	funccode    compares functions by their machine code
//	hugeheap    huge pages for the heap
//	landlock    takes rights from child processes
//	lazy        regular expressions that are compiled at their first use
//	memory      the budget of a worker's buffers, and who holds its memory
//	plural      counts in messages
//	proc        figures of processes and the machine
//	rawmem      unsafe access to values of any type
//	reload      values that follow the files from which they were read
//	retry       backoff and interruptible sleeps
//	secret      recognizes and masks passwords, tokens and keys
//	sqlerr      errors with a SQLSTATE
//	statusline  a line on the terminal that changes in place
package sys
