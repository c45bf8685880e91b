-- The life of a job, and cron.
--
-- Invariants:
--
-- - A job starts only while its queue's row is locked, so the limits count in the whole cluster.
-- - A result counts only with the job's current ticket, and commits with its effects.
-- - No statement reads the complete backlog of a queue.

CREATE OR REPLACE FUNCTION waxwing._enqueue(
  in_namespace text, in_queue text, of_kind text, data json, in_group text, run_at timestamptz,
  rank integer, with_key text, with_once text
) RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE
  starts timestamptz := greatest(run_at, clock_timestamp());
  state text := CASE WHEN run_at > clock_timestamp() THEN 'scheduled' ELSE 'ready' END;
  job bigint;
BEGIN
  PERFORM waxwing._check_name('queue', in_queue), waxwing._check_text('kind', of_kind, 1, 255),
    waxwing._check_text('group', in_group, 0, 1024), waxwing._check_text('key', with_key, 0, 1024),
    waxwing._check_text('value of once', with_once, 0, 1024), waxwing._check_payload(data);
  IF with_key IS NOT NULL AND with_once IS NOT NULL THEN
    PERFORM waxwing._refuse(400, 'the job has both key and once',
      'use key to replace a waiting job, or once to ignore a second job');
  END IF;
  in_group := coalesce(in_group, '');
  data := coalesce(data, 'null');
  rank := coalesce(rank, 0);
  IF with_once IS NULL THEN
    -- The update locks the old job, so that it can't start before this transaction commits.
    INSERT INTO waxwing.jobs (namespace, queue, grp, status, priority, due, kind, payload, key)
    VALUES (in_namespace, in_queue, in_group, state, rank, starts, of_kind, data, with_key)
    ON CONFLICT (namespace, queue, grp, key) WHERE key IS NOT NULL DO UPDATE
    SET status = state, priority = rank, due = starts, kind = of_kind, payload = data
    RETURNING id INTO job;
  END IF;
  WHILE job IS NULL LOOP
    INSERT INTO waxwing.jobs (namespace, queue, grp, status, priority, due, kind, payload, once)
    VALUES (in_namespace, in_queue, in_group, state, rank, starts, of_kind, data, with_once)
    ON CONFLICT (namespace, queue, grp, once) WHERE once IS NOT NULL DO NOTHING
    RETURNING id INTO job;
    IF job IS NULL THEN
      SELECT id INTO job FROM waxwing.jobs
      WHERE namespace = in_namespace AND queue = in_queue AND grp = in_group AND once = with_once;
    END IF;
  END LOOP;
  PERFORM waxwing._wake('jobs');
  RETURN job;
END $$;

CREATE OR REPLACE FUNCTION waxwing.enqueue(
  queue text, kind text, payload json DEFAULT '{}', grp text DEFAULT '',
  run_at timestamptz DEFAULT NULL, priority integer DEFAULT 0, key text DEFAULT NULL,
  once text DEFAULT NULL, namespace text DEFAULT NULL
) RETURNS bigint LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
  RETURN waxwing._enqueue(
    waxwing._granted(namespace), queue, kind, payload, grp, run_at, priority, key, once);
END $$;

-- Reads seconds, or a time with units such as "1h 30m".
CREATE OR REPLACE FUNCTION waxwing._after(value text) RETURNS interval LANGUAGE plpgsql AS $$
BEGIN
  IF value !~ '^(\d{1,9}(\.\d+)?|(\d{1,9}(\.\d+)? ?(ms|s|m|min|h|d) ?)+)$' OR value IS NULL THEN
    PERFORM waxwing._refuse(400, format('after is %L', left(value, 40)),
      'give seconds, or a time such as "30s", "5m", "2h" or "7d"');
  END IF;
  RETURN value::interval;
END $$;

CREATE OR REPLACE FUNCTION waxwing._check_members(what text, object json, known text[])
RETURNS void LANGUAGE plpgsql AS $$
DECLARE
  unknown text;
BEGIN
  IF json_typeof(object) IS DISTINCT FROM 'object' THEN
    PERFORM waxwing._refuse(400, what || ' is not a JSON object',
      'send an object with some of: ' || array_to_string(known, ', '));
  END IF;
  SELECT k INTO unknown FROM json_object_keys(object) k WHERE k <> ALL (known);
  IF FOUND THEN
    PERFORM waxwing._refuse(400, format('%s has the unknown member %L', what, left(unknown, 40)),
      'use only: ' || array_to_string(known, ', '));
  END IF;
END $$;

-- Enqueues a job of an HTTP request or of an effect. `others` are its further members.
CREATE OR REPLACE FUNCTION waxwing._enqueue_json(namespace text, queue text, job json, others text[])
RETURNS bigint LANGUAGE plpgsql AS $$
BEGIN
  PERFORM waxwing._check_members('the job', job,
    others || '{kind,payload,group,run_at,after,priority,key,once}'::text[]);
  RETURN waxwing._enqueue(namespace, queue, job->>'kind', coalesce(job->'payload', '{}'),
    job->>'group',
    greatest((job->>'run_at')::timestamptz,
      clock_timestamp() + waxwing._after(coalesce(job->>'after', '0'))),
    (job->>'priority')::integer, job->>'key', job->>'once');
END $$;

-- The queue's row, or else its template. All members are NULL without both.
CREATE OR REPLACE FUNCTION waxwing._settings(in_namespace text, queue text)
RETURNS waxwing.queues LANGUAGE plpgsql STABLE AS $$
DECLARE
  q waxwing.queues;
BEGIN
  SELECT * INTO q FROM waxwing.queues WHERE namespace = in_namespace AND name = queue;
  IF NOT FOUND THEN
    SELECT * INTO q FROM waxwing.queues
    WHERE name = queue AND namespace LIKE '%*%' AND waxwing._matches(in_namespace, namespace)
    ORDER BY length(namespace) DESC LIMIT 1;
  END IF;
  RETURN q;
END $$;

-- The default number of attempts.
CREATE OR REPLACE FUNCTION waxwing._attempts(queue text) RETURNS integer LANGUAGE plpgsql AS $$
BEGIN
  RETURN CASE WHEN waxwing._is_state(queue) THEN 5 ELSE 20 END;
END $$;

-- Returns the queue's row and locks it. A new one has the settings of its template.
CREATE OR REPLACE FUNCTION waxwing._lock_queue(in_namespace text, queue text)
RETURNS waxwing.queues LANGUAGE plpgsql AS $$
DECLARE
  q waxwing.queues;
BEGIN
  LOOP
    SELECT * INTO q FROM waxwing.queues WHERE namespace = in_namespace AND name = queue
    FOR NO KEY UPDATE;
    IF FOUND THEN
      RETURN q;
    END IF;
    INSERT INTO waxwing.queues
      (namespace, name, concurrency, group_limit, rate, timeout, attempts, calls, paused, pull)
    SELECT in_namespace, name, concurrency, group_limit, rate, timeout, attempts, calls, paused, pull
    FROM waxwing._settings(in_namespace, queue) WHERE name IS NOT NULL
    ON CONFLICT DO NOTHING;
    INSERT INTO waxwing.queues (namespace, name, attempts)
    VALUES (in_namespace, queue, waxwing._attempts(queue)) ON CONFLICT DO NOTHING;
  END LOOP;
END $$;

-- Starts up to `wanted` jobs of a locked queue. The groups after `last_group` go first, and share
-- the free slots equally. A timer keeps its key, so that an answer can cancel it until it is done.
CREATE OR REPLACE FUNCTION waxwing._take(q waxwing.queues, wanted integer, held interval)
RETURNS SETOF waxwing.jobs LANGUAGE plpgsql AS $$
DECLARE
  current text COLLATE "C" := q.last_group;
  served text COLLATE "C" := q.last_group;
  is_state boolean := waxwing._is_state(q.name);
  first text COLLATE "C";
  following text COLLATE "C";
  laps integer;
  blocked integer := 0;
  groups text[];
  rooms integer[];
  ids bigint[];
  busy jsonb;
  locked text[] := '{}';
  free integer;
  room integer;
  got integer;
  total integer := 0;
BEGIN
  IF is_state THEN
    q.group_limit := 1;
  END IF;
  IF q.rate IS NOT NULL THEN
    -- The bucket holds enough for the time between two polls.
    q.tokens := least(1 + q.rate / 5,
      q.tokens + q.rate * greatest(0, extract(epoch FROM clock_timestamp() - q.tokens_at)));
    q.tokens_at := clock_timestamp();
    wanted := least(wanted, floor(q.tokens));
  END IF;
  WHILE NOT q.paused AND total < wanted LOOP
    SELECT jsonb_object_agg(r.grp, r.running),
      least(wanted - total, q.concurrency - coalesce(sum(r.running), 0))
    INTO busy, free
    FROM (
      SELECT grp, count(*) AS running FROM waxwing.jobs
      WHERE queue = q.name AND namespace = q.namespace AND status = 'running' GROUP BY grp
    ) r;
    first := NULL;
    laps := 0;
    groups := '{}';
    rooms := '{}';
    WHILE cardinality(groups) < free LOOP
      following := coalesce(
        (SELECT grp FROM waxwing.jobs WHERE namespace = q.namespace AND queue = q.name
          AND status = 'ready' AND grp > current ORDER BY grp LIMIT 1),
        (SELECT grp FROM waxwing.jobs WHERE namespace = q.namespace AND queue = q.name
          AND status = 'ready' ORDER BY grp LIMIT 1));
      laps := laps + (first IS NOT NULL AND following <= current)::integer;
      EXIT WHEN following IS NULL OR laps > 1 OR laps = 1 AND following >= first;
      current := following;
      first := coalesce(first, current);
      room := coalesce(q.group_limit - coalesce((busy->>current)::integer, 0), free);
      IF is_state AND room > 0 THEN
        IF EXISTS (SELECT FROM waxwing.jobs
          WHERE namespace = q.namespace AND grp = current AND status || '' = 'held')
        THEN
          -- The next round continues behind many blocked topics.
          blocked := blocked + 1;
          served := CASE WHEN blocked >= 200 THEN current ELSE served END;
          EXIT WHEN blocked >= 200;
          CONTINUE;
        END IF;
      END IF;
      IF room > 0 AND current <> ALL (locked) THEN
        groups := groups || current;
        rooms := rooms || room;
      END IF;
    END LOOP;
    EXIT WHEN cardinality(groups) = 0;
    current := groups[cardinality(groups)];
    served := current;
    IF is_state THEN
      -- A topic whose first event is locked starts no other one.
      ids := array(
        SELECT unlocked.id FROM unnest(groups) g (name), LATERAL (
          SELECT id FROM waxwing.jobs
          WHERE namespace = q.namespace AND queue = q.name AND status = 'ready'
            AND grp = g.name COLLATE "C"
          ORDER BY priority, turn LIMIT 1
        ) oldest, LATERAL (
          SELECT id FROM waxwing.jobs WHERE id = oldest.id AND status || '' = 'ready'
          FOR UPDATE SKIP LOCKED
        ) unlocked);
    ELSE
      ids := array(
        SELECT oldest.id FROM unnest(groups, rooms) g (name, room), LATERAL (
          SELECT id FROM waxwing.jobs
          WHERE namespace = q.namespace AND queue = q.name AND status = 'ready'
            AND grp = g.name COLLATE "C"
          ORDER BY priority, turn LIMIT least(g.room, free / cardinality(groups))
          FOR UPDATE SKIP LOCKED
        ) oldest);
    END IF;
    RETURN QUERY
    WITH started AS (
      UPDATE waxwing.jobs j
      SET status = 'running', attempt = j.attempt + 1, due = clock_timestamp() + held,
        key = CASE WHEN is_state THEN j.key END, ticket = gen_random_uuid(), ready_since = j.due
      WHERE j.id = ANY (ids)
      RETURNING j.*
    )
    SELECT * FROM started ORDER BY priority, turn;
    GET DIAGNOSTICS got = ROW_COUNT;
    total := total + got;
    EXIT WHEN got = free OR is_state;
    -- Open transactions have locked all jobs of these groups.
    IF got = 0 THEN
      locked := locked || groups;
    END IF;
  END LOOP;
  IF total > 0 AND q.rate IS NOT NULL OR served <> q.last_group THEN
    UPDATE waxwing.queues
    SET last_group = served, tokens = greatest(0, q.tokens - total), tokens_at = q.tokens_at
    WHERE namespace = q.namespace AND name = q.name;
  END IF;
END $$;

DROP FUNCTION IF EXISTS waxwing._fail_attempt(waxwing.jobs, text);

-- Ends a failed attempt. The job runs again after 2^attempt seconds, if it has attempts left. The
-- event of a page has only one.
CREATE OR REPLACE FUNCTION waxwing._fail_attempt(
  job waxwing.jobs, reason text, is_final boolean DEFAULT false
) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
  is_last boolean := is_final OR job.expires IS NOT NULL OR job.attempt >=
    (SELECT attempts FROM waxwing.queues WHERE namespace = job.namespace AND name = job.queue);
BEGIN
  UPDATE waxwing.jobs
  SET ticket = NULL, error = left(reason, 2000), reply_to = NULL, expires = NULL,
    key = CASE WHEN NOT is_last THEN key END,
    status = CASE WHEN is_last THEN 'failed' WHEN waxwing._is_state(queue) THEN 'held'
      ELSE 'scheduled' END,
    due = clock_timestamp() + CASE WHEN is_last THEN interval '14 days'
      ELSE least(3600, 2 ^ least(attempt, 12) * (1 + random() / 4)) * interval '1 s' END
  WHERE id = job.id;
  PERFORM waxwing._reply(job, 'failure', '"failed"');
END $$;

-- Stores the answer for a running job that is locked. Raises an error for an invalid answer.
CREATE OR REPLACE FUNCTION waxwing._answer(job waxwing.jobs, answer json)
RETURNS void LANGUAGE plpgsql AS $$
DECLARE
  effects json;
  effect json;
BEGIN
  PERFORM waxwing._check_zero(answer::text);
  IF answer->>'status' = 'later' THEN
    UPDATE waxwing.jobs SET status = 'scheduled', ticket = NULL, attempt = attempt - 1,
      due = clock_timestamp() + waxwing._after(answer->>'after')
    WHERE id = job.id;
  ELSIF answer->>'status' = 'error' THEN
    PERFORM waxwing._fail_attempt(job, coalesce(answer->>'error', 'the answer has the status error'));
  ELSIF answer->>'status' IN ('done', 'failed') THEN
    UPDATE waxwing.jobs SET status = answer->>'status', ticket = NULL,
      error = CASE answer->>'status' WHEN 'failed'
        THEN left(coalesce(answer->>'error', 'the answer has the status failed'), 2000) END,
      due = now() + CASE answer->>'status' WHEN 'failed' THEN interval '14 days' ELSE '24 h' END
    WHERE id = job.id;
    effects := coalesce(answer->>'effects', '[]');
    IF json_typeof(effects) <> 'array' OR json_array_length(effects) > 100 THEN
      PERFORM waxwing._refuse(400, 'effects is invalid', 'send a list of at most 100 effects');
    END IF;
    FOR effect IN SELECT json_array_elements(effects) LOOP
      IF effect->>'type' = 'publish' THEN
        PERFORM waxwing._publish(
          job.namespace, effect->>'topic', effect->>'event', coalesce(effect->'payload', '{}'));
      ELSIF effect->>'type' = 'job' THEN
        PERFORM waxwing._enqueue_json(job.namespace, effect->>'queue', effect, '{type,queue}');
      ELSIF effect->>'type' = 'send' THEN
        PERFORM waxwing._send_effect(job, effect, NULL);
      ELSE
        PERFORM waxwing._refuse(400, 'an effect has an unknown type', 'use publish, job or send');
      END IF;
    END LOOP;
  ELSE
    PERFORM waxwing._refuse(400, 'the status is not done, failed, error or later',
      'let the handler run calls of the type job, and answer {"status": "done"}');
  END IF;
END $$;

CREATE OR REPLACE FUNCTION waxwing._answer_at_once(job waxwing.jobs, answer json)
RETURNS void LANGUAGE plpgsql SET lock_timeout = '5ms' AS $$
BEGIN
  PERFORM waxwing._answer(job, answer);
END $$;

CREATE OR REPLACE FUNCTION waxwing.take(queue text, count integer DEFAULT 1, namespace text DEFAULT NULL)
RETURNS TABLE (id bigint, ticket uuid, kind text, grp text, attempt integer, payload json)
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off
SET plan_cache_mode = force_generic_plan AS $$
DECLARE
  q waxwing.queues;
BEGIN
  namespace := waxwing._granted(namespace);
  PERFORM waxwing._check_name('queue', queue);
  IF count IS NULL OR count NOT BETWEEN 1 AND 1000 THEN
    PERFORM waxwing._refuse(400, format('count is %s', count), 'take 1 to 1,000 jobs');
  END IF;
  q := waxwing._lock_queue(namespace, queue);
  IF NOT q.pull THEN
    PERFORM waxwing._refuse(409, format('nodes call a handler for the queue %s', queue),
      format('run: waxwing queue set %s --pull', queue));
  END IF;
  RETURN QUERY SELECT j.id, j.ticket, j.kind, j.grp COLLATE "default", j.attempt, j.payload
  FROM waxwing._take(q, count, q.timeout * interval '1 s') j;
END $$;

-- Returns the caller's job and locks it.
CREATE OR REPLACE FUNCTION waxwing._held(job_id bigint, job_ticket uuid)
RETURNS waxwing.jobs LANGUAGE plpgsql AS $$
DECLARE
  job waxwing.jobs;
BEGIN
  SELECT * INTO job FROM waxwing.jobs WHERE id = job_id AND ticket = job_ticket FOR UPDATE;
  IF NOT FOUND THEN
    PERFORM waxwing._refuse(409, format('the ticket for the job %s is not valid', job_id),
      'the job has ended or its ticket has expired; stop this attempt, and extend long jobs earlier');
  END IF;
  PERFORM waxwing._granted(job.namespace);
  RETURN job;
END $$;

CREATE OR REPLACE FUNCTION waxwing.extend(id bigint, ticket uuid)
RETURNS void LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
  job waxwing.jobs := waxwing._held(id, ticket);
BEGIN
  UPDATE waxwing.jobs j SET due = clock_timestamp() + q.timeout * interval '1 s'
  FROM waxwing.queues q WHERE j.id = job.id AND q.namespace = j.namespace AND q.name = j.queue;
END $$;

CREATE OR REPLACE FUNCTION waxwing.finish(
  id bigint, ticket uuid, answer json DEFAULT '{"status":"done"}'
) RETURNS void LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
  PERFORM waxwing._answer(waxwing._held(id, ticket), answer);
END $$;

-- Makes jobs ready whose time has come or whose ticket has ended, and deletes old ones. Returns
-- whether more of them wait. Only a worker's silence counts as an attempt, not a node's.
CREATE OR REPLACE FUNCTION waxwing._sweep() RETURNS boolean LANGUAGE plpgsql AS $$
DECLARE
  job waxwing.jobs;
  moved integer;
BEGIN
  FOR job IN SELECT * FROM waxwing.jobs WHERE status = 'running' AND due <= now()
    ORDER BY due LIMIT 1000 FOR UPDATE SKIP LOCKED
  LOOP
    IF (SELECT pull FROM waxwing.queues WHERE namespace = job.namespace AND name = job.queue) THEN
      PERFORM waxwing._fail_attempt(job, 'the worker has not finished or extended the job in time');
    ELSE
      UPDATE waxwing.jobs SET status = 'ready', ticket = NULL, attempt = attempt - 1, due = ready_since
      WHERE id = job.id;
    END IF;
  END LOOP;
  PERFORM waxwing._sweep_events();
  DELETE FROM waxwing.jobs WHERE id = ANY (array(
    SELECT old.id FROM unnest('{done,failed}'::text[]) s, LATERAL (
      SELECT id FROM waxwing.jobs
      WHERE status = s COLLATE "C" AND status <> 'ready' AND due <= now()
      ORDER BY due LIMIT 1000 FOR UPDATE SKIP LOCKED) old));
  UPDATE waxwing.jobs j SET status = 'ready', turn = d.turn
  FROM (
    SELECT id, nextval('waxwing.turns') AS turn FROM (
      SELECT id FROM waxwing.jobs WHERE status = 'scheduled' AND due <= now()
      ORDER BY due LIMIT 1000 FOR UPDATE SKIP LOCKED) ordered
  ) d WHERE j.id = d.id;
  GET DIAGNOSTICS moved = ROW_COUNT;
  IF moved < 1000 THEN
    RETURN false;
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

-- Stores the results of calls. Returns the tickets of those that must be stored again later, because
-- an open transaction holds the `key` or `once` of an effect.
--
-- | outcome  | detail          | meaning                                           |
-- | done     |                 | the answer is {"status":"done"}                   |
-- | answer   | the answer      | for an event, see `_answer_event`                 |
-- | error    | the reason      | a failed attempt                                  |
-- | unsent   | reason, or NULL | no attempt; the job keeps its turn                |
-- | down     | the reason      | no attempt; a job loses its turn, an event not    |
-- | running  |                 | the node still waits for the answer               |
CREATE OR REPLACE FUNCTION waxwing._store(ids bigint[], tickets uuid[], outcomes text[], details text[])
RETURNS SETOF uuid LANGUAGE plpgsql AS $$
DECLARE
  result record;
  job waxwing.jobs;
  hint text;
  is_final boolean;
BEGIN
  UPDATE waxwing.jobs j SET status = 'done', ticket = NULL, error = NULL, due = now() + '24 h'
  FROM unnest(ids, tickets, outcomes) r (id, ticket, outcome)
  WHERE r.outcome = 'done' AND j.id = r.id AND j.ticket = r.ticket;
  FOR result IN SELECT * FROM unnest(ids, tickets, outcomes, details) r (id, ticket, outcome, detail)
    WHERE r.outcome <> 'done'
  LOOP
    is_final := false;
    IF result.outcome = 'answer' THEN
      BEGIN
        -- A lock from outside this block would make a multixact, whose dead index entries stay.
        SELECT * INTO job FROM waxwing.jobs WHERE id = result.id AND ticket = result.ticket FOR UPDATE;
        IF FOUND AND waxwing._is_state(job.queue) THEN
          PERFORM waxwing._answer_event(job, result.detail::json);
        ELSIF FOUND THEN
          PERFORM waxwing._answer_at_once(job, result.detail::json);
        END IF;
        CONTINUE;
      EXCEPTION WHEN lock_not_available OR deadlock_detected THEN
        result.outcome := 'running';
        RETURN NEXT result.ticket;
      WHEN OTHERS THEN
        GET STACKED DIAGNOSTICS hint = PG_EXCEPTION_HINT;
        result.outcome := 'error';
        result.detail := concat_ws('; ', 'the answer is invalid: ' || SQLERRM, nullif(hint, ''));
        is_final := SQLSTATE = 'WX508';
      END;
    END IF;
    SELECT * INTO job FROM waxwing.jobs WHERE id = result.id AND ticket = result.ticket FOR UPDATE;
    CONTINUE WHEN NOT FOUND;
    IF result.outcome = 'running' THEN
      UPDATE waxwing.jobs SET due = clock_timestamp() + waxwing._ticket_time(queue)
      WHERE id = job.id;
    ELSIF result.outcome = 'error' THEN
      PERFORM waxwing._fail_attempt(job, result.detail, is_final);
    ELSIF job.expires IS NOT NULL THEN
      PERFORM waxwing._drop_event(job, CASE result.outcome WHEN 'unsent' THEN 'down' ELSE 'failed' END);
    ELSE
      UPDATE waxwing.jobs SET status = 'ready', ticket = NULL, attempt = attempt - 1,
        due = ready_since,
        -- `_outage` looks for these words.
        error = coalesce(CASE WHEN waxwing._is_state(queue) THEN 'the handler is down: ' ELSE '' END
          || result.detail, error),
        turn = CASE WHEN result.outcome = 'down' AND NOT waxwing._is_state(queue)
          THEN nextval('waxwing.turns') ELSE turn END
      WHERE id = job.id;
    END IF;
  END LOOP;
END $$;

DROP FUNCTION IF EXISTS waxwing._round(
  text, bigint[], text[], text[], text[], boolean, integer, text[], text[], integer[], text, text);

-- One step of the dispatcher. It stores results, and starts up to `slots` jobs from the offered
-- queues. It then lists up to 64 queues with ready jobs that follow a given one.
--
-- | a row with     | is                                    |
-- | an id          | a job                                 |
-- | only a queue   | a part of the list                    |
-- | only a ticket  | a result that must be stored again    |
-- | nothing        | the request for another sweep         |
--
-- An event has a version, and the last members of its call as payload. A node of version 1 passes
-- no `node_version`, and receives no events.
CREATE OR REPLACE FUNCTION waxwing._round(
  me text, ids bigint[], tickets text[], outcomes text[], details text[], sweeps boolean,
  slots integer, namespaces text[], names text[], counts integer[],
  after_namespace text, after_queue text, node_version integer DEFAULT 1
) RETURNS TABLE (
  of_namespace text, of_queue text, job_id bigint, job_ticket text, job_kind text, job_group text,
  job_attempt integer, job_payload text, queue_timeout float8, queue_calls integer,
  state_version bigint, is_of_page boolean
) LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_mergejoin = off SET enable_hashjoin = off
SET lock_timeout = '2s' AS $$
DECLARE
  q waxwing.queues;
  taken waxwing.jobs[];
  got integer;
BEGIN
  IF node_version > 1 THEN
    -- The node wakes its own tasks.
    PERFORM set_config('waxwing.notify', 'off', true);
  END IF;
  IF cardinality(ids) > 0 THEN
    FOR job_ticket IN SELECT waxwing._store(ids, tickets::uuid[], outcomes, details) LOOP
      RETURN NEXT;
    END LOOP;
    job_ticket := NULL;
  ELSE
    -- If a crash loses this commit, the jobs start again.
    PERFORM set_config('synchronous_commit', 'off', true);
  END IF;
  IF NOT waxwing._leads(me) THEN
    RETURN;
  END IF;
  IF sweeps THEN
    IF waxwing._sweep() THEN
      RETURN NEXT;
    END IF;
  END IF;
  FOR i IN 1..cardinality(names) LOOP
    EXIT WHEN slots <= 0;
    -- A lock would write to the disk in each idle round, and wait for the workers that pull.
    CONTINUE WHEN (SELECT grp FROM waxwing.jobs WHERE namespace = namespaces[i]
        AND queue = names[i] AND status = 'ready' ORDER BY grp LIMIT 1) IS NULL;
    q := waxwing._settings(namespaces[i], names[i]);
    CONTINUE WHEN q.pull OR q.paused;
    q := waxwing._lock_queue(namespaces[i], names[i]);
    CONTINUE WHEN q.pull;
    taken := array(
      SELECT j FROM waxwing._take(q, least(slots, counts[i]), waxwing._ticket_time(q.name)) j);
    slots := slots - cardinality(taken);
    IF waxwing._is_state(q.name) THEN
      -- This statement follows the take, so it sees the state that the last event has stored.
      RETURN QUERY SELECT namespaces[i], names[i], j.id, j.ticket::text, j.kind,
        j.grp COLLATE "default", j.attempt,
        format('"time":%s,"state":%s,"version":%s,%s',
          floor(extract(epoch FROM clock_timestamp()) * 1000), coalesce(s.state, 'null'),
          coalesce(s.version, 0), substr(j.payload::text, 2)) COLLATE "default",
        q.timeout, q.calls, coalesce(s.version, 0), j.expires IS NOT NULL
      FROM unnest(taken) j
      LEFT JOIN waxwing.states s ON s.namespace = j.namespace AND s.topic = j.grp;
    ELSE
      RETURN QUERY SELECT namespaces[i], names[i], j.id, j.ticket::text, j.kind,
        j.grp COLLATE "default", j.attempt, j.payload::text, q.timeout, q.calls, NULL::bigint, false
      FROM unnest(taken) j;
    END IF;
  END LOOP;
  got := 0;
  WHILE got < 64 LOOP
    SELECT namespace, queue INTO of_namespace, of_queue FROM waxwing.jobs
    WHERE status = 'ready' AND namespace = after_namespace AND queue > after_queue
    ORDER BY queue, grp LIMIT 1;
    IF NOT FOUND THEN
      SELECT namespace, queue INTO of_namespace, of_queue FROM waxwing.jobs
      WHERE status = 'ready' AND namespace > after_namespace ORDER BY namespace, queue LIMIT 1;
      EXIT WHEN NOT FOUND;
    END IF;
    after_namespace := of_namespace;
    after_queue := of_queue;
    q := waxwing._settings(of_namespace, of_queue);
    IF (q.pull OR q.paused) IS NOT TRUE AND (node_version > 1 OR NOT waxwing._is_state(of_queue)) THEN
      got := got + 1;
      RETURN NEXT;
    END IF;
  END LOOP;
END $$;

-- Enqueues the job of a cron entry that is due, and stores its next time. Does nothing if the
-- entry has changed or is not due any more.
CREATE OR REPLACE FUNCTION waxwing._advance_cron(
  in_namespace text, entry text, with_pattern text, with_zone text, next_ms bigint, fault text
) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
  c waxwing.crons;
  following timestamptz := coalesce(to_timestamp(next_ms / 1000.0), 'infinity');
BEGIN
  SELECT * INTO c FROM waxwing.crons
  WHERE namespace = in_namespace AND name = entry AND pattern = with_pattern AND zone = with_zone
    AND (next_at IS NULL OR next_at <= now() AND next_at < following)
  FOR UPDATE;
  IF FOUND THEN
    UPDATE waxwing.crons SET next_at = following, error = fault
    WHERE namespace = in_namespace AND name = entry;
    IF c.next_at IS NOT NULL THEN
      PERFORM waxwing._enqueue(c.namespace, c.queue, c.kind, c.payload, '', NULL, 0, NULL, NULL);
    END IF;
  END IF;
END $$;
