# Every target describes itself after `##`; `make` alone prints them.
SHELL := bash
.SHELLFLAGS := -euo pipefail -c
TOOLS     := $(CURDIR)/.cache/tools
LINTER    := $(TOOLS)/golangci-lint
MODULES    = $(dir $(shell git ls-files go.mod '*/go.mod'))
GO_FILES   = $$(git ls-files '*.go' ':!*.pb.go')
PLATFORMS ?= linux/amd64 linux/arm64 darwin/amd64 darwin/arm64

# go.mod hides this package from the pattern ./...
GCS := ./runtime/checkpoint/storage/gs

# These flags do not change the build cache, so make shares it with plain go test. The analyzers of go vet run once, in
# lint. Packages compile side by side, and each takes less CPU time with one thread and few GC cycles.
CALLERS_FLAGS := $(shell go env GOFLAGS)
ifeq ($(findstring -toolexec,$(CALLERS_FLAGS)),)
export GOFLAGS := -vet=off '-toolexec=env GOGC=800 GOMAXPROCS=1' $(CALLERS_FLAGS)
endif

# $(call go_test,ARGS) runs tests. In a stage of test-all, it also records how long each took.
go_test = go test -count 1 -timeout $(if $(filter release,$(TEST_SIZE)),6h,40m) \
  $(if $(TEST_TIMES),-json $1 | $(TOOLS)/testlog $(TEST_TIMES),$1)

# $(call stage,FLAGS) runs the tests of a target: the day's sample with TEST_SIZE=ci, and otherwise all.
stage = tests=$$($(TOOLS)/sample $@); $(call go_test,$1 $$tests)

# The day of the last commit selects the sample, so a fix on the same day meets the test that has failed.
DAY = $(or $(TEST_DAY),$(shell echo $$(($$(git log -1 --format=%ct) / 86400))))
ifeq ($(TEST_SIZE),ci)
export TEST_DAY := $(DAY)
endif

# Tests often wait, so $(call more_packages,N) runs N packages more than there are cores.
more_packages = -p $$(($$(getconf _NPROCESSORS_ONLN) + $1))

.PHONY: $(shell grep -oE '^[a-z0-9-]+:' Makefile | tr -d :)

help: ## Show this list
	@awk -F':.*## ' '/^[a-z0-9-]+:.*## /{printf "  make %-14s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

all: build lint test ## Build, lint and test

demo: ## Revenue per product in event-time windows for 20 seconds, with the dashboard on a free port
	@FLINKGO_SETTINGS='{"rest.port":"0"}' go run ./examples/demo

build: ## Static binaries into bin/
	@mkdir -p bin
	CGO_ENABLED=$(or $(CGO_ENABLED),0) go build -trimpath -o bin/ ./cmd/...

dist: ## Release archives with checksums, into dist/ (PLATFORMS="linux/amd64 ...")
	PLATFORMS="$(PLATFORMS)" tools/dist.sh

image: ## The container image as an archive in dist/, without Docker (IMAGE=name:tag, PROGRAMS="job binaries to add")
	tools/image.sh $(PROGRAMS)

# The three sizes of tests

# The two stages run at once, so what both need is compiled first.
test: ## Quick size: every package, and a smoke test on real processes; needs only Go and make
	go list -export ./cmd/flink-go >/dev/null
	@$(MAKE) --no-print-directory -j 2 unit smoke

test-all: ## CI size: test, lint, types, and the day's sample of each kind of larger test
	@TEST_SIZE=ci tools/test-all.sh

test-long: ## Release size: every test in its long form; takes hours, and skips the stages that this source has passed
	@TEST_SIZE=release tools/test-all.sh

test-plan: $(TOOLS)/sample ## Which of the larger tests test-all runs, and why it leaves out the others
	@TEST_SIZE=ci TEST_DAY=$(DAY) $(TOOLS)/sample plan

# Their stages

# Slow packages that would be last start first. Fewer GC cycles save time; the release size keeps the default.
unit: ## The tests of go test ./...
	$(if $(TEST_SIZE),,GOGC=400) $(call go_test,$(call more_packages,2) ./test/... ./web ./...)

# End-to-end tests mostly wait for timeouts and checkpoints, so more of them run at once than there are cores.
E2E = -tags e2e -parallel 4

smoke: ## A session cluster, a per-job cluster, high availability and a pipeline, on real processes (Linux)
ifeq ($(shell uname),Linux)
	$(call go_test,$(E2E) -run '^TestSmoke$$' ./test/e2e -smoke)
else
	@echo "SKIP: the smoke test needs Linux"
endif

test-deps: ## Install what test-all needs (Debian packages need root or sudo)
	test/e2e/servers/install.sh

# Tests build what they need themselves. test-all runs these two while it waits for test-deps.
programs: $(TOOLS)/testlog $(TOOLS)/sample
	go mod download
	go list -export ./cmd/... ./examples/... ./test/e2e/programs/... >/dev/null

releases:
	go run ./internal/testkit/release/build

e2e: $(TOOLS)/sample ## All other tests on real processes: kills, bad input, binaries of the releases
	$(call stage,$(E2E))

campaigns: export TEST_SIZE = release
campaigns: $(TOOLS)/sample ## An hour of generated faults, the score of explain and a soak, in the release size
	$(call stage,$(E2E))

# With the tag disable_grpc_modules, only half of Google's cloud SDK is compiled.
servers: $(TOOLS)/sample ## Connectors, formats and storage against real servers (Kafka, PostgreSQL, S3, ...) and Python
	$(call stage,-tags 'e2e gcs disable_grpc_modules' $(call more_packages,1))

setups: $(TOOLS)/sample ## SQL in each kind of deployment, beside DuckDB, and on the stored state of the releases
	$(call stage,-tags e2e)

# One after the other: each keeps two cores busy.
clusters: $(TOOLS)/sample ## Clusters on a real Kubernetes (needs root), a real YARN and a fake Mesos
	$(call stage,-tags e2e -p 1)

ui-test: $(TOOLS)/sample ## The dashboard in Chromium, with a real cluster; SHOTS=dir keeps screenshots
	subjects=$$($(TOOLS)/sample $@); SUBJECTS=$$subjects test/ui/run.sh

# The race detector needs cgo. With pebblegozstd, Pebble still uses the Go code that is released, and no C library.
RACE = -race -tags pebblegozstd

# By default every process sleeps for a second before it exits.
race: $(TOOLS)/sample ## The quick tests with the race detector and checkptr
	export CGO_ENABLED=1 GORACE=atexit_sleep_ms=0; $(call stage,$(RACE) $(call more_packages,1))

race-compile: $(TOOLS)/sample
	export CGO_ENABLED=1; go list -test -export $(RACE) $$($(TOOLS)/sample race) >/dev/null

# Build flags for a Go runtime whose scheduling repeats with the seed.
SEEDED   = $$(go run ./internal/testkit/simtest/seeded)
SCENARIOS = TestSeeds|TestExactlyOnce|TestRefillsAndRollouts|TestLastingFaults|TestAdaptiveIsNoWorseThanFixed
SIMULATE = $(CURDIR)/.cache/sim.test -test.v -test.timeout 6h -test.run '^($(SCENARIOS))$$'

sim: ## Simulated clusters with 10,000 seeds, in two processes (SEEDS=n from FIRST, SEED=n for one)
	@mkdir -p .cache
	go test $(SEEDED) ./internal/testkit/simtest
	go test $(SEEDED) -c -o .cache/sim.test ./internal/testkit/sim
	cd internal/testkit/sim && $(CURDIR)/.cache/sim.test -test.run '^TestSeedsRepeat$$'
	@cd internal/testkit/sim; if [ -n "$(SEED)" ]; then $(SIMULATE) -seed $(or $(SEED),0); exit; fi; \
	n=$$((($(or $(SEEDS),10000) + 1) / 2)); failed=0; \
	$(SIMULATE) -seeds $$n -first $(or $(FIRST),1) & \
	$(SIMULATE) -seeds $$n -first $$((n + $(or $(FIRST),1))) || failed=1; \
	wait $$! && exit $$failed

sim-pipelines: ## Simulated jobs that read each other, with 10,000 seeds (SEEDS=n)
	go test $(SEEDED) -timeout 6h ./connectors/netty -run SimulatedPipelines -seeds $(or $(SEEDS),10000)

lint: lint-code lint-headers ## gofmt, go mod tidy and golangci-lint with go vet, on all code and tests

# The linter's govet has all analyzers of go vet, so go vet does not run again.
lint-code: $(LINTER)
	@files=$$(gofmt -l $(GO_FILES)); [ -z "$$files" ] || { echo "run make fmt:" $$files; exit 1; }
	export GOGC=200; \
	for module in $(MODULES); do (cd $$module && go mod tidy -diff && $(LINTER) run ./...) || exit; done
	@# The pattern ./... leaves out these two.
	$(LINTER) run ./cmd/flink-go/_template $(GCS)

# Code is new if it was written after the commit that added tools/headers.
lint-headers: $(TOOLS)/headers ## No assignment without err in an if or switch header of new code (SINCE=commit)
	@[ "$$(git rev-parse --is-shallow-repository)" = false ] || { echo "This needs a full git clone."; exit 1; }
	$(TOOLS)/headers $(or $(SINCE),$$(git log -1 --format=%h --diff-filter=A -- tools/headers/main.go))

typecheck: $(TOOLS)/crosscheck ## Go's type checker for the other release platforms
	GOGC=400 $(TOOLS)/crosscheck $(filter-out $(shell go env GOOS)/$(shell go env GOARCH),$(PLATFORMS))

api-check: $(TOOLS)/apicheck ## The exported Go API is compatible with the releases; the tests of the tools
	cd tools && $(call go_test,./...)
	releases=$$(tools/release-source.sh $(if $(filter ci,$(TEST_SIZE)),| sed -n '1p;$$p')); \
	GOGC=400 $(TOOLS)/apicheck $$releases .

ui-check: ## web/ui/src type-checks, and web/ui/dist is what it makes, and small (skips without node)
	web/ui/check.sh

# Longer campaigns

chaos: ## Generated operations and faults on real processes for ten minutes, or as the flags in CHAOS say (needs root)
	go run ./test/chaos $(CHAOS)

chaos-proof: ## Shows that the generated tests find known faults, all or those that match FAULTS (needs root)
	go run ./test/chaos/proof -run '$(FAULTS)'

chaos-pipeline: ## A publisher and its subscriber, killed 200 times for each delivery
	TEST_SIZE=release go test -tags e2e -count 1 -timeout 60m -v -run '^TestPipelineKills' ./test/e2e

stress: ## Unaligned checkpoints among kills and rescales for SECONDS (600), then REPEATS (1000) graphs that could deadlock
	@mkdir -p .cache
	go test -c -o .cache/task.test ./runtime/task
	@cd runtime/task; end=$$(($$(date +%s) + $(or $(SECONDS),600))); n=0; \
	while [ $$(date +%s) -lt $$end ]; do ../../.cache/task.test -test.timeout 20m -test.run '^TestInFlightRecords' >../../.cache/stress.log 2>&1 || { cat ../../.cache/stress.log; exit 1; }; n=$$((n + 1)); done; \
	echo "In-flight records: $$n runs of all shapes, nothing lost, repeated or out of its order"; \
	../../.cache/task.test -test.timeout 3h -test.failfast -test.run '^TestNoDeadlock' -test.count $$((($(or $(REPEATS),1000) + 29) / 30)) && echo "Deadlocks: $(or $(REPEATS),1000) graphs, none deadlocked"

bench: ## A benchmark (BENCH="WORKLOAD [flags]"; BENCH=-h lists them); see bench/README.md
	@GOFLAGS="$(CALLERS_FLAGS)" bench/run.py $(BENCH)

fuzz: ## Each fuzz target for FUZZTIME (default 20s); FUZZ=regexp selects targets
	tools/fuzz.sh $(or $(FUZZTIME),20s) '$(FUZZ)'

# Sources and tools

fmt: ## Format all Go files
	gofmt -w $(GO_FILES)

generate: $(TOOLS)/protoc-gen-go $(TOOLS)/protoc-gen-go-grpc ## Generated code and pages (needs protoc)
	PATH="$(TOOLS):$$PATH" protoc -I. --go_out=. --go_opt=module=github.com/flink-go/flink-go \
	  --go-grpc_out=. --go-grpc_opt=module=github.com/flink-go/flink-go rpc/proto/*.proto
	go generate ./...

ui: ## The dashboard, from TypeScript to web/ui/dist (needs node and npm)
	cd web/ui && npm install --no-audit --no-fund && npm run build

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

$(TOOLS)/%: tools/go.mod $(wildcard tools/*/*.go tools/internal/*/*.go)
	cd tools && go build -o $@ ./$*
