openapi: 3.1.0
info:
  title: clusterctl
  version: "1"
  description: >-
    The HTTP API of `clusterctl serve`. Times are RFC 3339 in UTC, sizes are bytes, and durations are milliseconds
    unless a name says otherwise. Later versions may add keys and enumeration values. Every error has the schema Error.
security:
  - token: []
paths:
  /healthz:
    get:
      summary: Report whether this master runs
      security: []
      responses:
        "200": {description: The master runs, content: {application/json: {schema: {$ref: "#/components/schemas/Health"}}}}
    options:
      summary: The same, for HAProxy's default health check
      security: []
      responses:
        "200": {description: The master runs, content: {application/json: {schema: {$ref: "#/components/schemas/Health"}}}}
  /metrics:
    get:
      summary: Metrics in the Prometheus text format
      responses:
        "200": {description: Metrics, content: {text/plain: {schema: {type: string}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/openapi.json:
    get:
      summary: This document
      responses:
        "200": {description: The document, content: {application/json: {schema: {type: object}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/executable:
    get:
      summary: Download the master's own clusterctl
      description: Every token may. The program is for Linux on the master's CPU architecture.
      responses:
        "200": {description: The executable, content: {application/octet-stream: {schema: {type: string}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/session:
    get:
      summary: Describe the caller's token
      responses:
        "200": {description: The token, content: {application/json: {schema: {$ref: "#/components/schemas/Session"}}}}
        default: {$ref: "#/components/responses/Error"}
    post:
      summary: Exchange the code of a login link for a token
      description: >-
        The link is /#login=CODE. Send CODE as the bearer token. A code works once, and only here. The new token has the
        role operate and lasts 12 hours, or until the master stops.
      responses:
        "200": {description: The new token, content: {application/json: {schema: {$ref: "#/components/schemas/Session"}}}}
        default: {$ref: "#/components/responses/Error"}
    delete:
      summary: End a token that came from a login link
      description: Other tokens stay valid.
      responses:
        "204": {description: Done}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/overview:
    get:
      summary: Totals, current problems and recent past problems
      responses:
        "200": {description: The overview, content: {application/json: {schema: {$ref: "#/components/schemas/Overview"}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/problems:
    get:
      summary: List current problems, the most severe first
      description: "`service` also matches the problem of a host that has instances of the service."
      parameters:
        - $ref: "#/components/parameters/service"
        - $ref: "#/components/parameters/host"
        - $ref: "#/components/parameters/q"
        - $ref: "#/components/parameters/offset"
        - $ref: "#/components/parameters/limit"
      responses:
        "200": {description: A page, content: {application/json: {schema: {$ref: "#/components/schemas/ProblemPage"}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/status:
    get:
      summary: The output of `clusterctl status -o json`
      description: >-
        Asks the hosts, so it includes resource figures and each instance's last output (last_exit.last_lines).
        Paging and `state` apply to `instances`. Use /api/v1/instances for large clusters.
      parameters:
        - $ref: "#/components/parameters/service"
        - $ref: "#/components/parameters/index"
        - $ref: "#/components/parameters/host"
        - {name: state, in: query, schema: {$ref: "#/components/schemas/State"}}
        - $ref: "#/components/parameters/offset"
        - $ref: "#/components/parameters/limit"
      responses:
        "200": {description: The status, content: {application/json: {schema: {$ref: "#/components/schemas/Status"}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/instances:
    get:
      summary: List instances from the master's memory
      description: One row per generation, by service and index. A placed instance that no host reports has a row too.
      parameters:
        - $ref: "#/components/parameters/service"
        - $ref: "#/components/parameters/index"
        - $ref: "#/components/parameters/host"
        - {name: condition, in: query, schema: {$ref: "#/components/schemas/Condition"}}
        - $ref: "#/components/parameters/q"
        - $ref: "#/components/parameters/offset"
        - $ref: "#/components/parameters/limit"
      responses:
        "200": {description: A page, content: {application/json: {schema: {$ref: "#/components/schemas/InstancePage"}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/services:
    get:
      summary: List services, the least healthy first
      description: "`q` matches a service's name, its version or one of its hosts."
      parameters:
        - $ref: "#/components/parameters/host"
        - {name: health, in: query, schema: {$ref: "#/components/schemas/ServiceHealth"}}
        - $ref: "#/components/parameters/cells"
        - $ref: "#/components/parameters/q"
        - $ref: "#/components/parameters/offset"
        - $ref: "#/components/parameters/limit"
      responses:
        "200": {description: A page, content: {application/json: {schema: {$ref: "#/components/schemas/ServicePage"}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/services/{name}:
    get:
      summary: Describe one service
      parameters: [{$ref: "#/components/parameters/name"}, {$ref: "#/components/parameters/cells"}]
      responses:
        "200": {description: The service, content: {application/json: {schema: {$ref: "#/components/schemas/Service"}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/services/{name}/releases:
    get:
      summary: List the versions that the master's store or a host has, the most recently added first
      parameters: [{$ref: "#/components/parameters/name"}]
      responses:
        "200": {description: The versions, content: {application/json: {schema: {$ref: "#/components/schemas/Releases"}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/services/{name}/releases/{version}:
    put:
      summary: Upload a release
      description: >-
        Needs the role deploy. The body is one line of JSON (UploadHeader). With `files_follow`, the content of each
        regular file follows in the order of the list. The answer has the events `progress` (Progress), `ping` and
        `end`. `end` is an Error, or has `stored`, which is false if the master needs the files. It then
        also has `known_files`, for the next header. A team first sends a line with the `settings` of its command.
      parameters: [{$ref: "#/components/parameters/name"}, {name: version, in: path, required: true, schema: {type: string}}]
      requestBody: {required: true, content: {application/octet-stream: {}}}
      responses:
        "200": {description: The stream, content: {text/event-stream: {schema: {type: string}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/services/{name}/settings:
    get:
      summary: The deployed manifest, without the values that can hold passwords
      parameters: [{$ref: "#/components/parameters/name"}]
      responses:
        "200": {description: The settings, content: {application/json: {schema: {$ref: "#/components/schemas/Settings"}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/hosts:
    get:
      summary: List hosts, those that are not up first
      parameters:
        - {name: state, in: query, schema: {$ref: "#/components/schemas/HostState"}}
        - {name: allowed_for, in: query, description: Only the hosts that this service's `place` allows, schema: {type: string}}
        - $ref: "#/components/parameters/q"
        - $ref: "#/components/parameters/offset"
        - $ref: "#/components/parameters/limit"
      responses:
        "200": {description: A page, content: {application/json: {schema: {$ref: "#/components/schemas/HostPage"}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/hosts/{name}:
    get:
      summary: Describe one host
      parameters: [{$ref: "#/components/parameters/name"}]
      responses:
        "200": {description: The host, content: {application/json: {schema: {$ref: "#/components/schemas/Host"}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/endpoints:
    get:
      summary: List the endpoints of services, each as `clusterctl resolve -o json` prints them
      parameters:
        - $ref: "#/components/parameters/service"
        - $ref: "#/components/parameters/offset"
        - $ref: "#/components/parameters/limit"
      responses:
        "200": {description: A page, content: {application/json: {schema: {$ref: "#/components/schemas/EndpointPage"}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/history:
    get:
      summary: The output of `clusterctl history -o json`
      description: Entries are oldest first. `offset` counts back from the newest, and offset + limit is at most 1000.
      parameters:
        - $ref: "#/components/parameters/service"
        - $ref: "#/components/parameters/offset"
        - {name: limit, in: query, schema: {type: integer, minimum: 1, maximum: 1000, default: 20}}
      responses:
        "200": {description: The history, content: {application/json: {schema: {$ref: "#/components/schemas/History"}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/events:
    get:
      summary: Entries of the hosts' journals, as `clusterctl events -o json` prints them
      description: Entries are oldest first. `offset` counts back from the newest.
      parameters:
        - $ref: "#/components/parameters/service"
        - $ref: "#/components/parameters/index"
        - $ref: "#/components/parameters/host"
        - {name: since, in: query, description: A duration such as 10m or a time, schema: {type: string, default: 1h}}
        - $ref: "#/components/parameters/until"
        - $ref: "#/components/parameters/offset"
        - $ref: "#/components/parameters/limit"
      responses:
        "200": {description: A page, content: {application/json: {schema: {$ref: "#/components/schemas/JournalPage"}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/crashes:
    get:
      summary: The crashes of a service or an instance, on every host that has had it, the newest first
      description: Needs the parameter `service`.
      parameters:
        - $ref: "#/components/parameters/service"
        - $ref: "#/components/parameters/index"
        - {name: since, in: query, description: A duration such as 10m or a time, schema: {type: string, default: 24h}}
        - $ref: "#/components/parameters/offset"
        - $ref: "#/components/parameters/limit"
      responses:
        "200":
          description: A page
          content:
            application/json:
              schema:
                type: object
                required: [format, total, offset, crashes, unread_hosts]
                properties:
                  format: {type: integer}
                  total: {type: integer}
                  offset: {type: integer}
                  unread_hosts: {type: array, items: {type: string}, description: They may have more.}
                  crashes:
                    type: array
                    items:
                      type: object
                      required: [instance, host, version, exit]
                      properties:
                        instance: {type: string}
                        host: {type: string}
                        version: {type: string}
                        exit: {type: object, description: As in the events of a journal}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/timeline:
    get:
      summary: Changes, crashes, host failures and failovers, the newest first
      description: >-
        Merges the stored outages and failovers, the hosts' events and the history. With `since`, the events come from
        the hosts' journals, and otherwise from the master's memory. It reads the last 20 history entries of the
        service, or 100 with `since`. Without `service`, it reads 20 of each of the 20 most recently deployed services.
        With `host`, it has no history entries.
      parameters:
        - $ref: "#/components/parameters/service"
        - $ref: "#/components/parameters/host"
        - {name: all, in: query, description: Include routine events and fold no entries, schema: {type: boolean}}
        - $ref: "#/components/parameters/since"
        - $ref: "#/components/parameters/until"
        - $ref: "#/components/parameters/q"
        - $ref: "#/components/parameters/offset"
        - $ref: "#/components/parameters/limit"
      responses:
        "200": {description: A page, content: {application/json: {schema: {$ref: "#/components/schemas/TimelinePage"}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/logs:
    get:
      summary: The output of instances, as `clusterctl logs -o json` prints it
      description: >-
        Needs `service` or `host`. With follow=true the answer is an event stream: `line` (LogLine), `notice`
        (Progress), `ping`, and at last `end`, which has `error` if the stream failed. The service's secrets are masked.
        `follow` excludes `until`, and gets 429 if too many different logs are being followed.
      parameters:
        - $ref: "#/components/parameters/service"
        - $ref: "#/components/parameters/index"
        - $ref: "#/components/parameters/host"
        - {name: lines, in: query, description: Per instance, schema: {type: integer, minimum: 0, maximum: 10000, default: 100}}
        - $ref: "#/components/parameters/since"
        - $ref: "#/components/parameters/until"
        - {name: grep, in: query, description: Only lines whose masked text contains this string, schema: {type: string}}
        - {name: follow, in: query, schema: {type: boolean}}
      responses:
        "200":
          description: The lines
          content:
            application/json: {schema: {$ref: "#/components/schemas/Logs"}}
            text/event-stream: {schema: {type: string}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/usage:
    get:
      summary: Resource use of one host or of one instance
      description: Needs `host`, or `service` and `index`.
      parameters:
        - $ref: "#/components/parameters/service"
        - $ref: "#/components/parameters/index"
        - $ref: "#/components/parameters/host"
        - $ref: "#/components/parameters/chartSince"
      responses:
        "200": {description: The samples, content: {application/json: {schema: {$ref: "#/components/schemas/Usage"}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/usage/latest:
    get:
      summary: The latest sample of CPU and memory for each row of /api/v1/instances
      parameters:
        - $ref: "#/components/parameters/service"
        - $ref: "#/components/parameters/host"
        - $ref: "#/components/parameters/offset"
        - $ref: "#/components/parameters/limit"
      responses:
        "200": {description: A page, content: {application/json: {schema: {$ref: "#/components/schemas/LatestUsagePage"}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/traffic:
    get:
      summary: Requests through the ingress, summed over the proxies that answer
      parameters:
        - $ref: "#/components/parameters/service"
        - {name: route, in: query, description: "A host name and path, such as shop.example.com/", schema: {type: string}}
        - $ref: "#/components/parameters/chartSince"
      responses:
        "200": {description: The samples, content: {application/json: {schema: {$ref: "#/components/schemas/Traffic"}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/links:
    get:
      summary: The connections of each link of `connect`, summed over the hosts that answer
      parameters:
        - $ref: "#/components/parameters/service"
        - $ref: "#/components/parameters/q"
        - $ref: "#/components/parameters/offset"
        - $ref: "#/components/parameters/limit"
      responses:
        "200": {description: The links, content: {application/json: {schema: {$ref: "#/components/schemas/LinkPage"}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/dependencies:
    get:
      summary: The output of `clusterctl deps -o json`, with the health of each service
      parameters:
        - $ref: "#/components/parameters/service"
        - {name: reverse, in: query, description: Follow dependent services instead of dependencies, schema: {type: boolean}}
      responses:
        "200": {description: The graph, content: {application/json: {schema: {$ref: "#/components/schemas/Dependencies"}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/alerts:
    get:
      summary: Open alerts and silences, as `clusterctl alerts -o json` prints them
      responses:
        "200": {description: The alerts, content: {application/json: {schema: {$ref: "#/components/schemas/Alerts"}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/stream:
    get:
      summary: Follow the cluster as server-sent events
      description: >-
        The first event is `hello` (Hello). Then come `change` (Change), `event` (TimelineEntry) and `operation`
        (Operation, whose `progress` has only the new entries), each with an id. `ping` comes after 5 s of silence.
        To resume, send the last id as Last-Event-ID. If `hello` has resumed=false, read everything again.
      parameters:
        - {name: Last-Event-ID, in: header, schema: {type: string}}
      responses:
        "200": {description: The stream, content: {text/event-stream: {schema: {type: string}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/services/{name}/{action}:
    post:
      summary: Change a service
      description: >-
        Needs the role operate. The role deploy suffices for deploy, rollback, restart, start and stop.
        The role oncall suffices for rollback, restart, start, drain and undrain, without `allow_degraded` and `no_rollback`.
        Each key of the body can be a query parameter instead. deploy needs `version`, unless
        the service has no release, and takes `force`, `canary_only`, `run_hooks`, `version_only`, `without_data`,
        `accept_links` and `no_rollback`. rollback takes `version` or `change`, `interrupt` and `no_rollback`.
        restart, start and stop take `index` and `host`. migrate takes `index`, `from`, `to`, `without_data` and `accept_links`.
        scale needs `count` or `reset`, and takes `without_data`. drain and undrain need `index`. All but undrain and rebalance take
        `skip_unreachable`, and all but start and rebalance take `allow_degraded`. deploy, scale and migrate take `overcommit`.
      parameters:
        - $ref: "#/components/parameters/name"
        - {name: action, in: path, required: true, schema: {enum: [deploy, rollback, restart, start, stop, migrate, scale, drain, undrain, rebalance]}}
        - $ref: "#/components/parameters/idempotencyKey"
        - $ref: "#/components/parameters/wait"
      requestBody: {$ref: "#/components/requestBodies/Action"}
      responses:
        "202": {$ref: "#/components/responses/Operation"}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/hosts/{name}/{action}:
    post:
      summary: Drain or undrain a host
      description: >-
        Needs the role operate. drain takes `stop`, `leave`, `keep_data` and `skip_unreachable`. undrain takes `back`. Both take
        `without_data`, `accept_links` and `allow_degraded`.
      parameters:
        - $ref: "#/components/parameters/name"
        - {name: action, in: path, required: true, schema: {enum: [drain, undrain]}}
        - $ref: "#/components/parameters/idempotencyKey"
        - $ref: "#/components/parameters/wait"
      requestBody: {$ref: "#/components/requestBodies/Action"}
      responses:
        "202": {$ref: "#/components/responses/Operation"}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/cluster/{action}:
    post:
      summary: Even out the hosts
      description: Needs the role operate. rebalance moves the instances of all services.
      parameters:
        - {name: action, in: path, required: true, schema: {enum: [rebalance]}}
        - $ref: "#/components/parameters/idempotencyKey"
        - $ref: "#/components/parameters/wait"
      requestBody: {$ref: "#/components/requestBodies/Action"}
      responses:
        "202": {$ref: "#/components/responses/Operation"}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/failover/{action}:
    post:
      summary: Pause or resume failover
      description: Needs the role operate. pause takes `duration`, and without it lasts until resume.
      parameters:
        - {name: action, in: path, required: true, schema: {enum: [pause, resume]}}
        - $ref: "#/components/parameters/idempotencyKey"
        - $ref: "#/components/parameters/wait"
      requestBody: {$ref: "#/components/requestBodies/Action"}
      responses:
        "202": {$ref: "#/components/responses/Operation"}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/alerts/{action}:
    post:
      summary: Add or end a silence
      description: >-
        Needs the role operate or oncall. silence needs `duration`, and takes `event`, `host`, `service` and `reason`. Its result
        is a Silence. unsilence needs `id`.
      parameters:
        - {name: action, in: path, required: true, schema: {enum: [silence, unsilence]}}
        - $ref: "#/components/parameters/idempotencyKey"
        - $ref: "#/components/parameters/wait"
      requestBody: {$ref: "#/components/requestBodies/Action"}
      responses:
        "202": {$ref: "#/components/responses/Operation"}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/commands:
    post:
      summary: Run a command line of a clusterctl that has CLUSTERCTL_SERVER
      description: >-
        The body is one line. A dry run of deploy may add a second one (UploadHeader), which needs the role deploy.
        A change answers with an operation. A read or a dry run answers with the events `output` ({text}), `progress`
        (Progress), `ping` and `end`, which has `exit` or is an Error. A stream without `end` is incomplete.
        With the header `clusterctl-raw-output`, `bytes` takes the place of `output`: a number, followed by so many raw bytes.
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/Command"}}}}
      responses:
        "200": {description: The stream, content: {text/event-stream: {schema: {type: string}}}}
        "202": {$ref: "#/components/responses/Operation"}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/actions:
    get:
      summary: List the actions, each with the controls of its options
      responses:
        "200": {description: The actions, content: {application/json: {schema: {$ref: "#/components/schemas/Actions"}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/operations:
    get:
      summary: List the operations of this master, the newest first, without progress and result
      parameters:
        - $ref: "#/components/parameters/service"
        - $ref: "#/components/parameters/offset"
        - $ref: "#/components/parameters/limit"
      responses:
        "200": {description: A page, content: {application/json: {schema: {$ref: "#/components/schemas/OperationPage"}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/operations/{id}:
    get:
      summary: Describe one recent operation of any master
      parameters:
        - $ref: "#/components/parameters/id"
        - $ref: "#/components/parameters/wait"
        - {name: after, in: query, description: Omit the progress up to this number and end `wait` at a later entry, schema: {type: integer, minimum: 0}}
      responses:
        "200": {$ref: "#/components/responses/Operation"}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/operations/{id}/cancel:
    post:
      summary: Interrupt an operation, as Ctrl-C does
      description: Needs the role operate or deploy. The role oncall interrupts only its own operations.
      parameters: [{$ref: "#/components/parameters/id"}, {$ref: "#/components/parameters/wait"}]
      responses:
        "202": {$ref: "#/components/responses/Operation"}
        default: {$ref: "#/components/responses/Error"}
components:
  securitySchemes:
    token: {type: http, scheme: bearer}
  parameters:
    chartSince:
      name: since
      in: query
      description: >-
        A duration before now or a time, up to seven days back. The default is one hour. With it, the answer also has
        the samples from earlier hosts. Those older than an hour are means of five minutes.
      schema: {type: string}
    name: {name: name, in: path, required: true, schema: {type: string}}
    id: {name: id, in: path, required: true, schema: {type: string}}
    service: {name: service, in: query, schema: {type: string}}
    index: {name: index, in: query, description: One instance of the service, schema: {type: integer, minimum: 0}}
    host: {name: host, in: query, schema: {type: string}}
    q: {name: q, in: query, description: A substring in any letter case, schema: {type: string}}
    since: {name: since, in: query, description: A duration such as 10m or a time, schema: {type: string}}
    until: {name: until, in: query, description: A duration such as 10m or a time, schema: {type: string}}
    offset: {name: offset, in: query, schema: {type: integer, minimum: 0, default: 0}}
    limit: {name: limit, in: query, schema: {type: integer, minimum: 1, maximum: 5000, default: 500}}
    cells: {name: cells, in: query, description: The most cells per service, schema: {type: integer, minimum: 0, maximum: 1000, default: 60}}
    wait: {name: wait, in: query, description: "Delay the answer until the operation ends, at most this long (up to 5m)", schema: {type: string}}
    idempotencyKey:
      name: Idempotency-Key
      in: header
      description: A repeated request with the same token and key returns the first operation. Another request with that key gets 409.
      schema: {type: string, maxLength: 200}
  requestBodies:
    Action:
      required: false
      content:
        application/json:
          schema:
            type: object
            additionalProperties: false
            properties:
              dry_run: {type: boolean}
              basis: {type: string, description: "That of a dry run. If it no longer holds, the operation ends with exit code 7. With `lock_wait`, it also holds after the operation that the dry run would have waited for."}
              idempotency_key: {type: string}
              lock_wait: {type: string, description: A duration such as 30s}
              version: {type: string}
              index: {type: integer}
              host: {type: string}
              from: {type: string}
              to: {type: string}
              skip_unreachable: {type: boolean}
              canary_only: {type: boolean}
              run_hooks: {type: boolean}
              change: {type: string, description: The ID of the change to undo}
              interrupt: {type: boolean}
              count: {type: integer}
              reset: {type: boolean}
              version_only: {type: boolean}
              force: {type: boolean}
              no_rollback: {type: boolean}
              stop: {type: boolean}
              leave: {type: boolean}
              back: {type: boolean}
              without_data: {type: boolean}
              accept_links: {type: boolean}
              keep_data: {type: boolean}
              allow_degraded: {type: boolean}
              overcommit: {type: boolean}
              duration: {type: string, description: Such as 30m or 2h}
              event: {type: string}
              service: {type: string}
              reason: {type: string}
              id: {type: string}
  responses:
    Error: {description: An error, content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}}
    Operation: {description: The operation, content: {application/json: {schema: {$ref: "#/components/schemas/Operation"}}}}
  schemas:
    Error:
      type: object
      required: [format, error]
      properties:
        format: {const: 1}
        error: {type: string}
        code: {type: string, description: "The kind of error, such as no-quorum"}
    Command:
      type: object
      required: [command]
      additionalProperties: false
      properties:
        format: {const: 1}
        command: {enum: [deploy, rollback, restart, status, logs, history]}
        operands: {type: array, items: {type: string}}
        options: {type: array, items: {type: string}, description: "The command's own long options, as --NAME or --NAME=VALUE"}
        dry_run: {type: boolean}
        limit: {type: string}
        lock_wait: {type: string}
        output: {enum: [text, json, jsonl]}
        color: {type: boolean}
        columns: {type: integer, description: The width of tables; 0 means no limit}
        verbose: {type: boolean}
        ci_job: {type: string, maxLength: 500, description: For the history}
        idempotency_key: {type: string, maxLength: 200, description: It counts on all masters}
        settings:
          type: object
          description: >-
            For a deploy with a token from `token add --settings`: `manifest` and `variables`, at most 1 MiB. For a
            team's deploy, plan or apply: `team`, `manifests` and `secrets`, at most 4 MiB.
          required: [format, cluster, templates]
          properties:
            format: {type: integer, enum: [1]}
            cluster: {type: string}
            manifest: {type: string, description: YAML without `build`; at most 128 KiB}
            templates: {type: object, additionalProperties: {type: string}}
            variables: {type: object, additionalProperties: {type: string}, description: Digests of those of cluster.yaml}
            team: {type: string}
            manifests: {type: array, items: {type: string}, description: YAML without `build` and the sources of secrets}
            secrets: {type: object, description: "The values by process, and then by name"}
            commit: {type: [object, "null"]}
    UploadHeader:
      type: object
      required: [release, signatures, files_follow]
      properties:
        format: {const: 1}
        release: {type: object, description: The release.json of a release store}
        signatures: {type: array, items: {type: string}, maxItems: 64}
        files_follow: {type: boolean}
        known_files:
          type: string
          description: >-
            A digit for each entry of the release's list, 1 if its content does not follow and otherwise 0. Take it from
            the answer to the header alone. If the upload then fails with `bad-input`, send all files.
    Page:
      type: object
      required: [format, total, offset]
      properties:
        format: {const: 1}
        total: {type: integer, description: Matches before paging}
        offset: {type: integer}
    Health:
      type: object
      required: [format, leads, leader, term, loaded, quorum]
      properties:
        format: {const: 1}
        leads: {type: boolean}
        leader: {type: string, description: Empty if no leader is known}
        term: {type: integer}
        loaded: {type: boolean, description: The registry has been read once}
        quorum: {type: boolean}
    Session:
      type: object
      required: [format, name, role, cluster]
      properties:
        format: {const: 1}
        name: {type: string}
        role: {enum: [read, oncall, operate, deploy]}
        cluster: {type: string}
        services: {type: array, items: {type: string}, description: The names and patterns to which the token is limited}
        settings: {type: boolean, description: Whether its deploys may bring their own settings}
        team: {type: string, description: The team to which the token is limited; may be empty}
        token: {type: string, description: Only in the answer to POST}
    State: {enum: [stopped, starting, ready, unhealthy, stopping, backoff, failed]}
    Condition:
      description: >-
        The state, or `unknown` if the host is not up, or `missing` if the host does not have a placed instance.
      enum: [ready, stopped, starting, stopping, unknown, missing, unhealthy, backoff, failed]
    HostState: {enum: [connecting, up, suspect, shim-down, sshd-down, cut-off, down]}
    ServiceHealth:
      description: "`down`: no instance that should run is ready. `degraded`: some are not ready."
      enum: [down, degraded, deploying, healthy, stopped, undeployed]
    Counts: {type: object, additionalProperties: {type: integer}}
    Master:
      type: object
      required: [name, version, leads, leader, term, loaded, quorum, failover_paused_by, brake]
      properties:
        name: {type: string}
        version: {type: string}
        leads: {type: boolean}
        leader: {type: string}
        term: {type: integer}
        loaded: {type: boolean}
        quorum: {type: boolean}
        failover_paused_by: {type: string, description: Empty unless failover is paused}
        brake: {type: string, description: Why the brake holds failovers back; empty if it does not}
    Overview:
      type: object
      required: [format, cluster, now, master, services, hosts, instances, problems, problem_count, sends_alerts,
                 past_problems]
      properties:
        format: {const: 1}
        cluster: {type: string}
        now: {type: string}
        master: {$ref: "#/components/schemas/Master"}
        services: {$ref: "#/components/schemas/Counts", description: "`total`, and a count for every ServiceHealth"}
        hosts: {$ref: "#/components/schemas/Counts", description: "`total`, `drained`, and a count for every HostState"}
        instances: {$ref: "#/components/schemas/Counts", description: "`total`, and a count for every Condition"}
        problems: {type: array, items: {$ref: "#/components/schemas/Problem"}, description: The 50 most severe}
        problem_count: {type: integer}
        sends_alerts: {type: boolean, description: The inventory has a target for the leader's alerts}
        teams:
          type: object
          description: The memory quota of each team, in bytes; absent without teams
          additionalProperties:
            type: object
            required: [memory_used, memory_quota]
            properties:
              memory_used: {type: integer}
              memory_quota: {type: integer}
        past_problems:
          type: array
          items: {$ref: "#/components/schemas/TimelineEntry"}
          description: The 20 newest failures of instances and hosts that have no current problem
    Problem:
      type: object
      required: [id, kind, severity, service, index, host, since, text, count, services, notes, alert, next]
      properties:
        id: {type: string, description: The same for as long as the problem lasts}
        kind:
          anyOf:
            - enum: [no-quorum, no-leader, brake, failover-paused, inventory, host, disk, registry, service-down, rollout,
                     canary, primary, crowded, instance, crashing, missed-run, difference, certificate, route, data, blocked, errors,
                     backup, backup-gap, old-shim, overcommitted, undelivered, locked-out, failover, registration, expiry, shim, machine,
                     missing-master, out-of-memory]
            - {type: string, pattern: ^alert/, description: "alert/EVENT, an open alert that no other problem explains"}
        severity: {enum: [critical, warning]}
        service: {type: string, description: Empty if the problem is not about a service}
        index: {type: [integer, "null"]}
        host: {type: string}
        since: {type: [string, "null"]}
        text: {type: string, description: The cause}
        count: {type: integer, description: The crashes in the instance's current series}
        services: {type: array, items: {type: string}, description: Those with instances on a host that is not up}
        notes: {type: array, items: {type: string}, description: "What happens to them, or has to be done"}
        alert: {type: [string, "null"], description: The event of the alert that it raises}
        caused_by: {type: [string, "null"], description: The ID of the problem that has taken a dependency down}
        next: {type: array, minItems: 1, items: {$ref: "#/components/schemas/NextStep"}, description: The safest first}
    NextStep:
      type: object
      required: [label, command, path, parameters]
      properties:
        label: {type: string}
        command: {type: string}
        path: {type: [string, "null"], description: POST `parameters` to /api/v1/PATH to take the step. Null if the API cannot.}
        parameters: {type: object, additionalProperties: {type: string}}
        do_first: {type: string, description: What must be done before the command; may be empty}
        needs: {type: string, description: What this token lacks for the step; may be empty}
    Alerts:
      type: object
      required: [format, alerts, silences]
      properties:
        format: {const: 1}
        alerts:
          type: array
          items:
            type: object
            required: [id, status, event, host, service, text, at]
            properties:
              id: {type: string}
              status: {const: firing}
              severity: {enum: [critical, warning]}
              event: {type: string}
              host: {type: [string, "null"]}
              service: {type: [string, "null"]}
              text: {type: string}
              at: {type: string}
        silences: {type: array, items: {$ref: "#/components/schemas/Silence"}}
    Silence:
      type: object
      description: An empty `event`, `host` or `service` matches every alert.
      required: [id, event, host, service, until, by, reason]
      properties:
        id: {type: string}
        event: {type: string}
        host: {type: string}
        service: {type: string}
        until: {type: string}
        by: {type: string}
        reason: {type: string}
    ProblemPage:
      allOf: [{$ref: "#/components/schemas/Page"}]
      required: [problems]
      properties:
        problems: {type: array, items: {$ref: "#/components/schemas/Problem"}}
    Exit:
      type: object
      properties:
        at: {type: string}
        exit_status: {type: [integer, "null"]}
        signal: {type: [integer, "null"]}
        core: {type: boolean}
        core_file: {type: string, description: "The path of the core on the host, if the shim has kept it"}
        stopped_for: {type: string}
        stop_cause: {type: string, enum: [liveness, memory, other]}
        uptime: {type: integer}
        last_lines: {type: array, items: {type: string}}
    Instance:
      type: object
      required: [instance, service, index, generation, host, address, version, state, pid, since, ports, restarts, note]
      properties:
        instance: {type: string, description: SERVICE/INDEX}
        service: {type: string}
        index: {type: integer}
        generation: {type: integer, description: 0 if no host reports the instance}
        host: {type: string}
        address: {type: string}
        version: {type: string}
        state: {$ref: "#/components/schemas/State"}
        condition: {$ref: "#/components/schemas/Condition", description: Only in /api/v1/instances}
        serving: {type: [boolean, "null"], description: "Ready, published, and without a lapse of its readiness check; null for a job"}
        drained: {type: boolean, description: An operator has taken it out of traffic}
        current: {type: boolean}
        wanted: {type: boolean}
        pid: {type: [integer, "null"]}
        since: {type: string}
        ports: {$ref: "#/components/schemas/Counts"}
        restarts: {type: integer}
        note: {type: string}
        status_text: {type: string}
        role: {type: string, enum: [primary, standby], description: "Only of a running instance with `primary`."}
        backup:
          type: object
          description: Only for an instance with `backup`.
          properties:
            last: {type: object, description: "The last success: snapshot, at, took and bytes."}
            failure: {type: string}
            failing_since: {type: string}
            overdue_at: {type: string}
            origin: {type: string}
            check: {type: object, description: "The repository's checks: `at` of the last success, and `failure`."}
            verify: {type: object, description: "The trial restores: `at` and `snapshot` of the last success, `failure`, and `empty_snapshot` if the last had no data."}
            running: {type: boolean}
            paused: {type: boolean}
        total_rss: {type: integer}
        total_cpu: {type: integer}
        last_exit: {$ref: "#/components/schemas/Exit"}
    InstancePage:
      allOf: [{$ref: "#/components/schemas/Page"}]
      required: [instances]
      properties:
        instances: {type: array, items: {$ref: "#/components/schemas/Instance"}}
    Status:
      allOf: [{$ref: "#/components/schemas/InstancePage"}]
      required: [hosts, services, registry]
      properties:
        hosts:
          type: array
          items:
            type: object
            required: [host, reachable, drained]
            properties: {host: {type: string}, reachable: {type: boolean}, drained: {type: boolean}, error: {type: string}}
        services:
          type: object
          additionalProperties:
            type: object
            properties:
              version: {type: string}
              last_good: {type: string}
              rolling_to: {type: string}
              scale: {$ref: "#/components/schemas/Scale"}
        registry: {type: [string, "null"], description: Why the registry could not be read}
    Scale:
      type: [object, "null"]
      description: The count that the action scale has set. Null while the manifest's count applies.
      required: [count, manifest_count, by]
      properties: {count: {type: integer}, manifest_count: {type: integer}, by: {type: string}}
    Service:
      type: object
      required: [service, health, version, last_good, rolling_to, rollout, desired, ready, conditions, versions, cells,
                 host_count, depends_on, dependants]
      properties:
        service: {type: string}
        application: {type: [string, "null"], description: The application of which it is a process}
        health: {$ref: "#/components/schemas/ServiceHealth"}
        version: {type: string, description: Empty before the first complete deploy}
        last_good: {type: string}
        rolling_to: {type: string}
        rollout:
          type: [object, "null"]
          required: [to, by, done, total]
          properties:
            to: {type: string}
            by: {type: string}
            done: {type: integer}
            total: {type: integer}
            running: {type: boolean, description: False if it was interrupted or waits at its canary}
        scale: {$ref: "#/components/schemas/Scale"}
        allows:
          type: array
          items: {enum: [scale, drain, interrupt]}
          description: Only in /api/v1/services/NAME. Those of these actions that the service allows now, whatever the token's role.
        has_versions: {type: boolean, description: "False with `release: none`"}
        placed: {type: integer, description: "All instances, as `status` counts them"}
        desired: {type: integer, description: "Instances that should run, without the drained ones"}
        ready: {type: integer}
        serving: {type: [integer, "null"], description: Instances that serve; null for a job}
        conditions: {$ref: "#/components/schemas/Counts", description: "Instances by Condition, without zeros"}
        versions: {$ref: "#/components/schemas/Counts", description: Instances by version}
        host_count: {type: integer}
        cells:
          type: array
          description: One per instance, by index. If there are too many, those that serve are omitted first.
          items:
            type: object
            required: [index, host, condition]
            properties:
              index: {type: integer}
              host: {type: string}
              condition: {$ref: "#/components/schemas/Condition"}
              serving: {type: [boolean, "null"]}
              drained: {type: boolean}
        depends_on: {type: array, items: {type: string}}
        dependants: {type: array, items: {type: string}}
        backup:
          type: [object, "null"]
          description: Null unless an instance reports that it has backups turned on
          required: [at, failed]
          properties:
            at: {type: [string, "null"], description: The oldest of the instances' last backups. Null if one has none.}
            failed: {type: boolean, description: The last attempt of some instance failed}
            empty: {type: boolean, description: The last snapshot of some instance has no data}
        routes:
          type: array
          description: Its routes, or all routes for clusterctl-ingress.
          items:
            type: object
            required: [service, url, certificate_expires]
            properties: {service: {type: string}, url: {type: string}, certificate_expires: {type: [string, "null"]}}
    ServicePage:
      allOf: [{$ref: "#/components/schemas/Page"}]
      required: [services]
      properties:
        services: {type: array, items: {$ref: "#/components/schemas/Service"}}
    Releases:
      type: object
      required: [format, releases]
      properties:
        format: {const: 1}
        releases:
          type: array
          items:
            type: object
            required: [version, digest, in_store, hosts, added, commit, current, good]
            properties:
              version: {type: string}
              digest: {type: string}
              in_store: {type: boolean}
              hosts: {type: integer, description: How many hosts have it}
              added: {type: [string, "null"], description: "When it reached the store, or else the first host"}
              commit: {type: [object, "null"], description: "The git commit of its source: id, at, uncommitted and subject"}
              current: {type: boolean}
              good: {type: boolean, description: "A rollout of it completed, so rollback accepts it"}
    Settings:
      type: object
      required: [format, values, names, hidden]
      properties:
        format: {const: 1}
        values: {type: object, description: "Keys of the manifest with their values, such as place and restart"}
        names:
          type: object
          description: The keys within env, vars, vars_for, health and hooks, and the paths of config
          additionalProperties: {type: array, items: {type: string}}
        hidden: {type: array, items: {type: string}, description: "The manifest's other keys, such as run"}
    Host:
      type: object
      required: [host, state, since, detail, drained, address, shim_version, registry_member, labels, groups, instances,
                 ready, cpu, memory_used, memory_total, disk_used, disk_total, cpus, memory_reserved, cpus_reserved,
                 without_memory_limit, without_cpu_limit]
      properties:
        host: {type: string}
        state: {$ref: "#/components/schemas/HostState"}
        since: {type: string}
        detail: {type: string, description: The reason for a state other than up}
        drained: {type: boolean}
        address: {type: string}
        shim_version: {type: string}
        registry_member: {type: boolean}
        master: {type: boolean, description: A master is installed on it}
        leader: {type: boolean, description: That master leads}
        labels: {type: object, additionalProperties: {type: string}}
        groups: {type: array, items: {type: string}}
        instances: {type: integer}
        ready: {type: integer}
        cpu: {type: number, description: The busy share of all CPUs, minimum: 0}
        memory_used: {type: integer}
        memory_total: {type: integer, description: 0 until the first sample}
        disk_used: {type: integer}
        disk_total: {type: integer}
        cpus: {type: integer, description: 0 until the host has answered}
        memory_reserved: {type: integer, description: "The sum of `limits.reserve`, or else `limits.memory`, of its instances, as deployed"}
        cpus_reserved: {type: number, description: "The sum of their `limits.cpu`"}
        without_memory_limit: {type: integer, description: The number of its instances without that limit}
        without_cpu_limit: {type: integer}
    HostPage:
      allOf: [{$ref: "#/components/schemas/Page"}]
      required: [hosts, host_loss, zone_loss]
      properties:
        hosts: {type: array, items: {$ref: "#/components/schemas/Host"}}
        host_loss:
          description: Whether every service would outlast the loss of any one host. Null until the master has read the registry.
          type: [object, "null"]
          required: [can_lose_any_host, critical_hosts]
          properties:
            can_lose_any_host: {type: boolean}
            critical_hosts:
              description: Of all hosts, whatever the page and the filters
              type: array
              items:
                type: object
                required: [host, stuck, overcommitted]
                properties:
                  host: {type: string}
                  stuck: {type: array, items: {type: string}, description: Its instances that no host could take}
                  overcommitted: {type: array, items: {type: string}, description: Those whose new host would lack memory}
                  without_failover: {type: array, items: {type: string}, description: "If there are any, those of services that have no `failover` and no other host"}
        zone_loss:
          description: The same for the hosts with each value of a label that a service spreads over. Null until the master has read the registry.
          type: [array, "null"]
          items:
            type: object
            required: [label, value, can_be_lost, sets_brake, unplaced_memory, stuck, overcommitted, without_failover]
            properties:
              label: {type: string}
              value: {type: string}
              can_be_lost: {type: boolean}
              sets_brake: {type: boolean, description: Failover would wait for an operator}
              unplaced_memory: {type: integer, description: The bytes that the stuck and the overcommitted instances reserve}
              stuck: {type: array, items: {type: string}, description: The instances that no host could take}
              overcommitted: {type: array, items: {type: string}, description: Those whose new host would lack memory}
              without_failover: {type: array, items: {type: string}, description: "Those of services that have no `failover`, and run nowhere else"}
    EndpointPage:
      allOf: [{$ref: "#/components/schemas/Page"}]
      required: [services]
      properties:
        services:
          type: array
          items:
            type: object
            required: [service, revision, endpoints]
            properties:
              service: {type: string}
              revision: {type: integer}
              endpoints:
                type: array
                items:
                  type: object
                  required: [instance, host, address, ports, version, state]
                  properties:
                    instance: {type: string}
                    host: {type: string}
                    address: {type: string}
                    ports: {$ref: "#/components/schemas/Counts"}
                    version: {type: string}
                    state: {enum: [ready, unhealthy, draining]}
    History:
      type: object
      required: [format, entries, intact, problems]
      properties:
        format: {const: 1}
        intact: {type: boolean}
        problems: {type: array, items: {type: object}}
        entries:
          type: array
          items:
            type: object
            required: [service, number, action, from, to, who, command, began, ended, outcome, detail]
            properties:
              service: {type: string}
              number: {type: integer}
              action: {type: string}
              from: {type: string}
              to: {type: string}
              who: {type: string, description: "token:NAME@MACHINE for a change through this API"}
              command: {type: string}
              began: {type: string}
              ended: {type: string}
              outcome: {enum: [done, failed, rolled-back, partial, interrupted]}
              detail: {type: string}
    JournalPage:
      allOf: [{$ref: "#/components/schemas/Page"}]
      required: [events, warnings]
      properties:
        warnings: {type: array, items: {type: string}, description: Hosts that did not answer}
        events:
          type: array
          items:
            type: object
            required: [host, seq, at, kind]
            properties:
              host: {type: string}
              seq: {type: integer}
              at: {type: string}
              kind: {type: string}
              service: {type: string}
              index: {type: integer}
              version: {type: string}
              text: {type: string}
              alert: {type: string, description: "The alert that it raises, such as crash"}
              exit: {$ref: "#/components/schemas/Exit"}
    TimelineEntry:
      type: object
      required: [id, at, category, kind, severity, service, index, host, text, count, first_at]
      properties:
        id: {type: string}
        at: {type: string}
        category: {enum: [change, instance, host, failover, master]}
        kind: {type: string, description: "A change's action, such as deploy, or an event, such as crash or host-down"}
        severity: {enum: [critical, warning, info]}
        service: {type: string}
        index: {type: [integer, "null"]}
        host: {type: string}
        text: {type: string}
        count: {type: integer, description: Above 1 if repeated crashes or changes of health were folded into this entry}
        first_at: {type: string, description: The time of the first of them; `at` is that of the last}
    TimelinePage:
      allOf: [{$ref: "#/components/schemas/Page"}]
      required: [entries, warnings]
      properties:
        warnings: {type: array, items: {type: string}, description: Why entries may be missing}
        entries: {type: array, items: {$ref: "#/components/schemas/TimelineEntry"}}
    LogLine:
      type: object
      required: [instance, host, time, stream, text]
      properties:
        instance: {type: string}
        host: {type: string}
        time: {type: [string, "null"]}
        stream: {enum: [stdout, stderr, null]}
        text: {type: string}
    Logs:
      type: object
      required: [format, lines, warnings]
      properties:
        format: {const: 1}
        lines: {type: array, items: {$ref: "#/components/schemas/LogLine"}, description: At most the newest 10000}
        warnings: {type: array, items: {type: string}}
    Series: {type: array, items: {type: [number, "null"]}}
    Usage:
      type: object
      required: [format, host, time, series]
      properties:
        format: {const: 1}
        host: {type: string}
        time: {type: array, items: {type: number}, description: "Seconds since 1970, oldest first"}
        series:
          type: object
          description: One value per time. A series is absent if the kernel does not provide it for this subject.
          properties:
            cpu: {$ref: "#/components/schemas/Series", description: CPUs in use}
            memory: {$ref: "#/components/schemas/Series"}
            disk_read: {$ref: "#/components/schemas/Series", description: Bytes per second}
            disk_written: {$ref: "#/components/schemas/Series", description: Bytes per second}
            disk_used: {$ref: "#/components/schemas/Series"}
            net_received: {$ref: "#/components/schemas/Series", description: Bytes per second}
            net_sent: {$ref: "#/components/schemas/Series", description: Bytes per second}
    LatestUsagePage:
      allOf: [{$ref: "#/components/schemas/Page"}]
      required: [instances]
      properties:
        instances:
          type: array
          items:
            type: object
            description: The figures are null if the instance did not run at the latest sample, or its host does not answer.
            required: [instance, host, cpu, memory]
            properties:
              instance: {type: string}
              host: {type: string}
              cpu: {type: [number, "null"], description: CPUs in use by all its processes}
              memory: {type: [integer, "null"], description: Their resident bytes}
    Traffic:
      type: object
      required: [format, time, series]
      properties:
        format: {const: 1}
        time: {type: array, items: {type: number}, description: "Seconds since 1970, oldest first"}
        series:
          type: object
          description: One value per time
          properties:
            requests: {$ref: "#/components/schemas/Series", description: Per second}
            errors: {$ref: "#/components/schemas/Series", description: 5xx answers per second}
            response_seconds: {type: array, items: {type: [number, "null"]}, description: "The mean, or null if no instance answered"}
    LinkPage:
      allOf: [{$ref: "#/components/schemas/Page"}]
      required: [links]
      properties:
        links:
          type: array
          items:
            type: object
            required: [service, name, target, hosts, open, waiting, failed, problems]
            properties:
              service: {type: string, description: The service whose manifest has the link}
              name: {type: string}
              target: {type: string}
              hosts: {type: integer}
              open: {type: integer}
              waiting: {type: integer}
              failed: {type: integer, description: Since each host's forwarder started}
              problems: {type: array, items: {type: string}, description: Why a host does not forward the link}
    Dependencies:
      type: object
      required: [format, services, start_order, stop_order]
      properties:
        format: {const: 1}
        start_order: {type: array, items: {type: string}}
        stop_order: {type: array, items: {type: string}}
        services:
          type: array
          items:
            type: object
            required: [service, health, depends_on, dependants, on_change]
            properties:
              service: {type: string}
              health: {$ref: "#/components/schemas/ServiceHealth"}
              depends_on: {type: array, items: {type: string}}
              dependants: {type: array, items: {type: string}}
              on_change: {type: object, additionalProperties: {type: string}}
    Progress:
      type: object
      required: [number, at, kind, subject, text, details]
      properties:
        number: {type: integer, description: From 1}
        at: {type: string}
        kind: {enum: [phase, step, late, warning, failure]}
        subject: {type: string, description: A host or an instance; may be empty}
        text: {type: string}
        details: {type: array, items: {type: string}}
    Actions:
      type: object
      required: [format, actions]
      properties:
        format: {const: 1}
        actions:
          type: array
          items:
            type: object
            required: [group, action, controls]
            properties:
              group: {enum: [services, hosts, failover, alerts, cluster], description: The first part of its path}
              action: {type: string}
              allowed: {type: boolean, description: Whether this token may run it. `controls` has only the options that it may use.}
              controls:
                type: array
                items:
                  type: object
                  required: [key, option, label, common, excludes, value, loss]
                  properties:
                    key: {type: string, description: The parameter}
                    option: {type: string, description: Its name on the command line}
                    label: {type: string}
                    common: {type: boolean}
                    excludes: {type: string, description: "The key of a control that cannot be set too, or empty"}
                    value: {type: [boolean, string], description: Of the parameter while the control is set}
                    loss: {type: string, description: "What the user gives up, or empty"}
    Operation:
      type: object
      required: [format, id, action, service, host, command, by, dry_run, state, began, ended, exit, error]
      properties:
        format: {const: 1}
        id: {type: string}
        action: {type: string}
        service: {type: string}
        host: {type: string}
        command: {type: string, description: The equivalent command line}
        by: {type: string, description: The name of the token}
        dry_run: {type: boolean}
        state: {enum: [running, succeeded, failed]}
        began: {type: string}
        ended: {type: [string, "null"]}
        exit: {type: [integer, "null"], description: The exit code of the command}
        error: {type: [string, "null"]}
        went_through: {type: boolean, description: "Of an ended action. It has done, or would do, what was asked for."}
        summary: {type: string, description: What its end means}
        waivers: {type: array, items: {type: string}, description: Parameters that let a refused action go ahead}
        basis: {type: string, description: Of a dry run. Send it with the real request.}
        stale: {type: boolean, description: "Nothing was changed, because the request's `basis` no longer holds"}
        interrupted_by: {type: string, description: The name of the token that has cancelled it}
        reported: {type: string, description: "While another master runs it: the time of that master's last report"}
        progress: {type: array, items: {$ref: "#/components/schemas/Progress"}, description: At most the newest 1000}
        output: {type: [string, "null"], description: The standard output of a command from /api/v1/commands}
        code: {type: string, description: The kind of an error that is not in `output`}
        result:
          type: [object, "null"]
          description: >-
            What the command prints with -o json. deploy and rollback have `version`, `previous_version` and `changes`
            (the titles of the waves). restart, start and stop have `selected` ({instance, host}). migrate and drain
            have `services`, each with `moves` ({instance, from, to}). Most have `dependants` and `failures`
            ({instance, host, problem, health_answer, exit}, where `exit` is an Exit or null). A dry run has `downtime`
            ({service, needed_by}), which lists a service if none of its instances would run for a time. migrate and
            drain have these three in each of `services`.
    OperationPage:
      allOf: [{$ref: "#/components/schemas/Page"}]
      required: [operations]
      properties:
        operations: {type: array, items: {$ref: "#/components/schemas/Operation"}}
    Hello:
      type: object
      required: [resumed]
      properties:
        resumed: {type: boolean}
    Change:
      type: object
      description: Names what to read again. New resource samples cause no change.
      required: [services, hosts, master]
      properties:
        services: {type: array, items: {type: string}}
        hosts: {type: array, items: {type: string}}
        master: {type: boolean}
