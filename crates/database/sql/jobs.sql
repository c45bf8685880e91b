-- The life of a job, from its start to its answer.
--
-- Invariants:
--
-- - A job starts only while its queue's row is locked, so the limits count in the whole cluster.
-- - A result counts only with the job's current ticket, and commits with its effects.
-- - No statement reads the complete backlog of a queue, except to pass over kinds that a worker
--   lacks. `kinds` is NULL for a worker that takes all.

-- The queue's row, or else its template. Without both, only `pull` and `paused` can have a value.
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
  IF NOT FOUND AND NOT waxwing._is_state(queue)
    AND EXISTS (SELECT FROM waxwing.pulled WHERE waxwing._matches(in_namespace, namespace))
  THEN
    q.pull := true;
    q.paused := false;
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
      (namespace, name, concurrency, group_limit, rate, timeout, attempts, calls, paused, pauses, pull)
    SELECT in_namespace, name, concurrency, group_limit, rate, timeout, attempts, calls, paused, pauses,
      pull
    FROM waxwing._settings(in_namespace, queue) WHERE name IS NOT NULL
    ON CONFLICT DO NOTHING;
    INSERT INTO waxwing.queues (namespace, name, attempts, pull)
    VALUES (in_namespace, queue, waxwing._attempts(queue),
      (waxwing._settings(in_namespace, queue)).pull IS TRUE)
    ON CONFLICT DO NOTHING;
  END LOOP;
END $$;

-- Chooses up to `free` groups that have a ready job and room for it. It begins behind the group
-- `served`, and goes around once at most. `running` has the number of running jobs for each group.
-- Returns the room of each group, and the new `served`.
CREATE OR REPLACE FUNCTION waxwing._choose_groups(
  q waxwing.queues, free integer, running jsonb, skipped text[], kinds text[],
  INOUT served text, OUT groups text[], OUT rooms integer[]
) LANGUAGE plpgsql AS $$
DECLARE
  current text COLLATE "C" := served;
  first text COLLATE "C";
  following text COLLATE "C";
  laps integer := 0;
  own_limit integer;
  room integer;
BEGIN
  groups := '{}';
  WHILE cardinality(groups) < free LOOP
    SELECT grp, group_limit INTO following, own_limit FROM waxwing.jobs
    WHERE namespace = q.namespace AND queue = q.name
      AND status = 'ready' AND grp > current AND coalesce(kind = ANY (kinds), true)
    ORDER BY grp, priority, turn LIMIT 1;
    IF NOT FOUND THEN
      SELECT grp, group_limit INTO following, own_limit FROM waxwing.jobs
      WHERE namespace = q.namespace AND queue = q.name
        AND status = 'ready' AND grp < coalesce(first, current || ' ')
        AND coalesce(kind = ANY (kinds), true)
      ORDER BY grp, priority, turn LIMIT 1;
    END IF;
    laps := laps + (first IS NOT NULL AND following <= current)::integer;
    EXIT WHEN following IS NULL OR laps > 1 OR laps = 1 AND following >= first;
    current := following;
    first := coalesce(first, current);
    room := coalesce(
      least(q.group_limit, own_limit) - coalesce((running->>current)::integer, 0), free);
    CONTINUE WHEN room <= 0 OR current = ANY (skipped);
    groups := groups || current;
    rooms := rooms || room;
    served := current;
  END LOOP;
END $$;

-- Locks the first ready jobs of each group: as many as it has room for, and `share` at most.
CREATE OR REPLACE FUNCTION waxwing._lock_jobs(
  q waxwing.queues, groups text[], rooms integer[], share integer, kinds text[]
) RETURNS bigint[] LANGUAGE plpgsql AS $$
BEGIN
  RETURN array(
    SELECT oldest.id FROM unnest(groups, rooms) g (name, room), LATERAL (
      SELECT id FROM waxwing.jobs
      WHERE namespace = q.namespace AND queue = q.name AND status = 'ready'
        AND grp = g.name COLLATE "C" AND coalesce(kind = ANY (kinds), true)
      ORDER BY priority, turn LIMIT least(g.room, share)
      FOR UPDATE SKIP LOCKED
    ) oldest);
END $$;

-- Adds the tokens that a queue with a rate has earned. The bucket holds enough for the time between
-- two polls.
CREATE OR REPLACE FUNCTION waxwing._refill(INOUT q waxwing.queues) LANGUAGE plpgsql AS $$
BEGIN
  q.tokens := least(1 + q.rate / 5,
    q.tokens + q.rate * greatest(0, extract(epoch FROM clock_timestamp() - q.tokens_at)));
  q.tokens_at := clock_timestamp();
END $$;

-- The tickets of a worker's take begin with these digits, so that `_abandon` finds its jobs.
CREATE OR REPLACE FUNCTION waxwing._ticket_prefix(take text) RETURNS text LANGUAGE sql STABLE AS $$
  SELECT left(encode(sha256(convert_to(take, 'UTF8')), 'hex'), 24)
$$;

-- Starts up to `wanted` jobs of a locked queue. The groups after `last_group` go first, and share
-- the free slots equally.
CREATE OR REPLACE FUNCTION waxwing._take(
  q waxwing.queues, wanted integer, held interval, take text, worker text, kinds text[]
) RETURNS SETOF waxwing.jobs LANGUAGE plpgsql AS $$
DECLARE
  prefix text := waxwing._ticket_prefix(take);
  start json := json_build_object('worker', worker, 'at', waxwing._time(clock_timestamp()));
  served text COLLATE "C" := q.last_group;
  skipped text[] := '{}';
  total integer := 0;
  running jsonb;
  free integer;
  chosen record;
  ids bigint[];
  room integer;
  mark waxwing.bookmarks;
BEGIN
  IF q.rate IS NOT NULL THEN
    q := waxwing._refill(q);
    wanted := least(wanted, floor(q.tokens));
  END IF;
  SELECT * INTO mark FROM waxwing.bookmarks WHERE namespace = q.namespace AND queue = q.name
  ORDER BY number LIMIT 1;
  WHILE NOT q.paused AND total < wanted LOOP
    ids := NULL;
    IF total = 0 AND waxwing._is_current(mark) THEN
      SELECT array_agg(id), least(wanted, q.concurrency - count(*)),
        q.group_limit - count(*) FILTER (WHERE grp = mark.grp)
      INTO mark.running, free, room
      FROM waxwing.jobs WHERE id = ANY (mark.running) AND status || '' = 'running';
      EXIT WHEN free <= 0;
      free := greatest(0, least(free, room));
      ids := waxwing._lock_following(mark, free, kinds);
    END IF;
    IF ids IS NULL THEN
      mark.since := clock_timestamp();
      WITH r AS (SELECT id, grp FROM waxwing.jobs
        WHERE queue = q.name AND namespace = q.namespace AND status = 'running')
      SELECT jsonb_object_agg(grp, jobs), array(SELECT id FROM r),
        least(wanted - total, q.concurrency - coalesce(sum(jobs), 0))
      INTO running, mark.running, free FROM (SELECT grp, count(*) AS jobs FROM r GROUP BY grp) g;
      chosen := waxwing._choose_groups(q, free, running, skipped, kinds, served);
      served := chosen.served;
      EXIT WHEN chosen.groups = '{}';
      ids := waxwing._lock_jobs(
        q, chosen.groups, chosen.rooms, free / cardinality(chosen.groups), kinds);
      -- With a bookmark, such searches take a fiftieth of the time. It knows no job's own limit.
      mark.until := CASE WHEN cardinality(chosen.groups) = 1
        AND cardinality(ids) = least(free, chosen.rooms[1]) AND cardinality(ids) >= 4
        THEN mark.since + least((clock_timestamp() - mark.since) * 50, '10 s') END;
      IF mark.until IS NOT NULL THEN
        SELECT mark.until INTO mark.until FROM waxwing.jobs
        WHERE id = ids[1] AND group_limit IS NULL;
      END IF;
    END IF;
    RETURN QUERY WITH started AS (
      UPDATE waxwing.jobs j
      SET status = 'running', attempt = j.attempt + 1, due = clock_timestamp() + held,
        key = NULL, ready_since = j.due, reply = start,
        ticket = coalesce((prefix || lpad(to_hex(j.id & 4294967295), 8, '0'))::uuid, gen_random_uuid())
      WHERE j.id = ANY (ids) RETURNING j.*
    ) SELECT * FROM started ORDER BY priority, turn;
    total := total + cardinality(ids);
    EXIT WHEN cardinality(ids) = free OR mark.until IS NOT NULL;
    -- Open transactions have locked all jobs of these groups.
    IF ids = '{}' THEN
      skipped := skipped || chosen.groups;
    END IF;
  END LOOP;
  IF total > 0 AND mark.number IS NOT NULL THEN
    DELETE FROM waxwing.bookmarks
    WHERE namespace = q.namespace AND queue = q.name AND number = mark.number;
  END IF;
  IF total > 0 AND mark.until IS NOT NULL THEN
    INSERT INTO waxwing.bookmarks (namespace, queue, grp, priority, turn, running, since, until)
    SELECT namespace, queue, grp, priority, turn, mark.running || ids, mark.since, mark.until
    FROM waxwing.jobs WHERE id = ids[cardinality(ids)];
  END IF;
  IF total > 0 AND q.rate IS NOT NULL OR served <> q.last_group THEN
    UPDATE waxwing.queues
    SET last_group = served, tokens = greatest(0, q.tokens - total), tokens_at = q.tokens_at
    WHERE namespace = q.namespace AND name = q.name;
  END IF;
END $$;

CREATE OR REPLACE FUNCTION waxwing._take(q waxwing.queues, wanted integer, held interval)
RETURNS SETOF waxwing.jobs LANGUAGE plpgsql AS $$
BEGIN
  RETURN QUERY SELECT * FROM waxwing._take(q, wanted, held, take => NULL, worker => NULL, kinds => NULL);
END $$;

DROP FUNCTION IF EXISTS waxwing._fail_attempt(waxwing.jobs, text);

-- Ends a failed attempt. The job runs again after 2^attempt seconds, if it has attempts left. The
-- event of a page has only one.
CREATE OR REPLACE FUNCTION waxwing._fail_attempt(
  job waxwing.jobs, reason text, is_final boolean DEFAULT false
) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
  is_last boolean := is_final OR waxwing._is_of_page(job) OR job.attempt >=
    (SELECT attempts FROM waxwing.queues WHERE namespace = job.namespace AND name = job.queue);
BEGIN
  UPDATE waxwing.jobs
  SET ticket = NULL, error = left(reason, 2000), reply_to = NULL, expires = NULL,
    status = CASE WHEN is_last THEN 'failed' WHEN waxwing._is_state(queue) THEN 'held'
      ELSE 'scheduled' END,
    due = clock_timestamp() + CASE WHEN is_last THEN interval '14 days'
      ELSE least(3600, 2 ^ least(attempt, 12) * (1 + random() / 4)) * interval '1 s' END
  WHERE id = job.id;
  DELETE FROM waxwing.outages
  WHERE namespace = job.namespace AND queue = job.queue AND event = job.id;
  PERFORM waxwing._record_error(job, reason);
  PERFORM waxwing._reply(job, 'failure', '"failed"');
END $$;

-- PostgreSQL reads no member of JSON that has \u0000 or half of a surrogate pair anywhere. Replaces
-- them with U+FFFD in the texts of an answer, and refuses them in its state and its effects.
CREATE OR REPLACE FUNCTION waxwing._readable(answer json) RETURNS json LANGUAGE plpgsql AS $$
DECLARE
  marked text := answer;
  other json;
BEGIN
  IF strpos(marked, '\u0000') + strpos(marked, '\ud') + strpos(marked, '\uD') = 0 THEN
    RETURN answer;
  END IF;
  -- Complete pairs are common, and parsing is faster than the patterns.
  BEGIN
    other := answer->'status';
    RETURN answer;
  EXCEPTION WHEN data_exception THEN
    NULL;
  END;
  -- JSON has no control characters. So chr(1) can hide valid escapes, and chr(2) mark the others.
  marked := regexp_replace(replace(marked, '\\', chr(1) || chr(1)),
    '\\(ud[89ab]..)\\(ud[c-f]..)', chr(1) || '\1' || chr(1) || '\2', 'gi');
  marked := replace(regexp_replace(marked, '\\u(?:0000|d[89a-f]..)', chr(2), 'gi'), chr(1), '\');
  answer := replace(marked, chr(2), '\ufffd');
  other := replace(marked, chr(2), '?');
  -- A member has a mark if it depends on the replacement. The answer of an event is wrapped.
  PERFORM waxwing._refuse(400,
    format('the member %s contains \u0000 or half of a surrogate pair', member),
    'remove this character, or encode the value as base64')
  FROM unnest('{state,effects}'::text[]) member
  WHERE answer->>member <> other->>member OR answer->'answer'->>member <> other->'answer'->>member;
  RETURN answer;
END $$;

CREATE OR REPLACE FUNCTION waxwing._publish_effect(job waxwing.jobs, effect json, own_topic text)
RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  IF effect->>'namespace' <> job.namespace THEN
    PERFORM waxwing._refuse(400, 'an effect names another namespace',
      'remove the member, or publish with a request of its own');
  END IF;
  PERFORM waxwing._publish(job.namespace, coalesce(effect->>'topic', own_topic), effect->>'event',
    coalesce(effect->'payload', '{}'));
END $$;

-- Stores the answer for a running job that is locked. Raises an error for an invalid answer.
CREATE OR REPLACE FUNCTION waxwing._answer(job waxwing.jobs, answer json)
RETURNS void LANGUAGE plpgsql AS $$
DECLARE
  effects json;
  effect json;
  reason text;
  trace text;
BEGIN
  answer := waxwing._readable(answer);
  IF answer->>'status' = 'later' THEN
    UPDATE waxwing.jobs SET status = 'scheduled', ticket = NULL, attempt = attempt - 1,
      due = clock_timestamp() + waxwing._after(answer->>'after')
    WHERE id = job.id;
  ELSIF answer->>'status' = 'error' THEN
    PERFORM waxwing._fail_attempt(job, coalesce(answer->>'error', 'the answer has the status error'));
    PERFORM waxwing._record_traceback(job.id, answer->>'traceback');
    PERFORM waxwing._suspect(job) WHERE (answer->>'crashed')::boolean;
  ELSIF answer->>'status' IN ('done', 'failed') THEN
    IF answer->>'status' = 'done' THEN
      reason := waxwing._record_result(job.id, answer->'result');
    ELSE
      reason := left(coalesce(answer->>'error', 'the answer has the status failed'), 2000);
      PERFORM waxwing._record_error(job, reason);
      PERFORM waxwing._record_traceback(job.id, answer->>'traceback');
    END IF;
    UPDATE waxwing.jobs SET status = answer->>'status', ticket = NULL, error = reason,
      due = now() + CASE answer->>'status' WHEN 'failed' THEN interval '14 days' ELSE '24 h' END
    WHERE id = job.id;
    effects := coalesce(answer->>'effects', '[]');
    IF json_typeof(effects) <> 'array' OR json_array_length(effects) > 100 THEN
      PERFORM waxwing._refuse(400, 'effects is invalid', 'send a list of at most 100 effects');
    END IF;
    IF json_array_length(effects) = 0 THEN
      RETURN;
    END IF;
    trace := waxwing._swap_trace(coalesce(waxwing._traceparent(), waxwing._trace_of(job.id)));
    FOR effect IN SELECT json_array_elements(effects) LOOP
      IF effect->>'type' = 'publish' THEN
        PERFORM waxwing._publish_effect(job, effect, own_topic => NULL);
      ELSIF effect->>'type' = 'job' THEN
        PERFORM waxwing._enqueue_json(job.namespace, effect->>'queue', effect, '{type,queue}');
      ELSIF effect->>'type' = 'send' THEN
        PERFORM waxwing._send_effect(job, effect, NULL);
      ELSE
        PERFORM waxwing._refuse(400, 'an effect has an unknown type', 'use publish, job or send');
      END IF;
    END LOOP;
    trace := waxwing._swap_trace(trace);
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
SET plan_cache_mode = force_generic_plan SET enable_sort = off AS $$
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

CREATE OR REPLACE FUNCTION waxwing._check_namespace(request json, of_job text)
RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  IF request->>'namespace' <> of_job THEN
    PERFORM waxwing._refuse(400, 'the member namespace differs from the namespace of the job',
      'remove the member; a job and its effects stay in their namespace');
  END IF;
END $$;

CREATE OR REPLACE FUNCTION waxwing.finish(
  id bigint, ticket uuid, answer json DEFAULT '{"status":"done"}'
) RETURNS void LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
  job waxwing.jobs := waxwing._held(id, ticket);
BEGIN
  answer := waxwing._readable(answer);
  PERFORM waxwing._check_namespace(answer, job.namespace), waxwing._answer(job, answer);
END $$;
