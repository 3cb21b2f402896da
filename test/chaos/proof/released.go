package main

// released are faults of release 0.6.0. Each history is narrowed to some kinds of steps, because the first fault that
// a run meets ends it. A seed does not decide the timing, so it may be worth a second try.
var released = []fault{
	{name: "SIGHUP ends a JobManager", searches: histories("-rounds 2 -only reload", signs{
		failure: `crash: jm\d has ended without a fault: signal: hangup`,
	}, 2)},
	{name: "a new CA breaks the followers", searches: histories("-rounds 2 -only rotate-secrets|move-leader", signs{
		failure: `(?s)cluster: .*/(overview|members): 5\d\d .*unknown authority`,
	}, 111)},
	{name: "a TaskManager with a full disk is kept", searches: histories("-rounds 20 -only lasting-full-disk", signs{
		failure:  `lasting-full-disk.* progress: `,
		timeline: `begins: \[tm\d\]\n.* ends\n.*registry status`,
		logs:     `(?s)(checkpoint aborted[^\n]*no space left on device.*){10}`,
	}, 68)},
	{name: "a rescale loses the order of a key", searches: histories("-rounds 3 -only rescale|burst", signs{
		failure:  `^[ps]ub\d+: (order|state): key`,
		timeline: `flink-go rescale`,
	}, 256, 1248)},
	{name: "a rescale misplaces a reinterpreted stream", searches: histories("-rounds 2 -only rescale|burst", signs{
		failure: `progress: |operation: |jobs: `,
		logs:    `the stream is not divided by this key`,
	}, 11669, 5734)},
	{name: "an upgrade drops a renamed field of state", searches: histories("-rounds 1 -only upgrade-renamed", signs{
		failure:  `order: .* but was counted as 1$`,
		timeline: `flink-go upgrade`,
	}, 7)},
	{name: "a dropped table stays a subscriber", searches: histories("-rounds 4 -only create-table|drop-table", signs{
		failure: `leftovers: .* still has the subscriber .*table\d+`,
	}, 460)},
	{name: "a subscriber is stuck without its publisher", searches: histories("-rounds 1 -only stop|rescale", signs{
		failure:  `(stop|rescale):\d+: operation: `,
		timeline: `(?s)pub\d+ \(FINISHED\).*explain sub.*(may still roll back|does not answer)`,
	}, 225)},
	{name: "checkpoints complete on a disk that is not shared", searches: histories(
		"-rounds 1 -only missing-mount|rescale", signs{
			failure: `progress: |operation: |jobs: `,
			logs:    `job fails.*restore from .*/chk-\d+: .*find state file .*: it is missing`,
		}, 5375, 5375)},
	{name: "a table is lost after a gap in its storage", searches: histories(
		"-rounds 2 -only create-table|missing-mount|move-leader", signs{
			failure:  `^table\d+: (progress|state): `,
			timeline: `checkpoints are gone`,
		}, 6688, 18743)},
	{name: "the leader leaks a socket for each table", searches: histories(
		"-mode soak -rounds 8 -only create-table", signs{failure: `level: .*jm\d: \[[\d ]+\] sockets`}, 7)},
	{name: "explain blames the collector for a function that waits", searches: histories(
		"-mode explain -rounds 2 -only slow-service", signs{
			failure:  `^explain: `,
			timeline: `wrong: garbage-collection`,
		}, 2, 3)},
}
