// Package file reads and writes files: text lines, JSON and CSV, and bulk formats through Bulk and WriteBulk.
//
//	lines := stream.From(env, file.Lines("logs", file.In("s3://archive/logs/*.gz")))
//	stream.To(counts, file.WriteJSON[Count]("out"))
//
// A source finds its files in subtask 0 and cuts them into splits, ranges of bytes that any subtask may read; small
// files share a split unless splits have watermarks. Local files must be there on every machine that runs the job.
// Faults of the data name file and byte offset; OnBadRecord says what happens then.
//
// A sink writes part files, hidden until a checkpoint commits them.
//
// Remote storage is reached through what the program passes to job.Storage, so this package links no SDK.
package file
