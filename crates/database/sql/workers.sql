-- The requests of workers. `_work` stores results, extends tickets and starts jobs in one commit.
--
-- Invariants:
--
-- - A request reads and changes only the jobs in its scope.
-- - A job or a queue that another transaction has locked does not fail the request.

DO $$
BEGIN
  IF to_regtype('waxwing.scope') IS NULL THEN
    -- What the node has allowed. `namespaces` are patterns for LIKE, and NULL stands for all queues.
    CREATE TYPE waxwing.scope AS (namespaces text[], queues text[], may_send boolean);
  END IF;
END $$;

CREATE OR REPLACE FUNCTION waxwing._in_scope(scope waxwing.scope, namespace text, queue text)
RETURNS boolean LANGUAGE sql IMMUTABLE AS $$
  SELECT namespace LIKE ANY (scope.namespaces) AND (queue = ANY (scope.queues)) IS NOT FALSE
$$;

-- The takes of the last minute. Each node adds equal ones only once in 10 s.
CREATE TABLE IF NOT EXISTS waxwing.recent_takes (
  id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  scope waxwing.scope NOT NULL,
  kinds text[],
  at timestamptz NOT NULL DEFAULT now()
) WITH (vacuum_truncate = false);

CREATE OR REPLACE FUNCTION waxwing._note_take(of_scope waxwing.scope, of_kinds text[])
RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  DELETE FROM waxwing.recent_takes WHERE id = ANY (array(SELECT id FROM waxwing.recent_takes
    WHERE at NOT BETWEEN now() - interval '1 min' AND clock_timestamp() FOR UPDATE SKIP LOCKED));
  INSERT INTO waxwing.recent_takes (scope, kinds) VALUES (of_scope, of_kinds);
END $$;

-- Up to 5 kinds among the oldest ready jobs that don't run, and that all recent takes leave out.
CREATE OR REPLACE FUNCTION waxwing._unknown_kinds(in_namespace text, in_queue text)
RETURNS text[] LANGUAGE sql STABLE AS $$
  WITH takes AS (
    SELECT kinds FROM waxwing.recent_takes
    WHERE at > now() - interval '1 min' AND waxwing._in_scope(scope, in_namespace, in_queue)
  ), waiting AS (
    (SELECT kind FROM waxwing.jobs WHERE queue = in_queue AND namespace = in_namespace
      AND status = 'ready' AND due < now() - interval '15 s' ORDER BY due LIMIT 1000)
    EXCEPT SELECT kind FROM waxwing.jobs
    WHERE queue = in_queue AND namespace = in_namespace AND status = 'running'
  )
  SELECT array(SELECT kind FROM waiting
    WHERE NOT (SELECT bool_or(coalesce(kind = ANY (kinds), true)) FROM takes) ORDER BY kind LIMIT 5)
$$;

-- The right to a queue includes no right to a topic with state.
CREATE OR REPLACE FUNCTION waxwing._refuse_send(answer json) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  IF answer->>'status' IN ('done', 'failed') AND EXISTS (
    SELECT FROM json_array_elements((answer->>'effects')::json) e WHERE e->>'type' = 'send'
  ) THEN
    PERFORM waxwing._refuse(403, 'this key cannot use the effect send',
      'use the key of the app, or a key with the right serve for *');
  END IF;
END $$;

-- These functions return more than in version 4.
DROP FUNCTION IF EXISTS waxwing._store_answer(waxwing.scope, bigint, uuid, json),
  waxwing._store_work(waxwing.scope, waxwing.results),
  waxwing._work(waxwing.scope, waxwing.results, text[], integer, text, waxwing.queue_name, boolean,
    text, text[], boolean);

-- Stores all results with the outcome `done`. Returns their places in `results`, and their queues.
CREATE OR REPLACE FUNCTION waxwing._store_done(
  scope waxwing.scope, results waxwing.results, OUT places integer[], OUT queues text[]
) LANGUAGE plpgsql AS $$
BEGIN
  WITH done AS (
    UPDATE waxwing.jobs j SET status = 'done', ticket = NULL, error = NULL, due = now() + '24 h'
    FROM unnest(results.ids, results.tickets, results.outcomes, results.details)
      WITH ORDINALITY r (id, ticket, outcome, detail, place)
    WHERE r.outcome = 'done' AND j.id = r.id AND j.ticket = r.ticket
      AND waxwing._in_scope(scope, j.namespace, j.queue)
    RETURNING j.id, j.queue, r.detail, r.place
  ), recorded AS (
    INSERT INTO waxwing.job_records (job_id, result)
    SELECT id, detail::json FROM done WHERE detail IS NOT NULL
    ON CONFLICT (job_id) DO UPDATE SET result = excluded.result
  )
  SELECT array_agg(place::integer), array_agg(queue) INTO places, queues FROM done;
END $$;

-- Stores one result, and returns the job's queue. An invalid answer is a failed attempt, as that of
-- a handler is.
CREATE OR REPLACE FUNCTION waxwing._store_answer(
  scope waxwing.scope, job_id bigint, job_ticket uuid, answer json
) RETURNS text LANGUAGE plpgsql SET lock_timeout = '5ms' AS $$
DECLARE
  job waxwing.jobs;
  hint text;
BEGIN
  SELECT * INTO job FROM waxwing.jobs
  WHERE id = job_id AND ticket = job_ticket AND waxwing._in_scope(scope, namespace, queue) FOR UPDATE;
  IF NOT FOUND THEN
    RETURN NULL;
  END IF;
  answer := waxwing._readable(answer);
  PERFORM waxwing._check_members('the result', answer,
    '{id,ticket,status,error,after,effects,result,traceback,crashed}');
  IF answer->>'status' = 'later' AND answer->>'after' = '0' THEN
    PERFORM waxwing._put_back(job, 'unsent', NULL), waxwing._wake('jobs');
  ELSE
    PERFORM waxwing._answer(job, answer);
    PERFORM waxwing._refuse_send(answer) WHERE NOT scope.may_send;
  END IF;
  RETURN job.queue;
EXCEPTION WHEN lock_not_available OR deadlock_detected THEN
  RAISE;
WHEN OTHERS THEN
  GET STACKED DIAGNOSTICS hint = PG_EXCEPTION_HINT;
  PERFORM waxwing._store(ARRAY[job.id], ARRAY[job.ticket], '{error}',
    ARRAY[concat_ws('; ', 'the answer is invalid: ' || SQLERRM, nullif(hint, ''))]);
  RETURN job.queue;
END $$;

-- Like `_store_done`, but also for the outcome `answer`. `again` has the tickets of the results that
-- wait for a lock.
CREATE OR REPLACE FUNCTION waxwing._store_work(
  scope waxwing.scope, results waxwing.results,
  OUT places integer[], OUT queues text[], OUT again uuid[]
) LANGUAGE plpgsql AS $$
DECLARE
  singly integer[] := array_positions(results.outcomes, 'answer');
  done record;
  i integer;
BEGIN
  again := '{}';
  BEGIN
    done := waxwing._store_done(scope, results);
    places := done.places;
    queues := done.queues;
  EXCEPTION WHEN lock_not_available OR deadlock_detected THEN
    singly := singly || array_positions(results.outcomes, 'done');
  END;
  FOREACH i IN ARRAY singly LOOP
    BEGIN
      queues := array_append(queues, waxwing._store_answer(scope, results.ids[i], results.tickets[i],
        CASE results.outcomes[i] WHEN 'answer' THEN results.details[i]
          ELSE concat('{"status":"done"', ',"result":' || results.details[i], '}') END::json));
      places := places || i;
    EXCEPTION WHEN lock_not_available OR deadlock_detected THEN
      again := again || results.tickets[i];
    END;
  END LOOP;
END $$;

-- Extends the tickets of running jobs, and of the results in `again`. Returns the invalid ones.
CREATE OR REPLACE FUNCTION waxwing._extend_work(
  scope waxwing.scope, results waxwing.results, again uuid[]
) RETURNS uuid[] LANGUAGE sql AS $$
  WITH named AS (
    SELECT r.ticket, j.id, clock_timestamp() + q.timeout * interval '1 s' AS due
    FROM unnest(results.ids, results.tickets, results.outcomes) r (id, ticket, outcome)
    LEFT JOIN waxwing.jobs j
      ON j.id = r.id AND j.ticket = r.ticket AND waxwing._in_scope(scope, j.namespace, j.queue)
    LEFT JOIN waxwing.queues q ON q.namespace = j.namespace AND q.name = j.queue
    WHERE r.outcome = 'running' OR r.ticket = ANY (again)
  ), extended AS (
    UPDATE waxwing.jobs j SET due = n.due FROM named n
    WHERE j.id = (SELECT id FROM waxwing.jobs WHERE id = n.id AND ticket = n.ticket
      FOR UPDATE SKIP LOCKED)
  )
  SELECT array(SELECT ticket FROM named WHERE id IS NULL)
$$;

-- Makes the jobs of takes ready again whose answers have not reached their worker.
CREATE OR REPLACE FUNCTION waxwing._abandon(scope waxwing.scope, takes text[])
RETURNS void LANGUAGE plpgsql AS $$
DECLARE
  prefixes text[] := array(SELECT waxwing._ticket_prefix(t) FROM unnest(takes) t);
  job waxwing.jobs;
BEGIN
  FOR job IN SELECT * FROM waxwing.jobs
    WHERE status = 'running' AND waxwing._in_scope(scope, namespace, queue)
      AND left(replace(ticket::text, '-', ''), 24) = ANY (prefixes)
    FOR UPDATE SKIP LOCKED
  LOOP
    PERFORM waxwing._put_back(job, 'unsent', NULL), waxwing._wake('jobs');
  END LOOP;
END $$;

-- Refuses a queue that workers pull in no namespace of the scope.
CREATE OR REPLACE FUNCTION waxwing._check_pulled(scope waxwing.scope)
RETURNS void LANGUAGE plpgsql AS $$
DECLARE
  queue text;
BEGIN
  FOREACH queue IN ARRAY coalesce(scope.queues, '{}') LOOP
    PERFORM waxwing._check_name('queue', queue);
    CONTINUE WHEN EXISTS (SELECT FROM unnest(scope.namespaces) n
      WHERE (waxwing._settings(translate(n, '%\', '*'), queue)).pull);
    PERFORM FROM waxwing.queues WHERE name = queue AND pull AND namespace LIKE ANY (scope.namespaces);
    CONTINUE WHEN FOUND;
    PERFORM waxwing._refuse(409, format('the queue %s is no pull queue', queue), format(
      'set pull = true in its [[app.queue]] in waxwing.app.toml, and run: waxwing database migrate; '
      'without that file: waxwing queue set %s --pull', queue));
  END LOOP;
END $$;

-- Starts up to `wanted` jobs. The queues take turns: this begins behind the queue `served`.
CREATE OR REPLACE FUNCTION waxwing._take_work(
  scope waxwing.scope, wanted integer, take text, worker text, kinds text[],
  INOUT served waxwing.queue_name, OUT jobs text[]
) LANGUAGE plpgsql AS $$
DECLARE
  current waxwing.queue_name := served;
  has_wrapped boolean := served.queue = '';
  q waxwing.queues;
  ids bigint[] := '{}';
  started waxwing.jobs[];
  taken record;
  head text;
  suspect bigint;
BEGIN
  WHILE cardinality(ids) < wanted LOOP
    current := waxwing._next_ready(current.namespace, current.queue);
    IF current.queue IS NULL THEN
      -- All requests lock queues in the order of their names.
      EXIT WHEN has_wrapped OR ids <> '{}';
      current := ROW('', '');
      has_wrapped := true;
      CONTINUE;
    END IF;
    CONTINUE WHEN NOT waxwing._in_scope(scope, current.namespace, current.queue);
    -- A backlog of other kinds is searched without the lock. Dead index entries are at the front.
    PERFORM WHERE coalesce(
      (SELECT pull AND NOT paused FROM waxwing.queues
        WHERE namespace = current.namespace AND name = current.queue),
      (SELECT pull AND NOT paused FROM waxwing._settings(current.namespace, current.queue))
    ) AND (kinds IS NULL OR (
      SELECT true FROM waxwing.jobs WHERE namespace = current.namespace AND queue = current.queue
        AND status = 'ready' AND coalesce(kind = ANY (kinds), true)
      ORDER BY grp DESC, priority DESC, turn DESC LIMIT 1));
    CONTINUE WHEN NOT FOUND;
    BEGIN
      q := waxwing._lock_queue(current.namespace, current.queue);
      -- `row_to_json` would look up the type of each column for each job.
      head := format('{"namespace":%s,"queue":%s,"timeout":%s,"id":',
        to_json(q.namespace), to_json(q.name), q.timeout);
      started := array(SELECT j FROM waxwing._take(
        q, wanted - cardinality(ids), q.timeout * interval '1 s', take, worker, kinds) j);
      -- This statement follows the take, so it sees the trace of each job.
      SELECT array_agg(id) AS ids, array_agg(concat(head, id, ',"ticket":"', ticket, '","kind":',
        to_json(kind), ',"group":', to_json(grp), ',"attempt":', attempt, ',"payload":', payload,
        ',"uid":"', waxwing._uid(id, created), '"',
        (SELECT ',"traceparent":' || to_json(traceparent) FROM waxwing.job_traces WHERE job = id), '}'
      )) AS jobs, min((SELECT job_id FROM waxwing.suspects WHERE job_id = id AND runs_alone)) AS suspect
      INTO STRICT taken FROM unnest(started) HAVING count(*) > 0;
      suspect := least(suspect, taken.suspect);
      ids := ids || taken.ids;
      jobs := jobs || taken.jobs;
      served := current;
    -- This also unlocks a queue that has no room.
    EXCEPTION WHEN no_data_found OR lock_not_available OR deadlock_detected THEN
      NULL;
    END;
  END LOOP;
  -- A suspect is the only job of its take, so the others become ready again.
  IF suspect IS NOT NULL THEN
    PERFORM waxwing._put_back(j, 'unsent', NULL) FROM waxwing.jobs j
    WHERE id = ANY (ids) AND id <> suspect;
    jobs := ARRAY[format('{"alone":true,"crashes":%s,%s',
      (SELECT greatest(max(crashes), 1) FROM waxwing.suspects WHERE job_id = suspect),
      substr(jobs[array_position(ids, suspect)], 2))];
  END IF;
END $$;

-- Returns the answer for the worker, and the last queue that has started jobs, if any has.
-- `stored_places` and `stored_queues` are from `_store_work`, for the metrics.
CREATE OR REPLACE FUNCTION waxwing._work(
  scope waxwing.scope, results waxwing.results, abandoned text[], wanted integer, take text,
  served waxwing.queue_name, checks boolean, worker text, kinds text[], notes_take boolean,
  OUT answer text, OUT namespace text, OUT queue text,
  OUT stored_places integer[], OUT stored_queues text[]
) LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_mergejoin = off SET enable_hashjoin = off
SET enable_sort = off SET lock_timeout = '100ms' AS $$
DECLARE
  again uuid[] := '{}';
  lost uuid[] := '{}';
  has_results boolean := coalesce(results.outcomes && '{done,answer}', false);
  stored record;
  taken record;
  setting text;
BEGIN
  IF checks THEN
    PERFORM waxwing._check_pulled(scope);
  END IF;
  IF has_results THEN
    stored := waxwing._store_work(scope, results);
    stored_places := stored.places;
    stored_queues := stored.queues;
    again := stored.again;
  END IF;
  IF 'running' = ANY (results.outcomes) OR again <> '{}' THEN
    lost := waxwing._extend_work(scope, results, again);
  END IF;
  IF abandoned <> '{}' THEN
    PERFORM waxwing._abandon(scope, abandoned);
  END IF;
  IF notes_take THEN
    PERFORM waxwing._note_take(scope, kinds);
  END IF;
  taken := waxwing._take_work(scope, wanted, take, worker, kinds, served);
  answer := format('{"jobs":[%s],"lost":%s,"again":%s}',
    array_to_string(taken.jobs, ','), to_json(lost), to_json(again));
  IF taken.jobs IS NOT NULL THEN
    namespace := (taken.served).namespace;
    queue := (taken.served).queue;
  ELSIF NOT has_results THEN
    -- No job runs twice if a crash loses this commit.
    setting := set_config('synchronous_commit', 'off', true);
  END IF;
END $$;

-- The functions behind the routes for single jobs.

CREATE OR REPLACE FUNCTION waxwing.job_take(namespace text, queue text, request text)
RETURNS json LANGUAGE plpgsql SET lock_timeout = '1s' AS $$
BEGIN
  PERFORM waxwing._check_members('the request', request::json, '{count}');
  RETURN json_build_object('jobs', array(
    SELECT json_build_object('id', j.id, 'ticket', j.ticket, 'kind', j.kind, 'group', j.grp,
      'attempt', j.attempt, 'payload', j.payload, 'traceparent', waxwing._trace_of(j.id),
      'uid', waxwing._uid_of(j.id))
    FROM waxwing.take(queue, coalesce((request::json->>'count')::integer, 1), namespace) j));
END $$;

CREATE OR REPLACE FUNCTION waxwing.job_extend(in_namespace text, job_id text, request text)
RETURNS json LANGUAGE plpgsql SET lock_timeout = '1s' AS $$
BEGIN
  PERFORM waxwing._check_namespace(request::json, in_namespace);
  PERFORM waxwing.job_show(in_namespace, job_id);
  PERFORM waxwing.extend(ltrim(job_id, 'job_event')::bigint, (request::json->>'ticket')::uuid);
  RETURN '{}';
END $$;

CREATE OR REPLACE FUNCTION waxwing.job_finish_with_send(in_namespace text, job_id text, request text)
RETURNS json LANGUAGE plpgsql SET lock_timeout = '1s' AS $$
DECLARE
  answer json := waxwing._readable(request::json);
BEGIN
  PERFORM waxwing.job_show(in_namespace, job_id);
  PERFORM waxwing.finish(ltrim(job_id, 'job_event')::bigint, (answer->>'ticket')::uuid, answer);
  RETURN '{}';
END $$;

CREATE OR REPLACE FUNCTION waxwing.job_finish(in_namespace text, job_id text, request text)
RETURNS json LANGUAGE plpgsql AS $$
BEGIN
  PERFORM waxwing.job_finish_with_send(in_namespace, job_id, request);
  PERFORM waxwing._refuse_send(waxwing._readable(request::json));
  RETURN '{}';
END $$;
