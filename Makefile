# Every target describes itself after `##`; `make` alone prints them.
SHELL := bash
.SHELLFLAGS := -euo pipefail -c
export CGO_ENABLED ?= 0
TOOLS     := $(CURDIR)/.cache/tools
LINTER    := $(TOOLS)/golangci-lint
MODULES    = $(dir $(shell git ls-files go.mod '*/go.mod'))
GO_FILES   = $$(git ls-files '*.go' ':!*.pb.go' ':!*_go127.go')
PLATFORMS ?= linux/amd64 linux/arm64 darwin/amd64 darwin/arm64

# The checks and the demo use the same flags, so each package is compiled once. Without debug information, and with few
# GC cycles in the compiler, that takes less CPU time. The analyzers of go vet run once, in lint.
CHECKS := unit-compile unit-sql unit-others smoke test-deps programs releases lint typecheck api-check race \
  race-compile sim sim-unit sim-compile e2e servers setups clusters ui-test fuzz
CHECK_FLAGS := -trimpath -buildvcs=false -gcflags=all=-dwarf=false -ldflags=-w -vet=off '-toolexec=env GOGC=400'
$(CHECKS) demo: export GOFLAGS := $(GOFLAGS) $(CHECK_FLAGS)

# Property tests draw the same cases in every run of make. RAPID_SEED=0, like plain go test, draws new ones.
export RAPID_SEED ?= 1

# $(call size,SAMPLE,LONG) chooses like prereq.Size does in tests.
size = $(if $(filter 1,$(FLINKGO_LONG)),$2,$1)

# $(call go_test,ARGS) runs tests. In a stage of test-all, it also records how long each took.
go_test = go test -count 1 -timeout $(call size,40m,3h) $(if $(TEST_TIMES),-json $1 | $(TOOLS)/testlog $(TEST_TIMES),$1)

# With TURN set to 0 or 1, as in CI, a target leaves out the scenarios that test/turns.txt gives the other turn.
OTHER_TURN = "$$(tools/other-turn.sh $@)"

.PHONY: $(CHECKS) help all build dist image demo test unit test-all test-long sim-pipelines fmt generate ui ui-check \
  chaos chaos-ha chaos-pipeline stress bench clean

help: ## Show this list
	@awk -F':.*## ' '/^[a-z0-9-]+:.*## /{printf "  make %-14s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

all: build lint test ## Build, lint and test

demo: ## Revenue per product in event-time windows for 20 seconds, with the dashboard on a free port
	@FLINKGO_SETTINGS='{"rest.port":"0"}' go run ./examples/demo

build: ## Static binaries into bin/
	@mkdir -p bin
	go build -trimpath -o bin/ ./cmd/...

dist: ## Release archives with checksums, into dist/ (PLATFORMS="linux/amd64 ...")
	PLATFORMS="$(PLATFORMS)" tools/dist.sh

image: ## The container image as an archive in dist/, without Docker (IMAGE=name:tag, PROGRAMS="job binaries to add")
	tools/image.sh $(PROGRAMS)

test: unit smoke ## Every package, and a smoke test on real processes; needs only Go and make

test-all: ## test, plus lint, compatibility, end-to-end, real servers, browser, race detector, simulation
	@tools/test-all.sh

test-long: ## test-all with the long form of each test instead of its sample; takes hours
	FLINKGO_LONG=1 $(MAKE) test-all

test-deps: ## Install what test-all needs (Debian packages need root or sudo)
	test/e2e/servers/install.sh

# Tests build what they need themselves. test-all runs these two while it waits for test-deps.
programs: $(TOOLS)/testlog
	go mod download
	go list -export ./cmd/... ./examples/... ./test/e2e/programs/... >/dev/null

releases:
	go run ./internal/testkit/release/build

# Tests often wait, so more packages run than there are cores.
PACKAGES_AT_ONCE = -p $$(($$(getconf _NPROCESSORS_ONLN) + 1))

# test-all sets IN_TEST_ALL. It leaves the simulations to sim-unit, where a seed that has passed always passes.
PIPELINE_SIMULATIONS = ^TestSimulatedPipeline

# Outside test-all, test/sql runs in its short form, and the two most expensive other tests run some of their cases.
WHOLE = $(IN_TEST_ALL)$(call size,,1)
BEYOND_THE_SAMPLE = ^TestScriptsRunOrAreRefused$$/^[^a-c]|^TestCrashAtEveryUpgradeStep$$/./^[^hd]

# The tests of test/sql keep only one core busy.
unit: unit-compile ## The tests of every package
	@$(MAKE) --no-print-directory -j 2 unit-sql unit-others

# Two go commands that run at once would each compile the packages that both need.
unit-compile:
	go list -test -export ./test/sql >/dev/null

unit-sql:
	$(call go_test,$(if $(WHOLE),,-short) -skip $(OTHER_TURN) ./test/sql)

unit-others:
	$(call go_test,$(call size,-short) $(PACKAGES_AT_ONCE) \
	  -skip $(OTHER_TURN)$(if $(IN_TEST_ALL),'|$(PIPELINE_SIMULATIONS)')$(if $(WHOLE),,'|$(BEYOND_THE_SAMPLE)') \
	  $$(go list ./... | grep -v -e '/test/sql$$' $(if $(IN_TEST_ALL),-e '/internal/testkit/sim$$')))

# End-to-end tests mostly wait for timeouts and checkpoints, so more of them run at once than there are cores.
E2E   = -tags e2e -parallel 4 ./test/e2e
SMOKE = '^TestScripts$$/^(session|perjob|leader|pipeline)$$'

smoke: ## A session cluster, a per-job cluster, high availability and a pipeline, on real processes (Linux)
ifeq ($(shell uname),Linux)
	$(call go_test,$(E2E) -run $(SMOKE) -smoke)
else
	@echo "SKIP: the smoke test needs Linux"
endif

e2e: ## All other tests on real processes: kills, bad input, binaries of the releases (E2EFLAGS="-run ...")
	$(call go_test,$(E2E) -skip $(SMOKE)'|'$(OTHER_TURN) $(E2EFLAGS))

# $(call tagged,FOLDERS) selects the tests of these folders that unit does not run.
tagged = -run "$$(tools/tagged-tests.sh $1)" $1
RESOURCE_PROVIDERS = ./test/kubernetes ./test/yarn ./test/mesos
SERVER_PACKAGES = $(filter-out ./test/e2e ./test/sql $(RESOURCE_PROVIDERS), \
  $(sort $(patsubst %/,./%,$(dir $(shell git grep -l '^//go:build e2e' -- '*_test.go')))))

servers: ## Connectors, formats and storage against real servers (Kafka, PostgreSQL, S3, GCS, HDFS, ZooKeeper) and Python
	$(call go_test,-tags 'e2e gcs' $(PACKAGES_AT_ONCE) -skip $(OTHER_TURN) $(call tagged,$(SERVER_PACKAGES)))

setups: ## Jobs in each kind of deployment: kills, rescales, releases, wide rows in small workers, hung peers; DuckDB
	$(call go_test,-tags e2e -skip $(OTHER_TURN) $(call tagged,./test/sql))

# One after the other: each keeps two cores busy.
clusters: ## Session and per-job clusters on a real Kubernetes (needs root), a real YARN and a fake Mesos
	$(call go_test,-tags e2e -p 1 -skip $(OTHER_TURN) $(RESOURCE_PROVIDERS))

# The race detector needs cgo. With pebblegozstd, Pebble still uses the Go code that is released, and no C library.
RACE = -race -tags pebblegozstd $(call size,$$(tools/race-packages.sh),./...)

# These tests are large, and smaller ones run the same goroutines. Only test-long runs them with the race detector.
TOO_LARGE_FOR_RACE = JobsLeaveNothingBehind CrashAtEveryCheckpointStep RestoreMakesAtMostOneRequestPerMiB \
  RestoreFromCorruptReads SimulatedPipeline_ManualRestarts FilesAreReadOnceUnderAnyCrash SplitsHaveEachLineOnce Shapes \
  CleanupDuringRestoreKeepsNeededFiles JobManagerDiesInEachPhaseOfAStop CrashDuringRestoreKeepsTheSavepoint \
  CrashAtEveryUpgradeStep StateStaysWithinItsBudget CheckpointHasTheContentAtTheBarrier Conformance Upgrades \
  CheckpointsOfBoundedStateLevelOff NoDeadlockWithOverlappingCheckpoints JSONIsShort MatchesAgreeWithBruteForce \
  InvalidGraphIsRejectedBeforeStoring MalformedJSONBodiesAreRejected
RACE_SKIP = $(call size,-skip "^Test($$(echo $(TOO_LARGE_FOR_RACE) | tr ' ' '|'))$$")

# By default every process sleeps for a second before it exits.
race: ## Unit tests of concurrent and unsafe code, with the race detector and checkptr
	export CGO_ENABLED=1 GORACE=atexit_sleep_ms=0 FLINKGO_LONG=; \
	$(call go_test,-short $(PACKAGES_AT_ONCE) $(RACE_SKIP) $(RACE))

race-compile:
	CGO_ENABLED=1 go list -test -export $(RACE) >/dev/null

# Build flags for a Go runtime whose scheduling repeats with the seed.
SEEDED   = $$(go run ./internal/testkit/simtest/seeded)
SIMULATE = $(CURDIR)/.cache/sim.test -test.v -test.timeout 40m -test.run '^(TestSeeds|TestExactlyOnce)$$'

sim-compile:
	@mkdir -p .cache
	go test $(SEEDED) -c -o .cache/ ./internal/testkit/sim ./connectors/netty

SIM_UNIT = -test.timeout 40m $(call size,-test.short)
sim-unit: sim-compile ## The simulations of unit, with a Go runtime whose scheduling repeats
	(cd internal/testkit/sim && $(CURDIR)/.cache/sim.test $(SIM_UNIT)) & failed=0; \
	(cd connectors/netty && ../../.cache/netty.test $(SIM_UNIT) -test.run '$(PIPELINE_SIMULATIONS)') || failed=1; \
	wait $$! && exit $$failed

sim: ## Simulated clusters with 10,000 seeds, in two processes (SEEDS=n from FIRST, SEED=n for one)
	@mkdir -p .cache
	go test $(SEEDED) -c -o .cache/sim.test ./internal/testkit/sim
	cd internal/testkit/sim && $(CURDIR)/.cache/sim.test $(SIM_UNIT) -test.run '^TestSeedsRepeat$$'
	@cd internal/testkit/sim; if [ -n "$(SEED)" ]; then $(SIMULATE) -seed $(or $(SEED),0); exit; fi; \
	n=$$((($(or $(SEEDS),10000) + 1) / 2)); failed=0; \
	$(SIMULATE) -seeds $$n -first $(or $(FIRST),1) & \
	$(SIMULATE) -seeds $$n -first $$((n + $(or $(FIRST),1))) || failed=1; \
	wait $$! && exit $$failed

sim-pipelines: ## Simulated jobs that read each other, with 10,000 seeds (SEEDS=n)
	go test $(SEEDED) -timeout 60m ./connectors/netty -run SimulatedPipelines -seeds $(or $(SEEDS),10000)

# The linter's govet has all analyzers of go vet, so go vet does not run again.
lint: $(LINTER) ## gofmt, go mod tidy and golangci-lint with go vet, on all code and tests
	@files=$$(gofmt -l $(GO_FILES)); [ -z "$$files" ] || { echo "run make fmt:" $$files; exit 1; }
	@# unparam also parses files for newer compilers, and complains about them on standard error.
	export GOGC=200; exec 2> >(grep -v '_go127\.go:.* method must have no type parameters' >&2); \
	for module in $(MODULES); do (cd $$module && go mod tidy -diff && $(LINTER) run ./...) || exit; done
	@# The pattern ./... leaves out a folder that begins with an underscore.
	$(LINTER) run ./cmd/flink-go/_template

OTHER_PLATFORMS = $(filter-out $(shell go env GOOS)/$(shell go env GOARCH),$(PLATFORMS))
typecheck: $(TOOLS)/crosscheck ## Go's type checker for the other release platforms
	GOGC=400 $(TOOLS)/crosscheck $$(printf '%s\n' $(subst /,-,$(OTHER_PLATFORMS)) | grep -Ev $(OTHER_TURN) | tr - /)

api-check: $(TOOLS)/apicheck ## The exported Go API is compatible with every release; the tests of the tools
	cd tools && $(call go_test,./...)
	releases=$$(tools/release-source.sh --turn); GOGC=400 $(TOOLS)/apicheck $$releases .

fmt: ## Format all Go files
	gofmt -w $(GO_FILES)

generate: $(TOOLS)/protoc-gen-go $(TOOLS)/protoc-gen-go-grpc ## Generated code and pages (needs protoc)
	PATH="$(TOOLS):$$PATH" protoc -I. --go_out=. --go_opt=module=github.com/flink-go/flink-go \
	  --go-grpc_out=. --go-grpc_opt=module=github.com/flink-go/flink-go rpc/proto/*.proto
	go generate ./...

ui: ## The dashboard, from TypeScript to web/ui/dist (needs node and npm)
	cd web/ui && npm install --no-audit --no-fund && npm run build

ui-check: ## web/ui/src type-checks, and web/ui/dist is what it makes, and small (skips without node)
	web/ui/check.sh

ui-test: ## The dashboard in Chromium, with a real cluster (skips without node or chromium); SHOTS=dir keeps screenshots
	OTHER_TURN=$(OTHER_TURN) test/ui/run.sh

chaos: ## Real processes among faults for SECONDS (default 60), from SEED
	go run ./test/chaos -seconds $(or $(SECONDS),60) $(if $(SEED),-seed $(SEED))

chaos-ha: ## The long forms of the JobManager failover and partition tests, then chaos for SECONDS (default 300), from SEED
	FLINKGO_LONG=1 go test -tags e2e -count 1 -timeout 60m -v -run '^TestHA' ./test/e2e
	go run ./test/chaos -seconds $(or $(SECONDS),300) $(if $(SEED),-seed $(SEED)) -faults kill-leader,stop-leader,end-leader,kill-jobmanager,kill-jobmanagers,kill-all,cut-jobmanager,cut-taskmanager,kill-worker,kill-taskmanager

chaos-pipeline: ## A publisher and its subscriber, killed 200 times for each delivery
	FLINKGO_LONG=1 go test -tags e2e -count 1 -timeout 60m -v -run '^TestPipelineKills' ./test/e2e

stress: ## Unaligned checkpoints among kills and rescales for SECONDS (600), then REPEATS (1000) graphs that could deadlock
	@mkdir -p .cache
	go test -c -o .cache/task.test ./runtime/task
	@cd runtime/task; end=$$(($$(date +%s) + $(or $(SECONDS),600))); n=0; \
	while [ $$(date +%s) -lt $$end ]; do ../../.cache/task.test -test.timeout 20m -test.run '^TestInFlightRecords' >../../.cache/stress.log 2>&1 || { cat ../../.cache/stress.log; exit 1; }; n=$$((n + 1)); done; \
	echo "In-flight records: $$n runs of all shapes, nothing lost, repeated or out of its order"; \
	../../.cache/task.test -test.timeout 3h -test.failfast -test.run '^TestNoDeadlock' -test.count $$((($(or $(REPEATS),1000) + 29) / 30)) && echo "Deadlocks: $(or $(REPEATS),1000) graphs, none deadlocked"

bench: ## A benchmark (BENCH="WORKLOAD [flags]"; BENCH=-h lists them); see bench/README.md
	@bench/run.py $(BENCH)

fuzz: ## Each fuzz target for FUZZTIME (default 20s); FUZZ=regexp selects targets
	tools/fuzz.sh $(or $(FUZZTIME),20s) '$(FUZZ)'

clean: ## Remove what make made
	rm -rf bin dist .cache

# Tools are pinned in tools/go.mod.
$(LINTER): tools/go.mod
	@mkdir -p $(TOOLS)
	cd tools && GOBIN= go build -o $@ github.com/golangci/golangci-lint/v2/cmd/golangci-lint

$(TOOLS)/protoc-gen-go: tools/go.mod
	@mkdir -p $(TOOLS)
	cd tools && go build -o $@ google.golang.org/protobuf/cmd/protoc-gen-go

$(TOOLS)/protoc-gen-go-grpc: tools/go.mod
	@mkdir -p $(TOOLS)
	cd tools && go build -o $@ google.golang.org/grpc/cmd/protoc-gen-go-grpc

$(TOOLS)/apicheck $(TOOLS)/crosscheck $(TOOLS)/testlog: tools/go.mod $(wildcard tools/*/*.go tools/internal/*/*.go)
	cd tools && go build -o $@ ./$(@F)
