// Package control maps the code that decides how and from which state a job runs. The endpoints that use it are in
// runtime/.
//
//	submission      encodes and decodes the JobGraph of a request, within its limits
//	jobcheck        validates JobGraphs
//	locations       refuses directories from which state could not be restored
//	jobmasterapi    the contract between the Dispatcher and its JobMasters
//	staging         decides whether a batch job runs stage by stage
//	jobstart        decides from which state a JobMaster starts its job
//	blocklist       decides which TaskManagers jobs avoid after failures
//	jobfolder       tells a deleted checkpoint folder from one whose mount is gone
//	rescale         changes the parallelism of a job or its vertices, and says which of them are tied
//	move            the state machine of an upgrade, a rollback or a rescale
//	changes         the history of a job's moves, with their output gaps
//	joined          makes one checkpoint of those of a job and its refill
//	standin         upgrades a job that has ended, through a dormant one
//	lineage         finds the operator that continues each state of a changed program
//	change          adapts the next version of a job to its state, and says whether the two fit
//	captures        detects operators that two processes created in a different order
//	jobbinary       starts job binaries in their roles
//	shipped         hands settings and side files to the processes of a job
//	sqljob          the script of a SQL job, and what the SQL gateway asks its child
//	catalog         the stored tables, views and materialized tables, and the rules for changing them
//	subscription    the protocol of a Job Pipeline subscriber
//	contract        says whether a topic has the fields that its subscribers read
//	epoch           keeps a graph of materialized tables consistent
//	splits          assigns the splits of a source to its subtasks
//	resume          makes an embedded job, or one with pushed inputs, continue from its last checkpoint
//	history         archives ended jobs in storage, and reads them back
//	storedregistry  keeps the registry of a single JobManager in storage
//	backup          writes and reads backups of the registry
//	catchup         brings an outdated registry up to date with the checkpoint storage, and fences the old cluster
package control
