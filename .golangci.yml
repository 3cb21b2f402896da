# golangci-lint v2. The standard linters and those below; a reason beside each exception.
version: "2"
run:
  build-tags: [e2e, disable_grpc_modules] # the second halves Google's SDK
linters:
  default: standard
  enable:
    - bodyclose
    - contextcheck
    - depguard
    - errorlint
    - exhaustive
    - forbidigo
    - godot
    - gosec
    - misspell
    - modernize
    - nilerr
    - noctx
    - nolintlint
    - revive
    - sloglint
    - thelper
    - unconvert
    - unparam
    - usetesting
  settings:
    exhaustive:
      default-signifies-exhaustive: true # a default branch says that the others are meant
      ignore-types: [^reflect\.Kind$] # a switch over kinds names those it treats
    revive:
      rules:
        - name: exported
          arguments: [disableStutteringCheck] # names of the founding documents are kept (NettySink)
        - name: package-comments
        - name: error-naming
        - name: errorf
        - name: range
        - name: receiver-naming
        - name: unreachable-code
    thelper: # the context comes first, names are t, b, f; t.Helper only where a helper reports
      test: {begin: false} # closures given to synctest.Test and datadriven are tests, not helpers
      benchmark: {begin: false}
      fuzz: {begin: false}
      tb: {begin: false, name: false} # t testing.TB reads as well
    gosec:
      excludes:
        - G103 # unsafe: review sees to it
        - G104 # errors: errcheck knows more
        - G115 # conversions of integers: lengths and indexes that are bounded before
        - G118 # cancel functions that are kept: govet knows those that are lost
        - G204 # commands: starting programs of users is what this is for
        - G304 # files by name: flags and configuration name them; names of clients go through os.Root
        - G703 # the same
        - G404 # math/rand: jitter; secrets are from crypto/rand
    misspell:
      locale: US
      # Flink has the job status CANCELLING and the key legacy-cast-behaviour, and REST has both spellings.
      # PostgreSQL reserves both spellings of ANALYZE.
      ignore-rules: [cancelled, cancelling, cancellation, behaviour, analyse]
    staticcheck:
      checks: [all, -ST1000, -ST1003, -ST1016, -ST1020, -ST1021, -ST1022, -S1016] # the linter's own choice, and: states with equal fields are not conversions of each other
    sloglint:
      no-global: all
    forbidigo:
      forbid:
        - pattern: ^time\.Sleep$
          msg: wait for a condition, a timer owned by somebody, or use a synctest bubble
        - pattern: ^fmt\.Print(|f|ln)$
          msg: write to the writer that was given
        - pattern: ^slog\.Default$
          msg: loggers are injected
    depguard:
      rules:
        viper: {list-mode: lax, files: ["!**/conf/**"], deny: [{pkg: github.com/spf13/viper, desc: conf is its sole importer}]}
        grpc: {list-mode: lax, files: ["!**/rpc/**"], deny: [{pkg: google.golang.org/grpc, desc: "rpc/wire is its sole importer, beside generated code"}]}
        prometheus: {list-mode: lax, files: ["!**/runtime/metrics/**"], allow: [github.com/prometheus/procfs], deny: [{pkg: github.com/prometheus, desc: runtime/metrics is its sole importer}]}
        log: {list-mode: lax, deny: [{pkg: log$, desc: use log/slog}]}
  exclusions:
    generated: lax
    presets: [std-error-handling]
    rules:
      - path: ^(cmd|examples|test/e2e/programs|test/chaos)/|example_test\.go$|_e2e_test\.go$
        linters: [forbidigo]
        text: fmt\.Print # programs and examples print
      - path: ^bench/(oracle|peers)/|^test/differential/main\.go$
        linters: [forbidigo, noctx] # commands that print their results and pace their load
      - path: _test\.go$|^internal/testkit/(sim|programs|release)/|^(test|bench|examples)/
        linters: [gosec] # nobody attacks tests
      - path: ^(connectors/file/local|runtime/taskexecutor/process/cgroup_linux|internal/leader/planner/stored)\.go$
        linters: [gosec]
        text: G30[126] # output of users, for which their umask is; files of the kernel; programs that are run
      - path: _test\.go$|^internal/testkit/sim/
        linters: [forbidigo]
        text: time\.Sleep # in a synctest bubble; internal/arch checks that there is one
      - path: _test\.go$|^test/(e2e/programs|chaos|differential|ui)/|^internal/testkit/sim/|^bench/ha\.go$
        linters: [noctx, unparam, contextcheck] # tests may be direct, and what drives processes as tests do
      - linters: [contextcheck]
        text: carryOut(->write)?` should pass|->settled` should pass # what is decided in a call goes on after it
      - linters: [contextcheck]
        text: ->evaluate` should pass # planning takes no context: its own limits bound it
      - linters: [contextcheck]
        text: (close|Close|stop|discard)` should pass # the end has its own deadlines: it comes when the caller's context is over
      - path: ^internal/(sql|ml|connector/[^/]+/[^/]+table)/
        linters: [staticcheck]
        text: exists only for the SQL engine # deprecated for users
      - linters: [noctx]
        text: net\.Listen must not # to bind an address of this machine takes no time
issues:
  max-issues-per-linter: 0
  max-same-issues: 0
