// Package sim runs a cluster of real endpoints (Dispatcher, ResourceManager, JobMasters, TaskExecutors) in a
// testing/synctest bubble. Every message and worker step waits for a driver, which chooses by a seed what happens next:
// deliver, drop, duplicate, fail a task, kill a TaskManager.
//
// The driver releases one event, waits until the bubble is idle, and checks the invariants. A failing run prints the
// command that replays it. With the seeded runtime of internal/testkit/simtest a seed repeats every step; without it,
// goroutines that race within a step may vary.
//
// TestSeeds checks slots and scheduling with tasks that process nothing. TestExactlyOnce runs real tasks with in-memory
// connections, on a Disk that fails, stalls and loses replies. Partitioned TaskManagers keep running for a while, and a
// script acts as the user. Committed output must be exact, every retained checkpoint restorable at any time, and no
// other file left. TestShapes runs the generated jobs of internal/testkit/shapes. TestRefillsAndRollouts moves fixed,
// adaptive and reactive jobs. With the seeded runtime, the wall clocks of the processes also differ and jump.
// The tests named TestSwarm give each seed another mix of features and faults.
//
// A Crash kills a process at a given checkpoint step; TestCrashAtEveryCheckpointStep tries each.
package sim
