SELECT pg_advisory_xact_lock(7400);

-- Version 1 of the schema: the tables, and the checks that all functions share.
--
-- Invariants:
--
-- - Only the owner of the schema can read or write a table.
-- - A function whose name begins with _ checks no rights, and only the owner may call it.

DO $$
BEGIN
  IF current_setting('server_version_num')::integer < 140000
    OR current_setting('server_encoding') <> 'UTF8'
  THEN
    RAISE EXCEPTION USING ERRCODE = 'WX409', MESSAGE = 'this database is not supported',
      HINT = 'use PostgreSQL 14 or later, with the encoding UTF8';
  END IF;
END $$;

CREATE SCHEMA IF NOT EXISTS waxwing;

-- One row. `lowest` is the oldest version whose nodes can use this schema.
CREATE TABLE IF NOT EXISTS waxwing.meta (
  one boolean PRIMARY KEY DEFAULT true CHECK (one),
  version integer NOT NULL,
  lowest integer NOT NULL,
  namespace text NOT NULL DEFAULT 'default',
  cluster text,
  dispatcher text,
  until timestamptz
) WITH (fillfactor = 20);
INSERT INTO waxwing.meta (version, lowest) VALUES (1, 1) ON CONFLICT DO NOTHING;

CREATE TABLE IF NOT EXISTS waxwing.grants (role name PRIMARY KEY, namespaces text[] NOT NULL);

-- A namespace with * is a template for the queues of several namespaces.
CREATE TABLE IF NOT EXISTS waxwing.queues (
  namespace text COLLATE "C" NOT NULL,
  name text COLLATE "C" NOT NULL,
  concurrency integer NOT NULL DEFAULT 32,
  group_limit integer,
  rate float8,
  timeout float8 NOT NULL DEFAULT 30,
  attempts integer NOT NULL DEFAULT 20,
  calls integer,
  paused boolean NOT NULL DEFAULT false,
  pull boolean NOT NULL DEFAULT false,
  tokens float8 NOT NULL DEFAULT 1,
  tokens_at timestamptz NOT NULL DEFAULT now(),
  last_group text COLLATE "C" NOT NULL DEFAULT '',
  PRIMARY KEY (namespace, name)
) WITH (fillfactor = 20);
CREATE INDEX IF NOT EXISTS queues_templates ON waxwing.queues (name) WHERE namespace LIKE '%*%';

CREATE SEQUENCE IF NOT EXISTS waxwing.turns;

-- | status       | due                           |
-- | scheduled    | when the job becomes ready    |
-- | ready        | since when the job is ready   |
-- | running      | when its ticket ends          |
-- | done, failed | when the job is deleted       |
CREATE TABLE IF NOT EXISTS waxwing.jobs (
  id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  namespace text COLLATE "C" NOT NULL,
  queue text COLLATE "C" NOT NULL,
  grp text COLLATE "C" NOT NULL DEFAULT '',
  status text COLLATE "C" NOT NULL,
  priority integer NOT NULL DEFAULT 0,
  turn bigint NOT NULL DEFAULT nextval('waxwing.turns'),
  due timestamptz NOT NULL DEFAULT clock_timestamp(),
  -- The `due` before the last start. A job gets it back if the start does not count.
  ready_since timestamptz,
  attempt integer NOT NULL DEFAULT 0,
  ticket uuid,
  kind text NOT NULL,
  payload json NOT NULL,
  key text COLLATE "C",
  once text COLLATE "C",
  error text,
  created timestamptz NOT NULL DEFAULT now()
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 50000);
CREATE INDEX IF NOT EXISTS jobs_ready ON waxwing.jobs (namespace, queue, grp, priority, turn)
  WHERE status = 'ready';
CREATE INDEX IF NOT EXISTS jobs_listed ON waxwing.jobs (queue, namespace, status, due);
CREATE INDEX IF NOT EXISTS jobs_due ON waxwing.jobs (status, due) WHERE status <> 'ready';
CREATE UNIQUE INDEX IF NOT EXISTS jobs_key ON waxwing.jobs (namespace, queue, grp, key)
  WHERE key IS NOT NULL;
CREATE UNIQUE INDEX IF NOT EXISTS jobs_once ON waxwing.jobs (namespace, queue, grp, once)
  WHERE once IS NOT NULL;

-- The dispatcher computes a missing `next_at`. `app` is set for entries of the application's file.
CREATE TABLE IF NOT EXISTS waxwing.crons (
  namespace text COLLATE "C" NOT NULL,
  name text COLLATE "C" NOT NULL,
  pattern text NOT NULL,
  zone text NOT NULL,
  next_at timestamptz,
  queue text NOT NULL,
  kind text NOT NULL,
  payload json NOT NULL,
  app text,
  error text,
  PRIMARY KEY (namespace, name)
);
CREATE INDEX IF NOT EXISTS crons_due ON waxwing.crons (next_at);

CREATE TABLE IF NOT EXISTS waxwing.watches (
  id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  relation regclass NOT NULL,
  namespace text NOT NULL,
  topic text NOT NULL,
  columns text[],
  keys text[] NOT NULL,
  UNIQUE (relation, namespace, topic)
);

-- A row with `keys` is a change of a watched table. Its topic is a template, and `payload` and
-- `old` are rows. With `too_large`, they have only the primary key and the columns of the topic.
CREATE TABLE IF NOT EXISTS waxwing.outbox (
  id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  namespace text NOT NULL,
  topic text NOT NULL,
  event text NOT NULL,
  payload json,
  old json,
  columns text[],
  keys text[],
  too_large boolean NOT NULL DEFAULT false,
  size integer NOT NULL,
  at timestamptz NOT NULL DEFAULT clock_timestamp()
) WITH (
  autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 20000, vacuum_truncate = false
);

-- `status` is that of HTTP.
CREATE OR REPLACE FUNCTION waxwing._refuse(status integer, what text, next_step text)
RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  RAISE EXCEPTION USING ERRCODE = 'WX' || status, MESSAGE = what, HINT = next_step;
END $$;

CREATE OR REPLACE FUNCTION waxwing._matches(namespace text, pattern text)
RETURNS boolean LANGUAGE sql IMMUTABLE AS $$
  SELECT namespace LIKE replace(replace(pattern, '_', '\_'), '*', '%')
$$;

CREATE OR REPLACE FUNCTION waxwing._check_name(what text, name text)
RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  IF name IS NULL OR octet_length(name) > 64
    OR name COLLATE "C" !~ '^[A-Za-z0-9.-][A-Za-z0-9._-]*$'
  THEN
    PERFORM waxwing._refuse(400, format('the %s %L is invalid', what, left(name, 80)),
      'use 1 to 64 letters, digits, dots, dashes or _, and do not begin with _');
  END IF;
END $$;

CREATE OR REPLACE FUNCTION waxwing._check_text(what text, value text, shortest int, longest int)
RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  IF coalesce(octet_length(value), 0) NOT BETWEEN shortest AND longest THEN
    PERFORM waxwing._refuse(400,
      format('the %s has %s bytes', what, coalesce(octet_length(value), 0)),
      format('give it %s to %s bytes', shortest, longest));
  END IF;
END $$;

-- PostgreSQL can store \u0000 in json, but its operators fail on it.
CREATE OR REPLACE FUNCTION waxwing._check_zero(json_text text)
RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  IF strpos(json_text, '\u0000') > 0 AND strpos(replace(json_text, '\\', '..'), '\u0000') > 0 THEN
    PERFORM waxwing._refuse(400, 'the JSON contains \u0000, which PostgreSQL cannot read',
      'remove this character, or encode the value as base64');
  END IF;
END $$;

CREATE OR REPLACE FUNCTION waxwing._check_payload(payload json)
RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  IF octet_length(payload::text) > 262144 THEN
    PERFORM waxwing._refuse(413,
      format('the payload has %s bytes, and the limit is 256 KiB', octet_length(payload::text)),
      'store the data in a table, and send its id');
  END IF;
  PERFORM waxwing._check_zero(payload::text);
END $$;

-- The role that has called. Inside SECURITY DEFINER, `current_user` is the owner of the schema.
CREATE OR REPLACE FUNCTION waxwing._caller() RETURNS name LANGUAGE sql STABLE AS $$
  SELECT coalesce(nullif(current_setting('role'), 'none')::name, session_user)
$$;

-- Returns the namespace, or the caller's default for NULL, if the caller may use it.
CREATE OR REPLACE FUNCTION waxwing._granted(wanted text) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
  caller name := waxwing._caller();
  patterns text[];
BEGIN
  IF pg_has_role(caller, current_user, 'USAGE') THEN
    patterns := '{*}';
  ELSE
    SELECT array_agg(p.pattern ORDER BY g.role, p.place) INTO patterns
    FROM waxwing.grants g
    JOIN pg_roles r ON r.rolname = g.role,
    unnest(g.namespaces) WITH ORDINALITY p (pattern, place)
    WHERE pg_has_role(caller, r.oid, 'USAGE');
  END IF;
  IF wanted IS NULL THEN
    wanted := coalesce((SELECT p FROM unnest(patterns) p WHERE p NOT LIKE '%*%' LIMIT 1),
      (SELECT m.namespace FROM waxwing.meta m));
  END IF;
  PERFORM waxwing._check_name('namespace', wanted);
  IF NOT EXISTS (SELECT FROM unnest(patterns) p WHERE waxwing._matches(wanted, p)) THEN
    PERFORM waxwing._refuse(403, format('the role %I may not use the namespace %s', caller, wanted),
      format('name another namespace, or run: waxwing database migrate --grant %s --namespaces %s',
        caller, wanted));
  END IF;
  RETURN wanted;
END $$;

-- A NOTIFY in each transaction would serialize all commits, so only one at a time sends it. The
-- dispatcher polls for the others.
CREATE OR REPLACE FUNCTION waxwing._wake(channel text) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  IF current_setting('waxwing.notify', true) IS DISTINCT FROM 'off'
    AND pg_try_advisory_xact_lock(7400, hashtext(channel))
  THEN
    PERFORM pg_notify('waxwing', channel);
  END IF;
END $$;

-- Makes `me` the dispatcher for 5 s, if `me` has the role or the role has been free for `wait` s.
CREATE OR REPLACE FUNCTION waxwing._lead(me text, of_cluster text, wait float8)
RETURNS boolean LANGUAGE plpgsql AS $$
DECLARE
  m waxwing.meta;
BEGIN
  SELECT * INTO m FROM waxwing.meta;
  IF m.cluster <> of_cluster THEN
    RAISE EXCEPTION USING ERRCODE = 'WXCLU',
      MESSAGE = format('the database belongs to the cluster %s', m.cluster),
      HINT = 'give this cluster its own database; after a rename, or in a copy, run in SQL: '
        'UPDATE waxwing.meta SET cluster = NULL';
  END IF;
  IF wait IS NULL OR m.dispatcher <> me AND m.until + wait * interval '1 s' > now() THEN
    RETURN false;
  END IF;
  UPDATE waxwing.meta SET cluster = of_cluster, dispatcher = me, until = now() + interval '5 s'
  WHERE coalesce(cluster, of_cluster) = of_cluster
    AND (dispatcher IS NULL OR dispatcher = me OR until + wait * interval '1 s' <= now());
  RETURN FOUND;
END $$;

CREATE OR REPLACE FUNCTION waxwing._leads(me text) RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN
  RETURN EXISTS (SELECT FROM waxwing.meta WHERE one AND dispatcher = me AND until > now());
END $$;

CREATE OR REPLACE FUNCTION waxwing._resign(me text) RETURNS void LANGUAGE sql AS $$
  UPDATE waxwing.meta SET until = least(until, now()) WHERE dispatcher = me
$$;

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
    INSERT INTO waxwing.queues (namespace, name) VALUES (in_namespace, queue) ON CONFLICT DO NOTHING;
  END LOOP;
END $$;

-- Starts up to `wanted` jobs of a locked queue. The groups after `last_group` go first, and share
-- the free slots equally.
CREATE OR REPLACE FUNCTION waxwing._take(q waxwing.queues, wanted integer, held interval)
RETURNS SETOF waxwing.jobs LANGUAGE plpgsql AS $$
DECLARE
  current text COLLATE "C" := q.last_group;
  served text COLLATE "C" := q.last_group;
  visited text[];
  groups text[];
  rooms integer[];
  busy jsonb;
  locked text[] := '{}';
  free integer;
  room integer;
  got integer;
  total integer := 0;
BEGIN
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
    visited := '{}';
    groups := '{}';
    rooms := '{}';
    WHILE cardinality(groups) < free LOOP
      current := coalesce(
        (SELECT grp FROM waxwing.jobs WHERE namespace = q.namespace AND queue = q.name
          AND status = 'ready' AND grp > current ORDER BY grp LIMIT 1),
        (SELECT grp FROM waxwing.jobs WHERE namespace = q.namespace AND queue = q.name
          AND status = 'ready' ORDER BY grp LIMIT 1));
      EXIT WHEN current IS NULL OR current = ANY (visited);
      visited := visited || current;
      room := coalesce(q.group_limit - coalesce((busy->>current)::integer, 0), free);
      IF room > 0 AND current <> ALL (locked) THEN
        groups := groups || current;
        rooms := rooms || room;
      END IF;
    END LOOP;
    EXIT WHEN cardinality(groups) = 0;
    current := groups[cardinality(groups)];
    served := current;
    RETURN QUERY
    WITH started AS (
      UPDATE waxwing.jobs j
      SET status = 'running', attempt = j.attempt + 1, due = clock_timestamp() + held, key = NULL,
        ticket = gen_random_uuid(), ready_since = j.due
      WHERE j.id = ANY (array(
        SELECT oldest.id FROM unnest(groups, rooms) g (name, room), LATERAL (
          SELECT id FROM waxwing.jobs
          WHERE namespace = q.namespace AND queue = q.name AND status = 'ready'
            AND grp = g.name COLLATE "C"
          ORDER BY priority, turn LIMIT least(g.room, free / cardinality(groups))
          FOR UPDATE SKIP LOCKED
        ) oldest))
      RETURNING j.*
    )
    SELECT * FROM started ORDER BY priority, turn;
    GET DIAGNOSTICS got = ROW_COUNT;
    total := total + got;
    EXIT WHEN got = free;
    -- Open transactions have locked all jobs of these groups.
    IF got = 0 THEN
      locked := locked || groups;
    END IF;
  END LOOP;
  IF total > 0 AND (q.rate IS NOT NULL OR served <> q.last_group) THEN
    UPDATE waxwing.queues
    SET last_group = served, tokens = greatest(0, q.tokens - total), tokens_at = q.tokens_at
    WHERE namespace = q.namespace AND name = q.name;
  END IF;
END $$;

-- Ends a failed attempt. The job runs again after 2^attempt seconds, if it has attempts left.
CREATE OR REPLACE FUNCTION waxwing._fail_attempt(job waxwing.jobs, reason text)
RETURNS void LANGUAGE plpgsql AS $$
DECLARE
  is_last boolean := job.attempt >=
    (SELECT attempts FROM waxwing.queues WHERE namespace = job.namespace AND name = job.queue);
BEGIN
  UPDATE waxwing.jobs
  SET ticket = NULL, error = left(reason, 2000),
    status = CASE WHEN is_last THEN 'failed' ELSE 'scheduled' END,
    due = clock_timestamp() + CASE WHEN is_last THEN interval '14 days'
      ELSE least(3600, 2 ^ least(attempt, 12) * (1 + random() / 4)) * interval '1 s' END
  WHERE id = job.id;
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
      ELSE
        PERFORM waxwing._refuse(400, 'an effect has an unknown type', 'use publish or job');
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

-- Stores the results of calls. Returns the tickets of those that must be stored again later, because
-- an open transaction holds the `key` or `once` of an effect.
--
-- | outcome  | detail          | meaning                                           |
-- | done     |                 | the answer is {"status":"done"}                   |
-- | answer   | the answer      |                                                   |
-- | error    | the reason      | a failed attempt                                  |
-- | unsent   | reason, or NULL | no attempt; the job keeps its turn                |
-- | down     | the reason      | no attempt; other jobs go first                   |
-- | running  |                 | the node still waits for the answer               |
CREATE OR REPLACE FUNCTION waxwing._store(ids bigint[], tickets uuid[], outcomes text[], details text[])
RETURNS SETOF uuid LANGUAGE plpgsql AS $$
DECLARE
  result record;
  job waxwing.jobs;
  hint text;
BEGIN
  UPDATE waxwing.jobs j SET status = 'done', ticket = NULL, error = NULL, due = now() + '24 h'
  FROM unnest(ids, tickets, outcomes) r (id, ticket, outcome)
  WHERE r.outcome = 'done' AND j.id = r.id AND j.ticket = r.ticket;
  FOR result IN SELECT * FROM unnest(ids, tickets, outcomes, details) r (id, ticket, outcome, detail)
    WHERE r.outcome <> 'done'
  LOOP
    SELECT * INTO job FROM waxwing.jobs WHERE id = result.id AND ticket = result.ticket FOR UPDATE;
    CONTINUE WHEN NOT FOUND;
    IF result.outcome = 'running' THEN
      UPDATE waxwing.jobs SET due = clock_timestamp() + '15 s' WHERE id = job.id;
    ELSIF result.outcome = 'error' THEN
      PERFORM waxwing._fail_attempt(job, result.detail);
    ELSIF result.outcome = 'answer' THEN
      BEGIN
        PERFORM waxwing._answer_at_once(job, result.detail::json);
      EXCEPTION WHEN lock_not_available OR deadlock_detected THEN
        UPDATE waxwing.jobs SET due = clock_timestamp() + '15 s' WHERE id = job.id;
        RETURN NEXT job.ticket;
      WHEN OTHERS THEN
        GET STACKED DIAGNOSTICS hint = PG_EXCEPTION_HINT;
        PERFORM waxwing._fail_attempt(job,
          concat_ws('; ', 'the answer is invalid: ' || SQLERRM, nullif(hint, '')));
      END;
    ELSE
      UPDATE waxwing.jobs SET status = 'ready', ticket = NULL, attempt = attempt - 1,
        due = ready_since, error = coalesce(result.detail, error),
        turn = CASE result.outcome WHEN 'down' THEN nextval('waxwing.turns') ELSE turn END
      WHERE id = job.id;
    END IF;
  END LOOP;
END $$;

-- One step of the dispatcher. It stores results, and starts up to `slots` jobs from the offered
-- queues. It then lists up to 64 queues with ready jobs that follow a given one.
--
-- | a row with     | is                                    |
-- | an id          | a job                                 |
-- | only a queue   | a part of the list                    |
-- | only a ticket  | a result that must be stored again    |
-- | nothing        | the request for another sweep         |
CREATE OR REPLACE FUNCTION waxwing._round(
  me text, ids bigint[], tickets text[], outcomes text[], details text[], sweeps boolean,
  slots integer, namespaces text[], names text[], counts integer[],
  after_namespace text, after_queue text
) RETURNS TABLE (
  of_namespace text, of_queue text, job_id bigint, job_ticket text, job_kind text, job_group text,
  job_attempt integer, job_payload text, queue_timeout float8, queue_calls integer
) LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_mergejoin = off SET enable_hashjoin = off
SET lock_timeout = '2s' AS $$
DECLARE
  q waxwing.queues;
  got integer;
BEGIN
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
    RETURN QUERY SELECT namespaces[i], names[i], j.id, j.ticket::text, j.kind,
      j.grp COLLATE "default", j.attempt, j.payload::text, q.timeout, q.calls
    FROM waxwing._take(q, least(slots, counts[i]), '15 s') j;
    GET DIAGNOSTICS got = ROW_COUNT;
    slots := slots - got;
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
    IF (q.pull OR q.paused) IS NOT TRUE THEN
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

-- Messages that commit with the application's transaction, and watches of tables.
--
-- Invariant: the dispatcher deletes exactly the rows that it has published. A cursor would skip
-- the rows of transactions that commit late.

CREATE OR REPLACE FUNCTION waxwing._publish(namespace text, topic text, event text, payload json)
RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  PERFORM waxwing._check_text('topic', topic, 1, 1024), waxwing._check_text('event', event, 1, 255),
    waxwing._check_payload(payload);
  IF event ~ '^\s*(phx_|presence_|chan_reply_)' THEN
    PERFORM waxwing._refuse(400, format('the event %L is reserved', event), 'use another name');
  END IF;
  payload := coalesce(payload, 'null');
  INSERT INTO waxwing.outbox (namespace, topic, event, payload, size)
  VALUES (namespace, topic, event, payload, octet_length(payload::text));
  PERFORM waxwing._wake('outbox');
END $$;

CREATE OR REPLACE FUNCTION waxwing.publish(
  topic text, event text, payload json DEFAULT '{}', namespace text DEFAULT NULL
) RETURNS void LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
  PERFORM waxwing._publish(waxwing._granted(namespace), topic, event, payload);
END $$;

CREATE OR REPLACE FUNCTION waxwing._topic_columns(topic text)
RETURNS text[] LANGUAGE sql IMMUTABLE AS $$
  SELECT array(SELECT found[1] FROM regexp_matches(topic, '\{([^{}]*)\}', 'g') found)
$$;

-- The first trigger of a watch. It has only the writer's rights, because `to_json` runs the casts
-- of the table's owner. It reads no JSON, so no value of a row can make the write fail. The
-- argument is the topic.
CREATE OR REPLACE FUNCTION waxwing.read_change()
RETURNS trigger LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
  new_row text := to_json(NEW);
  old_row text := to_json(OLD);
  too_large boolean := greatest(octet_length(new_row), octet_length(old_row)) > 1048576;
  reduce text;
BEGIN
  IF too_large THEN
    SELECT format('SELECT to_json(r.*) FROM (SELECT %s) r',
      string_agg(format('($1).%I', attname), ','))
    INTO reduce FROM pg_attribute
    WHERE attrelid = TG_RELID AND (strpos(TG_ARGV[0], '{' || attname || '}') > 0 OR attnum IN (
      SELECT unnest(indkey) FROM pg_index WHERE indrelid = TG_RELID AND indisprimary));
    IF new_row IS NOT NULL THEN EXECUTE reduce INTO new_row USING NEW; END IF;
    IF old_row IS NOT NULL THEN EXECUTE reduce INTO old_row USING OLD; END IF;
  END IF;
  -- JSON contains no unescaped control character. An assignment is faster than PERFORM.
  reduce := set_config('waxwing.change', concat(new_row, chr(1), old_row, chr(1), too_large), true);
  RETURN NULL;
END $$;

-- The second trigger of a watch. It clears the setting, because a writer may lack the right to read
-- the row. The argument counts only for the table that the watch was stored for.
CREATE OR REPLACE FUNCTION waxwing.changed()
RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
  parts text[] := string_to_array(current_setting('waxwing.change', true), chr(1), '');
  cleared text := set_config('waxwing.change', '', true);
  w waxwing.watches;
BEGIN
  SELECT * INTO w FROM waxwing.watches WHERE id = TG_ARGV[0]::bigint;
  IF NOT FOUND OR parts[3] IS NULL THEN
    RETURN NULL;
  ELSIF w.relation <> TG_RELID THEN
    IF w.relation NOT IN (SELECT pg_partition_ancestors(TG_RELID)) THEN
      RETURN NULL;
    END IF;
  END IF;
  INSERT INTO waxwing.outbox (namespace, topic, event, payload, old, columns, keys, too_large, size)
  VALUES (w.namespace, w.topic, lower(TG_OP), parts[1]::json, parts[2]::json, w.columns, w.keys,
    parts[3]::boolean, coalesce(octet_length(parts[1]), 0) + coalesce(octet_length(parts[2]), 0));
  PERFORM waxwing._wake('outbox');
  RETURN NULL;
END $$;

CREATE OR REPLACE FUNCTION waxwing._check_owner(relation regclass)
RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  IF NOT EXISTS (
    SELECT FROM pg_class WHERE oid = relation AND relkind IN ('r', 'p')
      AND relnamespace <> 'waxwing'::regnamespace
      AND pg_has_role(waxwing._caller(), relowner, 'USAGE')
  ) THEN
    PERFORM waxwing._refuse(403, format('%s is not a table of the role %I', relation,
      waxwing._caller()), 'name a table of the application, and run this as its owner');
  END IF;
END $$;

-- The half of `watch` that needs the rights of the schema's owner.
CREATE OR REPLACE FUNCTION waxwing.store_watch(
  relation regclass, topic text, columns text[], namespace text
) RETURNS bigint LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
#variable_conflict use_variable
DECLARE
  missing text;
  watch bigint;
BEGIN
  namespace := waxwing._granted(namespace);
  PERFORM waxwing._check_owner(relation), waxwing._check_text('topic', topic, 1, 1024);
  SELECT c INTO missing FROM unnest(waxwing._topic_columns(topic) || columns) c
  WHERE NOT EXISTS (SELECT FROM pg_attribute WHERE attrelid = relation AND attname = c AND attnum > 0);
  IF FOUND THEN
    PERFORM waxwing._refuse(400, format('the table %s has no column %L', relation, missing),
      'correct the topic or the list of columns');
  END IF;
  DELETE FROM waxwing.watches w WHERE NOT EXISTS (SELECT FROM pg_class WHERE oid = w.relation);
  INSERT INTO waxwing.watches AS w (relation, namespace, topic, columns, keys)
  VALUES (relation, namespace, topic, columns, array(
    SELECT a.attname::text FROM pg_index i
    JOIN pg_attribute a ON a.attrelid = i.indrelid AND a.attnum = ANY (i.indkey)
    WHERE i.indrelid = relation AND i.indisprimary))
  ON CONFLICT ON CONSTRAINT watches_relation_namespace_topic_key
  DO UPDATE SET columns = excluded.columns, keys = excluded.keys
  RETURNING w.id INTO watch;
  RETURN watch;
END $$;

CREATE OR REPLACE FUNCTION waxwing.watch(
  relation regclass, topic text, columns text[] DEFAULT NULL, namespace text DEFAULT NULL
) RETURNS void LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
  watch bigint := waxwing.store_watch(relation, topic, columns, namespace);
  command text := 'CREATE OR REPLACE TRIGGER %I AFTER INSERT OR UPDATE OR DELETE ON %s '
    'FOR EACH ROW EXECUTE FUNCTION waxwing.%I(%L)';
BEGIN
  -- The triggers of a row run in the order of their names.
  EXECUTE format(command, 'waxwing_' || watch || '_read', relation, 'read_change', topic);
  EXECUTE format(command, 'waxwing_' || watch || '_store', relation, 'changed', watch);
END $$;

-- The half of `unwatch` that needs the rights of the schema's owner.
CREATE OR REPLACE FUNCTION waxwing.delete_watches(relation regclass, topic text)
RETURNS SETOF bigint LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
#variable_conflict use_variable
BEGIN
  PERFORM waxwing._check_owner(relation);
  RETURN QUERY DELETE FROM waxwing.watches w
  WHERE w.relation = relation AND w.topic = coalesce(topic, w.topic) RETURNING w.id;
END $$;

CREATE OR REPLACE FUNCTION waxwing.unwatch(relation regclass, topic text DEFAULT NULL)
RETURNS void LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
  watch bigint;
BEGIN
  FOR watch IN SELECT waxwing.delete_watches(relation, topic) LOOP
    EXECUTE format('DROP TRIGGER IF EXISTS %I ON %s', 'waxwing_' || watch || '_read', relation);
    EXECUTE format('DROP TRIGGER IF EXISTS %I ON %s', 'waxwing_' || watch || '_store', relation);
  END LOOP;
END $$;

-- Deletes the published rows, and returns the next ones: 1,000 at most, with about 4 MiB. A lost
-- deletion would repeat its messages, so the commit waits for the disk.
CREATE OR REPLACE FUNCTION waxwing._next_messages(me text, published bigint[])
RETURNS SETOF waxwing.outbox LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
BEGIN
  DELETE FROM waxwing.outbox WHERE id = ANY (published);
  IF waxwing._leads(me) THEN
    RETURN QUERY SELECT (o.message).* FROM (
      SELECT f.message, f.id, sum(f.size) OVER (ORDER BY f.id) - f.size AS before
      FROM (SELECT m AS message, m.id, m.size FROM waxwing.outbox m ORDER BY m.id LIMIT 1000) f
    ) o WHERE o.before < 4194304 ORDER BY o.id;
  END IF;
END $$;

-- The functions behind the command line, the HTTP routes and the status page. They take text and
-- return JSON. A filter that is NULL selects everything.
--
-- Invariant: only the owner of the schema may call them. `allow` lists the functions of all others.

CREATE OR REPLACE FUNCTION waxwing._time(at timestamptz) RETURNS text LANGUAGE sql STABLE AS $$
  SELECT to_char(at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.MS"Z"')
$$;

-- The queues that have settings or jobs.
CREATE OR REPLACE FUNCTION waxwing._known_queues(in_namespace text)
RETURNS TABLE (namespace text, name text) LANGUAGE sql STABLE AS $$
  WITH RECURSIVE used AS (
    (SELECT j.queue, j.namespace FROM waxwing.jobs j ORDER BY j.queue, j.namespace LIMIT 1)
    UNION ALL
    SELECT n.queue, n.namespace FROM used u, LATERAL (
      (SELECT j.queue, j.namespace FROM waxwing.jobs j
        WHERE j.queue = u.queue AND j.namespace > u.namespace ORDER BY j.namespace, j.status LIMIT 1)
      UNION ALL
      (SELECT j.queue, j.namespace FROM waxwing.jobs j
        WHERE j.queue > u.queue ORDER BY j.queue, j.namespace LIMIT 1)
      LIMIT 1) n
  )
  SELECT * FROM (
    SELECT u.namespace, u.queue FROM used u UNION SELECT q.namespace, q.name FROM waxwing.queues q
  ) known WHERE known.namespace = coalesce(in_namespace, known.namespace)
$$;

-- Counts up to 10,000, so that a large backlog costs no more.
CREATE OR REPLACE FUNCTION waxwing._count(in_namespace text, in_queue text, with_status text)
RETURNS bigint LANGUAGE plpgsql STABLE AS $$
BEGIN
  RETURN (SELECT count(*) FROM (
    SELECT FROM waxwing.jobs
    WHERE queue = in_queue AND namespace = in_namespace AND status = with_status
    ORDER BY due LIMIT 10000) j);
END $$;

CREATE OR REPLACE FUNCTION waxwing.queue_list(in_namespace text)
RETURNS json LANGUAGE sql STABLE SET enable_seqscan = off SET jit = off AS $$
  SELECT coalesce(json_agg(listed), '[]') FROM (
    SELECT k.namespace, k.name, coalesce(q.concurrency, 32) AS concurrency, q.group_limit, q.rate,
      coalesce(q.timeout, 30) AS timeout, coalesce(q.attempts, 20) AS attempts, q.calls,
      coalesce(q.paused, false) AS paused, coalesce(q.pull, false) AS pull,
      waxwing._count(k.namespace, k.name, 'scheduled') AS scheduled,
      waxwing._count(k.namespace, k.name, 'ready') AS ready,
      waxwing._count(k.namespace, k.name, 'running') AS running,
      waxwing._count(k.namespace, k.name, 'failed') AS failed,
      (SELECT round(extract(epoch FROM clock_timestamp() - min(j.due)), 3) FROM waxwing.jobs j
        WHERE j.queue = k.name COLLATE "C" AND j.namespace = k.namespace COLLATE "C"
          AND j.status = 'ready') AS oldest_seconds
    FROM waxwing._known_queues(in_namespace) k
    CROSS JOIN waxwing._settings(k.namespace, k.name) q
    ORDER BY k.namespace, k.name
  ) listed
$$;

CREATE OR REPLACE FUNCTION waxwing._setting(s json, name text, old float8, lowest float8, highest float8)
RETURNS float8 LANGUAGE plpgsql AS $$
BEGIN
  IF (s->>name)::float8 NOT BETWEEN lowest AND highest THEN
    PERFORM waxwing._refuse(400, format('%s is %s', name, s->>name),
      format('use a value from %s to %s', lowest, highest));
  END IF;
  RETURN CASE WHEN s->name IS NULL THEN old ELSE (s->>name)::float8 END;
END $$;

-- Changes the listed settings. A template also changes the queues that match it.
CREATE OR REPLACE FUNCTION waxwing.queue_set(in_namespace text, queue text, settings text)
RETURNS json LANGUAGE plpgsql AS $$
DECLARE
  s json := settings;
BEGIN
  PERFORM waxwing._check_name('namespace', replace(in_namespace, '*', 'x')),
    waxwing._check_name('queue', queue), waxwing._check_members('the queue', s,
      '{name,concurrency,group_limit,rate,timeout,attempts,calls,paused,pull}');
  PERFORM waxwing._lock_queue(in_namespace, queue);
  UPDATE waxwing.queues SET
    concurrency = coalesce(waxwing._setting(s, 'concurrency', concurrency, 1, 10000), 32),
    group_limit = waxwing._setting(s, 'group_limit', group_limit, 1, 10000),
    rate = waxwing._setting(s, 'rate', rate, 0.00001, 1000000),
    timeout = coalesce(waxwing._setting(s, 'timeout', timeout, 1, 900), 30),
    attempts = coalesce(waxwing._setting(s, 'attempts', attempts, 1, 1000), 20),
    calls = waxwing._setting(s, 'calls', calls, 1, 100),
    paused = CASE WHEN s->'paused' IS NULL THEN paused ELSE (s->>'paused')::boolean IS TRUE END,
    pull = CASE WHEN s->'pull' IS NULL THEN pull ELSE (s->>'pull')::boolean IS TRUE END
  WHERE name = queue AND waxwing._matches(namespace, in_namespace);
  PERFORM waxwing._wake('jobs');
  RETURN (SELECT q FROM json_array_elements(waxwing.queue_list(in_namespace)) q
    WHERE q->>'name' = queue);
END $$;

CREATE OR REPLACE FUNCTION waxwing.job_add(namespace text, queue text, jobs text)
RETURNS json LANGUAGE plpgsql SET lock_timeout = '1s' AS $$
BEGIN
  PERFORM waxwing._check_name('namespace', namespace), waxwing._check_name('queue', queue),
    waxwing._check_zero(jobs);
  IF json_array_length(jobs::json) > 1000 THEN
    PERFORM waxwing._refuse(413, 'the list has more than 1,000 jobs', 'send several lists');
  END IF;
  RETURN to_json(array(
    SELECT waxwing._enqueue_json(namespace, queue, job, '{}')
    FROM json_array_elements(jobs::json) job));
END $$;

CREATE OR REPLACE FUNCTION waxwing._job_json(j waxwing.jobs, with_payload boolean)
RETURNS json LANGUAGE sql STABLE AS $$
  SELECT json_build_object('id', j.id, 'namespace', j.namespace, 'queue', j.queue, 'kind', j.kind,
    'group', j.grp, 'status', j.status, 'priority', j.priority, 'attempt', j.attempt,
    'key', j.key, 'once', j.once, 'error', j.error, 'created', waxwing._time(j.created),
    'run_at', CASE WHEN j.status IN ('scheduled', 'ready') THEN waxwing._time(j.due) END,
    'ended', waxwing._time(j.due - CASE j.status
      WHEN 'done' THEN interval '24 h' WHEN 'failed' THEN interval '14 days' END),
    'payload', CASE WHEN with_payload THEN j.payload END)
$$;

-- The newest jobs, without their payloads.
CREATE OR REPLACE FUNCTION waxwing.job_list(
  in_namespace text, in_queue text, with_status text, most text
) RETURNS json LANGUAGE plpgsql STABLE SET enable_seqscan = off SET jit = off AS $$
DECLARE
  statuses text[] := '{scheduled,ready,running,done,failed}';
  count integer := least(coalesce(most::integer, 50), 1000);
BEGIN
  IF with_status <> ALL (statuses) THEN
    PERFORM waxwing._refuse(400, format('the status %L is unknown', with_status),
      'use one of: ' || array_to_string(statuses, ', '));
  END IF;
  RETURN to_json(array(
    SELECT waxwing._job_json(newest.job, false)::jsonb - 'payload'
    FROM waxwing._known_queues(in_namespace) k, unnest(statuses) s, LATERAL (
      SELECT j AS job, j.id FROM waxwing.jobs j
      WHERE j.queue = k.name COLLATE "C" AND j.namespace = k.namespace COLLATE "C"
        AND j.status = s COLLATE "C"
      ORDER BY j.due DESC LIMIT count) newest
    WHERE k.name = coalesce(in_queue, k.name) AND s = coalesce(with_status, s)
    ORDER BY newest.id DESC LIMIT count));
END $$;

CREATE OR REPLACE FUNCTION waxwing.job_show(in_namespace text, job_id text)
RETURNS json LANGUAGE plpgsql AS $$
DECLARE
  job waxwing.jobs;
BEGIN
  IF job_id ~ '^(job_)?[0-9]{1,18}$' THEN
    SELECT * INTO job FROM waxwing.jobs
    WHERE id = ltrim(job_id, 'job_')::bigint AND namespace = coalesce(in_namespace, namespace);
  END IF;
  IF job.id IS NULL THEN
    PERFORM waxwing._refuse(404, format('there is no job %L', left(job_id, 40)),
      'check the id and the namespace; done jobs stay 24 hours, and failed ones 14 days');
  END IF;
  RETURN waxwing._job_json(job, true);
END $$;

-- Makes a job ready. A failed one gets all its attempts again.
CREATE OR REPLACE FUNCTION waxwing.job_retry(in_namespace text, job_id text)
RETURNS json LANGUAGE plpgsql SET lock_timeout = '1s' AS $$
DECLARE
  job json := waxwing.job_show(in_namespace, job_id);
BEGIN
  UPDATE waxwing.jobs SET status = 'ready', due = now(), turn = nextval('waxwing.turns'),
    attempt = CASE status WHEN 'failed' THEN 0 ELSE attempt END
  WHERE id = ltrim(job_id, 'job_')::bigint AND status IN ('failed', 'scheduled');
  IF NOT FOUND THEN
    PERFORM waxwing._refuse(409, format('the job %s is neither failed nor scheduled', job_id),
      'look at it with: waxwing job show ' || job_id);
  END IF;
  PERFORM waxwing._wake('jobs');
  RETURN waxwing.job_show(in_namespace, job_id);
END $$;

-- Deletes a job. A handler that runs it continues, but its result does not count.
CREATE OR REPLACE FUNCTION waxwing.job_cancel(in_namespace text, job_id text)
RETURNS json LANGUAGE plpgsql SET lock_timeout = '1s' AS $$
DECLARE
  job json := waxwing.job_show(in_namespace, job_id);
BEGIN
  DELETE FROM waxwing.jobs WHERE id = ltrim(job_id, 'job_')::bigint AND status <> 'done';
  IF NOT FOUND THEN
    PERFORM waxwing._refuse(409, format('the job %s is done', job_id), 'nothing is left to cancel');
  END IF;
  RETURN job;
END $$;

CREATE OR REPLACE FUNCTION waxwing.job_take(namespace text, queue text, request text)
RETURNS json LANGUAGE plpgsql SET lock_timeout = '1s' AS $$
BEGIN
  PERFORM waxwing._check_members('the request', request::json, '{count}');
  RETURN json_build_object('jobs', array(
    SELECT json_build_object('id', j.id, 'ticket', j.ticket, 'kind', j.kind, 'group', j.grp,
      'attempt', j.attempt, 'payload', j.payload)
    FROM waxwing.take(queue, coalesce((request::json->>'count')::integer, 1), namespace) j));
END $$;

CREATE OR REPLACE FUNCTION waxwing.job_extend(in_namespace text, job_id text, request text)
RETURNS json LANGUAGE plpgsql SET lock_timeout = '1s' AS $$
BEGIN
  PERFORM waxwing.job_show(in_namespace, job_id);
  PERFORM waxwing.extend(ltrim(job_id, 'job_')::bigint, (request::json->>'ticket')::uuid);
  RETURN '{}';
END $$;

CREATE OR REPLACE FUNCTION waxwing.job_finish(in_namespace text, job_id text, request text)
RETURNS json LANGUAGE plpgsql SET lock_timeout = '1s' AS $$
BEGIN
  PERFORM waxwing.job_show(in_namespace, job_id), waxwing._check_zero(request);
  PERFORM waxwing.finish(
    ltrim(job_id, 'job_')::bigint, (request::json->>'ticket')::uuid, request::json);
  RETURN '{}';
END $$;

CREATE OR REPLACE FUNCTION waxwing.cron_list(in_namespace text)
RETURNS json LANGUAGE sql STABLE AS $$
  SELECT coalesce(json_agg(listed), '[]') FROM (
    SELECT namespace, name, pattern, zone, waxwing._time(next_at) AS next_at, queue, kind, payload,
      app, error
    FROM waxwing.crons WHERE namespace = coalesce(in_namespace, namespace) ORDER BY namespace, name
  ) listed
$$;

-- An entry keeps its next time if its pattern and its zone stay the same.
CREATE OR REPLACE FUNCTION waxwing.cron_set(in_namespace text, entry text, settings text)
RETURNS json LANGUAGE plpgsql AS $$
DECLARE
  s json := settings;
BEGIN
  PERFORM waxwing._check_zero(settings);
  PERFORM waxwing._check_name('namespace', in_namespace), waxwing._check_name('name', entry),
    waxwing._check_members('the entry', s, '{namespace,name,pattern,zone,queue,kind,payload}'),
    waxwing._check_name('queue', s->>'queue'), waxwing._check_text('kind', s->>'kind', 1, 255),
    waxwing._check_text('pattern', s->>'pattern', 1, 255), waxwing._check_payload(s->'payload');
  INSERT INTO waxwing.crons AS c (namespace, name, pattern, zone, queue, kind, payload)
  VALUES (in_namespace, entry, s->>'pattern', coalesce(s->>'zone', 'UTC'), s->>'queue', s->>'kind',
    coalesce(s->'payload', '{}'))
  ON CONFLICT (namespace, name) DO UPDATE
  SET pattern = excluded.pattern, zone = excluded.zone, queue = excluded.queue,
    kind = excluded.kind, payload = excluded.payload, error = NULL,
    next_at = CASE WHEN (c.pattern, c.zone) = (excluded.pattern, excluded.zone) AND c.error IS NULL
      THEN c.next_at END;
  RETURN '{}';
END $$;

CREATE OR REPLACE FUNCTION waxwing.cron_remove(in_namespace text, entry text)
RETURNS json LANGUAGE plpgsql AS $$
BEGIN
  DELETE FROM waxwing.crons WHERE namespace = in_namespace AND name = entry;
  IF NOT FOUND THEN
    PERFORM waxwing._refuse(404, format('there is no cron entry %L', entry),
      'check the name and the namespace with: waxwing cron list');
  END IF;
  RETURN '{}';
END $$;

-- Applies an app of the application's file. A listed queue gets the defaults for the settings
-- that it leaves out, and stays paused. Cron entries that have left the file are deleted.
CREATE OR REPLACE FUNCTION waxwing.apply_app(
  of_app text, namespaces text, default_namespace text, queues text, crons text
) RETURNS json LANGUAGE plpgsql AS $$
DECLARE
  entry json;
  entry_namespace text;
BEGIN
  PERFORM waxwing.queue_set(n, q->>'name', ('{"concurrency": null, "group_limit": null,
    "rate": null, "timeout": null, "attempts": null, "calls": null, "pull": null}' || q)::text)
  FROM json_array_elements_text(namespaces::json) n, jsonb_array_elements(queues::jsonb) q;
  DELETE FROM waxwing.crons c WHERE c.app = of_app AND NOT EXISTS (
    SELECT FROM json_array_elements(crons::json) e
    WHERE e->>'name' = c.name AND coalesce(e->>'namespace', default_namespace) = c.namespace);
  FOR entry IN SELECT json_array_elements(crons::json) LOOP
    entry_namespace := coalesce(entry->>'namespace', default_namespace);
    PERFORM waxwing.cron_set(entry_namespace, entry->>'name', entry::text);
    UPDATE waxwing.crons SET app = of_app
    WHERE namespace = entry_namespace AND name = entry->>'name';
  END LOOP;
  RETURN '{}';
END $$;

CREATE OR REPLACE FUNCTION waxwing.set_default_namespace(name text)
RETURNS json LANGUAGE plpgsql AS $$
BEGIN
  PERFORM waxwing._check_name('namespace', name);
  UPDATE waxwing.meta SET namespace = name WHERE one;
  RETURN '{}';
END $$;

-- Lets a role use these namespaces, and no others.
CREATE OR REPLACE FUNCTION waxwing.allow(grantee text, patterns text)
RETURNS json LANGUAGE plpgsql AS $$
BEGIN
  IF NOT EXISTS (SELECT FROM pg_roles WHERE rolname = grantee) THEN
    PERFORM waxwing._refuse(404, format('there is no role %L', grantee),
      'check the name, or create it with CREATE ROLE');
  END IF;
  PERFORM waxwing._check_name('namespace', replace(p, '*', 'x'))
  FROM json_array_elements_text(patterns::json) p;
  INSERT INTO waxwing.grants VALUES (grantee, array(SELECT json_array_elements_text(patterns::json)))
  ON CONFLICT (role) DO UPDATE SET namespaces = excluded.namespaces;
  EXECUTE format('GRANT USAGE ON SCHEMA waxwing TO %I', grantee);
  EXECUTE format('GRANT EXECUTE ON FUNCTION waxwing.publish, waxwing.enqueue, waxwing.take, '
    'waxwing.extend, waxwing.finish, waxwing.watch, waxwing.unwatch, waxwing.store_watch, '
    'waxwing.delete_watches, waxwing.read_change, waxwing.changed TO %I', grantee);
  RETURN '{}';
END $$;

-- `queues` has the 200 queues with the oldest ready jobs. The totals count all of them.
CREATE OR REPLACE FUNCTION waxwing.overview(in_namespace text)
RETURNS json LANGUAGE sql SET jit = off AS $$
  WITH queues AS (
    SELECT q, (q->>'oldest_seconds')::numeric AS oldest
    FROM json_array_elements(waxwing.queue_list(in_namespace)) q
  )
  SELECT json_build_object(
    'version', m.version,
    'namespace', m.namespace,
    'dispatcher', CASE WHEN m.until > now() THEN split_part(m.dispatcher, '/', 1) END,
    'outbox', (SELECT count(*) FROM (SELECT FROM waxwing.outbox
      WHERE namespace = coalesce(in_namespace, namespace) LIMIT 10000) o),
    'outbox_oldest_seconds', (SELECT round(extract(epoch FROM clock_timestamp() - at), 3)
      FROM waxwing.outbox WHERE namespace = coalesce(in_namespace, namespace) ORDER BY id LIMIT 1),
    'scheduled', (SELECT coalesce(sum((q->>'scheduled')::bigint), 0) FROM queues),
    'ready', (SELECT coalesce(sum((q->>'ready')::bigint), 0) FROM queues),
    'running', (SELECT coalesce(sum((q->>'running')::bigint), 0) FROM queues),
    'failed', (SELECT coalesce(sum((q->>'failed')::bigint), 0) FROM queues),
    'oldest_seconds', (SELECT max(oldest) FROM queues WHERE q->>'paused' = 'false'),
    'queues', array(SELECT q FROM queues ORDER BY oldest DESC NULLS LAST, q->>'name' LIMIT 200),
    'failed_jobs', waxwing.job_list(in_namespace, NULL, 'failed', '20'),
    'oldest_transaction', (
      SELECT json_build_object('pid', pid, 'seconds', round(extract(epoch FROM now() - xact_start)))
      FROM pg_stat_activity
      WHERE in_namespace IS NULL AND datname = current_database() AND pid <> pg_backend_pid()
        AND backend_type = 'client backend' AND coalesce(backend_xmin, backend_xid) IS NOT NULL
      ORDER BY xact_start LIMIT 1))
  FROM waxwing.meta m
$$;

REVOKE ALL ON ALL FUNCTIONS IN SCHEMA waxwing FROM PUBLIC;
