-- The dispatcher's round, `_run_round`, and its steps.
--
-- Invariant: a round is one statement. Each node can store results, but only the dispatcher starts
-- jobs.

-- The arrays in one value have the same length.
DO $$
BEGIN
  IF to_regtype('waxwing.round_row') IS NULL THEN
    CREATE TYPE waxwing.queue_name AS (namespace text, queue text);
    -- The arguments of `_store`.
    CREATE TYPE waxwing.results AS (ids bigint[], tickets uuid[], outcomes text[], details text[]);
    -- Each of these queues may start its count of jobs, and all of them together `slots`.
    CREATE TYPE waxwing.offers AS (slots integer, namespaces text[], queues text[], counts integer[]);
    -- | type        | meaning                                 | columns              |
    -- | postponed   | the node must send this result again    | ticket               |
    -- | refused     | the node must send this run in parts    | up to grp            |
    -- | revoked     | the node must close this call           | ticket               |
    -- | reply       | the node must publish this reply        | grp (topic), payload |
    -- | effects     | runs may have added messages or jobs    |                      |
    -- | sweep_again | more jobs are due                       |                      |
    -- | stored      | `_store_for_round` has stored an event  | id                   |
    -- | job         | a job has started                       | up to is_of_page     |
    -- | event       | an event has started                    | all                  |
    -- | follower    | an event may follow that of this ticket | see `_followers`     |
    -- | ready_queue | this queue has ready jobs               | namespace, queue     |
    -- A job has its traceparent in `state`, and the microseconds of its uid in `time_ms`.
    CREATE TYPE waxwing.round_row AS (
      type text, namespace text, queue text, id bigint, ticket text, kind text, grp text,
      attempt integer, payload json, timeout float8, calls integer, concurrency integer,
      runs_alone boolean, needs_probe boolean, is_of_page boolean,
      state json, version bigint, time_ms bigint);
  END IF;
END $$;

-- Makes jobs ready whose time has come or whose ticket has ended, and deletes old ones. Returns
-- whether more of them wait. Only a worker's silence counts as an attempt, not a node's.
CREATE OR REPLACE FUNCTION waxwing._sweep() RETURNS boolean LANGUAGE plpgsql AS $$
DECLARE
  job waxwing.jobs;
  moved integer;
  has_old boolean;
BEGIN
  FOR job IN SELECT * FROM waxwing.jobs WHERE status = 'running' AND due <= now()
    ORDER BY due LIMIT 1000 FOR UPDATE SKIP LOCKED
  LOOP
    IF (SELECT pull FROM waxwing.queues WHERE namespace = job.namespace AND name = job.queue) THEN
      PERFORM waxwing._crash(job, 'the worker has not finished or extended the job in time; '
        'look for a crash in its log');
    ELSE
      UPDATE waxwing.jobs SET status = 'ready', ticket = NULL, attempt = attempt - 1, due = ready_since
      WHERE id = job.id;
    END IF;
  END LOOP;
  PERFORM waxwing._clear_suspects();
  PERFORM waxwing._sweep_events();
  PERFORM waxwing._sweep_progress();
  has_old := waxwing._expire_jobs();
  UPDATE waxwing.jobs j SET status = 'ready', turn = d.turn
  FROM (
    SELECT id, nextval('waxwing.turns') AS turn FROM (
      SELECT id FROM waxwing.jobs WHERE status = 'scheduled' AND due <= now()
      ORDER BY due LIMIT 1000 FOR UPDATE SKIP LOCKED) ordered
  ) d WHERE j.id = d.id;
  GET DIAGNOSTICS moved = ROW_COUNT;
  IF moved < 1000 THEN
    RETURN has_old;
  END IF;
  -- Many jobs are due. The newest jobs of other groups don't wait for the group at the front.
  SELECT * INTO job FROM waxwing.jobs WHERE status = 'scheduled' ORDER BY due LIMIT 1;
  UPDATE waxwing.jobs j SET status = 'ready', turn = d.turn
  FROM (
    SELECT id, nextval('waxwing.turns') AS turn FROM (
      SELECT * FROM (
        SELECT id, namespace, queue, grp, due FROM waxwing.jobs
        WHERE status = 'scheduled' AND due <= now() ORDER BY due DESC LIMIT 1000) newest
      WHERE (namespace, queue, grp) <> (job.namespace, job.queue, job.grp) ORDER BY due, id) ordered
  ) d WHERE j.id = (SELECT id FROM waxwing.jobs WHERE id = d.id AND status || '' = 'scheduled'
    AND due <= now() FOR UPDATE SKIP LOCKED);
  RETURN true;
END $$;

-- How long a ticket lasts without an extension. An abandoned event blocks its topic meanwhile.
CREATE OR REPLACE FUNCTION waxwing._ticket_time(queue text)
RETURNS interval LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
  RETURN CASE WHEN waxwing._is_state(queue) THEN interval '6 s' ELSE '15 s' END;
END $$;

-- Makes a job ready again whose handler is down. Its start is no attempt.
CREATE OR REPLACE FUNCTION waxwing._put_back(job waxwing.jobs, outcome text, reason text)
RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  IF waxwing._is_state(job.queue) THEN
    reason := 'the handler is down: ' || reason;
    INSERT INTO waxwing.outages VALUES (job.namespace, job.queue, job.id)
    ON CONFLICT (namespace, queue) DO UPDATE SET event = job.id;
  ELSIF outcome IN ('down', 'unclear') THEN
    job.turn := nextval('waxwing.turns');
  END IF;
  IF outcome = 'unclear' THEN
    INSERT INTO waxwing.suspects (job_id, needs_probe) VALUES (job.id, true)
    ON CONFLICT (job_id) DO UPDATE SET needs_probe = true;
  END IF;
  UPDATE waxwing.jobs SET status = 'ready', ticket = NULL, attempt = attempt - 1, due = ready_since,
    error = coalesce(reason, error), turn = job.turn
  WHERE id = job.id;
END $$;

-- Stores the results of calls. Returns the tickets of those that must be stored again later, because
-- an open transaction holds the `key` or `once` of an effect.
--
-- | outcome  | detail          | meaning                                           |
-- | done     | perhaps JSON    | the job is done, with this result and no effects  |
-- | answer   | the answer      | for an event, see `_end_events`                   |
-- | event    | the same        | left to `_store_runs`, like `follower`            |
-- | unseen   |                 | the handler has not received this follower        |
-- | again    |                 | no attempt; the event's answer is discarded       |
-- | error    | the reason      | a failed attempt                                  |
-- | oversize | the reason      | a failed attempt; a page learns the cause         |
-- | crashed  | the reason      | a failed attempt; the job becomes a suspect       |
-- | unsent   | the reason      | no attempt; the job keeps its turn                |
-- | down     | the reason      | no attempt; a job loses its turn, an event not    |
-- | unclear  | the reason      | like down, but the call may have caused it        |
-- | running  |                 | the node still waits for the answer               |
CREATE OR REPLACE FUNCTION waxwing._store(ids bigint[], tickets uuid[], outcomes text[], details text[])
RETURNS SETOF uuid LANGUAGE plpgsql AS $$
DECLARE
  done record;
  result record;
  job waxwing.jobs;
  hint text;
  is_final boolean;
BEGIN
  IF 'done' = ANY (outcomes) THEN
    done := waxwing._store_done(ROW('{%}', NULL, true), (ids, tickets, outcomes, details));
  END IF;
  IF 'unseen' = ANY (outcomes) THEN
    UPDATE waxwing.jobs SET ready_since = NULL WHERE id = ANY (array(
      SELECT id FROM waxwing.jobs WHERE status || '' = 'ready' AND reply IS NULL AND id = ANY (array(
        SELECT r.id FROM unnest(ids, outcomes) r (id, outcome) WHERE r.outcome = 'unseen'))
      FOR NO KEY UPDATE SKIP LOCKED));
  END IF;
  FOR result IN SELECT * FROM unnest(ids, tickets, outcomes, details) r (id, ticket, outcome, detail)
    WHERE r.outcome NOT IN ('done', 'event', 'follower', 'unseen')
  LOOP
    is_final := false;
    IF result.outcome = 'answer' THEN
      BEGIN
        -- A lock from outside this block would make a multixact, whose dead index entries stay.
        SELECT * INTO job FROM waxwing.jobs WHERE id = result.id AND ticket = result.ticket FOR UPDATE;
        IF FOUND AND waxwing._is_state(job.queue) THEN
          PERFORM waxwing._answer_events(
            (ARRAY[job.id], ARRAY[job.ticket], '{event}', ARRAY[result.detail]), false);
        ELSIF FOUND THEN
          PERFORM waxwing._answer_at_once(job, result.detail::json);
        END IF;
        CONTINUE;
      EXCEPTION WHEN lock_not_available OR deadlock_detected THEN
        result.outcome := 'running';
        RETURN NEXT result.ticket;
      WHEN SQLSTATE 'WXOLD' THEN
        result.outcome := 'again';
      WHEN OTHERS THEN
        GET STACKED DIAGNOSTICS hint = PG_EXCEPTION_HINT;
        result.outcome := CASE SQLSTATE WHEN 'WX413' THEN 'oversize' ELSE 'error' END;
        result.detail := concat_ws('; ', 'the answer is invalid: ' || SQLERRM, nullif(hint, ''));
        is_final := SQLSTATE = 'WX508';
      END;
    END IF;
    SELECT * INTO job FROM waxwing.jobs WHERE id = result.id AND ticket = result.ticket FOR UPDATE;
    CONTINUE WHEN NOT FOUND;
    IF result.outcome = 'running' THEN
      UPDATE waxwing.jobs SET due = clock_timestamp() + waxwing._ticket_time(queue)
      WHERE id = job.id;
    ELSIF result.outcome = 'again' THEN
      UPDATE waxwing.jobs SET status = 'ready', ticket = NULL, attempt = attempt - 1, due = ready_since
      WHERE id = job.id;
    ELSIF result.outcome = 'error' THEN
      PERFORM waxwing._fail_attempt(job, result.detail, is_final);
    ELSIF result.outcome = 'crashed' THEN
      PERFORM waxwing._crash(job, result.detail);
    ELSIF result.outcome = 'oversize' THEN
      PERFORM waxwing._reply(job, 'failure', '"oversize"');
      job.reply_to := NULL;
      PERFORM waxwing._fail_attempt(job, result.detail);
    ELSIF waxwing._is_of_page(job) THEN
      PERFORM waxwing._drop_event(job,
        CASE WHEN result.outcome = 'unsent' AND job.reply IS NULL THEN 'down' ELSE 'failed' END);
    ELSE
      PERFORM waxwing._put_back(job, result.outcome, result.detail);
    END IF;
  END LOOP;
END $$;

-- Whether nodes start the jobs of this queue.
CREATE OR REPLACE FUNCTION waxwing._is_dispatched(namespace text, queue text)
RETURNS boolean LANGUAGE plpgsql AS $$
DECLARE
  q waxwing.queues := waxwing._settings(namespace, queue);
BEGIN
  RETURN (q.pull OR q.paused) IS NOT TRUE;
END $$;

DROP FUNCTION IF EXISTS waxwing._start_offered(waxwing.offers, integer[], integer[]);

-- Starts jobs and events in the offered queues. The queue i shares the limit `rooms[lanes[i]]` with
-- the other queues of its handler. NULL is no limit. Its events have up to `followers[i]` followers.
CREATE OR REPLACE FUNCTION waxwing._start_offered(
  offers waxwing.offers, lanes integer[], rooms integer[], followers integer[]
) RETURNS SETOF waxwing.round_row LANGUAGE plpgsql AS $$
DECLARE
  slots integer := offers.slots;
  q waxwing.queues;
  wanted integer;
  taken waxwing.jobs[];
  started integer;
BEGIN
  FOR i IN 1..cardinality(offers.queues) LOOP
    EXIT WHEN slots <= 0;
    CONTINUE WHEN rooms[lanes[i]] <= 0;
    -- A lock would write to the disk in each idle round, and wait for the workers that pull.
    q := NULL;
    IF waxwing._is_state(offers.queues[i]) THEN
      SELECT * INTO q FROM waxwing.queues
      WHERE namespace = offers.namespaces[i] AND name = offers.queues[i] AND NOT paused AND (
        SELECT true FROM waxwing.jobs WHERE namespace = offers.namespaces[i]
          AND queue = offers.queues[i] AND status = 'ready' ORDER BY grp LIMIT 1)
      FOR NO KEY UPDATE;
    END IF;
    IF q.name IS NULL THEN
      CONTINUE WHEN NOT waxwing._may_have_ready(offers.namespaces[i], offers.queues[i])
        OR NOT waxwing._is_dispatched(offers.namespaces[i], offers.queues[i]);
      q := waxwing._lock_queue(offers.namespaces[i], offers.queues[i]);
    END IF;
    CONTINUE WHEN q.pull;
    wanted := least(slots, offers.counts[i], rooms[lanes[i]]);
    IF waxwing._is_state(q.name) THEN
      taken := waxwing._take_events(q, wanted);
    ELSE
      taken := array(SELECT j FROM waxwing._take(q, wanted, waxwing._ticket_time(q.name)) j);
    END IF;
    started := cardinality(taken);
    CONTINUE WHEN started = 0;
    -- These statements follow the take, so they see the latest state, and the trace of each job.
    IF waxwing._is_state(q.name) THEN
      RETURN QUERY SELECT 'event', j.namespace, j.queue, j.id, j.ticket::text, j.kind, j.grp,
        j.attempt, j.payload, q.timeout, q.calls, q.concurrency, false, x.needs_probe IS TRUE,
        waxwing._is_of_page(j), coalesce(s.state, 'null'),
        coalesce(s.version, 0), floor(extract(epoch FROM clock_timestamp()) * 1000)::bigint
      FROM unnest(taken) j LEFT JOIN waxwing.suspects x ON x.job_id = j.id
      LEFT JOIN waxwing.states s ON s.namespace = j.namespace AND s.topic = j.grp;
      IF followers[i] > 0 AND q.rate IS NULL THEN
        RETURN QUERY SELECT * FROM waxwing._followers(taken, followers[i]);
      END IF;
    ELSE
      RETURN QUERY SELECT 'job', j.namespace, j.queue, j.id, j.ticket::text, j.kind, j.grp,
        j.attempt, j.payload, q.timeout, q.calls, q.concurrency, x.runs_alone IS TRUE,
        x.needs_probe IS TRUE, false, to_json(t.traceparent), NULL::bigint,
        waxwing._microseconds(j.created)
      FROM unnest(taken) j LEFT JOIN waxwing.suspects x ON x.job_id = j.id
      LEFT JOIN waxwing.job_traces t ON t.job = j.id;
    END IF;
    slots := slots - started;
    IF lanes[i] IS NOT NULL THEN
      rooms[lanes[i]] := rooms[lanes[i]] - started;
    END IF;
  END LOOP;
END $$;

DROP FUNCTION IF EXISTS waxwing._ready_queues(waxwing.queue_name, boolean);

-- Lists up to 64 queues with ready jobs that follow a given queue.
CREATE OR REPLACE FUNCTION waxwing._ready_queues(after waxwing.queue_name)
RETURNS waxwing.queue_name[] LANGUAGE plpgsql AS $$
DECLARE
  following waxwing.queue_name;
  listed waxwing.queue_name[] := '{}';
BEGIN
  WHILE cardinality(listed) < 64 LOOP
    following := waxwing._next_ready(after.namespace, after.queue);
    EXIT WHEN following.queue IS NULL;
    after := following;
    IF waxwing._is_dispatched(following.namespace, following.queue) THEN
      listed := listed || following;
    END IF;
  END LOOP;
  RETURN listed;
END $$;

-- A row that is neither a job nor an event.
CREATE OR REPLACE FUNCTION waxwing._notice(
  type text, ticket uuid DEFAULT NULL, name waxwing.queue_name DEFAULT NULL,
  OUT notice waxwing.round_row
) LANGUAGE plpgsql AS $$
BEGIN
  notice.type := type;
  notice.ticket := ticket;
  notice.namespace := name.namespace;
  notice.queue := name.queue;
END $$;

DROP FUNCTION IF EXISTS waxwing._run_round(
  text, integer, waxwing.results, boolean, waxwing.offers, waxwing.queue_name, integer[], integer[]);

-- Stores results, sweeps, starts jobs, and lists the queues for the next round.
CREATE OR REPLACE FUNCTION waxwing._run_round(
  me text, node_version integer, results waxwing.results, sweeps boolean, offers waxwing.offers,
  lists_after waxwing.queue_name, lanes integer[] DEFAULT '{}', rooms integer[] DEFAULT '{}',
  followers integer[] DEFAULT '{}'
) RETURNS SETOF waxwing.round_row LANGUAGE plpgsql
SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_mergejoin = off SET enable_hashjoin = off
SET enable_sort = off SET lock_timeout = '2s' AS $$
DECLARE
  ticket uuid;
  name waxwing.queue_name;
  -- An assignment is faster than PERFORM.
  setting text;
BEGIN
  setting := set_config('waxwing.notify', 'off', true);
  IF cardinality(results.ids) > 0 THEN
    IF 'event' = ANY (results.outcomes) THEN
      RETURN QUERY SELECT * FROM waxwing._store_runs(me, results);
    END IF;
    IF NOT results.outcomes <@ '{event,follower}' THEN
      FOR ticket IN
        SELECT waxwing._store(results.ids, results.tickets, results.outcomes, results.details)
      LOOP
        RETURN NEXT waxwing._notice('postponed', ticket => ticket);
      END LOOP;
    END IF;
    IF 'running' = ANY (results.outcomes) THEN
      RETURN QUERY SELECT n.*
      FROM unnest(results.ids, results.tickets, results.outcomes) r (id, ticket, outcome),
        waxwing._notice('revoked', ticket => r.ticket) n
      WHERE r.outcome = 'running'
        AND r.ticket IS DISTINCT FROM (SELECT j.ticket FROM waxwing.jobs j WHERE j.id = r.id);
    END IF;
    -- One statement in place of all following ones. A bookmark would pass over dead index entries.
    IF NOT sweeps AND coalesce((SELECT namespace FROM waxwing.bookmarks ORDER BY namespace LIMIT 1),
      (SELECT namespace FROM waxwing.jobs WHERE status = 'ready' ORDER BY namespace LIMIT 1)) IS NULL
    THEN
      RETURN;
    END IF;
  ELSIF pg_current_xact_id_if_assigned() IS NULL THEN
    -- If a crash loses this commit, the jobs start again.
    setting := set_config('synchronous_commit', 'off', true);
  END IF;
  IF NOT waxwing._leads(me) THEN
    RETURN;
  END IF;
  IF sweeps THEN
    PERFORM waxwing._excuse_pause();
    IF waxwing._sweep() THEN
      RETURN NEXT waxwing._notice('sweep_again');
    END IF;
  END IF;
  RETURN QUERY SELECT * FROM waxwing._start_offered(offers, lanes, rooms, followers);
  FOREACH name IN ARRAY waxwing._ready_queues(lists_after) LOOP
    RETURN NEXT waxwing._notice('ready_queue', name => name);
  END LOOP;
END $$;
