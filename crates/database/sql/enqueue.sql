-- Adds jobs: from SQL, from requests and effects, and from cron entries.

-- Adds or replaces the job with a key. The update locks the old job, so that it can't start before
-- this transaction commits. `created` gives it a new uid: it may have run before a failover.
CREATE OR REPLACE FUNCTION waxwing._replace(
  in_namespace text, in_queue text, in_group text, state text, rank integer, starts timestamptz,
  of_kind text, data json, with_key text, OUT job bigint
) LANGUAGE plpgsql AS $$
BEGIN
  INSERT INTO waxwing.jobs (namespace, queue, grp, status, priority, due, kind, payload, key)
  VALUES (in_namespace, in_queue, in_group, state, rank, starts, of_kind, data, with_key)
  ON CONFLICT (namespace, queue, grp, key) WHERE key IS NOT NULL DO UPDATE
  SET status = state, priority = rank, due = starts, kind = of_kind, payload = data, created = now(),
    group_limit = NULL
  RETURNING id INTO job;
  PERFORM waxwing._delete_trace(job);
END $$;

-- PostgreSQL inlines this test. The `_check` functions name the fault of a job that fails it.
CREATE OR REPLACE FUNCTION waxwing._fits(kind text, grp text, payload json)
RETURNS boolean LANGUAGE sql IMMUTABLE AS $$
  SELECT octet_length(kind) BETWEEN 1 AND 255 AND octet_length(grp) <= 1024
    AND octet_length(payload::text) <= 262144
$$;

CREATE OR REPLACE FUNCTION waxwing._enqueue(
  in_namespace text, in_queue text, of_kind text, data json, in_group text, run_at timestamptz,
  rank integer, with_key text, with_once text
) RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE
  starts timestamptz := greatest(run_at, clock_timestamp());
  state text := CASE WHEN run_at > clock_timestamp() THEN 'scheduled' ELSE 'ready' END;
  trace text := waxwing._traceparent();
  keys integer;
  job bigint;
BEGIN
  in_group := coalesce(in_group, '');
  data := coalesce(data, 'null');
  IF (waxwing._is_name(in_queue) AND waxwing._fits(of_kind, in_group, data)
    AND strpos(data::text, '\u0000') = 0 AND (with_key IS NULL OR with_once IS NULL)
    AND octet_length(coalesce(with_key, with_once, '')) <= 1024) IS NOT TRUE
  THEN
    PERFORM waxwing._check_name('queue', in_queue), waxwing._check_text('kind', of_kind, 1, 255),
      waxwing._check_text('group', in_group, 0, 1024), waxwing._check_text('key', with_key, 0, 1024),
      waxwing._check_text('value of once', with_once, 0, 1024), waxwing._check_payload(data);
    IF with_key IS NOT NULL AND with_once IS NOT NULL THEN
      PERFORM waxwing._refuse(400, 'the job has both key and once',
        'use key to replace a waiting job, or once to ignore a second job');
    END IF;
  END IF;
  rank := coalesce(rank, 0);
  IF with_key IS NOT NULL THEN
    keys := coalesce(nullif(current_setting('waxwing.keys', true), ''), '0');
    keys := set_config('waxwing.keys', (keys + 1)::text, true);
  END IF;
  -- Catching a deadlock takes a subtransaction, and over 64 of them slow down other sessions.
  IF keys > 32 THEN
    job := waxwing._replace(
      in_namespace, in_queue, in_group, state, rank, starts, of_kind, data, with_key);
  ELSIF keys > 0 THEN
    BEGIN
      job := waxwing._replace(
        in_namespace, in_queue, in_group, state, rank, starts, of_kind, data, with_key);
    EXCEPTION WHEN deadlock_detected THEN
      RAISE WARNING 'the job is added without its key %, to end a deadlock', quote_literal(with_key)
      USING HINT = 'enqueue jobs with keys in the same order in all transactions';
    END;
  END IF;
  WHILE job IS NULL LOOP
    INSERT INTO waxwing.jobs (namespace, queue, grp, status, priority, due, kind, payload, once)
    VALUES (in_namespace, in_queue, in_group, state, rank, starts, of_kind, data, with_once)
    ON CONFLICT (namespace, queue, grp, once) WHERE once IS NOT NULL DO NOTHING
    RETURNING id INTO job;
    IF job IS NULL THEN
      SELECT id INTO job FROM waxwing.jobs
      WHERE namespace = in_namespace AND queue = in_queue AND grp = in_group AND once = with_once;
      trace := CASE WHEN job IS NULL THEN trace END;
    END IF;
  END LOOP;
  IF trace IS NOT NULL THEN
    INSERT INTO waxwing.job_traces VALUES (job, trace)
    ON CONFLICT ON CONSTRAINT job_traces_pkey DO UPDATE SET traceparent = trace;
  END IF;
  PERFORM waxwing._wake('jobs');
  RETURN job;
END $$;

-- A session looks for the dispatcher, and warns, once in a minute at most.
CREATE OR REPLACE FUNCTION waxwing._warn_without_dispatcher() RETURNS void LANGUAGE plpgsql AS $$
DECLARE
  minute text := floor(date_part('epoch', now()) / 60);
BEGIN
  IF current_setting('waxwing.checked_minute', true) = minute THEN
    RETURN;
  END IF;
  minute := set_config('waxwing.checked_minute', minute, false);
  IF NOT EXISTS (SELECT FROM waxwing.meta WHERE until > now() - interval '1 min') THEN
    RAISE WARNING 'no node of Waxwing has used this database for a minute, so jobs wait'
    USING HINT = 'start the nodes with the setting database.url, and run: waxwing status';
  END IF;
END $$;

CREATE OR REPLACE FUNCTION waxwing.enqueue(
  queue text, kind text, payload json DEFAULT '{}', grp text DEFAULT '',
  run_at timestamptz DEFAULT NULL, priority integer DEFAULT 0, key text DEFAULT NULL,
  once text DEFAULT NULL, namespace text DEFAULT NULL
) RETURNS bigint LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
  PERFORM waxwing._warn_without_dispatcher();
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

DO $$
BEGIN
  IF to_regtype('waxwing.listed_job') IS NULL THEN
    CREATE TYPE waxwing.listed_job AS (queue text, kind text, payload json, "group" text,
      run_at text, after text, priority text, key text, once text);
  END IF;
END $$;

-- Enqueues a list in one statement, and returns the ids in its order. Without `in_queue`, each job
-- names its queue. The caller has run `_check_zero`. Adds nothing and returns NULL if a job has a
-- `key`, a `once` or a fault, so that the caller uses `_enqueue_json`.
CREATE OR REPLACE FUNCTION waxwing._enqueue_list(
  in_namespace text, in_queue text, list json, with_budget integer,
  OUT ids bigint[], OUT queues text[]
) LANGUAGE plpgsql SET jit = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
  known text[] := '{kind,payload,group,run_at,after,priority,key,once}'::text[]
    || CASE WHEN in_queue IS NULL THEN '{queue}'::text[] END;
  defaults waxwing.listed_job;
  trace text;
BEGIN
  IF EXISTS (
    SELECT FROM (
      SELECT json_object_keys(CASE json_typeof(job) WHEN 'object' THEN job ELSE '{"":0}' END)
      FROM json_array_elements(list) job) members (name)
    WHERE name <> ALL (known)
  ) THEN
    RETURN;
  END IF;
  defaults.queue := in_queue;
  defaults.payload := '{}';
  WITH listed AS (
    SELECT queue, kind, coalesce(payload, 'null') AS payload, coalesce("group", '') AS grp, run_at,
      after, priority, key IS NULL AND once IS NULL AS is_plain
    FROM json_populate_recordset(defaults, list)
  ), checked AS (
    SELECT array_agg(queue) AS queues FROM (
      SELECT queue, bool_and((is_plain AND waxwing._fits(kind, grp, payload)) IS TRUE) AS is_valid
      FROM listed GROUP BY queue) named
    HAVING bool_and((is_valid AND waxwing._is_name(queue)) IS TRUE)
  ), added AS (
    INSERT INTO waxwing.jobs (namespace, queue, grp, status, priority, due, kind, payload, budget)
    SELECT in_namespace, queue, grp,
      CASE WHEN starts > clock_timestamp() THEN 'scheduled' ELSE 'ready' END,
      coalesce(priority::integer, 0), greatest(starts, clock_timestamp()), kind, payload, with_budget
    FROM (
      SELECT *, greatest(run_at::timestamptz,
        CASE WHEN after IS NOT NULL THEN clock_timestamp() + waxwing._after(after) END) AS starts
      FROM listed WHERE EXISTS (TABLE checked)) timed
    RETURNING id
  )
  SELECT (SELECT array_agg(id) FROM added), (TABLE checked) INTO ids, queues;
  IF ids IS NOT NULL THEN
    trace := waxwing._traceparent();
    INSERT INTO waxwing.job_traces SELECT unnest(ids), trace WHERE trace IS NOT NULL
    ON CONFLICT ON CONSTRAINT job_traces_pkey DO UPDATE SET traceparent = trace;
    PERFORM waxwing._wake('jobs');
  END IF;
END $$;

-- Returns the ids in the order of the list. Only here, a job can have a `group_limit` of its own.
CREATE OR REPLACE FUNCTION waxwing.enqueue_all(jobs json, namespace text DEFAULT NULL)
RETURNS bigint[] LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
  tenant text := waxwing._granted(namespace);
  job json;
  job_id bigint;
  ids bigint[];
BEGIN
  IF json_typeof(jobs) IS DISTINCT FROM 'array' THEN
    PERFORM waxwing._refuse(400, 'jobs is not a list',
      'give a list such as [{"queue": "mail", "kind": "welcome"}]');
  END IF;
  PERFORM waxwing._check_zero(jobs::text), waxwing._warn_without_dispatcher();
  ids := (waxwing._enqueue_list(tenant, NULL, jobs, with_budget => NULL)).ids;
  IF ids IS NOT NULL THEN
    RETURN ids;
  END IF;
  ids := '{}';
  FOR job IN SELECT json_array_elements(jobs) LOOP
    job_id := waxwing._enqueue_json(tenant, job->>'queue', job, '{queue,group_limit}');
    ids := ids || job_id;
    CONTINUE WHEN job->>'group_limit' IS NULL;
    IF job->>'group_limit' !~ '^([1-9]\d{0,3}|10000)$' OR coalesce(job->>'group', '') = '' THEN
      PERFORM waxwing._refuse(400, format('group_limit is %L', left(job->>'group_limit', 40)),
        'use a number from 1 to 10000, and give the job a group');
    END IF;
    -- With a known `once`, the id is that of an older job.
    IF job->>'once' IS NULL OR job_id = currval('waxwing.jobs_id_seq') THEN
      UPDATE waxwing.jobs SET group_limit = (job->>'group_limit')::smallint WHERE id = job_id;
    END IF;
  END LOOP;
  RETURN ids;
END $$;

ALTER TABLE waxwing.crons
  ADD IF NOT EXISTS overlap boolean NOT NULL DEFAULT true, ADD IF NOT EXISTS last_job bigint;

-- Enqueues the job of a cron entry that is due, and stores its next time. Does nothing if the
-- entry has changed or is not due any more. Without `overlap`, the last job must have ended.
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
    IF c.next_at IS NOT NULL AND (c.overlap OR (
      SELECT (queue, kind) = (c.queue, c.kind) AND status NOT IN ('done', 'failed')
      FROM waxwing.jobs WHERE id = c.last_job) IS NOT TRUE)
    THEN
      c.last_job := waxwing._enqueue(c.namespace, c.queue, c.kind, c.payload, '', NULL, 0, NULL, NULL);
    END IF;
    UPDATE waxwing.crons SET next_at = following, error = fault, last_job = c.last_job
    WHERE namespace = in_namespace AND name = entry;
  END IF;
END $$;
