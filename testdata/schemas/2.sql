SELECT pg_advisory_xact_lock(7400);

-- Version 2 of the schema: the tables, and the checks that all functions share.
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

-- The end of operators.sql restores these settings for the application's own migration.
SELECT pg_catalog.set_config('waxwing.lock_timeout', pg_catalog.current_setting('lock_timeout'), true),
  pg_catalog.set_config('waxwing.search_path', pg_catalog.current_setting('search_path'), true);
-- This is shorter than PostgreSQL's `deadlock_timeout`. So the migration gives way, and not the
-- application.
SET LOCAL lock_timeout = '800ms';
SET LOCAL search_path = pg_catalog, pg_temp;

CREATE SCHEMA IF NOT EXISTS waxwing;

-- Rounds lock this table before they write to others.
DO $$
BEGIN
  IF to_regclass('waxwing.jobs') IS NOT NULL THEN
    LOCK waxwing.jobs;
  END IF;
END $$;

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
INSERT INTO waxwing.meta (version, lowest) VALUES (2, 1)
ON CONFLICT (one) DO UPDATE SET version = 2;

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
-- | held         | when the event starts again   |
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

-- For the events of topics with state:
--
-- | budget   | how many further events it may cause without a pause; NULL is 1,000 |
-- | reply_to | the node that waits for it                                          |
-- | expires  | when the event of a page is dropped, unless it has started          |
-- | reply    | the reply to a done event with `once`                               |
ALTER TABLE waxwing.jobs ADD IF NOT EXISTS budget integer, ADD IF NOT EXISTS reply_to text,
  ADD IF NOT EXISTS expires timestamptz, ADD IF NOT EXISTS reply json;
-- A query with `status || ''` can use no other index of the status, whatever the statistics are.
CREATE INDEX IF NOT EXISTS jobs_held ON waxwing.jobs (namespace, grp) WHERE status || '' = 'held';
CREATE INDEX IF NOT EXISTS jobs_expiring ON waxwing.jobs (expires) WHERE expires IS NOT NULL;

CREATE TABLE IF NOT EXISTS waxwing.states (
  namespace text COLLATE "C" NOT NULL,
  topic text COLLATE "C" NOT NULL,
  version bigint NOT NULL,
  state json NOT NULL,
  changed timestamptz NOT NULL,
  PRIMARY KEY (namespace, topic)
) WITH (fillfactor = 70);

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

CREATE OR REPLACE FUNCTION waxwing._check_event(event text) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  PERFORM waxwing._check_text('event', event, 1, 255);
  IF event ~ '^\s*(phx_|presence_|chan_reply_)' THEN
    PERFORM waxwing._refuse(400, format('the event %L is reserved', event), 'use another name');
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

-- Messages that commit with the application's transaction, and watches of tables.
--
-- Invariant: the dispatcher deletes exactly the rows that it has published. A cursor would skip
-- the rows of transactions that commit late.

CREATE OR REPLACE FUNCTION waxwing._publish(namespace text, topic text, event text, payload json)
RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  PERFORM waxwing._check_text('topic', topic, 1, 1024), waxwing._check_event(event),
    waxwing._check_payload(payload);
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
      waxwing._caller()), 'name a table of the application, not a view, and run this as its owner');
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
      'correct the topic or the list of columns; for postgres_changes, write roles => ''{ROLE}''');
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

DROP FUNCTION IF EXISTS waxwing.watch(regclass, text, text[], text);

-- With `topic`, rows go to topics. With `roles`, they go to `postgres_changes`; see changes.sql.
CREATE OR REPLACE FUNCTION waxwing.watch(
  relation regclass, topic text DEFAULT NULL, columns text[] DEFAULT NULL,
  namespace text DEFAULT NULL, roles text[] DEFAULT NULL
) RETURNS void LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
  watch bigint;
  command text := 'CREATE OR REPLACE TRIGGER %I AFTER INSERT OR UPDATE OR DELETE ON %s '
    'FOR EACH ROW EXECUTE FUNCTION waxwing.%I(%L)';
BEGIN
  IF topic IS NULL AND (roles IS NULL OR columns IS NOT NULL) THEN
    RAISE EXCEPTION USING ERRCODE = 'WX400', MESSAGE = 'the watch has no topic',
      HINT = 'give it a topic, or only roles; GRANT SELECT limits the columns of a role';
  END IF;
  -- The triggers of a row run in the order of their names.
  IF topic IS NOT NULL THEN
    watch := waxwing.store_watch(relation, topic, columns, namespace);
    EXECUTE format(command, 'waxwing_' || watch || '_read', relation, 'read_change', topic);
    EXECUTE format(command, 'waxwing_' || watch || '_store', relation, 'changed', watch);
  END IF;
  IF roles IS NOT NULL THEN
    SELECT waxwing.store_roles(relation, roles, namespace) INTO watch;
    IF roles = '{}' THEN
      command := 'DROP TRIGGER IF EXISTS %I ON %s';
    END IF;
    IF watch IS NOT NULL THEN
      EXECUTE format(command, 'waxwing_roles_' || watch || '_read', relation, 'read_row', watch);
      EXECUTE format(command, 'waxwing_roles_' || watch || '_store', relation, 'row_changed', watch);
    END IF;
  END IF;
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
  watch text;
BEGIN
  FOR watch IN SELECT waxwing.delete_watches(relation, topic)::text
    UNION ALL SELECT 'roles_' || waxwing.store_roles(relation, NULL, NULL) WHERE topic IS NULL
  LOOP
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

-- Topics with state. An event is a job whose group is its topic. Its payload has the members of its
-- call. A timer is a scheduled event with its name as `key`.
--
-- Invariants:
--
-- - A topic starts no event while another one is running or held.
-- - The new state, the effects, the reply and the end of an event commit together.

CREATE OR REPLACE FUNCTION waxwing._is_state(queue text) RETURNS boolean LANGUAGE sql IMMUTABLE AS $$
  SELECT starts_with(queue, '_state:')
$$;

CREATE OR REPLACE FUNCTION waxwing._queue_of(topic text) RETURNS text LANGUAGE sql IMMUTABLE AS $$
  SELECT '_state:' || coalesce(substring(topic FROM '^([A-Za-z0-9._-]{1,57}):'), '')
$$;

-- The members of a call. `others` are further ones, each with a comma before it.
CREATE OR REPLACE FUNCTION waxwing._call(type text, event text, payload json, others text)
RETURNS json LANGUAGE plpgsql AS $$
BEGIN
  PERFORM waxwing._check_event(event), waxwing._check_payload(payload);
  RETURN format('{"type":"%s","event":%s,"payload":%s%s}',
    type, to_json(event), coalesce(payload, 'null'), others);
END $$;

CREATE OR REPLACE FUNCTION waxwing._send(
  in_namespace text, topic text, call json, with_once text,
  with_budget integer DEFAULT NULL, replies_to text DEFAULT NULL, starts_by timestamptz DEFAULT NULL
) RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE
  in_queue text := waxwing._queue_of(topic);
  event bigint;
BEGIN
  PERFORM waxwing._check_text('topic', topic, 1, 1024), waxwing._check_zero(call::text),
    waxwing._check_text('value of once', with_once, 0, 1024);
  -- The call of a page does not come from `_call`.
  IF octet_length(call::text) > 262144 THEN
    PERFORM waxwing._check_payload(coalesce(call->'payload', call->'data'));
  END IF;
  WHILE event IS NULL LOOP
    INSERT INTO waxwing.jobs
      (namespace, queue, grp, status, kind, payload, once, budget, reply_to, expires)
    VALUES (in_namespace, in_queue, topic, 'ready', coalesce(call->>'event', call->>'type'), call,
      with_once, with_budget, replies_to, starts_by)
    ON CONFLICT (namespace, queue, grp, once) WHERE once IS NOT NULL DO NOTHING
    RETURNING id INTO event;
    IF event IS NULL THEN
      SELECT id INTO event FROM waxwing.jobs
      WHERE namespace = in_namespace AND queue = in_queue AND grp = topic AND once = with_once;
    END IF;
  END LOOP;
  PERFORM waxwing._wake('jobs');
  RETURN event;
END $$;

CREATE OR REPLACE FUNCTION waxwing.send(
  topic text, event text, payload json DEFAULT '{}', once text DEFAULT NULL,
  namespace text DEFAULT NULL
) RETURNS bigint LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
  RETURN waxwing._send(
    waxwing._granted(namespace), topic, waxwing._call('event', event, payload, ''), once);
END $$;

-- Sends the event of an HTTP request or of the command line.
CREATE OR REPLACE FUNCTION waxwing._send_request(
  namespace text, topic text, request text, reply_to text
) RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE
  r json := request;
BEGIN
  PERFORM waxwing._check_name('namespace', namespace), waxwing._check_zero(request);
  PERFORM waxwing._check_members('the event', r, '{event,payload,user,once}');
  PERFORM waxwing._check_text('user', r->>'user', 0, 1024);
  RETURN waxwing._send(namespace, topic, waxwing._call('event', r->>'event',
    coalesce(r->'payload', '{}'), ',"user":' || to_json(r->>'user')), r->>'once', NULL, reply_to);
END $$;

-- Stores the events that a node has received, and returns one row for each. A body is a request, or
-- the members of a call. Only the event of a page has seconds within which it must start.
CREATE OR REPLACE FUNCTION waxwing._send_all(
  namespaces text[], topics text[], bodies text[], are_requests boolean[], onces text[],
  replies_to text[], seconds float8[]
) RETURNS TABLE (
  event_id bigint, will_reply boolean, earlier_reply text, error_state text, error_text text,
  error_hint text
) LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off
SET plan_cache_mode = force_generic_plan SET lock_timeout = '200ms' AS $$
DECLARE
  job waxwing.jobs;
BEGIN
  FOR i IN 1..cardinality(topics) LOOP
    BEGIN
      IF seconds[i] IS NOT NULL AND EXISTS (
        SELECT FROM waxwing.jobs WHERE namespace = namespaces[i] AND status = 'ready'
          AND queue = waxwing._queue_of(topics[i]) AND grp = topics[i]
        ORDER BY priority, turn OFFSET 999
      ) THEN
        PERFORM waxwing._refuse(429, '1,000 events of this topic wait', 'try again');
      END IF;
      event_id := CASE WHEN are_requests[i]
        THEN waxwing._send_request(namespaces[i], topics[i], bodies[i], replies_to[i])
        ELSE waxwing._send(namespaces[i], topics[i], bodies[i]::json, onces[i], NULL, replies_to[i],
          clock_timestamp() + seconds[i] * interval '1 s') END;
      SELECT * INTO job FROM waxwing.jobs WHERE id = event_id;
      IF job.status = 'failed' AND are_requests[i] THEN
        PERFORM waxwing._refuse(409, 'the first event with this value of once has failed',
          'look at it with: waxwing job show ' || job.id);
      END IF;
      will_reply := (job.reply_to = replies_to[i]) IS TRUE;
      earlier_reply := job.reply;
      error_state := NULL;
    EXCEPTION WHEN OTHERS THEN
      GET STACKED DIAGNOSTICS
        error_state = RETURNED_SQLSTATE, error_text = MESSAGE_TEXT, error_hint = PG_EXCEPTION_HINT;
      -- An open transaction may hold the `once` of many events.
      PERFORM set_config('lock_timeout', '2ms', true) WHERE error_state = '55P03';
    END;
    RETURN NEXT;
  END LOOP;
END $$;

-- Sends a JSON object to the node that waits for this event. `reply_to` has the node's topic and its
-- number for the event. The reply follows the messages of the answer in the outbox.
CREATE OR REPLACE FUNCTION waxwing._reply(job waxwing.jobs, member text, value text)
RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  IF job.reply_to IS NOT NULL THEN
    INSERT INTO waxwing.outbox (namespace, topic, event, payload, size)
    VALUES ('_waxwing', split_part(job.reply_to, ' ', 1), 'reply',
      format('{"number":%s,"%s":%s}', split_part(job.reply_to, ' ', 2), member, value)::json,
      octet_length(value));
  END IF;
END $$;

-- Deletes the event of a page, which has changed nothing.
CREATE OR REPLACE FUNCTION waxwing._drop_event(job waxwing.jobs, failure text)
RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  -- A crash must not bring the event back after its page has received the reply.
  SET LOCAL synchronous_commit TO DEFAULT;
  DELETE FROM waxwing.jobs WHERE id = job.id;
  PERFORM waxwing._reply(job, 'failure', to_json(failure)::text);
END $$;

-- Reads the time of a timer. NULL cancels it.
CREATE OR REPLACE FUNCTION waxwing._timer_due(effect json) RETURNS timestamptz LANGUAGE plpgsql AS $$
BEGIN
  PERFORM waxwing._check_members('the timer', effect, '{type,event,payload,after,run_at}');
  IF effect->>'run_at' IS NOT NULL THEN
    IF effect->>'after' IS NOT NULL THEN
      PERFORM waxwing._refuse(400, 'the timer has both after and run_at', 'remove one of them');
    ELSIF effect->>'run_at' !~* '^\d{4}-\d\d-\d\d[T ]\d\d:\d\d(:[\d.]+)?(Z|[+-]\d\d(:?\d\d)?)$' THEN
      PERFORM waxwing._refuse(400, format('run_at is %L', left(effect->>'run_at', 40)),
        'give a time with its zone, such as "2030-01-31T12:00:00Z"');
    END IF;
    RETURN effect->>'run_at';
  ELSIF effect->'after' IS NULL THEN
    PERFORM waxwing._refuse(400, 'the timer has neither after nor run_at',
      'add one of them, or "after": null to cancel the timer');
  END IF;
  RETURN CASE WHEN json_typeof(effect->'after') <> 'null'
    THEN clock_timestamp() + waxwing._after(effect->>'after') END;
END $$;

-- Whether the effect causes an event without a pause. Only such events can form a busy loop.
CREATE OR REPLACE FUNCTION waxwing._is_immediate(effect json) RETURNS boolean LANGUAGE plpgsql AS $$
DECLARE
  soon timestamptz := clock_timestamp() + '100 ms';
BEGIN
  RETURN CASE effect->>'type' WHEN 'send' THEN true
    WHEN 'timer' THEN (waxwing._timer_due(effect) < soon) IS TRUE ELSE false END;
END $$;

CREATE OR REPLACE FUNCTION waxwing._set_timer(job waxwing.jobs, effect json, with_budget integer)
RETURNS void LANGUAGE plpgsql AS $$
DECLARE
  name text := effect->>'event';
  fires timestamptz := waxwing._timer_due(effect);
  call json := waxwing._call('timer', name, coalesce(effect->'payload', '{}'),
    ',"due":' || floor(extract(epoch FROM fires) * 1000));
BEGIN
  DELETE FROM waxwing.jobs
  WHERE namespace = job.namespace AND queue = job.queue AND grp = job.grp AND key = name;
  IF fires IS NULL THEN
    RETURN;
  ELSIF NOT FOUND AND EXISTS (
    SELECT FROM waxwing.jobs
    WHERE namespace = job.namespace AND queue = job.queue AND grp = job.grp AND key IS NOT NULL
    ORDER BY key OFFSET 99
  ) THEN
    PERFORM waxwing._refuse(400, 'the topic would have more than 100 timers',
      'keep the times in the state, and set one timer for the earliest');
  END IF;
  INSERT INTO waxwing.jobs (namespace, queue, grp, status, due, kind, payload, key, budget)
  VALUES (job.namespace, job.queue, job.grp, 'scheduled', greatest(fires, now()), name, call, name,
    with_budget);
END $$;

CREATE OR REPLACE FUNCTION waxwing._send_effect(job waxwing.jobs, effect json, budget integer)
RETURNS void LANGUAGE plpgsql AS $$
DECLARE
  own_topic text := CASE WHEN waxwing._is_state(job.queue) THEN job.grp END;
BEGIN
  PERFORM waxwing._check_members('the effect send', effect, '{type,topic,event,payload,once}');
  PERFORM waxwing._send(job.namespace, coalesce(effect->>'topic', own_topic), waxwing._call(
      'event', effect->>'event', coalesce(effect->'payload', '{}'), ',"from":' || to_json(own_topic)),
    effect->>'once', budget);
END $$;

-- Stores the answer for a running event that is locked. `result` has the `version` of the call, and
-- the `answer`, whose status, response and effects for pages the node has checked.
CREATE OR REPLACE FUNCTION waxwing._answer_event(job waxwing.jobs, result json)
RETURNS void LANGUAGE plpgsql SET lock_timeout = '5ms' AS $$
DECLARE
  answer json;
  new_state json;
  effects json[];
  effect json;
  for_page json[] := '{}';
  stored bigint;
  share integer;
  summary text;
BEGIN
  PERFORM waxwing._check_zero(result::text);
  answer := result->'answer';
  new_state := answer->'state';
  SELECT version INTO stored FROM waxwing.states
  WHERE namespace = job.namespace AND topic = job.grp FOR UPDATE;
  stored := coalesce(stored, 0);
  IF stored <> (result->>'version')::bigint THEN
    -- An operator has deleted the state meanwhile.
    UPDATE waxwing.jobs SET status = 'ready', ticket = NULL, attempt = attempt - 1, due = ready_since
    WHERE id = job.id;
    RETURN;
  ELSIF json_typeof(new_state) = 'null' THEN
    DELETE FROM waxwing.states WHERE namespace = job.namespace AND topic = job.grp;
    stored := 0;
  ELSIF octet_length(new_state::text) > 262144 THEN
    PERFORM waxwing._refuse(413,
      format('the state has %s bytes, and the limit is 256 KiB', octet_length(new_state::text)),
      'store the data in a table, or divide it among several topics');
  ELSIF new_state IS NOT NULL THEN
    stored := stored + 1;
    INSERT INTO waxwing.states VALUES (job.namespace, job.grp, stored, new_state, clock_timestamp())
    ON CONFLICT (namespace, topic) DO UPDATE
    SET version = stored, state = new_state, changed = excluded.changed;
  END IF;
  summary := format('{"status":"%s","response":%s,"version":%s',
    coalesce(answer->>'status', 'ok'), coalesce(answer->>'response', '{}'), stored);
  IF job.once IS NULL THEN
    DELETE FROM waxwing.jobs WHERE id = job.id;
  ELSE
    UPDATE waxwing.jobs SET status = 'done', ticket = NULL, error = NULL, due = now() + '24 h',
      reply_to = NULL, reply = (summary || '}')::json
    WHERE id = job.id;
  END IF;
  IF answer->>'effects' <> '[]' THEN
    effects := array(SELECT json_array_elements((answer->>'effects')::json));
    SELECT coalesce(job.budget, 1000) / count(*) - 1 INTO share
    FROM unnest(effects) e WHERE waxwing._is_immediate(e) HAVING count(*) > 0;
    IF share < 0 THEN
      PERFORM waxwing._refuse(508, 'events cause further events without end, and the limit is 1,000',
        'end the chain of send and timer effects, or continue it with a timer of 100 ms or more');
    END IF;
    FOREACH effect IN ARRAY effects LOOP
      CASE effect->>'type'
      WHEN 'publish' THEN
        PERFORM waxwing._publish(job.namespace, coalesce(effect->>'topic', job.grp),
          effect->>'event', coalesce(effect->'payload', '{}'));
      WHEN 'job' THEN
        PERFORM waxwing._enqueue_json(job.namespace, effect->>'queue', effect, '{type,queue}');
      WHEN 'send' THEN
        PERFORM waxwing._send_effect(job, effect, share);
      WHEN 'timer' THEN
        PERFORM waxwing._set_timer(job, effect,
          CASE WHEN waxwing._is_immediate(effect) THEN coalesce(share, 0) END);
      ELSE
        for_page := for_page || effect;
      END CASE;
    END LOOP;
  END IF;
  PERFORM waxwing._reply(job, 'answer', summary ||
    CASE WHEN job.expires IS NULL THEN '' ELSE ',"effects":' || to_json(for_page) END || '}');
END $$;

-- Makes held events ready, which keep their turn. Drops the events of pages that are too late.
CREATE OR REPLACE FUNCTION waxwing._sweep_events() RETURNS void LANGUAGE plpgsql AS $$
DECLARE
  job waxwing.jobs;
BEGIN
  UPDATE waxwing.jobs SET status = 'ready' WHERE id = ANY (array(
    SELECT id FROM waxwing.jobs WHERE status = 'held' AND due <= now()
    ORDER BY due LIMIT 1000 FOR UPDATE SKIP LOCKED));
  FOR job IN SELECT * FROM waxwing.jobs WHERE status || '' = 'ready' AND expires <= now()
    ORDER BY expires LIMIT 5000 FOR UPDATE SKIP LOCKED
  LOOP
    PERFORM waxwing._drop_event(job, CASE WHEN job.ready_since IS NULL THEN 'busy' ELSE 'failed' END);
  END LOOP;
END $$;

-- Why the events of a queue wait, if its handler is down. An event also runs while a node tries to
-- reach the handler.
CREATE OR REPLACE FUNCTION waxwing._outage(in_namespace text, in_queue text)
RETURNS text LANGUAGE sql STABLE SET enable_seqscan = off SET jit = off AS $$
  SELECT oldest.error FROM unnest('{running,ready}'::text[]) s, LATERAL (
    SELECT j.error FROM waxwing.jobs j
    WHERE j.queue = in_queue COLLATE "C" AND j.namespace = in_namespace COLLATE "C"
      AND j.status = s COLLATE "C"
    ORDER BY j.due LIMIT 100) oldest
  WHERE starts_with(oldest.error, 'the handler is down: ') AND NOT EXISTS (
    SELECT FROM waxwing.queues WHERE namespace = in_namespace AND name = in_queue AND paused)
  LIMIT 1
$$;

-- The following functions are for operators, like those in operators.sql.

CREATE OR REPLACE FUNCTION waxwing.state_read(in_namespace text, of_topic text)
RETURNS json LANGUAGE sql STABLE AS $$
  SELECT format('{"state":%s,"version":%s}', coalesce(s.state, 'null'), coalesce(s.version, 0))::json
  FROM (SELECT) one LEFT JOIN waxwing.states s ON s.namespace = in_namespace AND s.topic = of_topic
$$;

CREATE OR REPLACE FUNCTION waxwing.state_send(namespace text, topic text, request text)
RETURNS json LANGUAGE plpgsql SET lock_timeout = '1s' AS $$
BEGIN
  RETURN json_build_object('id', waxwing._send_request(namespace, topic, request, NULL));
END $$;

CREATE OR REPLACE FUNCTION waxwing.state_show(in_namespace text, of_topic text)
RETURNS json LANGUAGE plpgsql STABLE SET jit = off AS $$
DECLARE
  in_queue text := waxwing._queue_of(of_topic);
  s waxwing.states;
BEGIN
  SELECT * INTO s FROM waxwing.states WHERE namespace = in_namespace AND topic = of_topic;
  RETURN json_build_object('namespace', in_namespace, 'topic', of_topic,
    'version', coalesce(s.version, 0), 'state', s.state, 'changed', waxwing._time(s.changed),
    'waiting', (SELECT count(*) FROM (SELECT FROM waxwing.jobs WHERE status = 'ready'
      AND namespace = in_namespace AND queue = in_queue AND grp = of_topic LIMIT 10000) j),
    'timers', array(SELECT json_build_object('event', kind, 'run_at', waxwing._time(due))
      FROM waxwing.jobs WHERE key IS NOT NULL AND status || '' = 'scheduled'
        AND namespace = in_namespace AND queue = in_queue AND grp = of_topic ORDER BY due),
    'blocked', (SELECT waxwing._job_json(j, false) FROM waxwing.jobs j
      WHERE status || '' = 'held' AND namespace = in_namespace AND grp = of_topic LIMIT 1),
    'outage', (SELECT waxwing._outage(in_namespace, in_queue) FROM waxwing.jobs
      WHERE (status = 'ready' OR status = 'running')
        AND namespace = in_namespace AND queue = in_queue AND grp = of_topic LIMIT 1),
    'failed', array(SELECT waxwing._job_json(j, false) FROM waxwing.jobs j WHERE status = 'failed'
      AND namespace = in_namespace AND queue = in_queue AND grp = of_topic
      ORDER BY due DESC LIMIT 5));
END $$;

-- Deletes the state, the timers and the events that are not done. The answer to a running event
-- does not count.
CREATE OR REPLACE FUNCTION waxwing.state_delete(in_namespace text, of_topic text)
RETURNS json LANGUAGE plpgsql SET lock_timeout = '1s' AS $$
DECLARE
  in_queue text := waxwing._queue_of(of_topic);
  ids bigint[];
  job waxwing.jobs;
  events integer := 0;
BEGIN
  -- An answer that is being stored can add events, so repeat until none is left.
  FOR pass IN 1..100 LOOP
    ids := array(SELECT id FROM waxwing.jobs
      WHERE (key IS NOT NULL OR status = 'ready' OR status || '' = 'held' OR status = 'running'
          OR status = 'failed')
        AND namespace = in_namespace AND queue = in_queue AND grp = of_topic);
    EXIT WHEN ids = '{}';
    FOR job IN DELETE FROM waxwing.jobs WHERE id = ANY (ids) RETURNING * LOOP
      events := events + 1;
      PERFORM waxwing._reply(job, 'failure', '"failed"');
    END LOOP;
  END LOOP;
  DELETE FROM waxwing.states WHERE namespace = in_namespace AND topic = of_topic;
  RETURN json_build_object('deleted', FOUND, 'events', events);
END $$;

-- Changes of tables for the `postgres_changes` channels of Supabase clients. Triggers write each
-- row to the outbox, and each node checks which of its clients may see the row.
--
-- Invariants:
--
-- - A policy or a filter runs only as the client's role, read-only, and can't leave this role.
-- - No statement runs for two tokens. It would evaluate `(SELECT auth.uid())` only once.
-- - The check for a token leaves no setting behind.
-- - A filter runs only on rows that the policies allow.

-- The id of the trigger `waxwing_roles_ID_read`, and of the internal topic `changes:ID`.
CREATE TABLE IF NOT EXISTS waxwing.role_watches (
  id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  relation regclass NOT NULL,
  namespace text NOT NULL,
  roles text[] NOT NULL,
  UNIQUE (namespace, relation)
);

-- Like `read_change`. Clients receive the JSON. Policies read the text of the record, because JSON
-- loses differences, such as that between a JSON null and NULL.
CREATE OR REPLACE FUNCTION waxwing.read_row()
RETURNS trigger LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET TimeZone = 'UTC'
SET DateStyle = 'ISO' SET IntervalStyle = 'postgres' SET extra_float_digits = 1
SET bytea_output = 'hex' AS $$
DECLARE
  new_row text := to_json(NEW);
  old_row text := to_json(OLD);
  message text;
BEGIN
  IF greatest(octet_length(new_row), octet_length(old_row)) <= 1048576 THEN
    message := concat('{"type":"', TG_OP, '","time":"',
      to_char(clock_timestamp(), 'YYYY-MM-DD"T"HH24:MI:SS.MS"Z"'), '"',
      ',"new":{"json":' || new_row || ',"text":' || to_json(concat(NEW)) || '}',
      ',"old":{"json":' || old_row || ',"text":' || to_json(concat(OLD)) || '}', '}');
  END IF;
  message := set_config('waxwing.change',
    CASE WHEN octet_length(message) <= 5242880 THEN message ELSE '"too_large"' END, true);
  RETURN NULL;
END $$;

-- Like `changed`.
CREATE OR REPLACE FUNCTION waxwing.row_changed()
RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
  message text := current_setting('waxwing.change', true);
  cleared text := set_config('waxwing.change', '', true);
  w waxwing.role_watches;
BEGIN
  SELECT * INTO w FROM waxwing.role_watches WHERE id = TG_ARGV[0]::bigint;
  IF NOT FOUND THEN
    IF current_setting('transaction_isolation') = 'read committed' THEN
      RETURN NULL;
    END IF;
    -- The watch is newer than the writer's snapshot. Its channels receive a gap.
    w.id := TG_ARGV[0];
    message := '';
  ELSIF w.relation <> TG_RELID THEN
    IF w.relation NOT IN (SELECT pg_partition_ancestors(TG_RELID)) THEN
      RETURN NULL;
    END IF;
  END IF;
  message := coalesce(nullif(message, ''), 'null');
  INSERT INTO waxwing.outbox (namespace, topic, event, payload, size)
  VALUES ('_waxwing', 'changes:' || w.id, 'change', message::json, octet_length(message));
  PERFORM waxwing._wake('outbox');
  RETURN NULL;
END $$;

-- Returns a JSON list with the results for the first viewers, which take half a second at most.
--
-- | request  | {"rows": [record], "viewers": [{"claims", "rows": [number], "filters"}]}    |
-- | a filter | [{"column", "operator", "negated", "values"}]                               |
-- | a result | {"rows": [number], "filters": [[number]]}, or {"reason", "error"}           |
--
-- The role has no access to this schema, so this function calls none of its others. `path` is the
-- `search_path` for the policies' functions and the filters' operators.
CREATE OR REPLACE FUNCTION waxwing._check_rows(
  relation regclass, role name, path text, request json
) RETURNS text LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan AS $$
DECLARE
  stops timestamptz := clock_timestamp() + '500 ms';
  records text[] := array(SELECT json_array_elements_text(request->'rows'));
  total integer := cardinality(records);
  has_policies boolean := row_security_active(relation);
  type text;
  alias text;
  viewers integer;
  claims text[];
  candidates text[];
  filters text[];
  policies oid[];
  condition text;
  began timestamptz;
  reason text;
  seen integer[];
  matched text;
  results text[] := '{}';
BEGIN
  BEGIN
    PERFORM set_config('role', 'none', true);
    reason := 'unconfined';
  EXCEPTION WHEN insufficient_privilege THEN
  END;
  IF reason IS NOT NULL OR current_user <> role THEN
    RAISE 'the function for the role % was changed; call waxwing.watch again', role;
  END IF;
  SELECT format('%s.%I', relnamespace::regnamespace, relname), quote_ident(relname)
  INTO type, alias FROM pg_class WHERE oid = relation;
  SELECT count(*), array_agg(v->>'claims' ORDER BY place),
    array_agg(translate(v->>'rows', '[]', '{}')::integer[]::text ORDER BY place),
    array_agg((
      SELECT format('WITH w AS MATERIALIZED (SELECT n, $1[n]::%s AS r '
        'FROM pg_catalog.unnest($2) n) SELECT pg_catalog.array_to_string(ARRAY[', type) || string_agg((
          SELECT format('pg_catalog.to_json(ARRAY(SELECT n FROM w WHERE %s))::pg_catalog.text',
            coalesce(string_agg(format('%s((w.r).%I %s)',
              CASE WHEN (c->>'negated')::boolean THEN 'NOT ' END, c->>'column',
              CASE c->>'operator'
                WHEN 'is' THEN 'IS ' || ('{"null": "NULL", "true": "TRUE", "false": "FALSE",
                  "unknown": "UNKNOWN"}'::jsonb->>(c->'values'->>0))
                WHEN 'in' THEN (SELECT 'IN (' || string_agg(quote_nullable(value), ',') || ')'
                  FROM json_array_elements_text(c->'values'))
                ELSE ('{"eq": "=", "neq": "<>", "lt": "<", "lte": "<=", "gt": ">", "gte": ">=",
                  "isdistinct": "IS DISTINCT FROM", "like": "LIKE", "ilike": "ILIKE"}'::jsonb
                  ->>(c->>'operator')) || ' ' || quote_nullable(c->'values'->>0)
              END), ' AND '), 'true'))
          FROM json_array_elements(f) c), ',' ORDER BY number) || '], '','')'
      FROM json_array_elements(v->'filters') WITH ORDINALITY filter (f, number)
    ) ORDER BY place)
  INTO viewers, claims, candidates, filters
  FROM json_array_elements(request->'viewers') WITH ORDINALITY viewer (v, place);
  policies := array(SELECT oid FROM pg_policy
    WHERE polrelid = relation AND polcmd IN ('r', '*') AND polqual IS NOT NULL AND EXISTS (
      SELECT FROM unnest(polroles) r
      WHERE CASE r WHEN 0 THEN true ELSE pg_has_role(r, 'USAGE') END));
  -- A plan keeps the result of a function that reads the claims and is wrongly IMMUTABLE. That can
  -- be any function that is not built in or written in C.
  IF has_policies AND viewers > 1 AND EXISTS (
    SELECT FROM pg_proc WHERE oid >= 16384 AND provolatile = 'i' AND prolang >= 14
      AND pronamespace <> (SELECT oid FROM pg_namespace WHERE nspname = 'waxwing')
  ) THEN
    SET LOCAL plan_cache_mode = force_custom_plan;
  END IF;
  IF EXISTS (SELECT FROM pg_prepared_statements WHERE name = 'waxwing_visible') THEN
    DEALLOCATE waxwing_visible;
  END IF;

  -- Other schemas could overload the functions below that take any type.
  PERFORM set_config('search_path', path, true);
  IF has_policies THEN
    SELECT pg_catalog.format('(%s) AND %s',
      coalesce(string_agg(e.qual, ' OR ') FILTER (WHERE p.polpermissive), 'false'),
      coalesce(string_agg(e.qual, ' AND ') FILTER (WHERE NOT p.polpermissive), 'true'))
    INTO condition
    FROM pg_catalog.pg_policy p,
      pg_catalog.format('(%s)', pg_get_expr(p.polqual, p.polrelid)) e (qual)
    WHERE p.oid = ANY (policies);
    EXECUTE pg_catalog.format('PREPARE waxwing_visible (integer[]) AS SELECT ARRAY(SELECT w.n FROM '
      '(SELECT pg_catalog.unnest(%L::%s[]) AS r, pg_catalog.generate_series(1, %s) AS n '
      'OFFSET 0) w WHERE CASE WHEN w.n = ANY ($1) THEN '
      'EXISTS (SELECT FROM pg_catalog.unnest(ARRAY[w.r]) %s WHERE %s) END)',
      records, type, total, alias, condition);
  END IF;
  FOR i IN 1..viewers LOOP
    began := clock_timestamp();
    EXIT WHEN i > 1 AND began > stops;
    BEGIN
      reason := 'policy_failed';
      matched := set_config('request.jwt.claims', claims[i], true);
      IF has_policies THEN
        EXECUTE 'EXECUTE waxwing_visible(''' || candidates[i] || ''')' INTO seen;
      ELSE
        seen := candidates[i];
      END IF;
      reason := 'invalid_filter';
      matched := '';
      IF filters[i] IS NOT NULL AND (total = 0 OR pg_catalog.cardinality(seen) > 0) THEN
        EXECUTE filters[i] INTO matched USING records, seen;
      END IF;
      IF clock_timestamp() - began > interval '1 s' THEN
        RAISE query_canceled;
      END IF;
      results[i] :=
        pg_catalog.format('{"rows":%s,"filters":[%s]}', pg_catalog.to_json(seen), matched);
      -- A policy may keep the user in a setting. The rollback removes it before the next token.
      RAISE SQLSTATE 'WX200';
    EXCEPTION WHEN query_canceled THEN
      results[i] := '{"reason":"policy_slow","error":"the check took more than 1 s"}';
    WHEN OTHERS OR assert_failure THEN
      IF results[i] IS NULL THEN
        results[i] := pg_catalog.json_build_object('reason', reason, 'error', left(SQLERRM, 300));
      END IF;
    END;
  END LOOP;
  IF has_policies THEN
    DEALLOCATE waxwing_visible;
  END IF;
  RETURN '[' || pg_catalog.array_to_string(results, ',') || ']';
END $$;

-- The name of the function that calls `_check_rows` as a role. It is SECURITY DEFINER, because
-- PostgreSQL refuses RESET ROLE only there.
CREATE OR REPLACE FUNCTION waxwing._as_role(role text) RETURNS text LANGUAGE sql IMMUTABLE AS $$
  SELECT '_as_' || left(encode(sha256(convert_to(role, 'UTF8')), 'hex'), 32)
$$;

-- Creates these functions for the roles of all watches, and drops the others.
CREATE OR REPLACE FUNCTION waxwing._update_roles(wanted text[]) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
  stale record;
  role text;
  may_create boolean;
BEGIN
  FOR stale IN SELECT p.proname, r.rolname FROM pg_proc p JOIN pg_roles r ON r.oid = p.proowner
    WHERE p.pronamespace = 'waxwing'::regnamespace AND p.proname ~ '^_as_[0-9a-f]{32}$'
      AND NOT (p.prosecdef AND p.proname = waxwing._as_role(r.rolname)
        AND EXISTS (SELECT FROM waxwing.role_watches w WHERE r.rolname::text = ANY (w.roles)))
  LOOP
    EXECUTE format('DROP FUNCTION waxwing.%I', stale.proname);
    IF stale.rolname <> current_user THEN
      EXECUTE format('REVOKE EXECUTE ON FUNCTION waxwing._check_rows FROM %I', stale.rolname);
    END IF;
  END LOOP;
  FOREACH role IN ARRAY wanted LOOP
    CONTINUE WHEN to_regproc('waxwing.' || waxwing._as_role(role)) IS NOT NULL;
    may_create := has_schema_privilege(role, 'waxwing', 'CREATE');
    EXECUTE format('CREATE FUNCTION waxwing.%I(regclass, text, json) RETURNS text LANGUAGE sql '
      'SECURITY DEFINER RETURN waxwing._check_rows($1, %L, $2, $3)', waxwing._as_role(role), role);
    -- A new owner needs the right CREATE.
    EXECUTE format('REVOKE ALL ON FUNCTION waxwing.%1$I FROM PUBLIC;'
      'GRANT EXECUTE ON FUNCTION waxwing._check_rows TO %2$I;'
      || CASE WHEN may_create THEN '' ELSE 'GRANT CREATE ON SCHEMA waxwing TO %2$I;' END
      || 'ALTER FUNCTION waxwing.%1$I OWNER TO %2$I;'
      || CASE WHEN may_create THEN '' ELSE 'REVOKE CREATE ON SCHEMA waxwing FROM %2$I' END,
      waxwing._as_role(role), role);
  END LOOP;
END $$;

-- The half of `watch` and `unwatch` that needs the rights of the schema's owner. Returns the id of
-- the watch. Without roles, deletes it; with NULL, in all namespaces.
CREATE OR REPLACE FUNCTION waxwing.store_roles(relation regclass, roles text[], namespace text)
RETURNS SETOF bigint LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
#variable_conflict use_variable
DECLARE
  role text;
  member name;
BEGIN
  PERFORM waxwing._check_owner(relation);
  namespace := CASE WHEN roles IS NOT NULL THEN waxwing._granted(namespace) END;
  roles := coalesce(roles, '{}');
  FOREACH role IN ARRAY roles LOOP
    IF NOT EXISTS (SELECT FROM pg_roles WHERE rolname::text = role) THEN
      PERFORM waxwing._refuse(404, format('there is no role %L', role),
        'check the name, or create it with CREATE ROLE');
    END IF;
    FOREACH member IN ARRAY ARRAY[waxwing._caller(), current_user] LOOP
      IF NOT pg_has_role(member, role, 'USAGE') THEN
        PERFORM waxwing._refuse(403, format('the role %I lacks the rights of %I', member, role),
          format('run: GRANT %I TO %I; the role also needs INHERIT', role, member));
      END IF;
    END LOOP;
  END LOOP;
  IF roles <> '{}' AND NOT (SELECT relrowsecurity FROM pg_class WHERE oid = relation) THEN
    RAISE WARNING 'the table % has no row security, so these roles receive all its rows', relation
      USING HINT = format('to limit them, run: ALTER TABLE %s ENABLE ROW LEVEL SECURITY', relation);
  END IF;
  PERFORM pg_advisory_xact_lock(7400, 1);
  DELETE FROM waxwing.role_watches w WHERE NOT EXISTS (SELECT FROM pg_class WHERE oid = w.relation);
  IF roles = '{}' THEN
    RETURN QUERY DELETE FROM waxwing.role_watches w
    WHERE w.relation = relation AND w.namespace = coalesce(namespace, w.namespace) RETURNING w.id;
  ELSE
    RETURN QUERY INSERT INTO waxwing.role_watches AS w (relation, namespace, roles)
    VALUES (relation, namespace, roles)
    ON CONFLICT ON CONSTRAINT role_watches_namespace_relation_key
    DO UPDATE SET roles = excluded.roles RETURNING w.id;
  END IF;
  PERFORM waxwing._update_roles(roles);
END $$;

-- The description of a table for a role. NULL if the watch does not work for this role. Channels
-- end when it changes, so it has all that their rights and rows depend on, except the policies.
CREATE OR REPLACE FUNCTION waxwing._describe(w waxwing.role_watches, role text)
RETURNS json LANGUAGE plpgsql STABLE AS $$
DECLARE
  names name[] := ARRAY['waxwing_roles_' || w.id || '_read', 'waxwing_roles_' || w.id || '_store'];
BEGIN
  RETURN (
    SELECT json_build_object('id', w.id, 'schema', n.nspname, 'name', c.relname,
      'triggers', t.versions, 'has_policies', c.relrowsecurity,
      'has_old_rows', c.relreplident = 'f', 'is_partitioned', c.relkind = 'p', 'columns', array(
        SELECT json_build_object('name', a.attname, 'number', a.attnum, 'type', y.typname,
          'is_readable', has_schema_privilege(r.oid, n.oid, 'USAGE')
            AND has_column_privilege(r.oid, c.oid, a.attnum, 'SELECT'),
          'is_key', EXISTS (SELECT FROM pg_constraint
            WHERE conrelid = c.oid AND contype = 'p' AND a.attnum = ANY (conkey)),
          'is_plain', y.typnamespace = 'pg_catalog'::regnamespace AND NOT EXISTS (
            SELECT FROM pg_collation WHERE oid = a.attcollation AND NOT collisdeterministic))
        FROM pg_attribute a JOIN pg_type y ON y.oid = a.atttypid
        WHERE a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped ORDER BY a.attnum))
    FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace, pg_roles r, LATERAL (
      SELECT count(*) FILTER (WHERE tgparentid = 0) AS count, sum(version)::text AS versions,
        bool_and(tgenabled IN ('O', 'A')) AS are_enabled
      FROM (
        SELECT 0::oid AS tgparentid, tgenabled, xmin::text::bigint AS version FROM pg_trigger
        WHERE tgrelid = c.oid AND tgname = ANY (names)
        UNION ALL
        SELECT tgparentid, tgenabled, xmin::text::bigint FROM pg_trigger
        WHERE c.relkind = 'p' AND tgname = ANY (names) AND tgparentid <> 0
      ) of_all_partitions
    ) t
    WHERE c.oid = w.relation AND r.rolname = role::name AND role = ANY (w.roles)
      AND t.count = 2 AND t.are_enabled
      -- A trigger does not receive the value of a virtual column.
      AND NOT EXISTS (SELECT FROM pg_attribute WHERE attrelid = c.oid AND attgenerated = 'v'));
END $$;

-- Describes the tables that match a list of [schema, table]. null matches all names.
CREATE OR REPLACE FUNCTION waxwing.changes_tables(in_namespace text, role text, names text)
RETURNS json LANGUAGE plpgsql STABLE SET jit = off AS $$
BEGIN
  RETURN to_json(array(
    SELECT described FROM (
      SELECT waxwing._describe(w, role) AS described FROM waxwing.role_watches w
      JOIN pg_class c ON c.oid = w.relation JOIN pg_namespace n ON n.oid = c.relnamespace
      WHERE w.namespace = in_namespace AND EXISTS (
        SELECT FROM json_array_elements(names::json) name
        WHERE coalesce(name->>0 = n.nspname, true) AND coalesce(name->>1 = c.relname, true))
      ORDER BY w.id OFFSET 0
    ) watched WHERE described IS NOT NULL));
END $$;

CREATE OR REPLACE FUNCTION waxwing._check_as(
  in_namespace text, role text, watch bigint, request json, path text
) RETURNS json LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
  w waxwing.role_watches;
  results text;
  error text;
BEGIN
  SELECT * INTO w FROM waxwing.role_watches
  WHERE id = watch AND namespace = in_namespace AND role = ANY (roles);
  IF FOUND THEN
    BEGIN
      SET LOCAL transaction_read_only = on;
      EXECUTE format('SELECT CASE WHEN set_config(''role'', $1, true) IS NOT NULL '
        'THEN waxwing.%I($2, $3, $4) END', waxwing._as_role(role))
      INTO results USING role, w.relation, path, request;
      -- The rollback of this block undoes the role, and all settings that a policy has made.
      RAISE SQLSTATE 'WX200';
    EXCEPTION WHEN OTHERS OR query_canceled OR assert_failure THEN
      error := CASE WHEN results IS NULL THEN left(SQLERRM, 300) END;
    END;
  END IF;
  -- The description comes last, so it shows each change that has affected the check.
  RETURN json_build_object(
    'table', waxwing._describe(w, role), 'viewers', results::json, 'error', error);
END $$;

-- Runs `_check_rows` as a role. Unlike the other functions, it keeps the node's `search_path`.
CREATE OR REPLACE FUNCTION waxwing.changes_check(
  namespace text, role text, watch text, request text
) RETURNS json LANGUAGE sql
RETURN waxwing._check_as(namespace, role, watch::bigint, request::json,
  pg_catalog.current_setting('search_path'));

-- Has the arguments of Supabase's `realtime.send`, and like it, never fails the caller's write.
-- Its triggers run as the schema's owner, while the session has the role of a user.
CREATE OR REPLACE FUNCTION waxwing.realtime_send(
  payload jsonb, event text, topic text, private boolean DEFAULT true, namespace text DEFAULT NULL
) RETURNS void LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
  hint text;
BEGIN
  IF has_table_privilege('waxwing.outbox', 'INSERT') THEN
    namespace := coalesce(namespace, (SELECT m.namespace FROM waxwing.meta m));
    PERFORM waxwing._check_name('namespace', namespace);
    PERFORM waxwing._publish(namespace, topic, event, payload::json);
  ELSE
    PERFORM waxwing.publish(topic, event, payload::json, namespace);
  END IF;
EXCEPTION WHEN OTHERS THEN
  GET STACKED DIAGNOSTICS hint = PG_EXCEPTION_HINT;
  RAISE WARNING 'waxwing.realtime_send has sent nothing: %',
    concat_ws('; ', SQLERRM, nullif(hint, ''));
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
      coalesce(q.timeout, 30) AS timeout, q.calls,
      coalesce(q.attempts, waxwing._attempts(k.name)) AS attempts,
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
    waxwing._check_name('queue', regexp_replace(queue, '^_state:', 'x')),
    waxwing._check_members('the queue', s, CASE WHEN waxwing._is_state(queue)
      THEN '{name,concurrency,rate,attempts,calls,paused}'::text[]
      ELSE '{name,concurrency,group_limit,rate,timeout,attempts,calls,paused,pull}' END);
  PERFORM waxwing._lock_queue(in_namespace, queue);
  UPDATE waxwing.queues SET
    concurrency = coalesce(waxwing._setting(s, 'concurrency', concurrency, 1, 10000), 32),
    group_limit = waxwing._setting(s, 'group_limit', group_limit, 1, 10000),
    rate = waxwing._setting(s, 'rate', rate, 0.00001, 1000000),
    timeout = coalesce(waxwing._setting(s, 'timeout', timeout, 1, 900), 30),
    attempts = coalesce(waxwing._setting(s, 'attempts', attempts, 1, 1000),
      waxwing._attempts(queue)),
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
    'run_at', CASE WHEN j.status IN ('scheduled', 'ready', 'held') THEN waxwing._time(j.due) END,
    'ended', waxwing._time(j.due - CASE j.status
      WHEN 'done' THEN interval '24 h' WHEN 'failed' THEN interval '14 days' END),
    'payload', CASE WHEN with_payload THEN j.payload END,
    'reply', CASE WHEN with_payload THEN j.reply END)
$$;

-- The newest jobs, without their payloads.
CREATE OR REPLACE FUNCTION waxwing.job_list(
  in_namespace text, in_queue text, with_status text, most text
) RETURNS json LANGUAGE plpgsql STABLE SET enable_seqscan = off SET jit = off AS $$
DECLARE
  statuses text[] := '{scheduled,ready,running,held,done,failed}';
  count integer := least(coalesce(most::integer, 50), 1000);
BEGIN
  IF with_status <> ALL (statuses) THEN
    PERFORM waxwing._refuse(400, format('the status %L is unknown', with_status),
      'use one of: ' || array_to_string(statuses, ', '));
  END IF;
  RETURN to_json(array(
    SELECT waxwing._job_json(newest.job, false)::jsonb - 'payload' - 'reply'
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
  IF job_id ~ '^(job_|event_)?[0-9]{1,18}$' THEN
    SELECT * INTO job FROM waxwing.jobs
    WHERE id = ltrim(job_id, 'job_event')::bigint AND namespace = coalesce(in_namespace, namespace);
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
  UPDATE waxwing.jobs SET status = 'ready', due = now(),
    turn = CASE status WHEN 'held' THEN turn ELSE nextval('waxwing.turns') END,
    attempt = CASE status WHEN 'failed' THEN 0 ELSE attempt END
  WHERE id = ltrim(job_id, 'job_event')::bigint AND status IN ('failed', 'scheduled', 'held');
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
  DELETE FROM waxwing.jobs WHERE id = ltrim(job_id, 'job_event')::bigint AND status <> 'done';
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
  PERFORM waxwing.extend(ltrim(job_id, 'job_event')::bigint, (request::json->>'ticket')::uuid);
  RETURN '{}';
END $$;

CREATE OR REPLACE FUNCTION waxwing.job_finish(in_namespace text, job_id text, request text)
RETURNS json LANGUAGE plpgsql SET lock_timeout = '1s' AS $$
BEGIN
  PERFORM waxwing.job_show(in_namespace, job_id), waxwing._check_zero(request);
  PERFORM waxwing.finish(
    ltrim(job_id, 'job_event')::bigint, (request::json->>'ticket')::uuid, request::json);
  -- The right to a queue includes no right to a topic with state.
  IF request::json->>'status' IN ('done', 'failed') AND EXISTS (
    SELECT FROM json_array_elements((request::json->>'effects')::json) e WHERE e->>'type' = 'send'
  ) THEN
    PERFORM waxwing._refuse(403, 'a worker cannot use the effect send over HTTP',
      'post the event to /v1/topics/TOPIC/events with once, and then finish the job');
  END IF;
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
    'waxwing.delete_watches, waxwing.read_change, waxwing.changed, waxwing.send, '
    'waxwing.store_roles, waxwing.read_row, waxwing.row_changed, waxwing.realtime_send TO %I', grantee);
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
    'states', (SELECT count(*) FROM (SELECT FROM waxwing.states
      WHERE namespace = coalesce(in_namespace, namespace) LIMIT 10000) s),
    'blocked', (SELECT count(*) FROM waxwing.jobs
      WHERE status = 'held' AND namespace = coalesce(in_namespace, namespace)),
    'blocked_topics', array(
      SELECT json_build_object('namespace', namespace, 'topic', grp, 'id', id, 'event', kind,
        'attempt', attempt, 'error', error, 'run_at', waxwing._time(due))
      FROM waxwing.jobs WHERE status = 'held' AND namespace = coalesce(in_namespace, namespace)
      ORDER BY attempt DESC, id LIMIT 20),
    'outages', array(
      SELECT json_build_object('namespace', q->>'namespace', 'queue', q->>'name', 'reason', reason)
      FROM (SELECT q FROM queues WHERE waxwing._is_state(q->>'name')) of_events,
        waxwing._outage(q->>'namespace', q->>'name') reason
      WHERE reason IS NOT NULL LIMIT 20),
    'oldest_transaction', (
      SELECT json_build_object('pid', pid, 'seconds', round(extract(epoch FROM now() - xact_start)))
      FROM pg_stat_activity
      WHERE in_namespace IS NULL AND datname = current_database() AND pid <> pg_backend_pid()
        AND backend_type = 'client backend' AND coalesce(backend_xmin, backend_xid) IS NOT NULL
      ORDER BY xact_start LIMIT 1))
  FROM waxwing.meta m
$$;

REVOKE ALL ON ALL FUNCTIONS IN SCHEMA waxwing FROM PUBLIC;

-- Nodes call these functions with the owner's rights. A role that may create functions in the schema
-- public could otherwise overload the built-in ones that they use.
DO $$
DECLARE
  entry regprocedure;
BEGIN
  FOR entry IN SELECT oid FROM pg_proc
    WHERE pronamespace = 'waxwing'::regnamespace AND proname <> 'changes_check'
      AND (proname !~ '^_' OR proname IN ('_round', '_send_all', '_next_messages', '_lead', '_resign',
        '_advance_cron'))
  LOOP
    EXECUTE format('ALTER FUNCTION %s SET search_path = pg_catalog, pg_temp', entry);
  END LOOP;
END $$;

-- Roles with a grant also get the functions that this version adds.
DO $$
BEGIN
  PERFORM waxwing.allow(g.role, to_json(g.namespaces)::text)
  FROM waxwing.grants g JOIN pg_roles r ON r.rolname = g.role;
END $$;

SELECT set_config(name, current_setting('waxwing.' || name), true)
FROM unnest('{lock_timeout,search_path}'::text[]) name
WHERE current_setting('waxwing.lock_timeout', true) <> '';
