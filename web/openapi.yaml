openapi: 3.0.3
info:
  title: flink-go REST API, beyond Apache Flink's
  description: |
    The paths, parameters and answers that flink-go has and Apache Flink 2.2 has not. All others are those of Flink's own
    description, rest_v1_dispatcher.yml, but for what docs/rest.md lists. Every path exists with and without /v1.

    Flink's own paths have a little more than that description says. All that answer with a log take ?offset=, the byte to begin at,
    and all below /jobmanager ?member=, the id of the JobManager that answers instead of the one that leads.
    The lists of a daemon's /logs take ?only=own, which leaves out all files but that of its /log.
    /jobs/{jobid}/vertices/{vertexid}/subtasktimes takes ?attempts=all, and PATCH /jobs/{jobid}/rescaling a ?triggerId= of the client's
    choice, or ?lowerBound= and ?upperBound= in place of the parallelism; its answer may have warnings.
    PUT /jobs/{jobid}/resource-requirements answers 202 with a request-id if the rescale takes more than 8 s.
    /jobs/{jobid}/checkpoints says why none begins (waits), and of each checkpoint whether anything in it can still be taken
    back (final) and for which subtasks it waits (waits_for). POST /login and /login/link sign browsers in, /login/out
    signs them out, see docs/security.md.
  license: {name: Apache 2.0, url: https://www.apache.org/licenses/LICENSE-2.0.html}
  version: v1
servers:
- url: /v1
paths:
  /livez:
    servers: [{url: /}]
    get:
      operationId: live
      summary: Whether the process answers; open without a token.
      responses:
        "200": {$ref: "#/components/responses/Done"}
        default: {$ref: "#/components/responses/Error"}
  /openapi:
    get:
      operationId: openAPI
      summary: This file.
      responses:
        "200":
          description: OpenAPI 3.0, as YAML.
          content: {application/yaml: {schema: {}}}
        default: {$ref: "#/components/responses/Error"}
  /jobs/{jobid}/progress:
    parameters: [{$ref: "#/components/parameters/jobid"}]
    get:
      operationId: jobProgress
      summary: What a client shows while it waits for a job.
      responses:
        "200": {description: Of this moment., content: {application/json: {schema: {$ref: "#/components/schemas/Progress"}}}}
        default: {$ref: "#/components/responses/Error"}
  /jobs/{jobid}/explain:
    parameters: [{$ref: "#/components/parameters/jobid"}]
    get:
      operationId: explainJob
      summary: Why the job is slow, behind or not firing; a vertex that holds others back is watched for a second.
      responses:
        "200": {description: One sentence and its proof., content: {application/json: {schema: {$ref: "#/components/schemas/Explanation"}}}}
        default: {$ref: "#/components/responses/Error"}
  /jobs/{jobid}/mirror:
    parameters: [{$ref: "#/components/parameters/jobid"}]
    get:
      operationId: mirroredTables
      summary: The tables of a job that mirrors a database.
      responses:
        "200": {description: All tables., content: {application/json: {schema: {$ref: "#/components/schemas/Mirror"}}}}
        default: {$ref: "#/components/responses/Error"}
    post:
      operationId: askMirror
      summary: Begin to synchronize, verify or repair tables of a mirror. GET shows the progress.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [action]
              properties:
                action: {type: string, enum: [resync, verify, repair]}
                tables: {type: array, description: "Of the source or the target; none: all.", items: {type: string}}
      responses:
        "200": {description: These tables., content: {application/json: {schema: {$ref: "#/components/schemas/Mirror"}}}}
        default: {$ref: "#/components/responses/Error"}
  /jobs/{jobid}/warnings:
    parameters: [{$ref: "#/components/parameters/jobid"}]
    get:
      operationId: jobWarnings
      summary: What operators have dropped and logged, and the warnings about the plan, also of an ended job.
      responses:
        "200":
          description: The drops come first.
          content:
            application/json:
              schema:
                type: object
                required: [warnings]
                additionalProperties: false
                properties:
                  warnings: {type: array, items: {$ref: "#/components/schemas/Warning"}}
        default: {$ref: "#/components/responses/Error"}
  /jobs/health:
    get:
      operationId: jobsHealth
      summary: The diagnosis of each job that has not ended, at most 10 s old and made without a profile.
      responses:
        "200":
          description: One entry per job.
          content:
            application/json:
              schema:
                type: object
                required: [jobs]
                additionalProperties: false
                properties:
                  jobs:
                    type: array
                    items:
                      type: object
                      required: [jid, health, cause, sentence, since]
                      additionalProperties: false
                      properties:
                        jid: {type: string}
                        health: {$ref: "#/components/schemas/Health"}
                        cause: {type: string}
                        sentence: {type: string}
                        since: {type: integer, format: int64}
                        records-in: {type: number, description: Per second and of all sources.}
                        lag: {type: integer, format: int64, nullable: true, description: The largest watermark lag in ms.}
                        pending-records: {type: integer, format: int64}
                        restarts: {type: integer}
                        last-checkpoint: {type: integer, format: int64, description: "When it completed; 0: none has."}
                        state-size: {type: integer, format: int64, description: The bytes of that checkpoint.}
                        table-rows: {type: integer, format: int64, description: The sum of the metric numTableRows.}
                        timestamp: {type: integer, format: int64, description: When all this was sampled.}
        default: {$ref: "#/components/responses/Error"}
  /jobs/{jobid}/upgrades:
    parameters: [{$ref: "#/components/parameters/jobid"}]
    post:
      operationId: upgradeJob
      summary: Switch the job to another program.
      description: |
        The body is that of POST /jobs. With ?jar= it is that of POST /jars/{jarid}/run, and the program inherits the
        arguments, configuration, environment and side files of the job unless the body sets them.
        A SQL job that has ended takes only a refill, and continues with the trigger ID as its job ID.
      parameters:
      - {name: jar, in: query, description: ID of an uploaded program., schema: {type: string}}
      - {$ref: "#/components/parameters/triggerId"}
      - {$ref: "#/components/parameters/allowNonRestoredState"}
      requestBody:
        content:
          application/json: {schema: {type: object}}
          multipart/form-data: {schema: {type: object}}
      responses:
        "202": {$ref: "#/components/responses/Triggered"}
        default: {$ref: "#/components/responses/Error"}
  /jobs/{jobid}/rollback:
    parameters: [{$ref: "#/components/parameters/jobid"}]
    post:
      operationId: rollBackJob
      summary: Switch the job to its previous version, with its current state.
      parameters:
      - {$ref: "#/components/parameters/triggerId"}
      - {$ref: "#/components/parameters/allowNonRestoredState"}
      responses:
        "202": {$ref: "#/components/responses/Triggered"}
        default: {$ref: "#/components/responses/Error"}
  /jobs/{jobid}/rollback/check:
    parameters: [{$ref: "#/components/parameters/jobid"}]
    post:
      operationId: checkRollback
      summary: What a rollback would do with the state of the latest checkpoint.
      responses:
        "200": {$ref: "#/components/responses/StateReport"}
        default: {$ref: "#/components/responses/Error"}
  /jobs/{jobid}/upgrades/{triggerid}:
    parameters:
    - {$ref: "#/components/parameters/jobid"}
    - {name: triggerid, in: path, required: true, schema: {type: string, pattern: '^[0-9a-f]{32}$'}}
    get:
      operationId: upgradeStatus
      summary: The outcome of an upgrade or rollback, in the form of /jobs/{jobid}/rescaling/{triggerid}.
      responses:
        "200": {$ref: "#/components/responses/Done"}
        default: {$ref: "#/components/responses/Error"}
  /application:
    get:
      operationId: application
      summary: Whether the job of an application cluster matches the configuration.
      responses:
        "200":
          description: The status. Other clusters answer 404.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Application"}
  /jobs/{jobid}/changes:
    parameters: [{$ref: "#/components/parameters/jobid"}]
    get:
      operationId: jobChanges
      summary: The latest 20 rescales, moves, upgrades and rollbacks of a job, with their reasons and output gaps.
      responses:
        "200":
          description: Newest first.
          content:
            application/json:
              schema:
                type: object
                required: [changes, rescales]
                additionalProperties: false
                properties:
                  changes: {type: array, items: {$ref: "#/components/schemas/Change"}}
                  rescales: {type: integer, description: In the job's whole life.}
        default: {$ref: "#/components/responses/Error"}
  /jobs/{jobid}/versions:
    parameters: [{$ref: "#/components/parameters/jobid"}]
    get:
      operationId: jobVersions
      summary: The job's program, the one that a rollback returns to, and the one that it is being upgraded to.
      responses:
        "200":
          description: Versions that do not exist are absent.
          content:
            application/json:
              schema:
                type: object
                required: [current]
                additionalProperties: false
                properties:
                  current: {$ref: "#/components/schemas/JobVersion"}
                  previous: {$ref: "#/components/schemas/JobVersion"}
                  pending: {$ref: "#/components/schemas/JobVersion"}
                  refill:
                    type: object
                    description: The progress of a refill, while there is one.
                    required: [job, step, rows, sources, caughtUp]
                    properties:
                      job: {type: string, description: The job that reads the history. Canceling it ends the refill.}
                      step: {type: string}
                      rows: {type: integer, format: int64, description: Read by its sources.}
                      sources: {type: integer, description: The subtasks of its sources.}
                      caughtUp: {type: integer, description: Those of them that have read their history.}
        default: {$ref: "#/components/responses/Error"}
  /jobs/{jobid}/program:
    parameters: [{$ref: "#/components/parameters/jobid"}]
    get:
      operationId: jobProgram
      summary: What an upgrade inherits from a running job, or a refill from an ended one. It needs the role submitter.
      responses:
        "200":
          description: Secret configuration keys and the values of environment variables are left out.
          content:
            application/json:
              schema:
                type: object
                required: [programArgsList, flinkConfiguration, environmentNames, withheldKeys]
                additionalProperties: false
                properties:
                  programArgsList: {type: array, items: {type: string}}
                  flinkConfiguration: {type: object, additionalProperties: {type: string}}
                  environmentNames: {type: array, items: {type: string}}
                  timeZone: {type: string, description: The variable TZ of the client that has submitted the job.}
                  workingDirectory: {type: string, description: The directory at which relative paths start.}
                  withheldKeys: {type: array, items: {type: string}}
                  storedTables: {type: object, description: The definitions that a SQL job has looked up. It is opaque.}
                  hasDefinitions: {type: boolean, description: A SQL job had an init script or earlier statements.}
                  query: {type: boolean, description: The job runs a SELECT.}
                  subscribes: {type: object, description: "The columns that a SQL job reads, by topic."}
        default: {$ref: "#/components/responses/Error"}
  /jobs/{jobid}/rows:
    parameters: [{$ref: "#/components/parameters/jobid"}]
    get:
      operationId: queryRows
      summary: Takes rows from the result of a SQL query, for flink-go sql. It needs the role submitter.
      parameters:
        - {name: attempt, in: query, description: That of the earlier pages., schema: {type: integer, minimum: 0}}
        - {name: offset, in: query, description: Acknowledges the rows before it., schema: {type: integer, minimum: 0}}
        - {name: format, in: query, schema: {type: string, enum: [packed, JSON, PLAIN_TEXT]}}
      responses:
        "200":
          description: The attempt changes when the job restarts, and is 0 while no sink runs. The end counts as a row.
          content:
            application/json:
              schema:
                type: object
                required: [attempt, rows, end]
                additionalProperties: false
                properties:
                  attempt: {type: integer}
                  rows: {type: integer}
                  data: {type: string, format: byte}
                  end: {type: boolean}
        default: {$ref: "#/components/responses/Error"}
  /jobs/{jobid}/operators:
    parameters: [{$ref: "#/components/parameters/jobid"}]
    get:
      operationId: jobOperators
      summary: The operators of a job.
      responses:
        "200":
          description: Upstream before downstream.
          content:
            application/json:
              schema:
                type: object
                required: [operators]
                additionalProperties: false
                properties:
                  operators:
                    type: array
                    items:
                      type: object
                      required: [id, uid, name, vertex]
                      additionalProperties: false
                      properties:
                        id: {type: string}
                        uid: {type: string}
                        label: {type: string, description: "Its UID or function, unless the program has named it."}
                        name: {type: string}
                        vertex: {type: string}
        default: {$ref: "#/components/responses/Error"}
  /jobs/{jobid}/logs:
    parameters: [{$ref: "#/components/parameters/jobid"}]
    get:
      operationId: jobLogs
      summary: A page of the merged output of the job's workers.
      parameters:
      - {name: stream, in: query, description: Both by default., schema: {type: string, enum: [stdout, stderr]}}
      - {name: cursor, in: query, description: From the previous page., schema: {type: string, pattern: '^([0-9a-f]{1,10}-[0-9a-f]{1,15}-[0-9a-f]{1,15}\.?)*$'}}
      - {name: tail, in: query, description: Skip all but about so many last bytes of each file., schema: {type: integer, minimum: 1, maximum: 1000000000}}
      responses:
        "200":
          description: Log lines are ordered by time. Printed lines have none, and keep their order per worker.
          content:
            application/json:
              schema:
                type: object
                required: [lines, cursor, more, unreachable]
                additionalProperties: false
                properties:
                  lines:
                    type: array
                    items:
                      type: object
                      required: [worker, stream, text]
                      additionalProperties: false
                      properties:
                        worker: {type: string}
                        stream: {type: string, enum: [stdout, stderr]}
                        text: {type: string}
                        cut: {type: boolean, description: No line break follows.}
                  cursor: {type: string}
                  more: {type: boolean, description: Further lines are ready.}
                  unreachable: {type: array, items: {type: string}, description: TaskManagers whose files could not be read.}
        default: {$ref: "#/components/responses/Error"}
  /jobs/{jobid}/history:
    parameters: [{$ref: "#/components/parameters/jobid"}]
    get:
      operationId: jobHistory
      summary: As the history of a vertex, with the rates of all sources and sinks and the highest load and lag.
      responses:
        "200": {description: The oldest first., content: {application/json: {schema: {type: object, required: [samples]}}}}
        default: {$ref: "#/components/responses/Error"}
  /jobs/{jobid}/vertices/{vertexid}/rescaling:
    parameters:
    - {$ref: "#/components/parameters/jobid"}
    - {name: vertexid, in: path, required: true, schema: {type: string, pattern: '^[0-9a-f]{32}$'}}
    get:
      operationId: vertexScaling
      summary: The parallelism of a vertex, and how it can change.
      responses:
        "200":
          description: The current values.
          content:
            application/json:
              schema:
                type: object
                required: [parallelism, wanted, lowerBound, tied]
                additionalProperties: false
                properties:
                  parallelism: {type: integer}
                  wanted: {type: integer, description: More than the parallelism if an adaptive job lacks slots.}
                  lowerBound: {type: integer}
                  upperBound: {type: integer, description: Only if a user has set one.}
                  tied: {type: array, items: {type: string}, description: IDs of the vertices that change with it.}
                  pinned: {type: string, description: Why it cannot change.}
        default: {$ref: "#/components/responses/Error"}
    patch:
      operationId: rescaleVertex
      summary: Change the parallelism or the bounds of a vertex. /jobs/{jobid}/rescaling/{triggerid} has the outcome.
      parameters:
      - {$ref: "#/components/parameters/triggerId"}
      - {name: parallelism, in: query, schema: {type: integer, minimum: 1, maximum: 32768}}
      - {name: lowerBound, in: query, schema: {type: integer, minimum: 1, maximum: 32768}}
      - {name: upperBound, in: query, schema: {type: integer, minimum: 1, maximum: 32768}}
      responses:
        "202": {$ref: "#/components/responses/Triggered"}
        default: {$ref: "#/components/responses/Error"}
  /jobs/{jobid}/vertices/{vertexid}/history:
    parameters:
    - {$ref: "#/components/parameters/jobid"}
    - {name: vertexid, in: path, required: true, schema: {type: string, pattern: '^[0-9a-f]{32}$'}}
    get:
      operationId: vertexHistory
      summary: The last 120 samples of a running vertex, which the leader takes about every 5 s.
      responses:
        "200":
          description: The oldest first. The fields are those of /jobs/{jobid}/watermarks.
          content:
            application/json:
              schema:
                type: object
                required: [samples]
                additionalProperties: false
                properties:
                  samples:
                    type: array
                    items:
                      type: object
                      required: [timestamp, records-in, records-out, busy, backpressured, lag]
                      additionalProperties: false
                      properties:
                        timestamp: {type: integer, format: int64}
                        records-in: {type: number}
                        records-out: {type: number}
                        busy: {type: number}
                        backpressured: {type: number}
                        lag: {type: integer, format: int64, nullable: true}
        default: {$ref: "#/components/responses/Error"}
  /jobs/{jobid}/watermarks:
    parameters: [{$ref: "#/components/parameters/jobid"}]
    get:
      operationId: jobWatermarks
      summary: How far event time has come at each vertex that runs, who holds it back, and how much there is to do.
      responses:
        "200":
          description: "The least watermark that its subtasks have read; of a source, that they have sent."
          content:
            application/json:
              schema:
                type: object
                required: [vertices]
                additionalProperties: false
                properties:
                  vertices:
                    type: array
                    items:
                      type: object
                      required: [id, watermark, subtask, waits-for, busy, backpressured, records-in, records-out, lag]
                      additionalProperties: false
                      properties:
                        subtasks: {type: array, items: {type: object, required: [subtask, busy, backpressured, records-in]}, description: Those that run.}
                        id: {type: string, pattern: '^[0-9a-f]{32}$'}
                        watermark: {type: string, pattern: '^-?[0-9]+$', description: "ms since 1970; the least number of 64 bits: none yet, the greatest: no more will come."}
                        subtask: {type: integer, description: The one that is furthest behind.}
                        waits-for:
                          type: object
                          nullable: true
                          description: The subtask before this vertex that event time waits for; null if there is none.
                          required: [id, subtask, watermark, first]
                          additionalProperties: false
                          properties:
                            id: {type: string, pattern: '^[0-9a-f]{32}$'}
                            subtask: {type: integer}
                            watermark: {type: string, pattern: '^-?[0-9]+$', description: That it has sent.}
                            first: {type: string, pattern: '^-?[0-9]+$', description: Of the one that is furthest ahead.}
                        busy: {type: number, description: "Share of the time that the busiest subtask works, 0 to 1."}
                        backpressured: {type: number, description: "Share of the time that a subtask waits for those behind it, of the one that does so most."}
                        records-in: {type: number, description: "Per second, of all subtasks."}
                        records-out: {type: number}
                        lag: {type: integer, format: int64, nullable: true, description: ms by which the watermark trailed the clock when it was read.}
        default: {$ref: "#/components/responses/Error"}
  /jobs/{jobid}/vertices/{vertexid}/records:
    parameters:
    - {$ref: "#/components/parameters/jobid"}
    - {name: vertexid, in: path, required: true, schema: {type: string, pattern: '^[0-9a-f]{32}$'}}
    get:
      operationId: tapVertex
      summary: A sample of the records that a vertex sends, or receives if it sends none, as they pass.
      parameters:
      - {name: to, in: query, description: Only records to this vertex., schema: {type: string, pattern: '^[0-9a-f]{32}$'}}
      - {name: operator, in: query, description: "The output of this operator, or the input of this sink.", schema: {type: string, pattern: '^[0-9a-f]{32}$'}}
      - {name: limit, in: query, description: Answer when there are so many., schema: {type: integer, minimum: 1, maximum: 100, default: 20}}
      - {name: wait, in: query, description: "Or after this time, at most 10s.", schema: {type: string, pattern: '^[0-9]{1,3}(ms|s)$', default: 1s}, example: 100ms}
      responses:
        "200":
          description: The oldest first.
          content:
            application/json:
              schema:
                type: object
                required: [records]
                additionalProperties: false
                properties: {records: {type: array, items: {$ref: "#/components/schemas/TappedRecord"}}}
        default: {$ref: "#/components/responses/Error"}
  /jobs/{jobid}/execution-result:
    parameters: [{$ref: "#/components/parameters/jobid"}]
    get:
      operationId: awaitJobResult
      summary: Flink's path, which may wait for the end of the job.
      parameters:
      - name: wait
        in: query
        description: Answer when the job ends, or after this time, at most 30s.
        schema: {type: string, pattern: '^[0-9]{1,3}(ms|s)$', default: 0s}
        example: 10ms
      responses:
        "200":
          description: How the job ended, or that it has not.
          content:
            application/json:
              schema:
                type: object
                required: [status]
                properties:
                  status: {type: object, required: [id], properties: {id: {type: string, enum: [IN_PROGRESS, COMPLETED]}}}
                  job-execution-result: {type: object, nullable: true}
        default: {$ref: "#/components/responses/Error"}
  /blobs/{key}:
    get:
      operationId: program
      summary: Whether the JobManager has a program.
      parameters:
      - {name: key, in: path, required: true, description: SHA-256 of the program., schema: {type: string, pattern: '^[0-9a-f]{64}$'}}
      responses:
        "200":
          description: It has.
          content:
            application/json:
              schema: {type: object, required: [key, size], properties: {key: {type: string}, size: {type: integer, format: int64}}}
        default: {$ref: "#/components/responses/Error"}
  /slots:
    get:
      operationId: slots
      summary: The TaskManagers as in /taskmanagers, each with its latest `usage` and its `slots`.
      responses:
        "200":
          description: >-
            A slot has its `job` (null if it is free), `job-name`, the number of `running` subtasks, and the six
            busiest `subtasks` with their load, as of the job's latest sample.
          content: {application/json: {schema: {type: object, required: [taskmanagers]}}}
        default: {$ref: "#/components/responses/Error"}
  /jobmanager/history:
    get:
      operationId: jobManagerHistory
      summary: The last 120 samples of the JobManager's `cpu-cores` and `resident-memory`, about 5 s apart.
      responses:
        "200": {description: The oldest first., content: {application/json: {schema: {type: object, required: [samples]}}}}
        default: {$ref: "#/components/responses/Error"}
  /taskmanagers/{taskmanagerid}/history:
    parameters: [{name: taskmanagerid, in: path, required: true, schema: {type: string, minLength: 1}}]
    get:
      operationId: taskManagerHistory
      summary: As the history of the JobManager, with `workers-cpu-cores` and `workers-resident-memory`.
      responses:
        "200": {description: The oldest first., content: {application/json: {schema: {type: object, required: [samples]}}}}
        default: {$ref: "#/components/responses/Error"}
  /jobmanager/profile:
    get:
      operationId: jobManagerProfile
      summary: Profile the JobManager. The answer is 403 unless `rest.flamegraph.enabled` is true.
      parameters:
      - {$ref: "#/components/parameters/profileType"}
      - {$ref: "#/components/parameters/profileSeconds"}
      - {$ref: "#/components/parameters/profileFormat"}
      responses:
        "200": {$ref: "#/components/responses/Profile"}
        default: {$ref: "#/components/responses/Error"}
  /taskmanagers/{taskmanagerid}/profile:
    parameters: [{name: taskmanagerid, in: path, required: true, schema: {type: string, minLength: 1}}]
    get:
      operationId: taskManagerProfile
      summary: As the profile of the JobManager.
      parameters:
      - {name: job, in: query, description: Profile this job's worker., schema: {type: string, pattern: '^[0-9a-f]{32}$'}}
      - {$ref: "#/components/parameters/profileType"}
      - {$ref: "#/components/parameters/profileSeconds"}
      - {$ref: "#/components/parameters/profileFormat"}
      responses:
        "200": {$ref: "#/components/responses/Profile"}
        default: {$ref: "#/components/responses/Error"}
  /taskmanagers/{taskmanagerid}/workers:
    parameters: [{name: taskmanagerid, in: path, required: true, schema: {type: string, minLength: 1}}]
    get:
      operationId: workers
      summary: The processes that a TaskManager has for jobs, one for each job, with what they take and run.
      responses:
        "200":
          description: By the name of the job.
          content:
            application/json:
              schema:
                type: object
                required: [workers]
                additionalProperties: false
                properties: {workers: {type: array, items: {$ref: "#/components/schemas/Worker"}}}
        default: {$ref: "#/components/responses/Error"}
  /taskmanagers/{taskmanagerid}/drain:
    parameters: [{name: taskmanagerid, in: path, required: true, schema: {type: string, minLength: 1}}]
    get:
      operationId: drainStatus
      summary: Whether a TaskManager is being drained, and why each job with slots there has not left.
      responses:
        "200": {description: The state., content: {application/json: {schema: {$ref: "#/components/schemas/Drain"}}}}
        default: {$ref: "#/components/responses/Error"}
    post:
      operationId: drain
      summary: Move the jobs off a TaskManager and keep others away; 409 if its release cannot do that. Role admin.
      responses:
        "200": {description: It has begun., content: {application/json: {schema: {$ref: "#/components/schemas/Drain"}}}}
        default: {$ref: "#/components/responses/Error"}
    delete:
      operationId: undoDrain
      summary: Let a TaskManager take jobs again; 409 while it shuts down. Role admin.
      responses:
        "200": {description: It is undone., content: {application/json: {schema: {$ref: "#/components/schemas/Drain"}}}}
        default: {$ref: "#/components/responses/Error"}
  /registry/topics/check:
    post:
      operationId: checkTopics
      summary: What a job would lack of the topics that it reads, and take from the subscribers of its own.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                topics: {type: array, items: {type: object}, description: Those of the job's graph.}
                restores: {type: boolean, description: The job continues some state.}
      responses:
        "200":
          description: A job with breaks needs allowNonRestoredState.
          content:
            application/json:
              schema:
                type: object
                additionalProperties: false
                properties:
                  breaks:
                    type: array
                    items: {type: object, required: [text, remedy], properties: {text: {type: string}, remedy: {type: string}}}
                  warnings: {type: array, items: {type: string}}
        default: {$ref: "#/components/responses/Error"}
  /topics:
    get:
      operationId: topics
      summary: What jobs publish and read; 404 where the JobManager runs by itself.
      parameters:
        - name: registered
          in: query
          description: Lists only the published topics, without subscribers and epochs. That asks no TaskManager.
          schema: {type: boolean}
      responses:
        "200":
          description: By name.
          content:
            application/json:
              schema:
                type: object
                required: [topics]
                properties: {topics: {type: array, items: {$ref: "#/components/schemas/Topic"}}}
        default: {$ref: "#/components/responses/Error"}
  /topics/{topic}:
    parameters:
    - {name: topic, in: path, required: true, schema: {type: string, minLength: 1}}
    get:
      operationId: topic
      summary: One topic with its schema and where its subtasks are reached.
      responses:
        "200": {description: As this JobManager knows it., content: {application/json: {schema: {$ref: "#/components/schemas/Topic"}}}}
        default: {$ref: "#/components/responses/Error"}
  /topics/{topic}/subscribers/{subscriber}:
    parameters:
    - {name: topic, in: path, required: true, schema: {type: string, minLength: 1}}
    - {name: subscriber, in: path, required: true, schema: {type: string, minLength: 1}}
    delete:
      operationId: forgetSubscriber
      summary: Let the publisher drop what it keeps for a subscriber whose job will not come back; 409 while that job has not ended.
      responses:
        "200": {$ref: "#/components/responses/Done"}
        default: {$ref: "#/components/responses/Error"}
  /services:
    get:
      operationId: listServices
      summary: The inputs and the views of Go jobs, each with its job.
      responses:
        "200":
          description: Both lists, sorted by name.
          content:
            application/json:
              schema:
                type: object
                required: [inputs, views]
                additionalProperties:
                  type: array
                  items:
                    type: object
                    required: [name, job, job-name]
                    properties: {name: {type: string}, job: {type: string}, job-name: {type: string}}
        default: {$ref: "#/components/responses/Error"}
  /views:
    get:
      operationId: listViews
      summary: The names of the views of Go jobs.
      responses:
        "200":
          description: The sorted names.
          content:
            application/json:
              schema: {type: object, required: [views], properties: {views: {type: array, items: {type: string}}}}
        default: {$ref: "#/components/responses/Error"}
  /views/{view}:
    parameters:
    - {name: view, in: path, required: true, schema: {type: string, minLength: 1}}
    get:
      operationId: readView
      summary: The rows of a view at one final checkpoint; 503 while it is not ready, and 409 if it lacks that of the token.
      parameters:
        - {name: key, in: query, description: Reads only this key. A key that is no string is given as JSON., schema: {type: string}}
        - {name: after, in: query, description: A token that the answer must include., schema: {type: string}}
      responses:
        "200":
          description: A key without a value has no row.
          content:
            application/json:
              schema:
                type: object
                required: [token, checkpoint, time, rows]
                properties:
                  token: {type: string}
                  checkpoint: {type: integer}
                  time: {type: string, format: date-time}
                  rows: {type: array, items: {type: object, required: [key, value]}}
        default: {$ref: "#/components/responses/Error"}
  /views/{view}/location:
    parameters:
    - {name: view, in: path, required: true, schema: {type: string, minLength: 1}}
    get:
      operationId: viewLocation
      summary: The addresses and tickets with which package api/service calls the tasks.
      responses:
        "200": {description: An opaque object., content: {application/json: {schema: {type: object}}}}
        default: {$ref: "#/components/responses/Error"}
  /inputs/{input}/location:
    parameters:
    - {name: input, in: path, required: true, schema: {type: string, minLength: 1}}
    get:
      operationId: inputLocation
      summary: The addresses and tickets with which package api/service calls the tasks.
      responses:
        "200": {description: An opaque object., content: {application/json: {schema: {type: object}}}}
        default: {$ref: "#/components/responses/Error"}
  /catalog:
    get:
      operationId: listCatalog
      summary: The tables, views, functions and materialized tables, with their columns, inputs and status.
      parameters:
        - {name: table, in: query, description: Lists only the table of this name., schema: {type: string}}
      responses:
        "200": {description: All tables., content: {application/json: {schema: {type: object}}}}
        default: {$ref: "#/components/responses/Error"}
    post:
      operationId: changeCatalog
      summary: Store changes as flink-go sql has planned them. The jobs of materialized tables follow afterwards.
      requestBody: {required: true, content: {application/json: {schema: {type: object}}}}
      responses:
        "200": {$ref: "#/components/responses/Done"}
        default: {$ref: "#/components/responses/Error"}
  /catalog/stored:
    get:
      operationId: storedCatalog
      summary: The catalog as flink-go sql needs it for planning.
      parameters:
        - {name: table, in: query, description: Returns only this table and those that it uses., schema: {type: string}}
      responses:
        "200": {description: An opaque object., content: {application/json: {schema: {type: object}}}}
        default: {$ref: "#/components/responses/Error"}
  /registry:
    get:
      operationId: registry
      summary: What the JobManagers agree on, as the one that is asked sees it; 404 where there is one that runs by itself.
      responses:
        "200": {description: Who leads., content: {application/json: {schema: {$ref: "#/components/schemas/Registry"}}}}
        default: {$ref: "#/components/responses/Error"}
  /registry/entries:
    get:
      operationId: registryEntries
      summary: What the registry holds, summed up for people.
      parameters:
      - {name: kind, in: query, description: Only this kind., schema: {type: string, example: job}}
      - {name: below, in: query, description: Only names that begin so., schema: {type: string}}
      - {name: after, in: query, description: "Only what comes behind this name, goes with a kind.", schema: {type: string}}
      - {name: limit, in: query, schema: {type: integer, minimum: 1, maximum: 1000, default: 1000}}
      - {name: stale, in: query, description: false reads what is confirmed now., schema: {type: boolean, default: true}}
      responses:
        "200":
          description: One page.
          content: {application/json: {schema: {$ref: "#/components/schemas/RegistryEntries"}}}
        default: {$ref: "#/components/responses/Error"}
  /registry/backup:
    post:
      operationId: backUpRegistry
      summary: A backup of the registry and the binaries of the jobs. It contains the secrets of the jobs.
      responses:
        "200":
          description: The file for `flink-go registry restore`.
          content: {application/zip: {}}
        default: {$ref: "#/components/responses/Error"}
  /registry/members:
    get:
      operationId: registryMembers
      summary: All JobManagers.
      responses:
        "200":
          description: In the order of their ids.
          content:
            application/json:
              schema:
                type: object
                required: [members]
                properties: {members: {type: array, items: {$ref: "#/components/schemas/RegistryMember"}}}
        default: {$ref: "#/components/responses/Error"}
    post:
      operationId: addRegistryMember
      summary: Let a JobManager join that runs, with an empty directory.
      requestBody: {$ref: "#/components/requestBodies/Member"}
      responses:
        "200": {$ref: "#/components/responses/Done"}
        default: {$ref: "#/components/responses/Error"}
  /registry/members/{memberid}:
    parameters:
    - {name: memberid, in: path, required: true, schema: {type: string, minLength: 1}}
    put:
      operationId: replaceRegistryMember
      summary: Let a JobManager in again that lost its disk or moved.
      requestBody: {$ref: "#/components/requestBodies/Member"}
      responses:
        "200": {$ref: "#/components/responses/Done"}
        default: {$ref: "#/components/responses/Error"}
    delete:
      operationId: removeRegistryMember
      summary: Take a JobManager out.
      responses:
        "200": {$ref: "#/components/responses/Done"}
        default: {$ref: "#/components/responses/Error"}
  /registry/topics:
    get:
      operationId: readTopicEntries
      summary: Read or watch the entries of a topic, for jobs of other clusters.
      parameters:
        - {name: name, in: query, required: true, schema: {type: string}}
        - {name: subtasks, in: query, description: Also the entries below the name., schema: {type: boolean}}
        - {name: wait, in: query, description: Milliseconds to wait for a change., schema: {type: integer}}
        - {name: after, in: query, description: The revision to wait beyond., schema: {type: integer}}
        - {name: digest, in: query, description: Wait only if the entries still have this digest., schema: {type: string}}
      responses:
        "200":
          description: "The revision of the registry, entries with name, revision and a base64 value, and their digest."
          content: {application/json: {schema: {type: object}}}
        default: {$ref: "#/components/responses/Error"}
    post:
      operationId: commitTopicEntries
      summary: Change leased topics atomically. The status is 409 if an entry has another revision.
      requestBody:
        content:
          application/json:
            schema:
              type: object
              required: [id, job, changes]
              properties:
                id: {type: string, description: Makes a repeated request take effect once.}
                job: {type: string}
                changes:
                  type: array
                  items:
                    type: object
                    properties:
                      name: {type: string}
                      revision: {type: integer}
                      action: {type: string, enum: [check, put, delete, delete-if-empty]}
                      value: {type: string, format: byte}
      responses:
        "200": {description: The revision of the change., content: {application/json: {schema: {type: object}}}}
        default: {$ref: "#/components/responses/Error"}
  /registry/leader:
    post:
      operationId: leadRegistry
      summary: Have another JobManager lead.
      requestBody:
        content:
          application/json:
            schema: {type: object, properties: {member: {type: string, description: "Its id; empty: any other."}}}
      responses:
        "200": {$ref: "#/components/responses/Done"}
        default: {$ref: "#/components/responses/Error"}
  /jobs/{jobid}/script:
    parameters: [{$ref: "#/components/parameters/jobid"}]
    get:
      operationId: jobScript
      summary: The script of a SQL job, with secrets masked. It is empty for other jobs.
      responses:
        "200": {$ref: "#/components/responses/Script"}
        default: {$ref: "#/components/responses/Error"}
    post:
      operationId: upgradeScript
      summary: Upgrades a SQL job to another script. Poll /jobs/{jobid}/upgrades/{triggerid}.
      parameters:
        - {name: allowNonRestoredState, in: query, schema: {type: boolean}}
      requestBody: {$ref: "#/components/requestBodies/Script"}
      responses:
        "202": {$ref: "#/components/responses/Triggered"}
        default: {$ref: "#/components/responses/Error"}
  /jobs/{jobid}/script/check:
    parameters: [{$ref: "#/components/parameters/jobid"}]
    post:
      operationId: checkUpgrade
      summary: What an upgrade to a script would do with the state of the latest checkpoint.
      requestBody: {$ref: "#/components/requestBodies/Script"}
      responses:
        "200": {$ref: "#/components/responses/StateReport"}
        default: {$ref: "#/components/responses/Error"}
  /sql/endpoint:
    get:
      operationId: sqlEndpoint
      summary: The leader's port for PostgreSQL clients, if it has one, and whether they need TLS and a token.
      responses:
        "200":
          description: How to connect.
          content:
            application/json:
              schema:
                type: object
                required: [tls, token]
                properties: {postgres-port: {type: integer}, tls: {type: boolean}, token: {type: boolean}}
        default: {$ref: "#/components/responses/Error"}
  /sql/query:
    post:
      operationId: plannedQuery
      summary: Begins, continues or closes a query without a job, or runs FLUSH, as flink-go sql has planned it.
      requestBody: {required: true, content: {application/json: {schema: {type: object}}}}
      responses:
        "200": {description: An opaque object., content: {application/json: {schema: {type: object}}}}
        default: {$ref: "#/components/responses/Error"}
  /sql/check:
    post:
      operationId: checkScript
      summary: The mistakes, warnings, tables and words of a script, for an editor. Nothing runs.
      requestBody: {$ref: "#/components/requestBodies/Script"}
      responses:
        "200": {$ref: "#/components/responses/CheckedScript"}
        default: {$ref: "#/components/responses/Error"}
  # Flink's SQL Gateway REST API, also below /v2 and /v3, as this server answers it.
  /api_versions:
    get:
      operationId: gatewayVersions
      summary: The versions of the gateway API.
      responses:
        "200": {$ref: "#/components/responses/Gateway"}
        default: {$ref: "#/components/responses/Error"}
  /info:
    get:
      operationId: gatewayInfo
      summary: The product and its version.
      responses:
        "200": {$ref: "#/components/responses/Gateway"}
        default: {$ref: "#/components/responses/Error"}
  /sessions:
    post:
      operationId: openSession
      summary: Opens a session.
      requestBody: {$ref: "#/components/requestBodies/Session"}
      responses:
        "200": {$ref: "#/components/responses/Gateway"}
        default: {$ref: "#/components/responses/Error"}
  /sessions/{session_handle}:
    parameters: [{$ref: "#/components/parameters/session"}]
    get:
      operationId: sessionConfig
      summary: The settings of a session, with secrets masked.
      responses:
        "200": {$ref: "#/components/responses/Gateway"}
        default: {$ref: "#/components/responses/Error"}
    delete:
      operationId: closeSession
      summary: Closes a session and cancels its queries.
      responses:
        "200": {$ref: "#/components/responses/Gateway"}
        default: {$ref: "#/components/responses/Error"}
  /sessions/{session_handle}/heartbeat:
    parameters: [{$ref: "#/components/parameters/session"}]
    post:
      operationId: keepSession
      summary: Keeps a session from expiring, as every request does.
      responses:
        "200": {$ref: "#/components/responses/Gateway"}
        default: {$ref: "#/components/responses/Error"}
  /sessions/{session_handle}/complete-statement:
    parameters: [{$ref: "#/components/parameters/session"}]
    get:
      operationId: completeStatement
      summary: Completes the word before position in the statement of a JSON body.
      responses:
        "200": {$ref: "#/components/responses/Gateway"}
        default: {$ref: "#/components/responses/Error"}
  /sessions/{session_handle}/configure-session:
    parameters: [{$ref: "#/components/parameters/session"}]
    post:
      operationId: configureSession
      summary: Applies definitions and settings, and answers when they are in force.
      requestBody: {$ref: "#/components/requestBodies/Statement"}
      responses:
        "200": {$ref: "#/components/responses/Gateway"}
        default: {$ref: "#/components/responses/Error"}
  /sessions/{session_handle}/statements:
    parameters: [{$ref: "#/components/parameters/session"}]
    post:
      operationId: executeStatement
      summary: Begins a statement, which may follow definitions in the same text.
      requestBody: {$ref: "#/components/requestBodies/Statement"}
      responses:
        "200": {$ref: "#/components/responses/Gateway"}
        default: {$ref: "#/components/responses/Error"}
  /sessions/{session_handle}/materialized-tables/{identifier}/refresh:
    parameters: [{$ref: "#/components/parameters/session"}, {name: identifier, in: path, required: true, schema: {type: string}}]
    post:
      operationId: refreshTable
      summary: Always refused.
      responses:
        "200": {$ref: "#/components/responses/Gateway"}
        default: {$ref: "#/components/responses/Error"}
  /sessions/{session_handle}/operations/{operation_handle}/status:
    parameters: [{$ref: "#/components/parameters/session"}, {$ref: "#/components/parameters/operation"}]
    get:
      operationId: operationStatus
      summary: A query is FINISHED when its job is submitted.
      responses:
        "200": {$ref: "#/components/responses/Gateway"}
        default: {$ref: "#/components/responses/Error"}
  /sessions/{session_handle}/operations/{operation_handle}/cancel:
    parameters: [{$ref: "#/components/parameters/session"}, {$ref: "#/components/parameters/operation"}]
    post:
      operationId: cancelOperation
      summary: Cancels an operation, and the job of a query.
      responses:
        "200": {$ref: "#/components/responses/Gateway"}
        default: {$ref: "#/components/responses/Error"}
  /sessions/{session_handle}/operations/{operation_handle}/close:
    parameters: [{$ref: "#/components/parameters/session"}, {$ref: "#/components/parameters/operation"}]
    delete:
      operationId: closeOperation
      summary: Cancels an operation and forgets it.
      responses:
        "200": {$ref: "#/components/responses/Gateway"}
        default: {$ref: "#/components/responses/Error"}
  /sessions/{session_handle}/operations/{operation_handle}/result/{token}:
    parameters: [{$ref: "#/components/parameters/session"}, {$ref: "#/components/parameters/operation"}]
    get:
      operationId: fetchResults
      summary: A page of the result. Tokens count from 0, and the latest may be repeated.
      parameters:
        - {name: token, in: path, required: true, schema: {type: integer, format: int64}}
        - {name: rowFormat, in: query, schema: {type: string, enum: [JSON, PLAIN_TEXT]}}
      responses:
        "200": {$ref: "#/components/responses/ResultPage"}
        default: {$ref: "#/components/responses/Error"}
components:
  parameters:
    session: {name: session_handle, in: path, required: true, schema: {type: string}}
    operation: {name: operation_handle, in: path, required: true, schema: {type: string}}
    jobid: {name: jobid, in: path, required: true, schema: {type: string, pattern: '^[0-9a-f]{32}$'}}
    triggerId: {name: triggerId, in: query, description: Makes the request idempotent., schema: {type: string, pattern: '^[0-9a-f]{32}$'}}
    allowNonRestoredState: {name: allowNonRestoredState, in: query, description: Drop state that the program does not have., schema: {type: boolean}}
    profileType: {name: type, in: query, schema: {type: string, enum: [cpu, heap], default: cpu}}
    profileSeconds: {name: seconds, in: query, description: Of a CPU profile., schema: {type: integer, minimum: 1, maximum: 10, default: 1}}
    profileFormat: {name: format, in: query, schema: {type: string, enum: [pprof, flamegraph], default: pprof}}
  requestBodies:
    Script:
      content:
        application/json:
          schema:
            type: object
            required: [script]
            properties: {script: {type: string}}
    Session:
      content:
        application/json:
          schema:
            type: object
            properties:
              sessionName: {type: string}
              properties: {type: object, additionalProperties: {type: string}}
    Statement:
      content:
        application/json:
          schema:
            type: object
            required: [statement]
            properties:
              statement: {type: string}
              executionConfig: {type: object, additionalProperties: {type: string}}
              position:
                type: integer
                description: Not in Flink. Runs the statement at this offset in UTF-16 code units, and leaves the session as it is.
              explain: {type: boolean, description: Not in Flink. Explains the statement at position.}
    Member:
      content:
        application/json:
          schema:
            type: object
            properties:
              id: {type: string}
              address: {type: string, description: "host:port of its registry."}
  responses:
    Profile:
      description: The file for `go tool pprof`, or a flame graph as that of a vertex, in milliseconds or bytes, with that file.
      content:
        application/octet-stream: {}
        application/json:
          schema:
            type: object
            required: [data, endTimestamp, pprof]
            additionalProperties: false
            properties:
              data: {type: object, required: [name, value, children]}
              endTimestamp: {type: integer, format: int64}
              pprof: {type: string, format: byte}
    Script:
      description: A script.
      content:
        application/json:
          schema:
            type: object
            required: [script]
            properties: {script: {type: string}}
    StateReport:
      description: With needsConsent, the upgrade needs allowNonRestoredState. With a refusal it cannot happen.
      content:
        application/json:
          schema:
            type: object
            required: [states, needsConsent]
            additionalProperties: false
            properties:
              states: {type: array, items: {type: object, required: [operator, state, outcome]}}
              result: {type: string, enum: [same, from-now-on, incomplete]}
              needsConsent: {type: boolean}
              refusal: {type: string}
    CheckedScript:
      description: Positions count UTF-16 code units.
      content:
        application/json:
          schema:
            type: object
            required: [marks, keywords, functions, tables]
            additionalProperties: false
            properties:
              marks: {type: array, items: {type: object, required: [position, severity, message]}}
              keywords: {type: array, items: {type: string}}
              functions: {type: array, items: {type: string}}
              tables: {type: array, items: {type: object, required: [name, columns]}}
    Gateway:
      description: An object with the fields that Flink's description has for the route.
      content:
        application/json:
          schema:
            type: object
            additionalProperties: false
            properties:
              versions: {type: array, items: {type: string}}
              productName: {type: string}
              version: {type: string}
              sessionHandle: {type: string, format: uuid}
              operationHandle: {type: string, format: uuid}
              status: {type: string, enum: [RUNNING, FINISHED, ERROR, CANCELED, CLOSED]}
              properties: {type: object, additionalProperties: {type: string}}
              candidates: {type: array, items: {type: string}}
    ResultPage:
      description: As Flink writes it, which differs from its description.
      content:
        application/json:
          schema:
            type: object
            required: [resultType]
            additionalProperties: false
            properties:
              resultType: {type: string, enum: [NOT_READY, PAYLOAD, EOS]}
              resultKind: {type: string, enum: [SUCCESS, SUCCESS_WITH_CONTENT]}
              isQueryResult: {type: boolean}
              warnings: {type: array, items: {type: string}, description: Not in Flink.}
              waiting: {type: string, description: What the job waits for. Not in Flink.}
              jobID: {type: string}
              nextResultUri: {type: string}
              results:
                type: object
                required: [columns, rowFormat, data]
                properties:
                  columns: {type: array, items: {type: object, required: [name, logicalType, comment]}}
                  rowFormat: {type: string, enum: [JSON, PLAIN_TEXT]}
                  data: {type: array, items: {type: object, required: [kind, fields]}}
    Done: {description: Done., content: {application/json: {schema: {type: object}}}}
    Triggered:
      description: The operation has begun. If an upgrade or a rollback drops fields of state, the list warnings names them.
      content: {application/json: {schema: {type: object, required: [request-id], properties: {request-id: {type: string}}}}}
    Error:
      description: What is wrong, and what would be right.
      content:
        application/json:
          schema:
            type: object
            required: [errors]
            additionalProperties: false
            properties: {errors: {type: array, minItems: 1, items: {type: string}}}
  schemas:
    JobVersion:
      type: object
      required: [number, program, sha256, since]
      additionalProperties: false
      properties:
        number: {type: integer, description: 1 is the submitted program.}
        program: {type: string}
        sha256: {type: string}
        scriptSha256: {type: string, description: "Of the script of a SQL job, with its secrets masked."}
        since: {type: integer, format: int64}
    Change:
      type: object
      description: "Times are ms since 1970, 0: not known."
      required: [number, kind, reason, outcome, start-time, end-time, stop-time, output-gap, from-slots, to-slots, vertices, preloaded-bytes]
      additionalProperties: false
      properties:
        number: {type: integer}
        kind: {type: string, enum: [grow, shrink, rescale, move, drain, start, recovery, bounds, upgrade, rollback, refill]}
        reason: {type: string}
        outcome: {type: string, enum: [in-progress, succeeded, failed]}
        step: {type: string, description: Of one that is in progress.}
        failure: {type: string}
        repeats: {type: integer, description: "Earlier tries that failed too, and are not listed."}
        version: {type: integer, description: "Of the program, after an upgrade or a rollback."}
        start-time: {type: integer, format: int64}
        end-time: {type: integer, format: int64, description: When it had its outcome and all tasks ran.}
        stop-time: {type: integer, format: int64, description: "When the old tasks began to stop, or their loss was noticed."}
        output-gap: {type: integer, format: int64, nullable: true, description: "ms in which not all tasks ran; null: none, or not known."}
        from-slots: {type: integer}
        to-slots: {type: integer}
        vertices:
          type: array
          description: "The first 16 whose parallelism changes; 0: the graph lacks it."
          items:
            type: object
            required: [id, name, from, to]
            additionalProperties: false
            properties: {id: {type: string}, name: {type: string}, from: {type: integer}, to: {type: integer}}
        preloaded-bytes: {type: integer, format: int64, description: Of state that was loaded while the old tasks ran.}
        not-preloaded: {type: string, description: Why some was not.}
    Drain:
      type: object
      required: [draining, drained, jobs]
      additionalProperties: false
      properties:
        draining: {type: boolean}
        drained: {type: boolean, description: "No job has slots there, so it can be stopped."}
        jobs:
          type: array
          items:
            type: object
            required: [job, job-name, slots]
            additionalProperties: false
            properties:
              job: {type: string, pattern: '^[0-9a-f]{32}$'}
              job-name: {type: string}
              slots: {type: integer}
              reason: {type: string, description: Why it has not left a draining TaskManager.}
    Worker:
      type: object
      required: [job, job-name, slots, usage, tasks]
      additionalProperties: false
      properties:
        job: {type: string, pattern: '^[0-9a-f]{32}$'}
        job-name: {type: string}
        slots: {type: integer}
        usage:
          type: object
          nullable: true
          description: "null: it has not told yet."
          required: [cpu-cores, resident-memory, heap-used, gc-ms-per-second, goroutines, open-files]
          additionalProperties: false
          properties:
            cpu-cores: {type: number}
            resident-memory: {type: integer, format: int64, description: bytes}
            heap-used: {type: integer, format: int64, description: bytes}
            heap-limit: {type: integer, format: int64, description: bytes}
            gc-ms-per-second: {type: number, description: Of CPU that the garbage collector takes.}
            goroutines: {type: integer}
            open-files: {type: integer}
        tasks:
          type: array
          items:
            type: object
            required: [vertex, vertex-name, subtask, attempt, status]
            additionalProperties: false
            properties:
              vertex: {type: string, pattern: '^[0-9a-f]{32}$'}
              vertex-name: {type: string}
              subtask: {type: integer}
              attempt: {type: integer}
              status: {type: string}
    Topic:
      type: object
      required: [name, job-name, parallelism, registered, delivery, reads, on-slow, dropped, epoch, final-epoch, subscribers]
      additionalProperties: false
      properties:
        name: {type: string}
        job: {type: string, pattern: '^[0-9a-f]{32}$', description: "Who publishes it, absent: nobody does at present."}
        job-name: {type: string}
        parallelism: {type: integer}
        registered: {type: integer, description: How many subtasks of the publisher can be reached.}
        delivery: {type: string, description: The strongest guarantee that a subscriber can have.}
        reads: {type: array, items: {type: string}, description: Topics that the publisher reads itself.}
        on-slow: {type: string, description: "What the publisher does about slow subscribers: block, spill or drop."}
        dropped: {type: integer, format: int64, description: "Subscribers that the publisher has given up since it runs: too slow, away for too long, or forgotten."}
        epoch: {type: integer, format: int64, description: "The publisher's latest checkpoint, 0: none yet."}
        final-epoch: {type: integer, format: int64, description: The latest checkpoint of which nothing will be taken back.}
        subscribers:
          type: array
          items:
            type: object
            description: "A job that reads the topic, or may come back to it. Numbers are at most metrics.fetcher.update-interval old."
            required: [name, job, job-name, connected, lag, unacknowledged, epoch, credit]
            additionalProperties: false
            properties:
              name: {type: string, description: Empty until the publisher knows the subscriber.}
              job: {type: string, pattern: '^[0-9a-f]{32}$'}
              job-name: {type: string, description: Empty if the cluster has forgotten the job.}
              connected: {type: integer, description: Subtasks that are connected to all of the publisher's.}
              lag: {type: integer, format: int64, description: Records that it has yet to get.}
              unacknowledged: {type: integer, format: int64, description: Records that the publisher keeps for it because they are in no final checkpoint of its job.}
              epoch: {type: integer, format: int64, description: "The publisher's latest checkpoint up to which the subscriber has acknowledged everything."}
              credit: {type: integer, format: int64, description: Bytes that may be sent to its slowest subtask.}
              reading:
                type: object
                description: "Absent if it is unknown: the subscriber has not connected yet, or either job is of an earlier release."
                required: [fields]
                additionalProperties: false
                properties:
                  fields: {type: array, items: {type: string}, description: The paths of the fields that it reads.}
                  problems: {type: array, items: {type: string}, description: "Its fields that the topic lacks, or has with another type."}
        type: {type: string, description: The name of the records' type.}
        fields:
          type: array
          description: Only in the answer for one topic.
          items:
            type: object
            required: [path, type]
            additionalProperties: false
            properties: {path: {type: string}, type: {type: string}}
        schema: {description: "Of the records; this and subtasks are in the answer for one topic."}
        subtasks:
          type: array
          items:
            type: object
            required: [subtask, host, port, attempt, generation]
            additionalProperties: false
            properties:
              subtask: {type: integer}
              host: {type: string}
              port: {type: integer}
              attempt: {type: integer, format: int64}
              generation: {type: integer, format: int64, description: Rises with each attempt.}
    Progress:
      type: object
      required: [id, name, state, start-time, end-time, now, tasks, tasks-total, records-in, records-out, restarts]
      additionalProperties: false
      properties:
        id: {type: string, pattern: '^[0-9a-f]{32}$'}
        name: {type: string}
        state: {type: string, enum: [INITIALIZING, CREATED, RUNNING, FAILING, FAILED, CANCELLING, CANCELED, FINISHED, RESTARTING, SUSPENDED, RECONCILING]}
        start-time: {type: integer, format: int64, description: ms since 1970}
        end-time: {type: integer, format: int64, description: "ms since 1970, -1 while it runs"}
        now: {type: integer, format: int64, description: ms since 1970}
        tasks: {type: object, description: Subtasks by state., additionalProperties: {type: integer}}
        tasks-total: {type: integer}
        records-in: {type: integer, format: int64, description: Read by sources.}
        records-out: {type: integer, format: int64, description: Read by vertices without consumers.}
        restarts: {type: integer}
        waiting: {type: string, description: What a job that makes no progress waits for.}
        slot-problem: {type: string, description: Which slots cannot be started and why.}
        failure: {type: string, description: "Why it failed, or why it last restarted."}
    Health: {type: string, enum: [healthy, starting, idle, slow, dropping, stalled, failing, unknown, ended]}
    Application:
      type: object
      required: [state, message, revision]
      properties:
        state: {type: string, enum: [pending, deployed, ended, failed]}
        message: {type: string}
        revision: {type: string, description: The leader's application.revision.}
        jid: {type: string, description: Absent until the job is submitted.}
    Autoscaling:
      type: object
      required: [advisory, status, decisions]
      properties:
        advisory: {type: boolean, description: It only recommends.}
        status: {type: string, description: Why it acts or waits now.}
        decisions:
          type: array
          description: The newest first.
          items:
            type: object
            required: [time, from, to, reason, outcome, capacity]
            properties:
              time: {type: integer, format: int64}
              from: {type: integer}
              to: {type: integer}
              reason: {type: string}
              outcome: {type: string, enum: [advised, pending, applied, failed]}
              failure: {type: string}
              undoes: {type: boolean, description: It takes back a step that did not help.}
              capacity: {type: number, description: Records a second that the job could read.}
              trigger: {type: string, description: ID of the rescale.}
              vertex: {type: string, description: ID of the vertex; none for the default parallelism.}
              vertex-name: {type: string}
              vertex-label: {type: string, description: The label of its first operator.}
    Warning:
      type: object
      required: [operator, reason, count, text]
      additionalProperties: false
      properties:
        operator: {type: string, description: Empty if the reason is plan.}
        uid: {type: string}
        reason: {type: string, description: "Of a drop, such as late, failed or overflow; otherwise logged, plan or snapshot."}
        count: {type: integer, format: int64, description: Of all subtasks.}
        last: {type: integer, format: int64, description: When it was last logged.}
        text: {type: string, description: One line with the operator and the count.}
    Explanation:
      type: object
      required: [cause, sentence, vertex, vertex-name, subtask, metric, value, since, now, health]
      additionalProperties: false
      properties:
        cause:
          type: string
          enum: [none, ended, scheduling, starting, missing-slots, failures, slow-function, slow-sink, slow-lookup, hot-key, lock-contention, garbage-collection,
            small-buffers, checkpoint-io, checkpoint-failure, checkpoint-stuck, idle-source, busy-source, busy-vertex, slot-failure, late-records,
            skipped-records, missing-publisher, missing-subscriber, pipeline-buffer-full, growing-lag, no-input, no-output, watermark-stalled, stalled, unknown,
            blocked, low-memory, open-transaction, unreachable-source, checkpoint-storage, dead-letters, checkpoints-off,
            unreachable-model, slow-model, unresponsive]
        health: {$ref: "#/components/schemas/Health"}
        application: {$ref: "#/components/schemas/Application"}
        autoscaler: {$ref: "#/components/schemas/Autoscaling"}
        mirror: {$ref: "#/components/schemas/Mirror"}
        changes: {type: array, description: Newest first., items: {$ref: "#/components/schemas/Change"}}
        memory:
          type: array
          description: What the operators keep in memory, summed over their subtasks, the largest first.
          items:
            type: object
            required: [operator, holder, bytes]
            additionalProperties: false
            properties:
              operator: {type: string}
              holder: {type: string}
              bytes: {type: integer, format: int64}
        warnings: {type: array, items: {$ref: "#/components/schemas/Warning"}}
        also: {type: array, description: Further findings in the same form., items: {type: object}}
        resume-from: {type: string, description: The last checkpoint or savepoint of an ended job.}
        resume-program:
          type: object
          description: How that job was started, as in /jobs/{jobid}/program. Only for a client that may submit jobs.
        sentence: {type: string}
        vertex: {type: string, nullable: true, description: "Its id; null: it is about the whole job."}
        vertex-name: {type: string}
        subtask: {type: integer, nullable: true, description: "null: it is about all of the vertex."}
        metric: {type: string, description: By which one sees it.}
        value: {type: number}
        since: {type: integer, format: int64, description: "ms since 1970, 0: not known"}
        now: {type: integer, format: int64, description: ms since 1970}
    Mirror:
      type: object
      required: [tables]
      additionalProperties: false
      properties:
        tables:
          type: array
          items:
            type: object
            required: [target, sources, phase, rows-read, rows-expected, rows-written, lag]
            additionalProperties: false
            properties:
              target: {type: string}
              sources: {type: array, items: {type: string}}
              phase: {type: string, enum: [waiting, copying, comparing, live, failed, left-out, dropped]}
              rows-read: {type: integer, format: int64, description: The progress of copying or comparing.}
              rows-expected: {type: integer, format: int64, description: The database's estimate of its end.}
              rows-written: {type: integer, format: int64, description: Since the job last started.}
              lag: {type: integer, format: int64, description: ms since the oldest change that the target may lack}
              error: {type: string, description: "The last one, which may be over."}
              error-time: {type: integer, format: int64, description: ms since 1970}
              note: {type: string, description: "Why it is read again, or in what it differs from its source."}
              verification:
                type: object
                required: [done, rows, differ, repaired]
                additionalProperties: false
                properties:
                  done: {type: boolean}
                  error: {type: string, description: Why it has no result.}
                  rows: {type: integer, format: int64}
                  differ: {type: integer, format: int64}
                  repaired: {type: boolean}
                  keys: {type: array, description: The first that differ., items: {type: string}}
                  target-rows: {type: integer, format: int64, description: Counted before a repair.}
                  kept: {type: integer, format: int64, description: Rows that the source has removed and the target keeps.}
                  unexplained: {type: integer, format: int64, description: Kept rows among which deleted ones may be.}
                  changing: {type: integer, format: int64, description: Keys that the log has written meanwhile.}
                  filtered: {type: integer, format: int64, description: Rows of the source that its filter rejects.}
                  skipped-columns: {type: array, description: Those that were not compared., items: {type: string}}
    TappedRecord:
      type: object
      required: [from, to, subtask, timestamp, record]
      additionalProperties: false
      properties:
        from: {type: string, description: Vertex that sent it.}
        to: {type: string, description: Vertex that got it.}
        subtask: {type: integer, description: That sent it.}
        timestamp: {type: integer, format: int64, description: "When it was seen, ms since 1970"}
        event-time: {type: integer, format: int64, description: "ms since 1970, absent: it has none"}
        record: {description: As JSON; fields that the program masks are "***".}
    Registry:
      type: object
      required: [leader, term, commit-index, applied-index, revision, member]
      additionalProperties: false
      properties:
        leader:
          type: object
          nullable: true
          required: [member, epoch, rpc-address, rest-address]
          properties:
            member: {type: string}
            epoch: {type: integer, format: int64}
            rpc-address: {type: string}
            rest-address: {type: string}
        term: {type: integer, format: int64}
        commit-index: {type: integer, format: int64}
        applied-index: {type: integer, format: int64}
        revision: {type: integer, format: int64}
        member: {type: string, description: Who answers.}
        problem: {type: string, description: Why nobody leads.}
    RegistryMember:
      type: object
      required: [id, incarnation, address, rpc-address, rest-address, voter, leader, reached, applied-index, lag]
      additionalProperties: false
      properties:
        id: {type: string}
        incarnation: {type: string, description: Of its disk.}
        address: {type: string}
        rpc-address: {type: string}
        rest-address: {type: string}
        voter: {type: boolean}
        leader: {type: boolean}
        reached: {type: boolean}
        problem: {type: string, description: "Why it is not reached, or why its disk takes no entries."}
        applied-index: {type: integer, format: int64}
        lag: {type: integer, format: int64}
    RegistryEntries:
      type: object
      required: [entries, revision, more]
      additionalProperties: false
      properties:
        revision: {type: integer, format: int64}
        more: {type: boolean}
        entries:
          type: array
          items:
            type: object
            required: [kind, name, revision, created, bytes, value]
            properties:
              kind: {type: string}
              name: {type: string}
              revision: {type: integer, format: int64}
              created: {type: integer, format: int64}
              bytes: {type: integer}
              value: {}
