# scripts/checks/openapi.py compares this file with the routes, answers and calls of a node.
openapi: 3.1.0
info:
  title: Waxwing
  version: "1"
  description: >-
    The HTTP API for backends, and the calls that nodes send to handlers. Later releases can add
    members to answers and calls, and new types of calls. Jobs, batches and state need a database.
servers:
  - {url: "http://127.0.0.1:7402", description: The HTTP port of `waxwing dev`}
security: [{key: []}]

paths:
  /v1/topics/{topic}/publish:
    parameters:
      - $ref: "#/components/parameters/Namespace"
      - $ref: "#/components/parameters/Topic"
    post:
      operationId: publish
      tags: [messages]
      summary: Publish the body
      parameters:
        - $ref: "#/components/parameters/Confirm"
        - $ref: "#/components/parameters/IdempotencyKey"
        - $ref: "#/components/parameters/Traceparent"
        - name: waxwing-event
          in: header
          description: The name of the event
          schema: {type: string}
      requestBody:
        content: {application/octet-stream: {schema: {type: string, format: binary}}}
      responses:
        "200":
          description: The node has accepted the message
          content: {application/json: {schema: {$ref: "#/components/schemas/Published"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/publish:
    parameters:
      - $ref: "#/components/parameters/Namespace"
    post:
      operationId: publishMany
      tags: [messages]
      summary: Publish messages in their order
      parameters:
        - $ref: "#/components/parameters/Confirm"
        - $ref: "#/components/parameters/IdempotencyKey"
        - $ref: "#/components/parameters/Traceparent"
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/NewMessages"}}}
      responses:
        "200":
          description: One result for each message. An error does not stop the others.
          content: {application/json: {schema: {$ref: "#/components/schemas/PublishResults"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/topics/{topic}/history:
    parameters:
      - $ref: "#/components/parameters/Namespace"
      - $ref: "#/components/parameters/Topic"
    get:
      operationId: readHistory
      tags: [history]
      summary: List the kept messages
      parameters:
        - name: since
          in: query
          description: A position, a time, an age such as `5m`, a number of messages, or `latest`
          schema: {type: string}
        - name: limit
          in: query
          description: A list has at most 1,000 messages
          schema: {type: integer, format: int32, minimum: 1, default: 100}
      responses:
        "200":
          description: The oldest message comes first
          content: {application/json: {schema: {$ref: "#/components/schemas/History"}}}
        default: {$ref: "#/components/responses/Error"}
    delete:
      operationId: deleteHistory
      tags: [history]
      summary: Delete the kept messages
      parameters:
        - $ref: "#/components/parameters/User"
      responses:
        "200":
          description: Repeat the request if `missing` lists nodes
          content: {application/json: {schema: {$ref: "#/components/schemas/Deletion"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/topics/{topic}/history/{id}:
    parameters:
      - $ref: "#/components/parameters/Namespace"
      - $ref: "#/components/parameters/Topic"
      - $ref: "#/components/parameters/Id"
    delete:
      operationId: deleteMessage
      tags: [history]
      summary: Delete one kept message
      parameters:
        - $ref: "#/components/parameters/User"
      responses:
        "200":
          description: Repeat the request if `missing` lists nodes
          content: {application/json: {schema: {$ref: "#/components/schemas/Deletion"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/history:
    parameters:
      - $ref: "#/components/parameters/Namespace"
    delete:
      operationId: deleteHistoryOfUser
      tags: [history]
      summary: Delete the kept messages of a user in all topics
      description: Requires the right `admin`, which the key of an app lacks
      parameters:
        - {name: user, in: query, required: true, schema: {type: string, minLength: 1}}
      responses:
        "200":
          description: Repeat the request if `missing` lists nodes
          content: {application/json: {schema: {$ref: "#/components/schemas/Deletion"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/topics/{topic}/presence:
    parameters:
      - $ref: "#/components/parameters/Namespace"
      - $ref: "#/components/parameters/Topic"
    get:
      operationId: listPresences
      tags: [presence]
      summary: List or follow the presences
      parameters:
        - name: key
          in: query
          description: Lists only this key
          schema: {type: string}
        - name: limit
          in: query
          description: A list has at most 1,000 presences
          schema: {type: integer, format: int32, minimum: 1}
        - name: page
          in: query
          description: The `next_page` of the last answer
          schema: {type: string}
      responses:
        "200":
          description: A list, or a stream if `Accept` names one. A stream takes no query.
          content:
            application/json: {schema: {$ref: "#/components/schemas/PresenceList"}}
            text/event-stream:
              schema: {type: string, description: "The events `snapshot`, `diff` and `end`"}
        default: {$ref: "#/components/responses/Error"}
  /v1/topics/{topic}/presence/count:
    parameters:
      - $ref: "#/components/parameters/Namespace"
      - $ref: "#/components/parameters/Topic"
    get:
      operationId: countPresences
      tags: [presence]
      summary: Count the presences, or follow the count
      responses:
        "200":
          description: The count, or a stream if `Accept` names one
          content:
            application/json: {schema: {$ref: "#/components/schemas/PresenceCount"}}
            text/event-stream:
              schema: {type: string, description: "The events `count` and `end`"}
        default: {$ref: "#/components/responses/Error"}
  /v1/topics/{topic}/presence/{key}/{id}:
    parameters:
      - $ref: "#/components/parameters/Namespace"
      - $ref: "#/components/parameters/Topic"
      - $ref: "#/components/parameters/Key"
      - $ref: "#/components/parameters/Id"
    put:
      operationId: track
      tags: [presence]
      summary: Add or renew a presence, with the body as its metadata
      parameters:
        - name: ttl
          in: query
          description: From `1s` to `1h`
          schema: {type: string, default: 30s}
      requestBody:
        content: {application/octet-stream: {schema: {type: string, format: binary}}}
      responses:
        "200":
          description: The presence stays until its `ttl` ends
          content: {application/json: {schema: {$ref: "#/components/schemas/Tracked"}}}
        default: {$ref: "#/components/responses/Error"}
    delete:
      operationId: untrack
      tags: [presence]
      summary: End a presence
      responses:
        "200":
          description: The presence has ended, or did not exist
          content: {application/json: {schema: {$ref: "#/components/schemas/Empty"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/remove:
    parameters:
      - $ref: "#/components/parameters/Namespace"
    post:
      operationId: removeUser
      tags: [users]
      summary: Remove a user from one topic or from all
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/Removal"}}}
      responses:
        "200":
          description: The nodes in `unconfirmed` may still serve the user
          content: {application/json: {schema: {$ref: "#/components/schemas/Removed"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/topics/{topic}/events:
    parameters:
      - $ref: "#/components/parameters/Namespace"
      - $ref: "#/components/parameters/Topic"
    post:
      operationId: sendEvent
      tags: [state]
      summary: Send an event to a topic with state
      parameters:
        - $ref: "#/components/parameters/IdempotencyKey"
        - $ref: "#/components/parameters/Traceparent"
        - name: wait
          in: query
          description: Whether to wait up to 9 seconds for the handler's answer
          schema: {type: boolean, default: true}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/NewEvent"}}}
      responses:
        "200":
          description: The handler has answered
          content: {application/json: {schema: {$ref: "#/components/schemas/EventResult"}}}
        "202":
          description: The event is stored, and has no answer yet
          content: {application/json: {schema: {$ref: "#/components/schemas/EventResult"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/topics/{topic}/state:
    parameters:
      - $ref: "#/components/parameters/Namespace"
      - $ref: "#/components/parameters/Topic"
    get:
      operationId: readState
      tags: [state]
      summary: Read the state of a topic
      responses:
        "200":
          description: A topic without a state has `null` and the version 0
          content: {application/json: {schema: {$ref: "#/components/schemas/State"}}}
        default: {$ref: "#/components/responses/Error"}
    delete:
      operationId: deleteState
      tags: [state]
      summary: Delete the state, the timers, and the events that wait or have failed
      responses:
        "200":
          description: Whether the topic had a state, and the number of deleted events
          content: {application/json: {schema: {$ref: "#/components/schemas/StateDeletion"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/queues/{queue}/jobs:
    parameters:
      - $ref: "#/components/parameters/Namespace"
      - $ref: "#/components/parameters/Queue"
    post:
      operationId: enqueue
      tags: [jobs]
      summary: Add a job, or all jobs of a list
      parameters:
        - $ref: "#/components/parameters/IdempotencyKey"
        - $ref: "#/components/parameters/Traceparent"
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/NewJobs"}}}
      responses:
        "200":
          description: The `id` of a job, or the `ids` of a list
          content: {application/json: {schema: {$ref: "#/components/schemas/Enqueued"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/queues/{queue}/take:
    parameters:
      - $ref: "#/components/parameters/Namespace"
      - $ref: "#/components/parameters/Queue"
    post:
      operationId: takeJobs
      tags: [jobs]
      summary: Start jobs of a pull queue
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/Take"}}}
      responses:
        "200":
          description: The started jobs
          content: {application/json: {schema: {$ref: "#/components/schemas/Taken"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/jobs/{id}:
    parameters:
      - $ref: "#/components/parameters/Namespace"
      - $ref: "#/components/parameters/JobId"
    get:
      operationId: readJob
      tags: [jobs]
      summary: Read a job
      responses:
        "200":
          description: The job
          content: {application/json: {schema: {$ref: "#/components/schemas/Job"}}}
        default: {$ref: "#/components/responses/Error"}
    delete:
      operationId: cancelJob
      tags: [jobs]
      summary: Delete a job that is not done
      responses:
        "200":
          description: The deleted job
          content: {application/json: {schema: {$ref: "#/components/schemas/Job"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/jobs/{id}/retry:
    parameters:
      - $ref: "#/components/parameters/Namespace"
      - $ref: "#/components/parameters/JobId"
    post:
      operationId: retryJob
      tags: [jobs]
      summary: Make a failed, held or scheduled job ready
      responses:
        "200":
          description: The job
          content: {application/json: {schema: {$ref: "#/components/schemas/Job"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/jobs/{id}/extend:
    parameters:
      - $ref: "#/components/parameters/Namespace"
      - $ref: "#/components/parameters/JobId"
    post:
      operationId: extendJob
      tags: [jobs]
      summary: Restart the timeout of an attempt
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/Extension"}}}
      responses:
        "200":
          description: The ticket stays valid
          content: {application/json: {schema: {$ref: "#/components/schemas/Empty"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/jobs/{id}/progress:
    parameters:
      - $ref: "#/components/parameters/Namespace"
      - $ref: "#/components/parameters/JobId"
    post:
      operationId: reportProgress
      tags: [jobs]
      summary: Report the progress of a running job
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/Progress"}}}
      responses:
        "200":
          description: The report is stored
          content: {application/json: {schema: {$ref: "#/components/schemas/Empty"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/jobs/{id}/finish:
    parameters:
      - $ref: "#/components/parameters/Namespace"
      - $ref: "#/components/parameters/JobId"
    post:
      operationId: finishJob
      tags: [jobs]
      summary: End an attempt
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/Finish"}}}
      responses:
        "200":
          description: The answer is stored
          content: {application/json: {schema: {$ref: "#/components/schemas/Empty"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/work:
    parameters:
      - $ref: "#/components/parameters/Namespace"
    post:
      operationId: work
      tags: [jobs]
      summary: Report results, extend running jobs and take new ones
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/WorkRequest"}}}
      responses:
        "200":
          description: The started jobs, and the tickets that need attention
          content: {application/json: {schema: {$ref: "#/components/schemas/Work"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/batches:
    parameters:
      - $ref: "#/components/parameters/Namespace"
    post:
      operationId: createBatch
      tags: [batches]
      summary: Add a batch of jobs
      parameters:
        - $ref: "#/components/parameters/IdempotencyKey"
        - $ref: "#/components/parameters/Traceparent"
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/NewBatch"}}}
      responses:
        "200":
          description: The batch is stored
          content: {application/json: {schema: {$ref: "#/components/schemas/CreatedBatch"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/batches/{id}:
    parameters:
      - $ref: "#/components/parameters/Namespace"
      - $ref: "#/components/parameters/BatchId"
    get:
      operationId: readBatch
      tags: [batches]
      summary: Read a batch
      responses:
        "200":
          description: The batch
          content: {application/json: {schema: {$ref: "#/components/schemas/Batch"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/batches/{id}/jobs:
    parameters:
      - $ref: "#/components/parameters/Namespace"
      - $ref: "#/components/parameters/BatchId"
    post:
      operationId: addToBatch
      tags: [batches]
      summary: Add jobs to a batch that has not ended
      parameters:
        - $ref: "#/components/parameters/IdempotencyKey"
        - $ref: "#/components/parameters/Traceparent"
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/BatchAddition"}}}
      responses:
        "200":
          description: The jobs are stored
          content: {application/json: {schema: {$ref: "#/components/schemas/Empty"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/openapi.yaml:
    get:
      operationId: readOpenApi
      tags: [node]
      summary: Read this file
      security: []
      responses:
        "200": {description: This file, content: {application/yaml: {}}}
        default: {$ref: "#/components/responses/Error"}

webhooks:
  topic:
    post:
      operationId: handleTopic
      summary: A join, an event, a timer or a leave in a topic
      security: [{signature: []}]
      parameters:
        - $ref: "#/components/parameters/WebhookId"
        - $ref: "#/components/parameters/WebhookTimestamp"
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/TopicCall"}}}
      responses:
        "200":
          description: The answer, also if it refuses the call or reports a failure
          content: {application/json: {schema: {$ref: "#/components/schemas/TopicAnswer"}}}
  job:
    post:
      operationId: handleJob
      summary: A job of a queue without `pull`
      security: [{signature: []}]
      parameters:
        - $ref: "#/components/parameters/WebhookId"
        - $ref: "#/components/parameters/WebhookTimestamp"
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/JobCall"}}}
      responses:
        "200":
          description: The answer, also if it refuses the call or reports a failure
          content: {application/json: {schema: {$ref: "#/components/schemas/JobAnswer"}}}
  live:
    post:
      operationId: handleLive
      summary: A render or an event of a live page
      security: [{signature: []}]
      parameters:
        - $ref: "#/components/parameters/WebhookId"
        - $ref: "#/components/parameters/WebhookTimestamp"
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/LiveCall"}}}
      responses:
        "200":
          description: The answer, also if it refuses the call or reports a failure
          content: {application/json: {schema: {$ref: "#/components/schemas/LiveAnswer"}}}
  occupancy:
    post:
      operationId: handleOccupancy
      summary: The first or the last client of a topic or of a user
      security: [{signature: []}]
      parameters:
        - $ref: "#/components/parameters/WebhookId"
        - $ref: "#/components/parameters/WebhookTimestamp"
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/OccupancyCall"}}}
      responses:
        "200": {description: The node ignores the body}
  probe:
    post:
      operationId: handleProbe
      summary: A call without work, which shows whether the handler is down
      security: [{signature: []}]
      parameters:
        - $ref: "#/components/parameters/WebhookId"
        - $ref: "#/components/parameters/WebhookTimestamp"
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/ProbeCall"}}}
      responses:
        "200": {description: The node ignores the body}
  list:
    post:
      operationId: handleList
      summary: Several calls in one request, if a rule or a queue sets `calls` above 1
      security: [{signature: []}]
      parameters:
        - $ref: "#/components/parameters/WebhookId"
        - $ref: "#/components/parameters/WebhookTimestamp"
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/Calls"}}}
      responses:
        "200":
          description: One answer for each call, in the same order
          content: {application/json: {schema: {$ref: "#/components/schemas/Answers"}}}

components:
  securitySchemes:
    key:
      type: http
      scheme: bearer
      description: The key of an app, an access key or a token, if the nodes require keys
    signature:
      type: apiKey
      in: header
      name: webhook-signature
      description: >-
        Up to four signatures of Standard Webhooks, with spaces between them. Answer 401 unless one
        is correct.
  responses:
    Error:
      description: The request has failed. After a 503, it may have taken effect.
      headers:
        Retry-After:
          description: With 429 and 503, the seconds until the next attempt
          schema: {type: integer}
      content: {application/json: {schema: {$ref: "#/components/schemas/Failure"}}}
  parameters:
    Namespace:
      name: waxwing-namespace
      in: header
      description: The tenant. The default is that of the key.
      schema: {type: string}
    Topic:
      name: topic
      in: path
      required: true
      description: Write `/` as `%2F`
      schema: {type: string, minLength: 1}
    Key:
      name: key
      in: path
      required: true
      description: The key of a presence, such as a user
      schema: {type: string, minLength: 1}
    Id:
      name: id
      in: path
      required: true
      description: The id of the presence or the message
      schema: {type: string, minLength: 1}
    Queue:
      name: queue
      in: path
      required: true
      description: The key needs the right `serve` for `jobs:QUEUE`
      schema: {$ref: "#/components/schemas/QueueName"}
    JobId:
      name: id
      in: path
      required: true
      description: The id of a job or an event. For the call `job_812`, it is 812.
      schema: {type: integer, format: int64}
    BatchId:
      name: id
      in: path
      required: true
      description: The id of the batch
      schema: {type: integer, format: int64}
    User:
      name: user
      in: query
      description: Deletes only the messages of this user
      schema: {type: string, minLength: 1}
    Confirm:
      name: confirm
      in: query
      description: With `cluster`, the node waits until the other nodes have queued the message
      schema: {type: string, enum: [none, node, cluster]}
    IdempotencyKey:
      name: idempotency-key
      in: header
      description: Lets the nodes recognize a repeated request
      schema: {type: string, minLength: 1}
    Traceparent:
      name: traceparent
      in: header
      description: The W3C trace that receivers continue
      schema: {type: string}
    WebhookId:
      name: webhook-id
      in: header
      required: true
      description: The `id` of the call, or a random text for a list
      schema: {type: string}
    WebhookTimestamp:
      name: webhook-timestamp
      in: header
      required: true
      description: Seconds since 1970. Refuse a request that is older than 5 minutes.
      schema: {type: integer, format: int64}
  schemas:
    Empty: {type: object}
    Error:
      type: object
      required: [code, message, hint]
      properties:
        code: {type: string, description: A name that never changes}
        message: {type: string}
        hint: {type: string, description: The next step}
    Failure:
      type: object
      required: [error]
      properties:
        error: {$ref: "#/components/schemas/Error"}
    NewMessage:
      type: object
      additionalProperties: false
      required: [topic]
      properties:
        topic: {type: string}
        payload: {type: string}
        payload_base64: {type: string, contentEncoding: base64, description: In place of `payload`}
        event: {type: string}
        headers: {type: object, additionalProperties: {type: string}}
        once: {type: string, description: An idempotency key for this message}
      examples: [{topic: "room:1", payload: hello, event: chat, headers: {from: ann}}]
    NewMessages: {type: array, items: {$ref: "#/components/schemas/NewMessage"}, maxItems: 1000}
    Published:
      type: object
      required: [id, members, subscriptions, unknown, copies, stored, repeated]
      properties:
        id: {type: string}
        members: {type: integer, description: Nodes that have queued the message for subscribers}
        subscriptions: {type: integer, format: int64}
        unknown: {type: integer, description: Nodes with subscribers that have not confirmed it}
        copies: {type: integer, description: Nodes that keep it in their history}
        stored: {type: boolean, description: Whether it survives a restart}
        repeated: {type: boolean, description: Whether the node knew its idempotency key}
    PublishResult:
      oneOf:
        - $ref: "#/components/schemas/Published"
        - $ref: "#/components/schemas/Failure"
    PublishResults:
      type: object
      required: [results]
      properties:
        results: {type: array, items: {$ref: "#/components/schemas/PublishResult"}}
    Message:
      type: object
      required: [id, time]
      properties:
        id: {type: string}
        time: {type: string, format: date-time}
        event: {type: string}
        headers: {type: object, additionalProperties: {type: string}}
        payload: {type: string}
        payload_base64: {type: string, contentEncoding: base64, description: If it is not UTF-8}
    History:
      type: object
      required: [topic, messages, position, more, recovered]
      properties:
        topic: {type: string}
        messages: {type: array, items: {$ref: "#/components/schemas/Message"}}
        position: {type: string, description: The `since` of the next request}
        more: {type: boolean}
        recovered: {type: boolean, description: False if messages may be missing}
        reason: {type: string, description: Why messages may be missing}
    Deletion:
      type: object
      required: [messages, missing, stopped]
      properties:
        messages: {type: integer, format: int64}
        missing: {type: array, items: {type: string}}
        stopped: {type: array, items: {type: string}}
    Presence:
      type: object
      required: [id, ref, node, since, state, meta]
      properties:
        id: {type: string}
        ref: {type: string}
        node: {type: string}
        since: {type: string, format: date-time}
        state: {type: string, enum: [live, orphaned]}
        leaves_in_ms: {type: integer, format: int64, description: Only while its node is down}
        meta: {description: Null if the metadata is empty or not JSON}
        meta_base64: {type: string, contentEncoding: base64, description: If it is not JSON}
    PresenceKey:
      type: object
      required: [key, metas]
      properties:
        key: {type: string}
        metas: {type: array, items: {$ref: "#/components/schemas/Presence"}}
    PresenceCount:
      type: object
      required: [keys, presences]
      properties:
        keys: {type: integer}
        presences: {type: integer}
    PresenceList:
      type: object
      required: [topic, keys, count, version]
      properties:
        topic: {type: string}
        keys: {type: array, items: {$ref: "#/components/schemas/PresenceKey"}}
        count: {$ref: "#/components/schemas/PresenceCount"}
        version: {type: string}
        next_page: {type: string}
    Tracked:
      type: object
      required: [ref, ttl_s]
      properties:
        ref: {type: string}
        ttl_s: {type: number}
    Removal:
      type: object
      additionalProperties: false
      required: [user]
      properties:
        user: {type: string, minLength: 1, description: The claim `sub` of the user's tokens}
        topic: {type: string, minLength: 1, description: The default is all topics}
        refuse_for: {type: string, description: How long nodes refuse the existing tokens}
      examples: [{user: ann, topic: "room:1", refuse_for: 24h}]
    Removed:
      type: object
      required: [unconfirmed]
      properties:
        unconfirmed: {type: array, items: {type: string}}
    NewEvent:
      type: object
      additionalProperties: false
      required: [event]
      properties:
        event: {type: string, minLength: 1}
        payload: {}
        user: {type: string}
        once: {type: string, minLength: 1, description: A repeat returns the first answer}
      examples: [{event: move, payload: {x: 1}, user: ann}]
    EventResult:
      type: object
      required: [id, status]
      properties:
        id: {type: integer, format: int64}
        status: {type: string, enum: [ok, error, waiting]}
        response: {type: object}
        version: {type: integer, format: int64}
    State:
      type: object
      required: [state, version]
      properties:
        state: {}
        version: {type: integer, format: int64}
    StateDeletion:
      type: object
      required: [deleted, events]
      properties:
        deleted: {type: boolean}
        events: {type: integer}
    QueueName: {type: string, maxLength: 64, pattern: "^[A-Za-z0-9.-][A-Za-z0-9._-]*$"}
    Delay: {type: [string, number, "null"], description: "Seconds, or a time such as `30s`"}
    NewJob:
      type: object
      additionalProperties: false
      required: [kind]
      properties:
        kind: {type: string, minLength: 1}
        payload: {}
        group: {type: string}
        priority: {type: integer}
        run_at: {type: string, format: date-time}
        after: {$ref: "#/components/schemas/Delay"}
        once: {type: string, minLength: 1}
        key: {type: string, minLength: 1, description: "A job has `key` or `once`, not both"}
      examples: [{kind: welcome, payload: {user: 7}, after: 30s}]
    NewJobs:
      oneOf:
        - $ref: "#/components/schemas/NewJob"
        - {type: array, items: {$ref: "#/components/schemas/NewJob"}, maxItems: 1000}
    Enqueued:
      type: object
      properties:
        id: {type: integer, format: int64}
        ids: {type: array, items: {type: integer, format: int64}}
    Job:
      type: object
      required: [id, namespace, queue, kind, group, status, priority, attempt, key, once, error,
        created, run_at, ended, payload, batch, progress, reply]
      properties:
        id: {type: integer, format: int64}
        namespace: {type: string}
        queue: {type: string}
        kind: {type: string}
        group: {type: string}
        status: {type: string, enum: [scheduled, ready, running, held, done, failed]}
        priority: {type: integer}
        attempt: {type: integer}
        key: {type: [string, "null"]}
        once: {type: [string, "null"]}
        error: {type: [string, "null"]}
        created: {type: string, format: date-time}
        run_at: {type: [string, "null"], format: date-time}
        ended: {type: [string, "null"], format: date-time}
        payload: {}
        batch: {type: [integer, "null"], format: int64}
        progress: {}
        reply: {description: The answer to an event}
        uid: {$ref: "#/components/schemas/JobUid"}
        worker: {type: [string, "null"]}
        started_at: {type: [string, "null"], format: date-time}
        result: {}
        errors: {type: array, items: {$ref: "#/components/schemas/FailedAttempt"}, maxItems: 5}
    JobUid: {type: string, description: An idempotency key that no failover repeats}
    FailedAttempt:
      type: object
      required: [attempt, at, worker, error, traceback]
      properties:
        attempt: {type: integer}
        at: {type: string, format: date-time}
        worker: {type: [string, "null"]}
        error: {type: string}
        traceback: {type: [string, "null"]}
    Take:
      type: object
      additionalProperties: false
      properties:
        count: {type: integer, minimum: 1, maximum: 1000, default: 1}
    Attempt:
      type: object
      required: [id, ticket, kind, group, attempt, payload]
      properties:
        id: {type: integer, format: int64}
        ticket: {type: string, format: uuid}
        kind: {type: string}
        group: {type: string}
        attempt: {type: integer}
        payload: {}
        traceparent: {type: [string, "null"]}
        namespace: {type: string, description: Only from `/v1/work`}
        queue: {type: string, description: Only from `/v1/work`}
        timeout: {type: number, description: Seconds. Only from `/v1/work`.}
        alone: {type: boolean, description: "The job may have caused a crash, so run it alone"}
        crashes: {type: integer, description: Crashes in a row. Only with `alone`.}
        uid: {$ref: "#/components/schemas/JobUid"}
    Taken:
      type: object
      required: [jobs]
      properties:
        jobs: {type: array, items: {$ref: "#/components/schemas/Attempt"}}
    Extension:
      type: object
      required: [ticket]
      properties:
        ticket: {type: string, format: uuid}
    Progress:
      type: object
      additionalProperties: false
      required: [progress]
      properties:
        progress: {description: Up to 4 KiB}
        attempt: {type: integer}
    Finish:
      allOf:
        - $ref: "#/components/schemas/Extension"
        - $ref: "#/components/schemas/JobAnswer"
    RunningJob:
      type: object
      additionalProperties: false
      required: [id, ticket]
      properties:
        id: {type: integer, format: int64}
        ticket: {type: string, format: uuid}
    JobResult:
      allOf:
        - $ref: "#/components/schemas/Finish"
        - {type: object, required: [id], properties: {id: {type: integer, format: int64}}}
    WorkRequest:
      type: object
      additionalProperties: false
      properties:
        queues:
          type: array
          items: {$ref: "#/components/schemas/QueueName"}
          maxItems: 1000
          description: The default is all pull queues
        kinds:
          type: array
          items: {type: string, minLength: 1, maxLength: 255}
          maxItems: 1000
          description: The default is all kinds
        worker: {type: string, minLength: 1, maxLength: 255, description: A name for the records}
        count: {type: integer, minimum: 0, maximum: 1000, default: 0}
        wait: {type: number, minimum: 0, maximum: 25, description: Seconds to wait for a job}
        take: {type: string, minLength: 16, maxLength: 64, description: A random id of this request}
        results: {type: array, items: {$ref: "#/components/schemas/JobResult"}, maxItems: 1000}
        running: {type: array, items: {$ref: "#/components/schemas/RunningJob"}, maxItems: 1000}
        abandoned:
          type: array
          items: {type: string}
          maxItems: 1000
          description: The `take` of each request whose answer was lost
      examples: [{queues: [mail], count: 1}]
    Work:
      type: object
      required: [jobs, lost, again]
      properties:
        jobs: {type: array, items: {$ref: "#/components/schemas/Attempt"}}
        lost: {type: array, items: {type: string}, description: Tickets of the jobs to stop}
        again: {type: array, items: {type: string}, description: Tickets of results to send again}
    BatchJob:
      type: object
      additionalProperties: false
      required: [queue, kind]
      properties:
        queue: {$ref: "#/components/schemas/QueueName"}
        kind: {type: string, minLength: 1}
        payload: {}
        group: {type: string}
        priority: {type: integer}
        run_at: {type: string, format: date-time}
        after: {$ref: "#/components/schemas/Delay"}
        once: {type: string, minLength: 1}
      examples: [{queue: mail, kind: welcome}]
    FinalJob:
      type: object
      additionalProperties: false
      required: [queue, kind]
      properties:
        queue: {$ref: "#/components/schemas/QueueName"}
        kind: {type: string, minLength: 1}
        payload: {type: object}
        group: {type: string}
        priority: {type: integer}
    NewBatch:
      type: object
      additionalProperties: false
      required: [jobs]
      properties:
        jobs: {type: array, items: {$ref: "#/components/schemas/BatchJob"}, maxItems: 1000}
        then: {$ref: "#/components/schemas/FinalJob"}
        once: {type: string, minLength: 1, description: A repeat returns the first batch}
    BatchAddition:
      type: object
      additionalProperties: false
      required: [jobs]
      properties:
        jobs: {type: array, items: {$ref: "#/components/schemas/BatchJob"}, maxItems: 1000}
    CreatedBatch:
      type: object
      required: [id]
      properties:
        id: {type: integer, format: int64}
    Batch:
      type: object
      required: [id, status, queues, total, done, failed, cancelled]
      properties:
        id: {type: integer, format: int64}
        status: {type: string, enum: [running, ended]}
        queues: {type: array, items: {type: string}}
        total: {type: integer, format: int64}
        done: {type: integer, format: int64}
        failed: {type: integer, format: int64}
        cancelled: {type: integer, format: int64}
    TopicCall:
      type: object
      required: [type, id, time, namespace, topic]
      properties:
        type: {type: string, enum: [join, event, timer, leave]}
        id: {type: string}
        time: {type: integer, format: int64, description: Milliseconds since 1970}
        namespace: {type: string}
        topic: {type: string}
        client: {type: string, description: Identifies the page}
        epoch: {type: integer, format: int64, description: Rises with each join of the client}
        user: {type: string}
        info: {description: The claim `info` of the page's token}
        event: {type: string}
        payload: {}
        data: {type: string, contentEncoding: base64, description: A payload that is not JSON}
        returns: {type: boolean, description: The client has not left since its last join}
        state: {description: Only in a topic with state}
        version: {type: integer, format: int64}
        attempt: {type: integer}
        from: {type: string, description: The topic that has sent the event}
        due: {type: integer, format: int64, description: When the timer was due}
        traceparent: {type: string}
    JobCall:
      type: object
      required: [type, id, time, namespace, queue, kind, group, attempt, payload, timeout,
        concurrency]
      properties:
        type: {type: string, enum: [job]}
        id: {type: string}
        time: {type: integer, format: int64, description: Milliseconds since 1970}
        namespace: {type: string}
        queue: {type: string}
        kind: {type: string}
        group: {type: string}
        attempt: {type: integer}
        payload: {}
        timeout: {type: number, description: Seconds}
        concurrency: {type: integer}
        uid: {$ref: "#/components/schemas/JobUid"}
        traceparent: {type: string}
    Person:
      type: object
      required: [key]
      properties:
        key: {type: string}
        info: {}
    LiveCall:
      type: object
      required: [type, id, time, namespace, name, args, state]
      properties:
        type: {type: string, enum: [live_render, live_event, live_url]}
        id: {type: string}
        time: {type: integer, format: int64, description: Milliseconds since 1970}
        namespace: {type: string}
        name: {type: string}
        args: {type: object}
        state: {type: object}
        user: {type: string}
        info: {}
        people: {type: array, items: {$ref: "#/components/schemas/Person"}}
        people_count: {type: integer}
        event: {type: string}
        payload: {}
        form: {type: object, additionalProperties: {type: array, items: {type: string}}}
        used: {type: array, items: {type: string}}
        unused: {type: array, items: {type: string}}
        target: {type: string, description: The field that has changed}
        may_skip_render: {type: boolean}
        query: {type: object, additionalProperties: {type: array, items: {type: string}}}
    OccupancyCall:
      type: object
      required: [type, id, time, namespace, topic, epoch]
      properties:
        type: {type: string, enum: [occupied, vacated, member_added, member_removed]}
        id: {type: string}
        time: {type: integer, format: int64, description: Milliseconds since 1970}
        namespace: {type: string}
        topic: {type: string}
        epoch: {type: integer, format: int64}
        user: {type: string}
    ProbeCall:
      type: object
      required: [type, id, time, namespace, topic, client, payload]
      properties:
        type: {type: string, enum: [probe]}
        id: {type: string}
        time: {type: integer, format: int64, description: Milliseconds since 1970}
        namespace: {type: string}
        topic: {type: string}
        client: {type: string}
        payload: {type: object}
    Call:
      oneOf:
        - $ref: "#/components/schemas/TopicCall"
        - $ref: "#/components/schemas/JobCall"
        - $ref: "#/components/schemas/LiveCall"
        - $ref: "#/components/schemas/OccupancyCall"
        - $ref: "#/components/schemas/ProbeCall"
    Calls: {type: array, items: {$ref: "#/components/schemas/Call"}}
    Effect:
      type: object
      required: [type]
      properties:
        type: {type: string, enum: [publish, push, track, close, job, send, timer]}
        topic: {type: string, description: For `publish` and `send`}
        event: {type: string, description: "For `publish`, `push`, `send` and `timer`"}
        payload: {}
        queue: {$ref: "#/components/schemas/QueueName"}
        kind: {type: string}
        group: {type: string}
        priority: {type: integer}
        key: {type: string}
        once: {type: string}
        run_at: {type: string, format: date-time}
        after: {$ref: "#/components/schemas/Delay"}
    TopicAnswer:
      type: object
      properties:
        status: {type: string, enum: [ok, error], default: ok}
        response: {type: object}
        retry: {type: boolean}
        state: {description: The new state. Null deletes it.}
        effects:
          type: array
          items: {$ref: "#/components/schemas/Effect"}
          maxItems: 100
          description: "Only a topic with state has `job`, `send` and `timer`"
    JobAnswer:
      type: object
      required: [status]
      properties:
        status: {type: string, enum: [done, error, failed, later]}
        result: {description: "Up to 64 KiB, with the status `done`"}
        traceback: {type: string, description: With the status `error` or `failed`}
        crashed: {type: boolean, description: "With the status `error`: the process has died"}
        error: {type: string}
        after: {$ref: "#/components/schemas/Delay"}
        effects:
          type: array
          items: {$ref: "#/components/schemas/Effect"}
          description: "`publish`, `job` and `send`, with the status `done` or `failed`"
    LiveAnswer:
      type: object
      properties:
        status: {type: string, enum: [ok, error], default: ok}
        response: {type: object}
        retry: {type: boolean}
        html: {type: string, description: "Required, except with `redirect` or without a render"}
        render: {type: boolean}
        state: {type: object}
        topics: {type: array, items: {type: string}, maxItems: 32}
        title: {type: string}
        redirect: {type: string}
        url: {type: string, description: A new query for the address}
        replace: {type: boolean}
        effects:
          type: array
          items: {$ref: "#/components/schemas/Effect"}
          description: "`publish` and `push`"
    Answer:
      anyOf:
        - $ref: "#/components/schemas/TopicAnswer"
        - $ref: "#/components/schemas/JobAnswer"
        - $ref: "#/components/schemas/LiveAnswer"
    Answers: {type: array, items: {$ref: "#/components/schemas/Answer"}}
