SELECT pg_advisory_xact_lock(7400);

-- Version 5 of the schema: the tables, and the checks that all functions share.
--
-- Invariants:
--
-- - Only the owner of the schema can read or write a table.
-- - A function whose name begins with _ checks no rights, and only the owner may call it. The roles
--   of watches may also call those in `_check_functions`, which have only their caller's rights.

DO $$
BEGIN
  IF current_setting('server_version_num')::integer < 140000
    OR current_setting('server_encoding') <> 'UTF8'
  THEN
    RAISE EXCEPTION USING ERRCODE = 'WX409',
      MESSAGE = format('this database is not supported: it has version %s and the encoding %s',
        current_setting('server_version'), current_setting('server_encoding')),
      HINT = 'use PostgreSQL 14 or later, with the encoding UTF8';
  END IF;
END $$;

-- finish.sql restores these settings for the application's own migration.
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

-- Nodes before 0.4.0 can't use this schema. Their ids differ; see `_has_relay` and `_is_ahead`.
DO $$
DECLARE
  node text;
BEGIN
  EXECUTE format($sql$SELECT min(id) FROM (SELECT dispatcher, until FROM waxwing.meta %s) n (id, until)
    WHERE id !~ '/[0-9A-Z]{18}$' AND until - clock_timestamp() BETWEEN '0 s' AND '35 s'$sql$,
    (SELECT 'UNION SELECT id, until FROM waxwing.nodes' WHERE to_regclass('waxwing.nodes') IS NOT NULL))
  INTO node;
  IF node IS NOT NULL THEN
    RAISE EXCEPTION USING ERRCODE = 'WX409',
      MESSAGE = format('the node %s runs a version before 0.4.0, which cannot use the new schema',
        split_part(node, '/', 1)),
      HINT = 'upgrade all nodes to 0.4.0 first, or stop them and wait 5 seconds';
  END IF;
END $$;
INSERT INTO waxwing.meta (version, lowest) VALUES (5, 4)
ON CONFLICT (one) DO UPDATE SET version = 5, lowest = 4;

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
--
-- Other jobs use `budget` as a mark, and `reply` for their start; see progress.sql and records.sql.
ALTER TABLE waxwing.jobs ADD IF NOT EXISTS budget integer, ADD IF NOT EXISTS reply_to text,
  ADD IF NOT EXISTS expires timestamptz, ADD IF NOT EXISTS reply json;
-- A query with `status || ''` can use no other index of the status, whatever the statistics are.
CREATE INDEX IF NOT EXISTS jobs_held ON waxwing.jobs (namespace, grp) WHERE status || '' = 'held';
CREATE INDEX IF NOT EXISTS jobs_expiring ON waxwing.jobs (expires) WHERE expires IS NOT NULL;

-- The last event of each queue that has found its handler down. The outage lasts while it waits.
CREATE TABLE IF NOT EXISTS waxwing.outages (
  namespace text COLLATE "C" NOT NULL,
  queue text COLLATE "C" NOT NULL,
  event bigint NOT NULL,
  PRIMARY KEY (namespace, queue)
);
-- Version 2 has only the text of the error.
INSERT INTO waxwing.outages SELECT namespace, queue, id FROM waxwing.jobs
WHERE queue LIKE '\_state:%' AND status IN ('ready', 'running')
  AND starts_with(error, 'the handler is down: ')
ON CONFLICT DO NOTHING;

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

CREATE OR REPLACE FUNCTION waxwing._meta() RETURNS waxwing.meta LANGUAGE plpgsql STABLE AS $$
DECLARE
  m waxwing.meta;
BEGIN
  SELECT * INTO m FROM waxwing.meta;
  IF NOT FOUND THEN
    PERFORM waxwing._refuse(503, 'the schema waxwing is empty, as after a dump without data',
      'run: waxwing database migrate');
  END IF;
  RETURN m;
END $$;

CREATE OR REPLACE FUNCTION waxwing._default_namespace() RETURNS text LANGUAGE sql STABLE AS $$
  SELECT (waxwing._meta()).namespace
$$;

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
      waxwing._default_namespace());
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
-- dispatcher polls for the others. All of them send it while a node is idle.
CREATE OR REPLACE FUNCTION waxwing._wake(channel text) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  IF current_setting('waxwing.notify', true) IS DISTINCT FROM 'off'
    AND (pg_try_advisory_xact_lock(7400, hashtext(channel)) OR NOT waxwing._is_polled())
  THEN
    PERFORM pg_notify('waxwing', channel);
  END IF;
END $$;

-- The changes of operators. `author` is the key that has called a node, if one has.
CREATE TABLE IF NOT EXISTS waxwing.audit (
  id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  at timestamptz NOT NULL DEFAULT now(),
  role text NOT NULL,
  author text,
  namespace text,
  action text NOT NULL,
  details json NOT NULL
);

-- Each action keeps its latest records, so a backend that cancels many jobs displaces no others.
CREATE OR REPLACE FUNCTION waxwing._audit(in_namespace text, of_action text, what json)
RETURNS void LANGUAGE plpgsql SET jit = off AS $$
DECLARE
  number bigint;
BEGIN
  INSERT INTO waxwing.audit (role, author, namespace, action, details)
  VALUES (session_user, nullif(current_setting('waxwing.author', true), ''), in_namespace,
    of_action, what)
  RETURNING id INTO number;
  IF number % 1000 = 0 THEN
    DELETE FROM waxwing.audit WHERE id = ANY (array(
      SELECT id FROM waxwing.audit WHERE id = ANY (array(
        SELECT id FROM (
          SELECT id, row_number() OVER (PARTITION BY action ORDER BY id DESC) FROM waxwing.audit
        ) ranked WHERE row_number > 10000))
      FOR UPDATE SKIP LOCKED));
  END IF;
END $$;

-- The cluster that the database belongs to, and the role of its dispatcher.
--
-- Invariant: only the dispatcher and an operator change the cluster. The database is free while
-- `meta.cluster` is NULL, whatever `fingerprints` has.

-- The hashes of the dispatcher's cluster secrets. To add a column to `meta`, a migration would have
-- to wait for each transaction that has published.
CREATE TABLE IF NOT EXISTS waxwing.fingerprints (fingerprint text PRIMARY KEY);

-- Fails if the database belongs to another cluster. One common secret is enough. Only the name is
-- compared if the node or the database has no fingerprint.
CREATE OR REPLACE FUNCTION waxwing._check_cluster(of_cluster text, fingerprints text[])
RETURNS void LANGUAGE plpgsql STABLE AS $$
DECLARE
  bound text := (waxwing._meta()).cluster;
  other text;
BEGIN
  IF bound <> of_cluster THEN
    other := 'the cluster ' || bound;
  ELSIF bound = of_cluster AND fingerprints <> '{}'
    AND (SELECT bool_and(fingerprint <> ALL (fingerprints)) FROM waxwing.fingerprints f)
  THEN
    other := format('a cluster that is also named %s, and has another secret', bound);
  ELSE
    RETURN;
  END IF;
  RAISE EXCEPTION USING ERRCODE = 'WXCLU', MESSAGE = 'the database belongs to ' || other,
    HINT = 'check cluster.name and the cluster secret, or give this cluster its own database; for '
      'a copy, or after an intended change, run: waxwing database claim ' || of_cluster;
END $$;

-- Makes `me` the dispatcher for 5 s, if `me` has the role or the role has been free for `wait` s.
-- The database then belongs to the cluster of `me`.
CREATE OR REPLACE FUNCTION waxwing._request_role(
  me text, of_cluster text, fingerprints text[], wait float8
) RETURNS boolean LANGUAGE plpgsql AS $$
DECLARE
  was_free boolean;
  was_mine boolean;
  ended timestamptz;
  gets_role boolean;
BEGIN
  PERFORM waxwing._follow_clock();
  SELECT cluster IS NULL, dispatcher = me, until INTO was_free, was_mine, ended FROM waxwing.meta
  WHERE dispatcher IS NULL OR dispatcher = me OR until + wait * interval '1 s' <= now() FOR UPDATE;
  gets_role := FOUND;
  -- After the lock, so that only one of two clusters gets a free database.
  PERFORM waxwing._check_cluster(of_cluster, fingerprints);
  IF NOT gets_role THEN
    RETURN false;
  END IF;
  UPDATE waxwing.meta SET cluster = of_cluster, dispatcher = me, until = now() + interval '5 s'
  WHERE one;
  IF ended < now() THEN
    PERFORM waxwing._renew_tickets(with_pushed => was_mine);
  END IF;
  IF was_free OR fingerprints <> '{}' THEN
    DELETE FROM waxwing.fingerprints f WHERE fingerprint <> ALL (fingerprints);
    INSERT INTO waxwing.fingerprints AS f SELECT unnest(fingerprints) ON CONFLICT DO NOTHING;
  END IF;
  RETURN true;
END $$;

CREATE OR REPLACE FUNCTION waxwing._leads(me text) RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN
  RETURN EXISTS (SELECT FROM waxwing.meta WHERE one AND dispatcher = me AND until > now());
END $$;

CREATE OR REPLACE FUNCTION waxwing._resign(me text) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  UPDATE waxwing.meta SET until = least(until, now())
  WHERE dispatcher = me AND NOT waxwing._is_ahead(until);
END $$;

-- The work that a cluster takes over with the database. The jobs include events and timers.
CREATE OR REPLACE FUNCTION waxwing.count_waiting() RETURNS json LANGUAGE sql STABLE AS $$
  SELECT json_build_object(
    'jobs', (SELECT count(*) FROM waxwing.jobs
      WHERE status IN ('scheduled', 'ready', 'running', 'held')),
    'messages', (SELECT count(*) FROM waxwing.outbox))
$$;

-- Gives the database to the cluster with this name. Its dispatcher adds the fingerprints.
CREATE OR REPLACE FUNCTION waxwing.claim(for_cluster text) RETURNS json LANGUAGE plpgsql AS $$
DECLARE
  m waxwing.meta := waxwing._meta();
BEGIN
  UPDATE waxwing.meta SET cluster = for_cluster
  WHERE until IS NULL OR until <= now() OR waxwing._is_ahead(until);
  IF NOT FOUND THEN
    PERFORM waxwing._refuse(409,
      format('the node %s of the cluster %s is using this database',
        split_part(m.dispatcher, '/', 1), m.cluster),
      'check the URL; to take the database from that cluster, stop its nodes first');
  END IF;
  DELETE FROM waxwing.fingerprints WHERE true;
  PERFORM waxwing._audit(NULL, 'claim',
    json_build_object('cluster', for_cluster, 'before', m.cluster));
  RETURN waxwing.count_waiting();
END $$;

-- Lets a busy queue skip the index entries of its past jobs. PostgreSQL keeps those until a vacuum,
-- and reads the row of each one while an old transaction is open.
--
-- Invariants:
--
-- - `running` includes all running jobs of the queue, because each take that starts jobs replaces or
--   deletes the bookmark. So the limits are exact.
-- - A bookmark hides only earlier turns of its group and priority, such as a late commit. Those jobs
--   start when it ends, or when too few jobs follow it.

-- The last job of a take that has filled all slots from one group. Each take writes a new `number`,
-- so that the index has the current row in front of the dead ones.
CREATE TABLE IF NOT EXISTS waxwing.bookmarks (
  namespace text COLLATE "C" NOT NULL,
  queue text COLLATE "C" NOT NULL,
  number bigint GENERATED ALWAYS AS IDENTITY (INCREMENT -1),
  grp text COLLATE "C" NOT NULL,
  priority integer NOT NULL,
  turn bigint NOT NULL,
  running bigint[] NOT NULL,
  since timestamptz NOT NULL,
  until timestamptz NOT NULL,
  PRIMARY KEY (namespace, queue, number)
) WITH (vacuum_truncate = false);

CREATE OR REPLACE FUNCTION waxwing._is_current(mark waxwing.bookmarks)
RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN
  RETURN (clock_timestamp() BETWEEN mark.since AND mark.until) IS TRUE;
END $$;

-- Locks the `count` jobs behind a bookmark, in their order. Returns NULL if there are fewer, or if
-- another group or a lower number of priority has a ready job.
CREATE OR REPLACE FUNCTION waxwing._lock_following(
  mark waxwing.bookmarks, count integer, kinds text[]
) RETURNS bigint[] LANGUAGE plpgsql AS $$
DECLARE
  ids bigint[];
BEGIN
  WITH ready AS NOT MATERIALIZED (
    SELECT * FROM waxwing.jobs
    WHERE namespace = mark.namespace AND queue = mark.queue AND status = 'ready')
  SELECT array(
    SELECT id FROM waxwing.jobs
    WHERE namespace = mark.namespace AND queue = mark.queue AND status = 'ready'
      AND grp = mark.grp AND priority = mark.priority AND turn > mark.turn
      AND coalesce(kind = ANY (kinds), true)
    ORDER BY turn LIMIT count FOR UPDATE SKIP LOCKED)
  INTO ids WHERE coalesce(
    (SELECT grp FROM ready WHERE grp < mark.grp ORDER BY grp LIMIT 1),
    (SELECT grp FROM ready WHERE grp > mark.grp ORDER BY grp LIMIT 1),
    (SELECT grp FROM ready WHERE grp = mark.grp AND priority < mark.priority
      ORDER BY priority LIMIT 1)) IS NULL;
  RETURN CASE WHEN cardinality(ids) = count THEN ids END;
END $$;

-- The first queue behind a given one that has ready jobs or a bookmark. Both are NULL at the end.
CREATE OR REPLACE FUNCTION waxwing._next_ready(INOUT in_namespace text, INOUT in_queue text)
LANGUAGE plpgsql AS $$
DECLARE
  mark waxwing.bookmarks;
  -- This sorts behind all names.
  last text := chr(1114111);
  following record;
BEGIN
  SELECT * INTO mark FROM waxwing.bookmarks WHERE (namespace, queue) > (in_namespace, in_queue)
  ORDER BY namespace, queue, number LIMIT 1;
  IF NOT waxwing._is_current(mark) THEN
    mark := NULL;
  END IF;
  LOOP
    SELECT * INTO following FROM (
      (SELECT namespace, queue FROM waxwing.jobs
        WHERE status = 'ready' AND namespace = in_namespace AND queue > in_queue
          AND queue < CASE WHEN in_namespace = mark.namespace THEN mark.queue ELSE last END
        ORDER BY queue, grp LIMIT 1)
      UNION ALL
      (SELECT namespace, queue FROM waxwing.jobs
        WHERE status = 'ready' AND in_namespace IS DISTINCT FROM mark.namespace
          AND namespace > in_namespace AND namespace < coalesce(mark.namespace, last)
        ORDER BY namespace, queue LIMIT 1)) queues LIMIT 1;
    EXIT WHEN FOUND OR mark.namespace IS NULL OR in_namespace = mark.namespace;
    in_namespace := mark.namespace;
    in_queue := '';
  END LOOP;
  in_namespace := coalesce(following.namespace, mark.namespace);
  in_queue := coalesce(following.queue, mark.queue);
END $$;

CREATE OR REPLACE FUNCTION waxwing._may_have_ready(in_namespace text, in_queue text)
RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN
  RETURN waxwing._is_current((SELECT b FROM waxwing.bookmarks b
      WHERE namespace = in_namespace AND queue = in_queue ORDER BY number LIMIT 1))
    OR (SELECT grp FROM waxwing.jobs WHERE namespace = in_namespace AND queue = in_queue
      AND status = 'ready' ORDER BY grp LIMIT 1) IS NOT NULL;
END $$;

-- Passes a W3C traceparent from the setting `waxwing.traceparent` on to the receiver.
--
-- | of a                    | it waits in                                            |
-- | job                     | `job_traces`                                           |
-- | event, or a batch's end | the first member of `payload` or `then_job`            |
-- | message                 | `outbox.old`, which only changes of rows use otherwise |
--
-- Invariant: a function that serves several traces in one transaction restores the setting.

CREATE TABLE IF NOT EXISTS waxwing.job_traces (job bigint PRIMARY KEY, traceparent text NOT NULL);

-- An invalid value must not fail the application's transaction.
CREATE OR REPLACE FUNCTION waxwing._traceparent() RETURNS text LANGUAGE plpgsql AS $$
DECLARE
  value text COLLATE "C" := nullif(current_setting('waxwing.traceparent', true), '');
BEGIN
  IF value !~ '^00-(?!0{32})[0-9a-f]{32}-(?!0{16})[0-9a-f]{16}-[0-9a-f]{2}$' THEN
    RAISE WARNING 'waxwing.traceparent is invalid, so the trace ends here'
    USING HINT = 'set a W3C traceparent of version 00, or an empty text';
    RETURN NULL;
  END IF;
  RETURN value;
END $$;

-- Changes the setting for this transaction, and returns its previous value.
CREATE OR REPLACE FUNCTION waxwing._swap_trace(value text) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
  previous text := current_setting('waxwing.traceparent', true);
BEGIN
  value := set_config('waxwing.traceparent', coalesce(value, ''), true);
  RETURN previous;
END $$;

-- Adds the current traceparent to an object that has members.
CREATE OR REPLACE FUNCTION waxwing._with_trace(object json) RETURNS json LANGUAGE plpgsql AS $$
DECLARE
  trace text := waxwing._traceparent();
BEGIN
  RETURN CASE WHEN trace IS NULL THEN object ELSE
    format('{"traceparent":"%s",%s', trace, substr(ltrim(object::text, E' \t\r\n'), 2))::json END;
END $$;

-- Reads what `_with_trace` has added, without parsing the object.
CREATE OR REPLACE FUNCTION waxwing._trace_in(object text) RETURNS text LANGUAGE plpgsql AS $$
BEGIN
  RETURN CASE WHEN starts_with(object, '{"traceparent":"') THEN substr(object, 17, 55) END;
END $$;

CREATE OR REPLACE FUNCTION waxwing._trace_of(job_id bigint)
RETURNS text LANGUAGE plpgsql SET enable_seqscan = off AS $$
BEGIN
  RETURN (SELECT traceparent FROM waxwing.job_traces WHERE job = job_id);
END $$;

CREATE OR REPLACE FUNCTION waxwing._delete_trace(job_id bigint)
RETURNS void LANGUAGE plpgsql SET enable_seqscan = off AS $$
BEGIN
  DELETE FROM waxwing.job_traces WHERE job = job_id;
END $$;

-- Calls the function of an HTTP route that enqueues jobs, within the trace of the request.
CREATE OR REPLACE FUNCTION waxwing.call_in_trace(
  namespace text, traceparent text, name text, first text, second text DEFAULT NULL
) RETURNS json LANGUAGE plpgsql AS $$
BEGIN
  PERFORM waxwing._swap_trace(traceparent);
  CASE name
  WHEN 'job_add' THEN RETURN waxwing.job_add(namespace, first, second);
  WHEN 'batch_add' THEN RETURN waxwing.batch_add(namespace, first, second);
  WHEN 'batch_create' THEN RETURN waxwing.batch_create(namespace, first);
  END CASE;
END $$;

-- The record of a job. Its last start is in `jobs.reply`, which the take writes with the ticket. So
-- a job without a result or an error costs no further row. Events have no record.
--
-- Invariant: a record changes only while its job is locked, and is deleted with the job.

CREATE TABLE IF NOT EXISTS waxwing.job_records (
  job_id bigint PRIMARY KEY,
  result json,
  errors jsonb NOT NULL DEFAULT '[]'
);

CREATE OR REPLACE FUNCTION waxwing._microseconds(at timestamptz)
RETURNS bigint LANGUAGE sql STABLE AS $$
  SELECT (date_part('epoch', at) * 1000000)::bigint
$$;

-- A replica that takes over may repeat an id, but not its time. calls.rs has the same format.
CREATE OR REPLACE FUNCTION waxwing._uid(id bigint, created timestamptz)
RETURNS text LANGUAGE sql STABLE AS $$
  SELECT id::text || '-' || to_hex(waxwing._microseconds(created))
$$;

-- This also sees a job that has committed after the calling statement began.
CREATE OR REPLACE FUNCTION waxwing._uid_of(job_id bigint)
RETURNS text LANGUAGE plpgsql SET enable_seqscan = off AS $$
BEGIN
  RETURN (SELECT waxwing._uid(id, created) FROM waxwing.jobs WHERE id = job_id);
END $$;

-- Keeps the last 5 errors.
CREATE OR REPLACE FUNCTION waxwing._record_error(job waxwing.jobs, reason text)
RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  INSERT INTO waxwing.job_records AS r (job_id, errors)
  SELECT job.id, jsonb_build_array(jsonb_build_object('attempt', job.attempt,
    'at', waxwing._time(clock_timestamp()), 'worker', job.reply->>'worker',
    'error', left(reason, 2000), 'traceback', NULL))
  WHERE NOT waxwing._is_state(job.queue)
  ON CONFLICT (job_id) DO UPDATE SET errors = (r.errors - (-5)) || excluded.errors;
END $$;

-- Adds a traceback to the last error. Languages differ in which end of it has the cause.
CREATE OR REPLACE FUNCTION waxwing._record_traceback(id bigint, traceback text)
RETURNS void LANGUAGE plpgsql STRICT SET enable_seqscan = off AS $$
BEGIN
  IF length(traceback) > 8000 THEN
    traceback := left(traceback, 4000) || E'\n...\n' || right(traceback, 4000);
  END IF;
  UPDATE waxwing.job_records SET errors = jsonb_set(errors, '{-1,traceback}', to_jsonb(traceback))
  WHERE job_id = id;
END $$;

-- Returns the reason if it stores no result. A refusal would repeat work that has succeeded.
CREATE OR REPLACE FUNCTION waxwing._record_result(id bigint, value json)
RETURNS text LANGUAGE plpgsql STRICT AS $$
BEGIN
  IF octet_length(value::text) > 65536 THEN
    RETURN 'the result is not stored, because it exceeds 64 KiB; store the data in a table, and '
      'return its id';
  END IF;
  INSERT INTO waxwing.job_records (job_id, result) VALUES (id, value)
  ON CONFLICT (job_id) DO UPDATE SET result = value;
  RETURN NULL;
END $$;

CREATE OR REPLACE FUNCTION waxwing._job_deleted()
RETURNS trigger LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_seqscan = off AS $$
BEGIN
  DELETE FROM waxwing.job_traces WHERE job = OLD.id;
  DELETE FROM waxwing.job_records WHERE job_id = OLD.id;
  RETURN NULL;
END $$;

CREATE OR REPLACE TRIGGER job_deleted AFTER DELETE ON waxwing.jobs
FOR EACH ROW WHEN (NOT starts_with(OLD.queue, '_state:')) EXECUTE FUNCTION waxwing._job_deleted();

-- The life of a job, and cron.
--
-- Invariants:
--
-- - A job starts only while its queue's row is locked, so the limits count in the whole cluster.
-- - A result counts only with the job's current ticket, and commits with its effects.
-- - No statement reads the complete backlog of a queue, except to pass over kinds that a worker
--   lacks. `kinds` is NULL for a worker that takes all.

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
  SET status = state, priority = rank, due = starts, kind = of_kind, payload = data, created = now()
  RETURNING id INTO job;
  PERFORM waxwing._delete_trace(job);
END $$;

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

-- Chooses up to `free` groups that have a ready job and room for it. It begins behind the group
-- `served`, and goes around once at most. `running` has the number of running jobs for each group.
-- Returns the room of each group, and the new `served`.
CREATE OR REPLACE FUNCTION waxwing._choose_groups(
  q waxwing.queues, free integer, running jsonb, skipped text[], kinds text[],
  INOUT served text, OUT groups text[], OUT rooms integer[]
) LANGUAGE plpgsql AS $$
DECLARE
  is_state boolean := waxwing._is_state(q.name);
  current text COLLATE "C" := served;
  first text COLLATE "C";
  following text COLLATE "C";
  laps integer := 0;
  blocked integer := 0;
  room integer;
BEGIN
  groups := '{}';
  WHILE cardinality(groups) < free AND blocked < 200 LOOP
    SELECT grp INTO following FROM waxwing.jobs WHERE namespace = q.namespace AND queue = q.name
      AND status = 'ready' AND grp > current AND coalesce(kind = ANY (kinds), true)
    ORDER BY grp LIMIT 1;
    IF NOT FOUND THEN
      SELECT grp INTO following FROM waxwing.jobs WHERE namespace = q.namespace AND queue = q.name
        AND status = 'ready' AND grp < coalesce(first, current || ' ')
        AND coalesce(kind = ANY (kinds), true)
      ORDER BY grp LIMIT 1;
    END IF;
    laps := laps + (first IS NOT NULL AND following <= current)::integer;
    EXIT WHEN following IS NULL OR laps > 1 OR laps = 1 AND following >= first;
    current := following;
    first := coalesce(first, current);
    room := coalesce(q.group_limit - coalesce((running->>current)::integer, 0), free);
    CONTINUE WHEN room <= 0 OR current = ANY (skipped);
    IF is_state AND waxwing._is_blocked(q.namespace, current) THEN
      blocked := blocked + 1;
    ELSE
      groups := groups || current;
      rooms := rooms || room;
    END IF;
  END LOOP;
  -- The next round continues behind many blocked topics.
  served := CASE WHEN groups <> '{}' THEN groups[cardinality(groups)]
    WHEN blocked = 200 THEN current ELSE served END;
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
-- the free slots equally. A timer keeps its key, so that an answer can still cancel it.
CREATE OR REPLACE FUNCTION waxwing._take(
  q waxwing.queues, wanted integer, held interval, take text, worker text, kinds text[]
) RETURNS SETOF waxwing.jobs LANGUAGE plpgsql AS $$
DECLARE
  prefix text := waxwing._ticket_prefix(take);
  is_state boolean := waxwing._is_state(q.name);
  start json := CASE WHEN NOT is_state
    THEN json_build_object('worker', worker, 'at', waxwing._time(clock_timestamp())) END;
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
  q.group_limit := CASE WHEN is_state THEN 1 ELSE q.group_limit END;
  IF q.rate IS NOT NULL THEN
    q := waxwing._refill(q);
    wanted := least(wanted, floor(q.tokens));
  END IF;
  IF NOT is_state THEN
    SELECT * INTO mark FROM waxwing.bookmarks WHERE namespace = q.namespace AND queue = q.name
    ORDER BY number LIMIT 1;
  END IF;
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
      ids := CASE WHEN is_state THEN waxwing._lock_events(q, chosen.groups) ELSE
        waxwing._lock_jobs(q, chosen.groups, chosen.rooms, free / cardinality(chosen.groups), kinds)
      END;
      -- With a bookmark, such searches take a fiftieth of the time.
      mark.until := CASE WHEN NOT is_state AND cardinality(chosen.groups) = 1
        AND cardinality(ids) = least(free, chosen.rooms[1]) AND cardinality(ids) >= 4
        THEN mark.since + least((clock_timestamp() - mark.since) * 50, '10 s') END;
    END IF;
    RETURN QUERY WITH started AS (
      UPDATE waxwing.jobs j
      SET status = 'running', attempt = j.attempt + 1, due = clock_timestamp() + held,
        key = CASE WHEN is_state THEN j.key END, ready_since = j.due, reply = start,
        ticket = coalesce((prefix || lpad(to_hex(j.id & 4294967295), 8, '0'))::uuid, gen_random_uuid())
      WHERE j.id = ANY (ids) RETURNING j.*
    ) SELECT * FROM started ORDER BY priority, turn;
    total := total + cardinality(ids);
    EXIT WHEN cardinality(ids) = free OR is_state OR mark.until IS NOT NULL;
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
  -- A member has a mark if it depends on the replacement. `_answer_event` wraps its answer.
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
    -- | type        | meaning                              | columns          |
    -- | postponed   | the node must send this result again | ticket           |
    -- | revoked     | the node must close this call        | ticket           |
    -- | sweep_again | more jobs are due                    |                  |
    -- | job         | a job has started                    | up to is_of_page |
    -- | event       | an event has started                 | all              |
    -- | ready_queue | this queue has ready jobs            | namespace, queue |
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
-- | answer   | the answer      | for an event, see `_answer_event`                 |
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
  done := waxwing._store_done(ROW('{%}', NULL, true), (ids, tickets, outcomes, details));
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
    ELSIF result.outcome = 'error' THEN
      PERFORM waxwing._fail_attempt(job, result.detail, is_final);
    ELSIF result.outcome = 'crashed' THEN
      PERFORM waxwing._crash(job, result.detail);
    ELSIF result.outcome = 'oversize' THEN
      PERFORM waxwing._reply(job, 'failure', '"oversize"');
      job.reply_to := NULL;
      PERFORM waxwing._fail_attempt(job, result.detail);
    ELSIF waxwing._is_of_page(job) THEN
      PERFORM waxwing._drop_event(job, CASE result.outcome WHEN 'unsent' THEN 'down' ELSE 'failed' END);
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

-- Starts jobs and events in the offered queues. The queue i shares the limit `rooms[lanes[i]]` with
-- the other queues of its handler. NULL is no limit.
CREATE OR REPLACE FUNCTION waxwing._start_offered(
  offers waxwing.offers, lanes integer[], rooms integer[]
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
    CONTINUE WHEN NOT waxwing._may_have_ready(offers.namespaces[i], offers.queues[i])
      OR NOT waxwing._is_dispatched(offers.namespaces[i], offers.queues[i]);
    q := waxwing._lock_queue(offers.namespaces[i], offers.queues[i]);
    CONTINUE WHEN q.pull;
    wanted := least(slots, offers.counts[i], rooms[lanes[i]]);
    taken := array(SELECT j FROM waxwing._take(q, wanted, waxwing._ticket_time(q.name)) j);
    -- These statements follow the take, so they see the latest state, and the trace of each job.
    IF waxwing._is_state(q.name) THEN
      RETURN QUERY SELECT 'event', j.namespace, j.queue, j.id, j.ticket::text, j.kind, j.grp,
        j.attempt, j.payload, q.timeout, q.calls, q.concurrency, false, x.needs_probe IS TRUE,
        waxwing._is_of_page(j), coalesce(s.state, 'null'),
        coalesce(s.version, 0), floor(extract(epoch FROM clock_timestamp()) * 1000)::bigint
      FROM unnest(taken) j LEFT JOIN waxwing.suspects x ON x.job_id = j.id
      LEFT JOIN waxwing.states s ON s.namespace = j.namespace AND s.topic = j.grp;
    ELSE
      RETURN QUERY SELECT 'job', j.namespace, j.queue, j.id, j.ticket::text, j.kind, j.grp,
        j.attempt, j.payload, q.timeout, q.calls, q.concurrency, x.runs_alone IS TRUE,
        x.needs_probe IS TRUE, false, to_json(t.traceparent), NULL::bigint,
        waxwing._microseconds(j.created)
      FROM unnest(taken) j LEFT JOIN waxwing.suspects x ON x.job_id = j.id
      LEFT JOIN waxwing.job_traces t ON t.job = j.id;
    END IF;
    GET DIAGNOSTICS started = ROW_COUNT;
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

-- Stores results, sweeps, starts jobs, and lists the queues for the next round.
CREATE OR REPLACE FUNCTION waxwing._run_round(
  me text, node_version integer, results waxwing.results, sweeps boolean, offers waxwing.offers,
  lists_after waxwing.queue_name, lanes integer[] DEFAULT '{}', rooms integer[] DEFAULT '{}'
) RETURNS SETOF waxwing.round_row LANGUAGE plpgsql
SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_mergejoin = off SET enable_hashjoin = off
SET lock_timeout = '2s' AS $$
DECLARE
  ticket uuid;
  name waxwing.queue_name;
  -- An assignment is faster than PERFORM.
  setting text;
BEGIN
  setting := set_config('waxwing.notify', 'off', true);
  IF cardinality(results.ids) > 0 THEN
    FOR ticket IN
      SELECT waxwing._store(results.ids, results.tickets, results.outcomes, results.details)
    LOOP
      RETURN NEXT waxwing._notice('postponed', ticket => ticket);
    END LOOP;
    IF 'running' = ANY (results.outcomes) THEN
      RETURN QUERY SELECT n.*
      FROM unnest(results.ids, results.tickets, results.outcomes) r (id, ticket, outcome),
        waxwing._notice('revoked', ticket => r.ticket) n
      WHERE r.outcome = 'running'
        AND r.ticket IS DISTINCT FROM (SELECT j.ticket FROM waxwing.jobs j WHERE j.id = r.id);
    END IF;
  ELSE
    -- If a crash loses this commit, the jobs start again.
    setting := set_config('synchronous_commit', 'off', true);
  END IF;
  IF NOT waxwing._leads(me) THEN
    RETURN;
  END IF;
  IF sweeps THEN
    IF waxwing._sweep() THEN
      RETURN NEXT waxwing._notice('sweep_again');
    END IF;
  END IF;
  RETURN QUERY SELECT * FROM waxwing._start_offered(offers, lanes, rooms);
  FOREACH name IN ARRAY waxwing._ready_queues(lists_after) LOOP
    RETURN NEXT waxwing._notice('ready_queue', name => name);
  END LOOP;
END $$;

-- Finds the job that crashes its process. All jobs that ran there become suspects. The dispatcher
-- and the workers run a suspect alone, so that its next crash harms no other job.
--
-- Invariant: a crash uses a job's last attempt only if the job was a suspect, or no other job ran.

-- | runs_alone  | the job was running in a process that died                                   |
-- | needs_probe | a proxy has failed for the job, so a probe must precede its calls            |
-- | retry_at    | the `due` after the crash; a job that waits for another time has had an answer |
CREATE TABLE IF NOT EXISTS waxwing.suspects (
  job_id bigint PRIMARY KEY,
  runs_alone boolean NOT NULL DEFAULT false,
  needs_probe boolean NOT NULL DEFAULT false,
  retry_at timestamptz
);
ALTER TABLE waxwing.suspects ADD IF NOT EXISTS crashes integer NOT NULL DEFAULT 0;

-- Counts a crash of a job whose attempt has just failed.
CREATE OR REPLACE FUNCTION waxwing._suspect(job waxwing.jobs) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  INSERT INTO waxwing.suspects AS s (job_id, runs_alone, retry_at, crashes)
  SELECT id, NOT waxwing._is_state(queue), due, 1 FROM waxwing.jobs WHERE id = job.id
  ON CONFLICT (job_id) DO UPDATE
  SET runs_alone = excluded.runs_alone, retry_at = excluded.retry_at, crashes = s.crashes + 1;
END $$;

-- Ends the attempt of a locked job whose process has died.
CREATE OR REPLACE FUNCTION waxwing._crash(job waxwing.jobs, reason text)
RETURNS void LANGUAGE plpgsql AS $$
DECLARE
  is_job boolean := NOT waxwing._is_state(job.queue);
BEGIN
  IF is_job AND job.attempt >= (waxwing._settings(job.namespace, job.queue)).attempts
    AND NOT EXISTS (SELECT FROM waxwing.suspects WHERE job_id = job.id AND runs_alone)
    AND (EXISTS (SELECT FROM waxwing.jobs WHERE status = 'running' AND id <> job.id)
      OR EXISTS (SELECT FROM waxwing.suspects WHERE job_id <> job.id))
  THEN
    UPDATE waxwing.jobs SET attempt = attempt - 1 WHERE id = job.id RETURNING * INTO job;
  END IF;
  PERFORM waxwing._fail_attempt(job, reason);
  PERFORM waxwing._suspect(job);
END $$;

-- Forgets the suspects that have ended, or whose latest attempt had an answer.
CREATE OR REPLACE FUNCTION waxwing._clear_suspects() RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  DELETE FROM waxwing.suspects WHERE job_id = ANY (array(
    SELECT job_id FROM waxwing.suspects s WHERE (
      SELECT status IN ('ready', 'running') OR status IN ('scheduled', 'held') AND due = s.retry_at
      FROM waxwing.jobs WHERE id = s.job_id) IS NOT TRUE
    FOR UPDATE SKIP LOCKED));
END $$;

-- Repairs stored times after the database's clock was set back.
--
-- Invariant: rounds and cron run only before `meta.until`. So that column shows how far ahead the
-- clock was.

-- Whether the clock has gone back since it gave a role or a node 5 s. A step of up to 30 s only
-- causes a pause of that length.
CREATE OR REPLACE FUNCTION waxwing._is_ahead(until timestamptz) RETURNS boolean LANGUAGE sql AS $$
  SELECT until > clock_timestamp() + interval '35 s'
$$;

CREATE OR REPLACE FUNCTION waxwing._follow_clock() RETURNS void LANGUAGE plpgsql AS $$
DECLARE
  -- The last known time before the correction.
  reached timestamptz;
  step interval;
BEGIN
  SELECT until - interval '5 s' INTO reached FROM waxwing.meta
  WHERE waxwing._is_ahead(until) FOR UPDATE;
  IF NOT FOUND THEN
    RETURN;
  END IF;
  -- In seconds, because the length of a day depends on the time zone.
  step := extract(epoch FROM reached - now()) * interval '1 s';
  RAISE LOG 'waxwing: the clock has gone back by %; correcting the times of jobs and cron', step;
  -- The dispatcher may still be alive.
  UPDATE waxwing.meta SET until = clock_timestamp() + interval '5 s' WHERE one;
  UPDATE waxwing.queues SET tokens_at = now() WHERE rate IS NOT NULL AND tokens_at > now();
  UPDATE waxwing.crons SET next_at = NULL WHERE error IS NULL;
  UPDATE waxwing.jobs j SET due = now() + held FROM waxwing.queues q, LATERAL (
    SELECT CASE WHEN q.pull THEN q.timeout * interval '1 s' ELSE waxwing._ticket_time(q.name) END
  ) t (held) WHERE q.namespace = j.namespace AND q.name = j.queue
    AND j.status = 'running' AND j.due > now() + held;
  -- Retries, and short delays that began under the wrong clock. A later time may be a fixed date.
  WITH moved AS (
    UPDATE waxwing.jobs SET due = due - step WHERE id = ANY (array(
      SELECT id FROM waxwing.jobs WHERE status IN ('scheduled', 'held')
        AND due BETWEEN reached - interval '10 s' AND reached + interval '61 min'
        AND (ready_since IS NOT NULL OR created > clock_timestamp()) FOR UPDATE SKIP LOCKED))
    RETURNING id)
  UPDATE waxwing.suspects SET retry_at = retry_at - step WHERE job_id IN (TABLE moved);
  UPDATE waxwing.jobs SET expires = expires - step WHERE expires > reached;
  -- As in `_heartbeat`, where the living nodes correct their own rows.
  PERFORM pg_advisory_xact_lock(7400, 2);
  UPDATE waxwing.grantors SET until = until - step WHERE waxwing._is_ahead(until)
    AND id NOT IN (SELECT id FROM waxwing.nodes WHERE NOT waxwing._is_ahead(until));
  UPDATE waxwing.nodes SET until = now() + interval '5 s' WHERE waxwing._is_ahead(until);
  UPDATE waxwing.nodes SET since = since - step WHERE since > clock_timestamp();
END $$;

-- Gives the holders of expired tickets time to extend them, after a time without a dispatcher. The
-- clock has jumped forward, or the holders could not reach the database.
CREATE OR REPLACE FUNCTION waxwing._renew_tickets(with_pushed boolean)
RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  UPDATE waxwing.jobs SET due = now() + waxwing._ticket_time(queue) WHERE id = ANY (array(
    SELECT id FROM waxwing.jobs WHERE status = 'running' AND due < now() + waxwing._ticket_time(queue)
      AND (with_pushed OR (waxwing._settings(namespace, queue)).pull) FOR UPDATE SKIP LOCKED));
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
  INSERT INTO waxwing.outbox (namespace, topic, event, payload, size, old)
  VALUES (namespace, topic, event, payload, octet_length(payload::text),
    to_json(waxwing._traceparent()));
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
-- argument names the columns of the topic and the namespace. changes/formats.sql adds the settings
-- for the format of values.
CREATE OR REPLACE FUNCTION waxwing.read_change()
RETURNS trigger LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
  currency text := set_config('lc_monetary', NULL, true);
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
  IF NOT FOUND THEN
    PERFORM waxwing._warn_of_lost_watch(TG_RELID);
    RETURN NULL;
  ELSIF parts[3] IS NULL THEN
    RETURN NULL;
  ELSIF w.relation <> TG_RELID THEN
    IF w.relation NOT IN (SELECT pg_partition_ancestors(TG_RELID)) THEN
      PERFORM waxwing._warn_of_lost_watch(TG_RELID);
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

-- Like `_granted`, for a namespace with `{column}`. The caller needs every name that it can give.
CREATE OR REPLACE FUNCTION waxwing._granted_template(template text)
RETURNS text LANGUAGE plpgsql AS $$
DECLARE
  caller name := waxwing._caller();
  wanted text := regexp_replace(template, '\{[^{}]*\}', '*', 'g');
BEGIN
  PERFORM waxwing._check_name('namespace', regexp_replace(template, '\{[^{}]*\}', 'x', 'g'));
  IF NOT pg_has_role(caller, current_user, 'USAGE') AND NOT EXISTS (
    SELECT FROM waxwing.grants g JOIN pg_roles r ON r.rolname = g.role, unnest(g.namespaces) pattern
    WHERE pg_has_role(caller, r.oid, 'USAGE') AND waxwing._matches(wanted, pattern)
  ) THEN
    PERFORM waxwing._refuse(403, format('the role %I may not use all of %s', caller, wanted),
      format('name another namespace, or run: waxwing database migrate --grant %s --namespaces %L',
        caller, wanted));
  END IF;
  RETURN template;
END $$;

-- The half of `watch` that needs the rights of the schema's owner.
CREATE OR REPLACE FUNCTION waxwing.store_watch(
  relation regclass, topic text, columns text[], namespace text
) RETURNS bigint LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
#variable_conflict use_variable
DECLARE
  named text[] := waxwing._topic_columns(topic) || waxwing._topic_columns(namespace);
  missing text;
  watch bigint;
BEGIN
  namespace := CASE WHEN namespace LIKE '%{%}%' THEN waxwing._granted_template(namespace)
    ELSE waxwing._granted(namespace) END;
  PERFORM waxwing._check_owner(relation), waxwing._check_text('topic', topic, 1, 1024);
  -- The other watch would continue to send the rows of all tenants.
  SELECT min(w.namespace) INTO missing FROM waxwing.watches w
  WHERE w.relation = relation AND w.topic = topic AND namespace LIKE '%{%}%'
  HAVING NOT bool_or(w.namespace = namespace);
  IF FOUND THEN
    PERFORM waxwing._refuse(409, format('%s has a watch for this topic in %s', relation, missing),
      format('end it first: SELECT waxwing.unwatch(%L, %L)', relation, topic));
  END IF;
  SELECT c INTO missing FROM unnest(named || columns) c
  WHERE NOT EXISTS (SELECT FROM pg_attribute WHERE attrelid = relation AND attname = c AND attnum > 0);
  IF FOUND THEN
    PERFORM waxwing._refuse(400, format('the table %s has no column %L', relation, missing),
      'correct the topic, the namespace or the list of columns; for postgres_changes, write roles => ''{ROLE}''');
  END IF;
  -- A trigger does not receive the value of a virtual column.
  SELECT attname INTO missing FROM pg_attribute
  WHERE attrelid = relation AND attgenerated = 'v' AND NOT attisdropped
    AND (columns IS NULL OR attname = ANY (named || columns));
  IF FOUND THEN
    PERFORM waxwing._refuse(400, format('the column %I of %s is virtual', missing, relation),
      'generate it as STORED, or give a topic and a list of columns without it');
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

DROP FUNCTION IF EXISTS waxwing.watch(regclass, text, text[], text),
  waxwing.watch(regclass, text, text[], text, text[]);

-- With `topic`, rows go to topics. With `roles`, they go to `postgres_changes`; see changes/.
CREATE OR REPLACE FUNCTION waxwing.watch(
  relation regclass, topic text DEFAULT NULL, columns text[] DEFAULT NULL,
  namespace text DEFAULT NULL, roles text[] DEFAULT NULL, leak_hidden_versions boolean DEFAULT false
) RETURNS void LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
  watch bigint;
  command text := 'CREATE OR REPLACE TRIGGER %I AFTER INSERT OR UPDATE OR DELETE ON %s '
    'FOR EACH ROW EXECUTE FUNCTION waxwing.%I(%L)';
BEGIN
  IF topic IS NULL AND (roles IS NULL OR columns IS NOT NULL) THEN
    RAISE EXCEPTION USING ERRCODE = 'WX400', MESSAGE = 'the watch has no topic',
      HINT = 'give it a topic, or only roles; GRANT SELECT limits the columns of a role';
  ELSIF leak_hidden_versions AND roles IS NULL THEN
    RAISE EXCEPTION USING ERRCODE = 'WX400', MESSAGE = 'leak_hidden_versions needs roles',
      HINT = 'give the watch roles, or remove the option; a topic receives every version of a row';
  END IF;
  -- The triggers of a row run in the order of their names.
  IF topic IS NOT NULL THEN
    watch := waxwing.store_watch(relation, topic, columns, namespace);
    EXECUTE format(command, 'waxwing_' || watch || '_read', relation, 'read_change',
      concat(topic, substring(namespace FROM '\{.*\}')));
    EXECUTE format(command, 'waxwing_' || watch || '_store', relation, 'changed', watch);
  END IF;
  IF roles IS NOT NULL THEN
    SELECT waxwing.store_roles(relation, roles, namespace, leak_hidden_versions) INTO watch;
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
    UNION ALL SELECT 'roles_' || waxwing.delete_roles(relation) WHERE topic IS NULL
  LOOP
    EXECUTE format('DROP TRIGGER IF EXISTS %I ON %s', 'waxwing_' || watch || '_read', relation);
    EXECUTE format('DROP TRIGGER IF EXISTS %I ON %s', 'waxwing_' || watch || '_store', relation);
  END LOOP;
  -- A dump without data has the triggers, and not their watches.
  FOR watch IN SELECT tgname FROM pg_trigger t JOIN pg_proc p ON p.oid = t.tgfoid
    WHERE topic IS NULL AND tgrelid = relation AND tgparentid = 0
      AND p.pronamespace = 'waxwing'::regnamespace
  LOOP
    EXECUTE format('DROP TRIGGER %I ON %s', watch, relation);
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

-- What the instances of a cluster share. An instance is a set of linked nodes. A platform runs two
-- of them during a deployment. Nodes are of one instance if they have a tag in common.
--
-- Invariants:
--
-- - A row leaves the outbox only together with a copy for each other instance in `nodes`.
-- - The `epoch` of a node changes if it may have missed messages. The node receives no further row
--   until it has reported a gap.
-- - All current rows of `grantors` are of one instance.

CREATE TABLE IF NOT EXISTS waxwing.nodes (
  id text PRIMARY KEY,
  tags text[] NOT NULL,
  since timestamptz NOT NULL DEFAULT clock_timestamp(),
  until timestamptz NOT NULL,
  epoch uuid NOT NULL DEFAULT gen_random_uuid(),
  -- The highest revision of `removals` that the node has applied.
  applied bigint NOT NULL
) WITH (fillfactor = 20);

-- Published rows that another instance has yet to publish. `reader` is its oldest node.
CREATE TABLE IF NOT EXISTS waxwing.relayed (
  reader text,
  place bigint GENERATED ALWAYS AS IDENTITY,
  LIKE waxwing.outbox,
  PRIMARY KEY (reader, place)
);

-- The ids of the last batch that a dispatcher has read from the outbox. Without the row, a repeated
-- batch only loses its keys, so the table needs no WAL.
CREATE UNLOGGED TABLE IF NOT EXISTS waxwing.last_batch (
  one boolean PRIMARY KEY,
  ids int8multirange NOT NULL
) WITH (fillfactor = 20, vacuum_truncate = false);

-- The nodes that may grant leases. No holder relies on one of their leases after `until`.
CREATE TABLE IF NOT EXISTS waxwing.grantors (
  id text PRIMARY KEY,
  tags text[] NOT NULL,
  until timestamptz NOT NULL,
  next_token bigint NOT NULL
) WITH (fillfactor = 20);

-- `target` is a JSON array of namespace, user and topic, which may be too long for an index.
CREATE TABLE IF NOT EXISTS waxwing.removals (
  hash bytea PRIMARY KEY,
  target text NOT NULL,
  before_s bigint NOT NULL,
  until_s bigint NOT NULL,
  revision bigint NOT NULL UNIQUE,
  UNIQUE (until_s, revision)
);

-- A node without tags is still looking for its instance.
CREATE OR REPLACE FUNCTION waxwing._are_unlinked(one text[], other text[])
RETURNS boolean LANGUAGE sql IMMUTABLE AS $$
  SELECT one <> '{}' AND other <> '{}' AND NOT one && other
$$;

CREATE OR REPLACE FUNCTION waxwing._unlinked(me text)
RETURNS SETOF waxwing.nodes LANGUAGE sql STABLE AS $$
  SELECT other.* FROM waxwing.nodes own, waxwing.nodes other
  WHERE own.id = me AND waxwing._are_unlinked(own.tags, other.tags)
$$;

-- For nodes of version 4: whether a node's id ends with its start, as all do since that version.
CREATE OR REPLACE FUNCTION waxwing._has_relay(node text)
RETURNS boolean LANGUAGE sql IMMUTABLE AS $$
  SELECT node ~ '/[0-9A-Z]{18}$'
$$;

-- Deletes the silent nodes. A linked one receives its messages over links, so it can stay longer.
CREATE OR REPLACE FUNCTION waxwing._forget_nodes(my_tags text[])
RETURNS void LANGUAGE plpgsql AS $$
DECLARE
  gone waxwing.nodes;
BEGIN
  FOR gone IN DELETE FROM waxwing.nodes WHERE until < now() - interval '1 day'
    OR until < now() AND waxwing._are_unlinked(tags, my_tags) RETURNING *
  LOOP
    UPDATE waxwing.nodes SET epoch = DEFAULT
    WHERE tags && gone.tags AND EXISTS (SELECT FROM waxwing.relayed WHERE reader = gone.id);
    DELETE FROM waxwing.relayed WHERE reader NOT IN (SELECT id FROM waxwing.nodes);
  END LOOP;
END $$;

-- Lets `me` grant leases that end before `ends`, unless another instance has this right. Returns
-- the lowest fencing token that `me` may give, or NULL.
CREATE OR REPLACE FUNCTION waxwing._request_leases(
  me text, my_tags text[], ends timestamptz, my_token bigint
) RETURNS bigint LANGUAGE plpgsql AS $$
BEGIN
  IF EXISTS (
    SELECT FROM waxwing.grantors
    WHERE id <> me AND until > now() AND waxwing._are_unlinked(tags, my_tags)
  ) THEN
    RETURN NULL;
  END IF;
  DELETE FROM waxwing.grantors WHERE until < now() AND next_token <= my_token;
  INSERT INTO waxwing.grantors AS g VALUES (me, my_tags, ends, my_token) ON CONFLICT (id)
  DO UPDATE SET tags = my_tags, until = ends, next_token = greatest(g.next_token, my_token);
  RETURN (SELECT coalesce(max(next_token), 0) FROM waxwing.grantors
    WHERE waxwing._are_unlinked(tags, my_tags));
END $$;

-- Lists `me` for `alive` seconds. `ttl` is the longest TTL of its leases, in seconds.
CREATE OR REPLACE FUNCTION waxwing._heartbeat(
  me text, my_tags text[], alive float8, my_applied bigint, ttl float8, my_token bigint,
  OUT my_epoch text, OUT others text[], OUT has_relayed boolean, OUT lowest_token bigint,
  OUT has_removals boolean
) LANGUAGE plpgsql SET jit = off AS $$
DECLARE
  ends timestamptz := now() + alive * interval '1 s';
BEGIN
  PERFORM pg_advisory_xact_lock(7400, 2);
  -- The database may have been down, so the nodes that were alive with `me` get time to return.
  WITH waited AS (
    UPDATE waxwing.nodes n SET until = ends FROM waxwing.nodes own
    WHERE own.id = me AND own.until < now() AND n.until BETWEEN own.until - interval '2 s' AND ends
    RETURNING n.id)
  UPDATE waxwing.grantors SET until = greatest(until, ends) WHERE id IN (TABLE waited)
    AND tags && (SELECT tags FROM waxwing.grantors WHERE tags <> '{}' ORDER BY until DESC LIMIT 1);
  -- Two instances have linked. Their copies would reach the clients of both, so they become a gap.
  WITH joined AS (SELECT id FROM waxwing._unlinked(me) WHERE tags && my_tags),
  dropped AS (
    DELETE FROM waxwing.relayed WHERE EXISTS (TABLE joined)
      AND (reader = me OR reader IN (TABLE joined)) RETURNING reader)
  UPDATE waxwing.nodes n SET epoch = DEFAULT FROM waxwing.nodes r
  WHERE r.id IN (TABLE dropped) AND n.tags && r.tags;
  INSERT INTO waxwing.nodes (id, tags, until, applied) VALUES (me, my_tags, ends, my_applied)
  ON CONFLICT (id) DO UPDATE SET tags = my_tags, until = ends, applied = my_applied;
  PERFORM waxwing._forget_nodes(my_tags);
  my_epoch := (SELECT epoch FROM waxwing.nodes WHERE id = me);
  others := array(SELECT DISTINCT split_part(id, '/', 1) FROM waxwing._unlinked(me) ORDER BY 1);
  has_relayed := EXISTS (SELECT FROM waxwing.relayed WHERE reader = me);
  lowest_token := waxwing._request_leases(me, my_tags, ends + ttl * interval '1 s', my_token);
  has_removals := (SELECT coalesce(max(revision), 0) > my_applied FROM waxwing.removals);
END $$;

-- Deletes the rows that `me` has published, and copies those of the outbox for other instances.
CREATE OR REPLACE FUNCTION waxwing._relay(me text, published bigint[])
RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  DELETE FROM waxwing.relayed
  WHERE reader = me AND place = ANY (array(SELECT -p FROM unnest(published) p WHERE p < 0));
  IF EXISTS (SELECT FROM waxwing._unlinked(me)) THEN
    -- A later dispatcher publishes the rows again. Late copies would follow newer messages.
    PERFORM FROM waxwing.meta WHERE one AND dispatcher = me FOR SHARE;
    IF NOT FOUND THEN
      RETURN;
    END IF;
    INSERT INTO waxwing.relayed
      (reader, id, namespace, topic, event, payload, old, columns, keys, too_large, size, at)
    SELECT n.id, o.* FROM waxwing._unlinked(me) n, waxwing.outbox o
    WHERE o.id = ANY (published)
      AND NOT EXISTS (SELECT FROM waxwing.nodes WHERE tags && n.tags AND since < n.since)
    ORDER BY o.id;
  ELSIF NOT EXISTS (SELECT FROM waxwing.nodes WHERE id = me) THEN
    RETURN;
  END IF;
  PERFORM waxwing._next_messages(NULL, published);
END $$;

-- Like `_next_messages`, but the relayed rows come first. Their ids are negative.
CREATE OR REPLACE FUNCTION waxwing._next_batch(
  me text, my_epoch text, dispatches boolean, published bigint[]
) RETURNS SETOF waxwing.outbox LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
  -- Read first, so that the previous dispatcher has made all its copies.
  leads boolean := dispatches AND waxwing._leads(me);
  my_tags text[];
  last_ids int8multirange;
BEGIN
  IF published <> '{}' THEN
    PERFORM waxwing._relay(me, published);
  END IF;
  SELECT tags INTO my_tags FROM waxwing.nodes WHERE id = me AND epoch::text = my_epoch;
  IF NOT FOUND THEN
    RETURN;
  END IF;
  RETURN QUERY
  SELECT -place, namespace, topic, event, payload, old, columns, keys, too_large, size, at FROM (
    SELECT *, sum(size) OVER (ORDER BY place) - size AS before
    FROM (SELECT * FROM waxwing.relayed WHERE reader = me ORDER BY place LIMIT 1000) f
  ) r WHERE before < 4194304 ORDER BY place;
  IF NOT FOUND AND leads AND NOT EXISTS (
    SELECT FROM waxwing.nodes n JOIN waxwing.relayed ON reader = n.id
    WHERE tags && my_tags AND until > now()
  ) THEN
    SELECT ids INTO last_ids FROM waxwing.last_batch WHERE one;
    RETURN QUERY SELECT * FROM waxwing.outbox
    WHERE id >= lower(last_ids) AND id < upper(last_ids) AND id <@ last_ids ORDER BY id;
    IF NOT FOUND THEN
      RETURN QUERY WITH batch AS (SELECT * FROM waxwing._next_messages(me, '{}')),
      noted AS (
        INSERT INTO waxwing.last_batch
        SELECT true, range_agg(int8range(id, id + 1)) FROM batch HAVING count(*) > 0
        ON CONFLICT (one) DO UPDATE SET ids = excluded.ids)
      SELECT * FROM batch ORDER BY id;
    END IF;
  END IF;
END $$;

-- Returns a revision that includes these removals. The lock makes revisions commit in their order,
-- and the clock keeps them rising after a restore.
CREATE OR REPLACE FUNCTION waxwing._store_removals(
  targets text[], befores bigint[], untils bigint[]
) RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE
  latest bigint;
BEGIN
  PERFORM pg_advisory_xact_lock(7400, 3);
  SELECT greatest(max(revision), extract(epoch FROM clock_timestamp()) * 1e6) INTO latest
  FROM waxwing.removals;
  -- `befores` come from a node's clock, so one wrong clock deletes no removal early.
  DELETE FROM waxwing.removals WHERE until_s <
    least(extract(epoch FROM now())::bigint, (SELECT max(b) FROM unnest(befores) b)) - 3600;
  INSERT INTO waxwing.removals AS r
  SELECT sha256(convert_to(t, 'UTF8')), t, max(b), max(u), latest + row_number() OVER ()
  FROM unnest(targets, befores, untils) given (t, b, u) GROUP BY t
  ON CONFLICT (hash) DO UPDATE SET before_s = greatest(r.before_s, excluded.before_s),
    until_s = greatest(r.until_s, excluded.until_s), revision = excluded.revision
  WHERE excluded.before_s > r.before_s OR excluded.until_s > r.until_s;
  RETURN (SELECT coalesce(max(revision), 0) FROM waxwing.removals);
END $$;

-- Until this Unix time, a node polls no table and needs a NOTIFY for each commit. It is a sequence
-- because writers must see it whatever their snapshot.
CREATE SEQUENCE IF NOT EXISTS waxwing.idle_until;

-- Whether this transaction may omit its NOTIFY. No node then becomes idle before it ends.
CREATE OR REPLACE FUNCTION waxwing._is_polled() RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN
  RETURN pg_try_advisory_xact_lock_shared(7400, 9) AND
    coalesce(pg_sequence_last_value('waxwing.idle_until'), 0) < date_part('epoch', clock_timestamp());
END $$;

-- Whether a round or a recent take may start a ready job. Rounds pass over the queues in
-- `without_handler`, which has 'NAMESPACE QUEUE', or is NULL for a node that runs no rounds. The
-- answer is also true if the search would exceed 200 queues, or 1,000 jobs of a queue.
CREATE OR REPLACE FUNCTION waxwing._may_start(without_handler text[])
RETURNS boolean LANGUAGE plpgsql AS $$
DECLARE
  current waxwing.queue_name := ROW('', '');
  q waxwing.queues;
BEGIN
  FOR i IN 1..200 LOOP
    current := waxwing._next_ready(current.namespace, current.queue);
    IF current.queue IS NULL THEN
      RETURN false;
    END IF;
    q := waxwing._settings(current.namespace, current.queue);
    -- The events of pages expire during a pause.
    CONTINUE WHEN q.paused AND NOT waxwing._is_state(current.queue);
    IF q.pull THEN
      EXIT WHEN EXISTS (
        SELECT FROM (SELECT DISTINCT kinds FROM waxwing.recent_takes WHERE at > now() - interval '1 min'
          AND waxwing._in_scope(scope, current.namespace, current.queue)) takes
        WHERE kinds IS NULL OR (SELECT count(*) = 1000 OR bool_or(kind = ANY (kinds)) FROM (
          SELECT kind FROM waxwing.jobs WHERE queue = current.queue AND namespace = current.namespace
            AND status = 'ready' ORDER BY due LIMIT 1000) oldest));
    ELSE
      EXIT WHEN current.namespace || ' ' || current.queue <> ALL (without_handler);
    END IF;
  END LOOP;
  RETURN true;
END $$;

DROP FUNCTION IF EXISTS waxwing._has_work(), waxwing._enter_idle(text, text, text[], integer, boolean);

-- Whether a round, the outbox, cron or a worker may have something to do within 2 s.
CREATE OR REPLACE FUNCTION waxwing._has_work(without_handler text[] DEFAULT '{}')
RETURNS boolean LANGUAGE plpgsql
SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET enable_bitmapscan = off
SET jit = off AS $$
DECLARE
  soon timestamptz := clock_timestamp() + interval '2 s';
BEGIN
  RETURN (SELECT min(due) FROM waxwing.jobs WHERE status = 'running') IS NOT NULL
    OR waxwing._may_start(without_handler)
    OR EXISTS (SELECT FROM unnest('{scheduled,held,done,failed}'::text[]) s WHERE soon >= (
      SELECT min(due) FROM waxwing.jobs WHERE status = s COLLATE "C" AND status <> 'ready'))
    OR EXISTS (SELECT FROM waxwing.outbox)
    OR EXISTS (SELECT FROM waxwing.job_reports)
    OR EXISTS (SELECT FROM waxwing.batch_changes)
    OR EXISTS (SELECT FROM waxwing.batches WHERE ended < now() - interval '14 days')
    OR EXISTS (SELECT FROM waxwing.crons WHERE next_at IS NULL)
    OR EXISTS (SELECT FROM waxwing.crons WHERE next_at <= soon);
END $$;

-- Returns the dispatcher if `me` may be idle, and otherwise NULL. Renews the role if `me` has it.
-- It follows `_heartbeat`, whose lock keeps nodes from competing for the lock of `_is_polled`.
CREATE OR REPLACE FUNCTION waxwing._enter_idle(
  me text, of_cluster text, fingerprints text[], node_version integer, listens boolean,
  without_handler text[] DEFAULT '{}'
) RETURNS text LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
  m waxwing.meta := waxwing._meta();
BEGIN
  PERFORM waxwing._check_cluster(of_cluster, fingerprints);
  IF (m.cluster = of_cluster AND node_version BETWEEN m.lowest AND m.version
    AND m.until > now() + interval '2 s' AND NOT waxwing._is_ahead(m.until)) IS NOT TRUE
    OR waxwing._has_work(without_handler)
  THEN
    RETURN NULL;
  END IF;
  IF listens THEN
    IF NOT pg_try_advisory_xact_lock(7400, 9) OR waxwing._has_work(without_handler) THEN
      RETURN NULL;
    END IF;
    PERFORM setval('waxwing.idle_until', extract(epoch FROM clock_timestamp())::bigint + 2);
  END IF;
  IF m.dispatcher = me THEN
    PERFORM FROM waxwing.meta WHERE dispatcher = me AND until >= m.until FOR UPDATE SKIP LOCKED;
    IF NOT FOUND OR NOT waxwing._request_role(me, of_cluster, fingerprints, 0) THEN
      RETURN NULL;
    END IF;
  END IF;
  RETURN m.dispatcher;
END $$;

-- Makes all nodes poll, and lets writers omit their NOTIFY.
CREATE OR REPLACE FUNCTION waxwing._leave_idle()
RETURNS void LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
  PERFORM setval('waxwing.idle_until', 1), pg_notify('waxwing', 'jobs');
END $$;

-- Stored history, and the relay between instances. Only nodes know the meaning of the rows.

CREATE TABLE IF NOT EXISTS waxwing.history (
  key bytea PRIMARY KEY,
  value bytea NOT NULL
) WITH (
  autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 20000, vacuum_truncate = false
);

-- Returns the rows from the key `low` on and before `high`: `most` rows, or about `bytes`.
CREATE OR REPLACE FUNCTION waxwing._read_history(low bytea, high bytea, most bigint, bytes bigint)
RETURNS SETOF waxwing.history LANGUAGE sql STABLE SET enable_seqscan = off SET jit = off AS $$
  SELECT key, value FROM (
    SELECT *, sum(length(value)) OVER (ORDER BY key) - length(value) AS before
    FROM (SELECT * FROM waxwing.history WHERE key >= low AND key < high ORDER BY key LIMIT most) f
  ) r WHERE before < bytes ORDER BY key
$$;

-- Deletes the ranges, and then sets the rows. A content of NULL deletes its row.
CREATE OR REPLACE FUNCTION waxwing._write_history(
  lows bytea[], highs bytea[], keys bytea[], contents bytea[]
) RETURNS void LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
BEGIN
  FOR place IN 1..cardinality(lows) LOOP
    DELETE FROM waxwing.history WHERE key >= lows[place] AND key < highs[place];
  END LOOP;
  DELETE FROM waxwing.history
  WHERE key = ANY (array(SELECT k FROM unnest(keys, contents) given (k, c) WHERE c IS NULL));
  INSERT INTO waxwing.history SELECT * FROM unnest(keys, contents) given (k, c) WHERE c IS NOT NULL
  ON CONFLICT (key) DO UPDATE SET value = excluded.value;
END $$;

-- Topics with state. An event is a job whose group is its topic. Its payload has the members of its
-- call. A timer is a scheduled event with its name as `key`.
--
-- Invariants:
--
-- - A topic starts no event while another one is running or held.
-- - The new state, the effects, the reply and the end of an event commit together.
-- - A timer keeps its key even if it has failed, so an answer can always replace or cancel it.

-- In version 2, a failed timer has no key. A newer timer with its name has replaced it.
WITH timers AS (
  SELECT id, id < max(id) OVER (PARTITION BY namespace, grp, kind) OR EXISTS (
    SELECT FROM waxwing.jobs newer WHERE newer.namespace = j.namespace AND newer.queue = j.queue
      AND newer.grp = j.grp AND newer.key = j.kind) AS is_replaced
  FROM waxwing.jobs j WHERE status = 'failed' AND key IS NULL AND starts_with(queue, '_state:')
    AND starts_with(payload::text, '{"type":"timer"')
), replaced AS (
  DELETE FROM waxwing.jobs j USING timers t WHERE j.id = t.id AND t.is_replaced
)
UPDATE waxwing.jobs j SET key = kind FROM timers t WHERE j.id = t.id AND NOT t.is_replaced;

CREATE OR REPLACE FUNCTION waxwing._is_state(queue text) RETURNS boolean LANGUAGE sql IMMUTABLE AS $$
  SELECT starts_with(queue, '_state:')
$$;

-- Whether a page waits for this event. No other job expires.
CREATE OR REPLACE FUNCTION waxwing._is_of_page(job waxwing.jobs)
RETURNS boolean LANGUAGE sql IMMUTABLE AS $$
  SELECT job.expires IS NOT NULL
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
  call := waxwing._with_trace(call);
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
  trace text;
  event bigint;
BEGIN
  PERFORM waxwing._check_name('namespace', namespace), waxwing._check_zero(request);
  PERFORM waxwing._check_members('the event', r, '{event,payload,user,once,traceparent}');
  PERFORM waxwing._check_text('user', r->>'user', 0, 1024);
  trace := waxwing._swap_trace(r->>'traceparent');
  event := waxwing._send(namespace, topic, waxwing._call('event', r->>'event',
    coalesce(r->'payload', '{}'), ',"user":' || to_json(r->>'user')), r->>'once', NULL, reply_to);
  trace := waxwing._swap_trace(trace);
  RETURN event;
END $$;

-- Stores the events that a node has received, and returns one row for each.
--
-- | source  | body                  | also uses                              |
-- | page    | the members of a call | `seconds`, within which it must start  |
-- | leave   | the members of a call | `onces`                                |
-- | request | see `_send_request`   |                                        |
--
-- | outcome  | meaning                                     | columns                 |
-- | awaited  | a reply follows                             | event_id                |
-- | stored   | no reply follows                            | event_id                |
-- | answered | an event with the same `once` is done       | event_id, earlier_reply |
-- | refused  | the event is not stored                     | those of the error      |
CREATE OR REPLACE FUNCTION waxwing._store_events(
  namespaces text[], topics text[], bodies text[], sources text[], onces text[],
  replies_to text[], seconds float8[]
) RETURNS TABLE (
  outcome text, event_id bigint, earlier_reply text, error_state text, error_text text,
  error_hint text
) LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off
SET plan_cache_mode = force_generic_plan SET lock_timeout = '200ms' AS $$
DECLARE
  job waxwing.jobs;
BEGIN
  FOR i IN 1..cardinality(topics) LOOP
    BEGIN
      IF sources[i] = 'page' AND EXISTS (
        SELECT FROM waxwing.jobs WHERE namespace = namespaces[i] AND status = 'ready'
          AND queue = waxwing._queue_of(topics[i]) AND grp = topics[i]
        ORDER BY priority, turn OFFSET 999
      ) THEN
        PERFORM waxwing._refuse(429, '1,000 events of this topic wait', 'try again');
      END IF;
      event_id := CASE sources[i]
        WHEN 'page' THEN waxwing._send(namespaces[i], topics[i], bodies[i]::json, with_once => NULL,
          replies_to => replies_to[i], starts_by => clock_timestamp() + seconds[i] * interval '1 s')
        WHEN 'leave' THEN waxwing._send(namespaces[i], topics[i], bodies[i]::json, onces[i])
        ELSE waxwing._send_request(namespaces[i], topics[i], bodies[i], replies_to[i]) END;
      SELECT * INTO job FROM waxwing.jobs WHERE id = event_id;
      IF job.status = 'failed' AND sources[i] = 'request' THEN
        PERFORM waxwing._refuse(409, 'the first event with this value of once has failed',
          'look at it with: waxwing job show ' || job.id);
      END IF;
      outcome := CASE WHEN job.status = 'done' THEN 'answered'
        WHEN job.reply_to = replies_to[i] THEN 'awaited' ELSE 'stored' END;
      earlier_reply := job.reply;
    EXCEPTION WHEN OTHERS THEN
      outcome := 'refused';
      GET STACKED DIAGNOSTICS
        error_state = RETURNED_SQLSTATE, error_text = MESSAGE_TEXT, error_hint = PG_EXCEPTION_HINT;
      -- An open transaction may hold the `once` of many events.
      PERFORM set_config('lock_timeout', '2ms', true) WHERE error_state = '55P03';
    END;
    RETURN NEXT;
  END LOOP;
END $$;

-- Whether an event of this topic waits for its next attempt.
CREATE OR REPLACE FUNCTION waxwing._is_blocked(in_namespace text, topic text)
RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN
  PERFORM FROM waxwing.jobs WHERE namespace = in_namespace AND grp = topic AND status || '' = 'held';
  RETURN FOUND;
END $$;

-- Locks the first ready event of each topic. A topic starts no event if another transaction has
-- locked its first one.
CREATE OR REPLACE FUNCTION waxwing._lock_events(q waxwing.queues, topics text[])
RETURNS bigint[] LANGUAGE plpgsql AS $$
BEGIN
  RETURN array(
    SELECT unlocked.id FROM unnest(topics) topic, LATERAL (
      SELECT id FROM waxwing.jobs
      WHERE namespace = q.namespace AND queue = q.name AND status = 'ready'
        AND grp = topic COLLATE "C"
      ORDER BY priority, turn LIMIT 1
    ) oldest, LATERAL (
      SELECT id FROM waxwing.jobs WHERE id = oldest.id AND status || '' = 'ready'
      FOR UPDATE SKIP LOCKED
    ) unlocked);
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
      AND status <> 'failed'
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
  trace text;
BEGIN
  result := waxwing._readable(result);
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
    trace := waxwing._swap_trace(waxwing._trace_in(job.payload::text));
    FOREACH effect IN ARRAY effects LOOP
      CASE effect->>'type'
      WHEN 'publish' THEN
        PERFORM waxwing._publish_effect(job, effect, own_topic => job.grp);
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
    trace := waxwing._swap_trace(trace);
  END IF;
  PERFORM waxwing._reply(job, 'answer', summary ||
    CASE WHEN waxwing._is_of_page(job) THEN ',"effects":' || to_json(for_page) ELSE '' END || '}');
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
  SELECT j.error FROM waxwing.outages o JOIN waxwing.jobs j ON j.id = o.event
  WHERE o.namespace = in_namespace AND o.queue = in_queue AND j.status || '' IN ('running', 'ready')
    AND NOT EXISTS (
      SELECT FROM waxwing.queues WHERE namespace = in_namespace AND name = in_queue AND paused)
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
    'running', (SELECT waxwing._job_json(j, false) FROM waxwing.jobs j WHERE status = 'running'
      AND namespace = in_namespace AND queue = in_queue AND grp = of_topic LIMIT 1),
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
  PERFORM waxwing._audit(in_namespace, 'state_delete', json_build_object('topic', of_topic));
  DELETE FROM waxwing.states WHERE namespace = in_namespace AND topic = of_topic;
  RETURN json_build_object('deleted', FOUND, 'events', events);
END $$;

-- Batches: sets of jobs, with a job that starts when all of them have ended.
--
-- Invariants:
--
-- - The end of a job only adds a row to `batch_changes`, so it waits for no other job of its batch.
-- - A batch grows under a shared lock of its row, and ends under an exclusive one. Its end commits
--   with the job `then`.

-- `queues` has the queues of all jobs, for the check of rights.
CREATE TABLE IF NOT EXISTS waxwing.batches (
  id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  namespace text COLLATE "C" NOT NULL,
  once text COLLATE "C",
  then_job json,
  queues text[] NOT NULL,
  total bigint NOT NULL DEFAULT 0,
  done bigint NOT NULL DEFAULT 0,
  failed bigint NOT NULL DEFAULT 0,
  cancelled bigint NOT NULL DEFAULT 0,
  ended timestamptz,
  UNIQUE (namespace, once)
) WITH (fillfactor = 70);
CREATE INDEX IF NOT EXISTS batches_ended ON waxwing.batches (ended) WHERE ended IS NOT NULL;

-- Amounts that the next sweep adds to the counts. A row of zeros only makes it publish the batch.
CREATE TABLE IF NOT EXISTS waxwing.batch_changes (
  id bigint GENERATED ALWAYS AS IDENTITY,
  batch bigint NOT NULL,
  done integer NOT NULL DEFAULT 0,
  failed integer NOT NULL DEFAULT 0,
  cancelled integer NOT NULL DEFAULT 0,
  PRIMARY KEY (batch, id)
) WITH (
  autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 20000, vacuum_truncate = false
);
ALTER TABLE waxwing.batch_changes
  ADD IF NOT EXISTS total integer NOT NULL DEFAULT 0, ADD IF NOT EXISTS queues text[];

CREATE OR REPLACE FUNCTION waxwing._batch_json(b waxwing.batches)
RETURNS jsonb LANGUAGE sql STABLE AS $$
  SELECT jsonb_build_object('id', b.id, 'total', b.total, 'done', b.done, 'failed', b.failed,
    'cancelled', b.cancelled, 'status', CASE WHEN b.ended IS NULL THEN 'running' ELSE 'ended' END)
$$;

CREATE OR REPLACE FUNCTION waxwing._batch(in_namespace text, batch_id text, OUT b waxwing.batches)
LANGUAGE plpgsql AS $$
BEGIN
  IF batch_id ~ '^[0-9]{1,18}$' THEN
    SELECT * INTO b FROM waxwing.batches WHERE id = batch_id::bigint AND namespace = in_namespace;
  END IF;
  IF b.id IS NULL THEN
    PERFORM waxwing._refuse(404, format('there is no batch %L', left(batch_id, 40)),
      'check the id and the namespace; a batch stays 14 days after its end');
  END IF;
END $$;

CREATE OR REPLACE FUNCTION waxwing.add_to_batch(id bigint, jobs json, namespace text DEFAULT NULL)
RETURNS void LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
  b waxwing.batches := waxwing._batch(waxwing._granted(namespace), id::text);
  job json;
  job_id bigint;
  added bigint[] := '{}';
BEGIN
  IF json_typeof(jobs) IS DISTINCT FROM 'array' THEN
    PERFORM waxwing._refuse(400, 'jobs is not a list',
      'give a list such as [{"queue": "mail", "kind": "welcome"}], or [] for no jobs');
  END IF;
  PERFORM waxwing._check_zero(jobs::text);
  PERFORM FROM waxwing.batches o WHERE o.id = b.id AND o.ended IS NULL FOR SHARE;
  IF NOT FOUND THEN
    PERFORM waxwing._refuse(409, format('the batch %s has ended', b.id),
      'add jobs in the transaction that creates the batch, or in one of its jobs');
  END IF;
  FOR job IN SELECT json_array_elements(jobs) LOOP
    IF job->>'key' IS NOT NULL THEN
      PERFORM waxwing._refuse(400, 'a job of a batch has a key', 'remove the key, or use once');
    END IF;
    job_id := waxwing._enqueue_json(b.namespace, job->>'queue', job, '{queue}');
    -- With a known `once`, the id is that of an older job.
    IF job_id = currval('waxwing.jobs_id_seq') THEN
      added := added || job_id;
    END IF;
  END LOOP;
  UPDATE waxwing.jobs j SET budget = -1 WHERE j.id = ANY (added);
  INSERT INTO waxwing.tracked_jobs (job, batch) SELECT unnest(added), b.id;
  INSERT INTO waxwing.batch_changes (batch, total, queues)
  VALUES (b.id, cardinality(added), array(SELECT DISTINCT json_array_elements(jobs)->>'queue'));
END $$;

-- Refuses a job that `_end_batch` could not enqueue. An error there would stop each round.
CREATE OR REPLACE FUNCTION waxwing._check_then(job json) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  PERFORM waxwing._check_zero(job::text);
  PERFORM waxwing._check_members('then', job, '{queue,kind,payload,group,priority}');
  PERFORM waxwing._check_name('queue', job->>'queue'), (job->>'priority')::integer,
    waxwing._check_text('kind', job->>'kind', 1, 255),
    waxwing._check_text('group', job->>'group', 0, 1024),
    waxwing._check_text('payload of then', job->>'payload', 0, 255 * 1024);
  IF json_typeof(job->'payload') NOT IN ('object', 'null') OR job->'payload'->'batch' IS NOT NULL THEN
    PERFORM waxwing._refuse(400, 'the payload of then has no place for the counts',
      'give it a JSON object without the member batch');
  END IF;
END $$;

CREATE OR REPLACE FUNCTION waxwing.enqueue_batch(
  jobs json, then_job json DEFAULT NULL, once text DEFAULT NULL, namespace text DEFAULT NULL
) RETURNS bigint LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
#variable_conflict use_variable
DECLARE
  batch bigint;
BEGIN
  namespace := waxwing._granted(namespace);
  PERFORM waxwing._check_text('value of once', once, 0, 1024);
  IF json_typeof(then_job) <> 'null' THEN
    PERFORM waxwing._check_then(then_job);
    then_job := waxwing._with_trace(then_job);
  END IF;
  WHILE batch IS NULL LOOP
    INSERT INTO waxwing.batches (namespace, once, then_job, queues)
    VALUES (namespace, once, then_job, array_remove(ARRAY[then_job->>'queue'], NULL))
    ON CONFLICT DO NOTHING RETURNING id INTO batch;
    IF FOUND THEN
      PERFORM waxwing.add_to_batch(batch, jobs, namespace);
    ELSE
      SELECT b.id INTO batch FROM waxwing.batches b WHERE b.namespace = namespace AND b.once = once;
    END IF;
  END LOOP;
  RETURN batch;
END $$;

CREATE OR REPLACE FUNCTION waxwing._end_batch(INOUT b waxwing.batches) LANGUAGE plpgsql AS $$
DECLARE
  job json := b.then_job;
  trace text := waxwing._swap_trace(waxwing._trace_in(job::text));
  -- The payload stays text, because jsonb refuses some JSON.
  members text := ltrim(substr(coalesce(job->>'payload', '{}'), 2), E' \t\r\n');
BEGIN
  -- If a crash lost this commit, the job could run under two ids.
  SET LOCAL synchronous_commit TO DEFAULT;
  UPDATE waxwing.batches SET ended = now() WHERE id = b.id RETURNING * INTO b;
  IF job->>'queue' IS NOT NULL THEN
    PERFORM waxwing._enqueue(b.namespace, job->>'queue', job->>'kind',
      concat('{"batch":', waxwing._batch_json(b) - 'status',
        CASE WHEN members <> '}' THEN ',' END, members)::json,
      job->>'group', NULL, (job->>'priority')::integer, NULL, NULL);
  END IF;
  trace := waxwing._swap_trace(trace);
END $$;

-- Updates the counts, ends and publishes batches, and deletes old ones.
CREATE OR REPLACE FUNCTION waxwing._sweep_batches() RETURNS void LANGUAGE plpgsql AS $$
DECLARE
  b waxwing.batches;
  sums record;
BEGIN
  FOR b IN SELECT * FROM waxwing.batches
    WHERE id = ANY (array(SELECT DISTINCT batch FROM waxwing.batch_changes ORDER BY 1 LIMIT 1000))
    FOR UPDATE SKIP LOCKED
  LOOP
    WITH changes AS (DELETE FROM waxwing.batch_changes WHERE batch = b.id RETURNING *)
    SELECT sum(done) AS done, sum(failed) AS failed, sum(cancelled) AS cancelled,
      sum(total) AS total, array(SELECT unnest(queues) FROM changes) AS queues
    INTO sums FROM changes;
    IF b.ended IS NULL AND sums IS NOT NULL THEN
      UPDATE waxwing.batches SET done = done + sums.done, failed = failed + sums.failed,
        cancelled = cancelled + sums.cancelled, total = total + sums.total,
        queues = array(SELECT DISTINCT unnest(queues || sums.queues))
      WHERE id = b.id RETURNING * INTO b;
      IF b.done + b.failed + b.cancelled = b.total THEN
        b := waxwing._end_batch(b);
      END IF;
    END IF;
    PERFORM waxwing._publish(
      b.namespace, 'waxwing:batch:' || b.id, 'progress', waxwing._batch_json(b)::json);
  END LOOP;
  WITH old AS (
    DELETE FROM waxwing.batches WHERE id = ANY (array(
      SELECT id FROM waxwing.batches WHERE ended < now() - interval '14 days'
      ORDER BY ended LIMIT 1000 FOR UPDATE SKIP LOCKED)) RETURNING id
  ) DELETE FROM waxwing.batch_changes WHERE batch = ANY (array(SELECT id FROM old));
END $$;

-- The following functions are for the HTTP routes, like those in operators.sql.

CREATE OR REPLACE FUNCTION waxwing.batch_show(namespace text, id text)
RETURNS json LANGUAGE sql AS $$
  SELECT waxwing._batch(namespace, id);
  WITH added AS (SELECT total, queues FROM waxwing.batch_changes WHERE batch = batch_show.id::bigint)
  SELECT (waxwing._batch_json(b) || jsonb_build_object(
    'total', b.total + (SELECT coalesce(sum(total), 0) FROM added),
    'queues', array(SELECT unnest(b.queues) UNION SELECT unnest(queues) FROM added)))::json
  FROM waxwing.batches b WHERE b.id = batch_show.id::bigint
$$;

CREATE OR REPLACE FUNCTION waxwing.batch_create(namespace text, request text)
RETURNS json LANGUAGE plpgsql SET lock_timeout = '1s' AS $$
DECLARE
  r json := request;
BEGIN
  PERFORM waxwing._check_zero(request), waxwing._check_members('the batch', r, '{jobs,then,once}');
  RETURN json_build_object('id', waxwing.enqueue_batch(r->'jobs', r->'then', r->>'once', namespace));
END $$;

CREATE OR REPLACE FUNCTION waxwing.batch_add(namespace text, id text, request text)
RETURNS json LANGUAGE plpgsql SET lock_timeout = '1s' AS $$
BEGIN
  PERFORM waxwing._check_zero(request), waxwing._check_members('the request', request::json, '{jobs}');
  PERFORM waxwing.add_to_batch(id::bigint, request::json->'jobs', namespace);
  RETURN '{}';
END $$;

-- The progress of jobs, and the topics `waxwing:job:ID` and `waxwing:batch:ID`.
--
-- Invariants:
--
-- - A job has `budget = -1` if it has a row in `tracked_jobs`. The trigger runs for no other job.
-- - A job is published only while its row is locked, so the last message has the current values.
-- - A report locks nothing, so an open transaction of a job delays no round.

-- The jobs that have a batch, a progress or a subscriber. The last two make a job published.
CREATE TABLE IF NOT EXISTS waxwing.tracked_jobs (
  job bigint PRIMARY KEY,
  batch bigint,
  progress json,
  is_published boolean NOT NULL DEFAULT false
);

-- The jobs that the next sweep publishes. Without `progress`, the job keeps its value. `status` is
-- for a job that is deleted by then.
CREATE TABLE IF NOT EXISTS waxwing.job_reports (
  id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  namespace text NOT NULL,
  job bigint NOT NULL,
  status text,
  progress json
) WITH (
  autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 20000, vacuum_truncate = false
);
CREATE INDEX IF NOT EXISTS job_reports_job ON waxwing.job_reports (job, id);

CREATE OR REPLACE FUNCTION waxwing._progress_of(job_id bigint)
RETURNS json LANGUAGE plpgsql STABLE AS $$
BEGIN
  RETURN coalesce(
    (SELECT progress FROM waxwing.job_reports WHERE job = job_id AND progress IS NOT NULL
      ORDER BY id DESC LIMIT 1),
    (SELECT progress FROM waxwing.tracked_jobs WHERE job = job_id));
END $$;

CREATE OR REPLACE FUNCTION waxwing._job_changed()
RETURNS trigger LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_seqscan = off AS $$
DECLARE
  had_ended boolean := OLD.status IN ('done', 'failed');
  status text := coalesce(NEW.status, 'cancelled');
  t waxwing.tracked_jobs;
BEGIN
  IF TG_OP = 'DELETE' THEN
    DELETE FROM waxwing.tracked_jobs WHERE job = OLD.id RETURNING * INTO t;
    IF had_ended THEN
      RETURN NULL;
    END IF;
    PERFORM waxwing._wake('jobs');
  ELSE
    SELECT * INTO t FROM waxwing.tracked_jobs WHERE job = OLD.id;
  END IF;
  IF had_ended OR status IN ('done', 'failed', 'cancelled') THEN
    INSERT INTO waxwing.batch_changes (batch, done, failed, cancelled)
    SELECT id, (status = 'done')::integer - (OLD.status = 'done')::integer,
      (status = 'failed')::integer - (OLD.status = 'failed')::integer, (status = 'cancelled')::integer
    FROM waxwing.batches WHERE id = t.batch AND ended IS NULL;
  END IF;
  IF t.is_published THEN
    INSERT INTO waxwing.job_reports (namespace, job, status) VALUES (OLD.namespace, OLD.id, status);
  END IF;
  RETURN NULL;
END $$;
CREATE OR REPLACE TRIGGER tracked AFTER UPDATE OF status OR DELETE ON waxwing.jobs
FOR EACH ROW WHEN (OLD.budget = -1) EXECUTE FUNCTION waxwing._job_changed();

CREATE OR REPLACE FUNCTION waxwing.progress(
  id bigint, progress json, attempt integer DEFAULT NULL, namespace text DEFAULT NULL
) RETURNS void LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
#variable_conflict use_variable
BEGIN
  namespace := waxwing._granted(namespace);
  PERFORM waxwing._check_text('progress', progress::text, 1, 4096), waxwing._check_zero(progress::text);
  -- The operator refuses half of a surrogate pair, which would make the job's JSON unreadable.
  PERFORM progress->0;
  INSERT INTO waxwing.job_reports (namespace, job, progress)
  SELECT namespace, id, progress FROM waxwing.jobs j
  WHERE j.id = id AND j.namespace = namespace AND j.status || '' = 'running'
    AND j.attempt = coalesce(attempt, j.attempt) AND NOT waxwing._is_state(j.queue);
  IF NOT FOUND THEN
    PERFORM waxwing._refuse(409, format('this attempt of the job %s is not running', id),
      'report progress before the job returns, and in the namespace of the job');
  END IF;
END $$;

-- Stores the newest progress of each job, and publishes jobs and batches.
CREATE OR REPLACE FUNCTION waxwing._sweep_progress() RETURNS void LANGUAGE plpgsql AS $$
DECLARE
  r record;
  j waxwing.jobs;
  newest json;
BEGIN
  FOR r IN SELECT DISTINCT namespace, job
    FROM (SELECT namespace, job FROM waxwing.job_reports ORDER BY id LIMIT 1000) oldest
  LOOP
    SELECT * INTO j FROM waxwing.jobs WHERE id = r.job FOR UPDATE SKIP LOCKED;
    CONTINUE WHEN NOT FOUND AND EXISTS (SELECT FROM waxwing.jobs WHERE id = r.job);
    WITH reports AS (DELETE FROM waxwing.job_reports WHERE job = r.job RETURNING *)
    SELECT (SELECT progress FROM reports WHERE progress IS NOT NULL ORDER BY id DESC LIMIT 1),
      coalesce(j.status,
        (SELECT status FROM reports WHERE status IS NOT NULL ORDER BY id DESC LIMIT 1), 'unknown')
    INTO newest, j.status;
    IF j.id IS NOT NULL THEN
      UPDATE waxwing.jobs SET budget = -1 WHERE id = j.id AND budget IS NULL;
      INSERT INTO waxwing.tracked_jobs AS t (job, progress, is_published) VALUES (j.id, newest, true)
      ON CONFLICT (job) DO UPDATE SET progress = coalesce(newest, t.progress), is_published = true
      RETURNING progress INTO newest;
    END IF;
    PERFORM waxwing._publish(r.namespace, 'waxwing:job:' || r.job, 'progress', json_build_object(
      'id', r.job, 'status', j.status, 'attempt', j.attempt, 'progress', newest));
  END LOOP;
  PERFORM waxwing._sweep_batches();
END $$;

-- Requests a message for topics with a new subscriber. A type is `job` or `batch`.
CREATE OR REPLACE FUNCTION waxwing._follow(namespaces text[], types text[], ids bigint[])
RETURNS void LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_seqscan = off AS $$
BEGIN
  FOR i IN 1..cardinality(ids) LOOP
    IF types[i] = 'job' THEN
      INSERT INTO waxwing.job_reports (namespace, job) SELECT namespace, id FROM waxwing.jobs
      WHERE id = ids[i] AND namespace = namespaces[i] AND NOT waxwing._is_state(queue);
    ELSE
      INSERT INTO waxwing.batch_changes (batch) SELECT id FROM waxwing.batches
      WHERE id = ids[i] AND namespace = namespaces[i];
    END IF;
    IF NOT FOUND THEN
      PERFORM waxwing._publish(namespaces[i], format('waxwing:%s:%s', types[i], ids[i]), 'progress',
        json_build_object('id', ids[i], 'status', 'unknown'));
    END IF;
  END LOOP;
END $$;

-- For the HTTP route, like the functions in operators.sql.
CREATE OR REPLACE FUNCTION waxwing.job_progress(namespace text, job_id text, request text)
RETURNS json LANGUAGE plpgsql AS $$
DECLARE
  r json := request;
BEGIN
  PERFORM waxwing._check_zero(request), waxwing._check_members('the report', r, '{progress,attempt}');
  PERFORM waxwing.progress(
    ltrim(job_id, 'job_event')::bigint, r->'progress', (r->>'attempt')::integer, namespace);
  RETURN '{}';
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
-- - A look-up returns only what a SELECT with the client's role and claims returns.

-- The id of the trigger `waxwing_roles_ID_read`, and of the internal topic `changes:ID`.
CREATE TABLE IF NOT EXISTS waxwing.role_watches (
  id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  relation regclass NOT NULL,
  namespace text NOT NULL,
  roles text[] NOT NULL,
  UNIQUE (namespace, relation)
);

CREATE OR REPLACE FUNCTION waxwing._has_key(relation regclass) RETURNS boolean LANGUAGE sql STABLE
RETURN EXISTS (SELECT FROM pg_index WHERE indrelid = relation AND indisprimary);

-- The watches that send rows as they were written, in spite of row security. The reasons:
--
-- | leak_hidden_versions | the option of `watch`                                      |
-- | no_primary_key       | a watch from version 2, until its table gets a primary key |
DO $$
BEGIN
  IF to_regclass('waxwing.unsafe_watches') IS NULL THEN
    CREATE TABLE waxwing.unsafe_watches (
      id bigint PRIMARY KEY REFERENCES waxwing.role_watches ON DELETE CASCADE,
      reason text NOT NULL
    );
    INSERT INTO waxwing.unsafe_watches
    SELECT id, 'no_primary_key' FROM waxwing.role_watches WHERE NOT waxwing._has_key(relation);
  END IF;
END $$;

-- Whether nodes read each changed row again, by its primary key and as the user.
CREATE OR REPLACE FUNCTION waxwing._looks_up(watch bigint, relation regclass)
RETURNS boolean LANGUAGE plpgsql STABLE AS $$
BEGIN
  RETURN (SELECT relrowsecurity FROM pg_class WHERE oid = relation) AND NOT EXISTS (
    SELECT FROM waxwing.unsafe_watches
    WHERE id = watch AND (reason = 'leak_hidden_versions' OR NOT waxwing._has_key(relation)));
END $$;

-- The member `unsafe_watches` of `overview`. Those that no owner has chosen come first.
CREATE OR REPLACE FUNCTION waxwing._unsafe_watches(in_namespace text)
RETURNS json[] LANGUAGE sql STABLE AS $$
  SELECT array(
    SELECT json_build_object('namespace', w.namespace, 'table', w.relation, 'reason', u.reason)
    FROM waxwing.unsafe_watches u JOIN waxwing.role_watches w USING (id)
    JOIN pg_class c ON c.oid = w.relation
    WHERE w.namespace = coalesce(in_namespace, w.namespace) AND c.relrowsecurity
      AND NOT waxwing._looks_up(w.id, w.relation)
    ORDER BY u.reason = 'leak_hidden_versions', w.id LIMIT 20)
$$;

-- Like `read_change`. Clients receive the JSON. Policies read the text of the record, because JSON
-- loses differences, such as that between a JSON null and NULL.
CREATE OR REPLACE FUNCTION waxwing.read_row()
RETURNS trigger LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
  currency text := set_config('lc_monetary', NULL, true);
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
      PERFORM waxwing._warn_of_lost_watch(TG_RELID);
      RETURN NULL;
    END IF;
    -- The watch is newer than the writer's snapshot. Its channels receive a gap.
    w.id := TG_ARGV[0];
    message := '';
  ELSIF w.relation <> TG_RELID THEN
    IF w.relation NOT IN (SELECT pg_partition_ancestors(TG_RELID)) THEN
      PERFORM waxwing._warn_of_lost_watch(TG_RELID);
      RETURN NULL;
    END IF;
  END IF;
  message := coalesce(nullif(message, ''), 'null');
  INSERT INTO waxwing.outbox (namespace, topic, event, payload, size)
  VALUES ('_waxwing', 'changes:' || w.id, 'change', message::json, octet_length(message));
  PERFORM waxwing._wake('outbox');
  RETURN NULL;
END $$;

-- The functions from here to `_check_rows` run as the client's role, with the settings of
-- `_check_rows`. The role can't look up names in this schema. So only `_check_rows` calls the
-- others: PostgreSQL looks up the names in a RETURN body when it creates the function.

-- Returns true if the caller is this role and can't leave it. Raises an error otherwise.
CREATE OR REPLACE FUNCTION waxwing._check_confined(role name) RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN
  BEGIN
    PERFORM set_config('role', 'none', true);
  EXCEPTION WHEN insufficient_privilege THEN
    IF current_user = role THEN
      RETURN true;
    END IF;
  END;
  RAISE 'the function for the role % was changed; run: waxwing database migrate', role;
END $$;

-- An expression for the numbers of the rows that meet all conditions of a filter. No other function
-- puts a client's text into SQL. It quotes columns and values, and takes all other words from its
-- own lists.
CREATE OR REPLACE FUNCTION waxwing._filter_sql(conditions json) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
  signs jsonb := '{"eq": "=", "neq": "<>", "lt": "<", "lte": "<=", "gt": ">", "gte": ">=",
    "isdistinct": "IS DISTINCT FROM", "like": "LIKE", "ilike": "ILIKE",
    "match": "~", "imatch": "~*"}';
  tests jsonb := '{"null": "IS NULL", "true": "IS TRUE", "false": "IS FALSE",
    "unknown": "IS UNKNOWN"}';
  condition json;
  test text;
  clause text := 'true';
BEGIN
  FOR condition IN SELECT json_array_elements(conditions) LOOP
    CASE condition->>'operator'
    WHEN 'is' THEN
      test := tests->>(condition->'values'->>0);
    WHEN 'in' THEN
      SELECT 'IN (' || string_agg(quote_nullable(value), ',') || ')' INTO test
      FROM json_array_elements_text(condition->'values');
    ELSE
      test := (signs->>(condition->>'operator')) || ' ' || quote_nullable(condition->'values'->>0);
    END CASE;
    clause := format('%s AND %s((w.r).%I %s)', clause,
      CASE WHEN (condition->>'negated')::boolean THEN 'NOT ' END, condition->>'column', test);
  END LOOP;
  RETURN format('pg_catalog.to_json(ARRAY(SELECT n FROM w WHERE %s))', clause);
END $$;

-- The query for all filters of a viewer. It reads only those of the records $1 whose numbers are in
-- $2. So the error of a filter can't reveal a hidden row.
CREATE OR REPLACE FUNCTION waxwing._filters_query(relation regclass, filters text[])
RETURNS text LANGUAGE plpgsql AS $$
BEGIN
  RETURN format('WITH w AS MATERIALIZED (SELECT n, $1[n]::%s AS r FROM pg_catalog.unnest($2) n) '
    'SELECT pg_catalog.to_json(ARRAY[%s])', relation, array_to_string(filters, ','));
END $$;

-- The caller's SELECT policies as one condition: any permissive one, and all restrictive ones. Its
-- names are valid for the `search_path` in `path`.
CREATE OR REPLACE FUNCTION waxwing._policies_sql(relation regclass, path text)
RETURNS text LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
  policies oid[] := array(SELECT oid FROM pg_policy
    WHERE polrelid = relation AND polcmd IN ('r', '*') AND polqual IS NOT NULL AND EXISTS (
      SELECT FROM unnest(polroles) r
      WHERE CASE r WHEN 0 THEN true ELSE pg_has_role(r, 'USAGE') END));
BEGIN
  -- Other schemas could overload the functions below that take any type.
  path := set_config('search_path', path, true);
  RETURN (
    SELECT pg_catalog.format('(%s) AND %s',
      coalesce(string_agg(e.qual, ' OR ') FILTER (WHERE p.polpermissive), 'false'),
      coalesce(string_agg(e.qual, ' AND ') FILTER (WHERE NOT p.polpermissive), 'true'))
    FROM pg_catalog.pg_policy p,
      pg_catalog.format('(%s)', pg_get_expr(p.polqual, p.polrelid)) e (qual)
    WHERE p.oid = ANY (policies));
END $$;

-- The query for those of the numbers $1 whose records the policies allow. Each record gets the name
-- of its table, which the policies use.
CREATE OR REPLACE FUNCTION waxwing._policies_query(relation regclass, records text[], policies text)
RETURNS text LANGUAGE plpgsql AS $$
BEGIN
  RETURN format('SELECT ARRAY(
    SELECT w.n FROM (
      SELECT pg_catalog.unnest(%L::%s[]) AS r, pg_catalog.generate_series(1, %s) AS n OFFSET 0) w
    WHERE CASE WHEN w.n = ANY ($1)
      THEN EXISTS (SELECT FROM pg_catalog.unnest(ARRAY[w.r]) %I WHERE %s) END)',
    records, relation, cardinality(records), (SELECT relname FROM pg_class WHERE oid = relation),
    policies);
END $$;

-- The query that selects the rows with the primary keys of the records $1. It returns the numbers
-- of the unchanged records, those of the changed ones, and their newer versions. A column that the
-- caller may not read keeps its written value, which no client receives.
CREATE OR REPLACE FUNCTION waxwing._look_up_query(relation regclass, records text[])
RETURNS text LANGUAGE plpgsql AS $$
DECLARE
  columns text;
  same_key text;
BEGIN
  SELECT string_agg(format(CASE WHEN has_column_privilege(relation, attnum, 'SELECT')
    THEN 't.%I' ELSE '(w.r).%I' END, attname), ',' ORDER BY attnum)
  INTO columns FROM pg_attribute WHERE attrelid = relation AND attnum > 0 AND NOT attisdropped;
  -- The equality of a type from an extension may be outside the `search_path`.
  SELECT string_agg(
    format('t.%1$I OPERATOR(%2$s.=) (w.r).%1$I', a.attname, c.opcnamespace::regnamespace), ' AND ')
  INTO same_key FROM pg_index i, unnest(i.indkey, i.indclass) k (number, class),
    pg_attribute a, pg_opclass c
  WHERE i.indrelid = relation AND i.indisprimary AND c.oid = k.class
    AND a.attrelid = relation AND a.attnum = k.number;
  RETURN format('SELECT pg_catalog.array_agg(n) FILTER (WHERE is_same),
      pg_catalog.array_agg(n) FILTER (WHERE NOT is_same),
      pg_catalog.array_agg(pg_catalog.concat(r)) FILTER (WHERE NOT is_same)
    FROM (
      SELECT w.n, selected.r, pg_catalog.record_image_eq(selected.r, w.r) AS is_same
      FROM (SELECT pg_catalog.unnest(%1$L::%2$s[]) AS r, pg_catalog.generate_series(1, %3$s) AS n
          OFFSET 0) w,
        LATERAL (SELECT ROW(%4$s)::%2$s AS r FROM %5$s %2$s t WHERE %6$s OFFSET 0) selected
      WHERE w.n = ANY ($1) OFFSET 0) compared',
    records, relation, cardinality(records), columns,
    (SELECT 'ONLY' FROM pg_class WHERE oid = relation AND relkind = 'r'), same_key);
END $$;

-- The JSON of each record, as `read_row` writes it. It is a text, because the operators for JSON
-- fail on some values.
CREATE OR REPLACE FUNCTION waxwing._records_json(relation regclass, records text[], OUT texts text[])
LANGUAGE plpgsql AS $$
DECLARE
  currency text := set_config('lc_monetary', NULL, true);
BEGIN
  EXECUTE format('SELECT ARRAY(SELECT to_json(r::%s)::text FROM unnest($1) r)', relation)
  INTO texts USING records;
END $$;

-- Whether one plan of the policies may serve all viewers. A plan keeps the result of a function
-- that reads the claims and is wrongly IMMUTABLE. That can be any function that is not built in or
-- written in C.
CREATE OR REPLACE FUNCTION waxwing._may_share_plan(viewers json)
RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN
  RETURN json_array_length(viewers) <= 1 OR NOT EXISTS (
    SELECT FROM pg_proc WHERE oid >= 16384 AND provolatile = 'i' AND prolang >= 14
      AND pronamespace <> (SELECT oid FROM pg_namespace WHERE nspname = 'waxwing'));
END $$;

-- Runs the policies, the look-ups and then the filters for each viewer, until the time `stops`.
-- `filters_queries` has one place for each viewer, which is empty if the viewer has no filters.
-- `versions` are the newer records that the look-ups have found. The settings keep their text exact.
CREATE OR REPLACE FUNCTION waxwing._check_viewers(
  stops timestamptz, path text, records text[], viewers json, has_policies boolean,
  policies_query text, looks_up boolean, look_up_query text, shares_plan boolean,
  filters_queries text[], OUT results text[], OUT versions text[]
) LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET plan_cache_mode = force_generic_plan
SET DateStyle = 'ISO' SET IntervalStyle = 'postgres' SET extra_float_digits = 1 AS $$
DECLARE
  -- A join has no records, and checks that its filters are valid.
  is_join boolean := records = '{}';
  first_version integer := cardinality(records) + 1;
  claims text[];
  candidates text[];
  keys text[];
  prepared text;
  began timestamptz;
  step text;
  setting text;
  seen integer[];
  matched text;
  unchanged integer[];
  changed integer[];
  selected text[];
  version text;
  newer integer[];
BEGIN
  SELECT array_agg(v->>'claims' ORDER BY place),
    array_agg(translate(v->>'rows', '[]', '{}')::integer[]::text ORDER BY place),
    array_agg(translate(v->>'keys', '[]', '{}')::integer[]::text ORDER BY place)
  INTO claims, candidates, keys FROM json_array_elements(viewers) WITH ORDINALITY viewer (v, place);
  FOR prepared IN SELECT name FROM pg_prepared_statements
    WHERE name IN ('waxwing_visible', 'waxwing_look_up')
  LOOP
    EXECUTE 'DEALLOCATE ' || prepared;
  END LOOP;
  IF NOT shares_plan THEN
    SET LOCAL plan_cache_mode = force_custom_plan;
  END IF;
  -- Other schemas could overload the functions below that take any type.
  setting := set_config('search_path', path, true);
  IF has_policies THEN
    EXECUTE 'PREPARE waxwing_visible (integer[]) AS ' || policies_query;
  END IF;
  IF looks_up THEN
    EXECUTE 'PREPARE waxwing_look_up (integer[]) AS ' || look_up_query;
  END IF;
  FOR i IN 1..pg_catalog.cardinality(filters_queries) LOOP
    began := clock_timestamp();
    EXIT WHEN i > 1 AND began > stops;
    BEGIN
      step := 'policies';
      setting := set_config('request.jwt.claims', claims[i], true);
      IF has_policies AND (is_join OR candidates[i] <> '{}') THEN
        EXECUTE 'EXECUTE waxwing_visible(''' || candidates[i] || ''')' INTO seen;
      ELSE
        seen := candidates[i];
      END IF;
      IF looks_up THEN
        EXECUTE 'EXECUTE waxwing_look_up(''' || keys[i] || ''')' INTO unchanged, changed, selected;
        newer := '{}';
        FOREACH version IN ARRAY coalesce(selected, '{}') LOOP
          IF pg_catalog.array_position(records, version, first_version) IS NULL THEN
            records := pg_catalog.array_append(records, version);
          END IF;
          newer := pg_catalog.array_append(
            newer, pg_catalog.array_position(records, version, first_version));
        END LOOP;
        seen := pg_catalog.array_cat(seen, pg_catalog.array_cat(unchanged, newer));
      END IF;
      step := 'filters';
      matched := '[]';
      IF filters_queries[i] IS NOT NULL AND (is_join OR pg_catalog.cardinality(seen) > 0) THEN
        EXECUTE filters_queries[i] INTO matched USING records, seen;
      END IF;
      IF clock_timestamp() - began > interval '1 s' THEN
        RAISE query_canceled;
      END IF;
      results[i] := pg_catalog.format('{"rows":%s,"filters":%s%s}', pg_catalog.to_json(seen), matched,
        ',"changed":' || pg_catalog.to_json(changed)::text
          || ',"newer":' || pg_catalog.to_json(newer)::text);
      -- A policy may keep the user in a setting. The rollback removes it before the next token.
      step := 'rollback';
      RAISE SQLSTATE 'WX200';
    EXCEPTION WHEN query_canceled THEN
      results[i] := '{"reason":"policy_slow","error":"the check took more than 1 s"}';
    WHEN OTHERS OR assert_failure THEN
      -- The step decides, because a policy can raise any SQLSTATE.
      CONTINUE WHEN step = 'rollback';
      results[i] := pg_catalog.json_build_object(
        'reason', CASE step WHEN 'policies' THEN 'policy_failed' ELSE 'invalid_filter' END,
        'error', left(SQLERRM, 300));
    END;
  END LOOP;
  IF has_policies THEN
    DEALLOCATE waxwing_visible;
  END IF;
  IF looks_up THEN
    DEALLOCATE waxwing_look_up;
  END IF;
  versions := records[first_version:];
END $$;

-- Returns the results for the first viewers, which take half a second at most.
--
-- | request  | {"rows": [record], "looks_up", "viewers": [viewer]}                                |
-- | a viewer | {"claims", "rows": [number], "keys": [number], "filters": [filter]}                |
-- | a filter | [{"column", "operator", "negated", "values"}]                                      |
-- | response | {"viewers": [result], "versions": [JSON of a record]}                              |
-- | a result | {"rows": [number], "filters": [[number]], "changed": [number], "newer": [number]}, |
-- |          | or {"reason", "error"}                                                             |
--
-- The policies check a viewer's `rows` as they were written, and its `keys` are looked up. Each
-- record in `changed` is replaced by the version at the same place of `newer`. The numbers of the
-- versions follow those of the records.
--
-- `path` is the `search_path` for the policies' functions and the filters' operators.
CREATE OR REPLACE FUNCTION waxwing._check_rows(
  relation regclass, role name, path text, request json
) RETURNS text LANGUAGE sql SET search_path = pg_catalog, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan
RETURN CASE WHEN waxwing._check_confined(role) THEN (
  SELECT format('{"viewers":[%s],"versions":%s}', array_to_string(checked.results, ','),
    CASE checked.versions WHEN '{}' THEN '[]'
      ELSE to_json(waxwing._records_json(relation, checked.versions)) END)
  FROM json_to_record(request) r (rows text[], looks_up boolean, viewers json),
  row_security_active(relation) has_policies,
  waxwing._check_viewers(
    clock_timestamp() + '500 ms', path, r.rows, r.viewers, has_policies,
    policies_query => CASE WHEN has_policies
      THEN waxwing._policies_query(relation, r.rows, waxwing._policies_sql(relation, path)) END,
    looks_up => r.looks_up IS TRUE,
    look_up_query => CASE WHEN r.looks_up THEN waxwing._look_up_query(relation, r.rows) END,
    shares_plan => NOT has_policies OR waxwing._may_share_plan(r.viewers),
    filters_queries => array(
      SELECT CASE WHEN json_array_length(v.filters) > 0 THEN waxwing._filters_query(
        relation, array(SELECT waxwing._filter_sql(json_array_elements(v.filters)))) END
      FROM json_to_recordset(r.viewers) v (filters json))) checked
) END;

-- The functions that the role of a watch may run, as a list for GRANT.
CREATE OR REPLACE FUNCTION waxwing._check_functions() RETURNS text LANGUAGE sql IMMUTABLE
RETURN 'waxwing._check_confined, waxwing._filter_sql, waxwing._filters_query, '
  'waxwing._policies_sql, waxwing._policies_query, waxwing._may_share_plan, '
  'waxwing._look_up_query, waxwing._records_json, waxwing._check_viewers, waxwing._check_rows';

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
      EXECUTE format('REVOKE EXECUTE ON FUNCTION %s FROM %I',
        waxwing._check_functions(), stale.rolname);
    END IF;
  END LOOP;
  FOREACH role IN ARRAY wanted LOOP
    CONTINUE WHEN to_regproc('waxwing.' || waxwing._as_role(role)) IS NOT NULL;
    may_create := has_schema_privilege(role, 'waxwing', 'CREATE');
    EXECUTE format('CREATE FUNCTION waxwing.%I(regclass, text, json) RETURNS text LANGUAGE sql '
      'SECURITY DEFINER RETURN waxwing._check_rows($1, %L, $2, $3)', waxwing._as_role(role), role);
    -- A new owner needs the right CREATE.
    EXECUTE format('REVOKE ALL ON FUNCTION waxwing.%1$I FROM PUBLIC;'
      'GRANT EXECUTE ON FUNCTION %3$s TO %2$I;'
      || CASE WHEN may_create THEN '' ELSE 'GRANT CREATE ON SCHEMA waxwing TO %2$I;' END
      || 'ALTER FUNCTION waxwing.%1$I OWNER TO %2$I;'
      || CASE WHEN may_create THEN '' ELSE 'REVOKE CREATE ON SCHEMA waxwing FROM %2$I' END,
      waxwing._as_role(role), role, waxwing._check_functions());
  END LOOP;
END $$;

DROP FUNCTION IF EXISTS waxwing.store_roles(regclass, text[], text);

-- The half of `watch` that needs the rights of the schema's owner. Returns the id of the watch. An
-- empty list of roles deletes the watch.
CREATE OR REPLACE FUNCTION waxwing.store_roles(
  relation regclass, roles text[], namespace text, leak_hidden_versions boolean DEFAULT false
) RETURNS SETOF bigint LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
#variable_conflict use_variable
DECLARE
  role text;
  member name;
  watch bigint;
BEGIN
  PERFORM waxwing._check_owner(relation);
  namespace := waxwing._granted(namespace);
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
    WHERE w.relation = relation AND w.namespace = namespace RETURNING w.id;
  ELSE
    INSERT INTO waxwing.role_watches AS w (relation, namespace, roles)
    VALUES (relation, namespace, roles)
    ON CONFLICT ON CONSTRAINT role_watches_namespace_relation_key
    DO UPDATE SET roles = excluded.roles RETURNING w.id INTO watch;
    IF leak_hidden_versions THEN
      INSERT INTO waxwing.unsafe_watches VALUES (watch, 'leak_hidden_versions')
      ON CONFLICT (id) DO UPDATE SET reason = excluded.reason;
    ELSE
      DELETE FROM waxwing.unsafe_watches
      WHERE id = watch AND (reason = 'leak_hidden_versions' OR waxwing._has_key(relation));
    END IF;
    IF waxwing._looks_up(watch, relation) AND NOT waxwing._has_key(relation) THEN
      PERFORM waxwing._refuse(400,
        format('the table %s has row security, but no primary key to read a row by', relation),
        'add a primary key; or add leak_hidden_versions => true, if users may receive values '
        'that were removed before they got access');
    END IF;
    RETURN NEXT watch;
  END IF;
  PERFORM waxwing._update_roles(roles);
END $$;

-- Like `delete_watches`, for the watches with roles in all namespaces.
CREATE OR REPLACE FUNCTION waxwing.delete_roles(relation regclass)
RETURNS SETOF bigint LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
#variable_conflict use_variable
BEGIN
  PERFORM waxwing._check_owner(relation);
  PERFORM pg_advisory_xact_lock(7400, 1);
  DELETE FROM waxwing.role_watches w WHERE NOT EXISTS (SELECT FROM pg_class WHERE oid = w.relation);
  RETURN QUERY DELETE FROM waxwing.role_watches w WHERE w.relation = relation RETURNING w.id;
  PERFORM waxwing._update_roles('{}');
END $$;

-- The description of a table for a role. NULL if the watch does not work for this role. Channels
-- end when it changes, so it has all that their rights and rows depend on, except the policies.
CREATE OR REPLACE FUNCTION waxwing._describe(w waxwing.role_watches, role text)
RETURNS json LANGUAGE plpgsql STABLE AS $$
DECLARE
  names name[] := ARRAY['waxwing_roles_' || w.id || '_read', 'waxwing_roles_' || w.id || '_store'];
  looks_up boolean := waxwing._looks_up(w.id, w.relation);
BEGIN
  RETURN (
    SELECT json_build_object('id', w.id, 'schema', n.nspname, 'name', c.relname,
      'triggers', t.versions, 'has_policies', c.relrowsecurity, 'looks_up', looks_up,
      'has_old_rows', c.relreplident = 'f' AND NOT looks_up,
      'is_partitioned', c.relkind = 'p', 'columns', array(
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
  RETURN json_build_object('table', waxwing._describe(w, role), 'error', error,
    'viewers', results::json->'viewers', 'versions', results::json->'versions');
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
    namespace := coalesce(namespace, waxwing._default_namespace());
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

-- No setting of a session changes the JSON of a row. `lc_monetary` also decides what an amount of
-- `money` means. So these functions reset it to its default, and the clause here restores it.
DO $$
DECLARE
  name text;
BEGIN
  FOREACH name IN ARRAY '{read_change,read_row,_records_json}'::text[] LOOP
    EXECUTE format('ALTER FUNCTION waxwing.%I SET TimeZone = ''UTC'' SET DateStyle = ISO '
      'SET IntervalStyle = postgres SET extra_float_digits = 1 SET bytea_output = hex '
      'SET quote_all_identifiers = off SET lc_monetary = ''C''', name);
  END LOOP;
END $$;

-- Finds and repairs what a dump without data, owners or rights has left out.
--
-- Invariant: the owner of `meta` owns all objects, except the functions that `_as_role` names.

CREATE OR REPLACE FUNCTION waxwing._owner() RETURNS regrole LANGUAGE sql STABLE AS $$
  SELECT relowner::regrole FROM pg_class WHERE oid = 'waxwing.meta'::regclass
$$;

-- The roles of all watches. A role is usable if it exists, and the owner has its rights.
CREATE OR REPLACE FUNCTION waxwing._watch_roles()
RETURNS TABLE (role text, id oid, is_usable boolean) LANGUAGE sql STABLE AS $$
  SELECT DISTINCT listed, r.oid, coalesce(pg_has_role(waxwing._owner(), r.oid, 'USAGE'), false)
  FROM waxwing.role_watches w JOIN pg_class c ON c.oid = w.relation
  CROSS JOIN unnest(w.roles) listed LEFT JOIN pg_roles r ON r.rolname::text = listed
$$;

-- The statements that correct the owners and the rights, in their order.
CREATE OR REPLACE FUNCTION waxwing._repairs() RETURNS SETOF text LANGUAGE plpgsql STABLE AS $$
DECLARE
  home oid := 'waxwing'::regnamespace;
  owner regrole := waxwing._owner();
BEGIN
  -- A table takes the sequence of its id along, so the tables come before the sequences.
  RETURN QUERY SELECT format('ALTER %s %s OWNER TO %s',
    CASE relkind WHEN 'c' THEN 'TYPE' ELSE 'TABLE' END, oid::regclass, owner)
  FROM pg_class WHERE relnamespace = home AND relkind IN ('r', 'S', 'c') AND relowner <> owner
  ORDER BY relkind = 'S';
  RETURN QUERY SELECT format('ALTER FUNCTION %s OWNER TO %s', oid::regprocedure, owner)
  FROM pg_proc WHERE pronamespace = home AND proowner <> owner AND proname !~ '^_as_[0-9a-f]{32}$';
  RETURN QUERY SELECT format('REVOKE ALL ON FUNCTION %s FROM PUBLIC', oid::regprocedure)
  FROM pg_proc WHERE pronamespace = home AND has_function_privilege('public', oid, 'EXECUTE');
  -- Only new and restored functions are open to all. At other times, an operator's REVOKE stays.
  IF FOUND THEN
    RETURN QUERY SELECT format('SELECT waxwing.allow(%L, %L)', g.role, to_json(g.namespaces))
    FROM waxwing.grants g JOIN pg_roles r ON r.rolname = g.role;
    RETURN QUERY SELECT format('GRANT EXECUTE ON FUNCTION %s TO %s',
      waxwing._check_functions(), proowner::regrole)
    FROM pg_proc WHERE pronamespace = home AND proname = waxwing._as_role(pg_get_userbyid(proowner));
  END IF;
  RETURN QUERY SELECT format('DROP FUNCTION %s', oid::regprocedure)
  FROM pg_proc WHERE pronamespace = home AND proname ~ '^_as_[0-9a-f]{32}$'
    AND proname <> waxwing._as_role(pg_get_userbyid(proowner));
  RETURN QUERY SELECT format('SELECT waxwing._update_roles(%L)', ARRAY[role])
  FROM waxwing._watch_roles() WHERE is_usable AND NOT EXISTS (
    SELECT FROM pg_proc
    WHERE pronamespace = home AND proname = waxwing._as_role(role)::name AND proowner = id);
END $$;

-- Returns whether anything was wrong.
CREATE OR REPLACE FUNCTION waxwing.repair()
RETURNS json LANGUAGE plpgsql SET lock_timeout = '800ms' AS $$
DECLARE
  statement text;
BEGIN
  PERFORM pg_advisory_xact_lock(7400);
  FOREACH statement IN ARRAY array(SELECT waxwing._repairs()) LOOP
    EXECUTE statement;
  END LOOP;
  RETURN to_json(statement IS NOT NULL);
EXCEPTION WHEN lock_not_available THEN
  PERFORM waxwing._refuse(409, 'an open transaction uses the tables of the schema waxwing',
    'try again when it has ended');
END $$;

CREATE OR REPLACE FUNCTION waxwing.set_owner(role text) RETURNS json LANGUAGE plpgsql
SET lock_timeout = '800ms' AS $$
BEGIN
  PERFORM waxwing._check_role(role);
  PERFORM waxwing._audit(NULL, 'set_owner', json_build_object('role', role));
  EXECUTE format(
    'ALTER SCHEMA waxwing OWNER TO %1$I; ALTER TABLE waxwing.meta OWNER TO %1$I', role);
  RETURN waxwing.repair();
END $$;

-- The triggers whose watch is missing. A dump without data has only the triggers.
CREATE OR REPLACE FUNCTION waxwing._lost_watches()
RETURNS TABLE (relation regclass, id bigint) LANGUAGE sql STABLE AS $$
  SELECT tgrelid::regclass, substring(tgname FROM '[0-9]{1,9}')::bigint FROM pg_trigger
  WHERE tgfoid IN ('waxwing.changed'::regproc, 'waxwing.row_changed'::regproc) AND tgparentid = 0
    AND (tgrelid, tgname::text) NOT IN (
      SELECT w.relation::oid, format('waxwing_%s_store', w.id) FROM waxwing.watches w
      UNION ALL
      SELECT w.relation::oid, format('waxwing_roles_%s_store', w.id) FROM waxwing.role_watches w)
$$;

CREATE OR REPLACE FUNCTION waxwing._warn_of_lost_watch(written regclass)
RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  IF EXISTS (SELECT FROM waxwing._lost_watches()
    WHERE relation = written OR relation IN (SELECT pg_partition_ancestors(written)))
  THEN
    RAISE WARNING 'a watch of % is lost, and has not published this change', written
      USING HINT = 'for the next step, run: waxwing database migrate';
  END IF;
END $$;

-- What an operator has yet to run.
CREATE OR REPLACE FUNCTION waxwing.restore_steps() RETURNS json LANGUAGE sql STABLE AS $$
  SELECT coalesce(json_agg(steps ORDER BY subject), '[]') FROM (
    SELECT '', 'the schema waxwing has wrong rights or owners', 'run: waxwing database migrate'
    WHERE EXISTS (SELECT FROM waxwing._repairs())
    UNION
    SELECT relation::text,
      format('a watch of %s is lost, as after a dump without data, and publishes nothing',
        relation),
      format('run SELECT waxwing.unwatch(%L), and then your calls of waxwing.watch for this table',
        relation)
    FROM waxwing._lost_watches()
    UNION
    SELECT role, format('the watches for the role %I publish nothing', role),
      concat('run ', CASE WHEN id IS NULL THEN format('CREATE ROLE %I; ', role) END,
        format('GRANT %I TO %s, and then: waxwing database migrate', role, waxwing._owner()))
    FROM waxwing._watch_roles() WHERE NOT is_usable
    UNION
    SELECT role::text, format('the role %I has a grant, and does not exist', role),
      format('create it, and run: waxwing database migrate --grant %s --namespaces %L; or run: '
        'DELETE FROM waxwing.grants WHERE role = %L', role, array_to_string(namespaces, ','), role)
    FROM waxwing.grants WHERE role NOT IN (SELECT rolname FROM pg_roles)
  ) steps (subject, message, hint)
$$;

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
SET lock_timeout = '100ms' AS $$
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
  PERFORM waxwing._audit(in_namespace, 'queue_set',
    json_build_object('queue', queue, 'settings', s));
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
    'batch', (SELECT batch FROM waxwing.tracked_jobs WHERE job = j.id),
    'progress', CASE WHEN with_payload THEN waxwing._progress_of(j.id) END,
    'reply', CASE WHEN with_payload AND waxwing._is_state(j.queue) THEN j.reply END,
    'uid', waxwing._uid(j.id, j.created), 'worker', start->>'worker', 'started_at', start->>'at',
    'result', r.result, 'errors', CASE WHEN with_payload THEN coalesce(r.errors, '[]') END)
  FROM (SELECT CASE WHEN NOT waxwing._is_state(j.queue) THEN j.reply END) s (start)
  LEFT JOIN waxwing.job_records r ON with_payload AND r.job_id = j.id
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
    SELECT waxwing._job_json(newest.job, false)::jsonb - '{payload,reply,result,errors}'::text[]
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
  PERFORM waxwing._audit(job->>'namespace', 'job_retry',
    json_build_object('id', job->'id', 'queue', job->'queue', 'kind', job->'kind'));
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
  PERFORM waxwing._audit(job->>'namespace', 'job_cancel',
    json_build_object('id', job->'id', 'queue', job->'queue', 'kind', job->'kind'));
  RETURN job;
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
  PERFORM waxwing._audit(in_namespace, 'cron_set',
    json_build_object('name', entry, 'pattern', s->'pattern', 'zone', s->'zone',
      'queue', s->'queue', 'kind', s->'kind'));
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
  PERFORM waxwing._audit(in_namespace, 'cron_remove', json_build_object('name', entry));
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
  PERFORM waxwing.cron_remove(namespace, name) FROM (SELECT * FROM waxwing.crons c
  WHERE c.app = of_app AND NOT EXISTS (
    SELECT FROM json_array_elements(crons::json) e
    WHERE e->>'name' = c.name AND coalesce(e->>'namespace', default_namespace) = c.namespace)
  FOR UPDATE) removed;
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
  PERFORM waxwing._audit(name, 'set_default_namespace', json_build_object());
  RETURN '{}';
END $$;

CREATE OR REPLACE FUNCTION waxwing._check_role(role text) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  IF NOT EXISTS (SELECT FROM pg_roles WHERE rolname = role) THEN
    PERFORM waxwing._refuse(404, format('there is no role %L', role),
      'check the name, or create it with CREATE ROLE');
  END IF;
END $$;

-- Lets a role use these namespaces, and no others.
CREATE OR REPLACE FUNCTION waxwing.allow(grantee text, patterns text)
RETURNS json LANGUAGE plpgsql AS $$
BEGIN
  PERFORM waxwing._check_role(grantee);
  PERFORM waxwing._check_name('namespace', replace(p, '*', 'x'))
  FROM json_array_elements_text(patterns::json) p;
  INSERT INTO waxwing.grants VALUES (grantee, array(SELECT json_array_elements_text(patterns::json)))
  ON CONFLICT (role) DO UPDATE SET namespaces = excluded.namespaces;
  EXECUTE format('GRANT USAGE ON SCHEMA waxwing TO %I', grantee);
  EXECUTE format('GRANT EXECUTE ON FUNCTION waxwing.publish, waxwing.enqueue, waxwing.take, '
    'waxwing.extend, waxwing.finish, waxwing.watch, waxwing.unwatch, waxwing.store_watch, '
    'waxwing.delete_watches, waxwing.read_change, waxwing.changed, waxwing.send, '
    'waxwing.store_roles, waxwing.delete_roles, waxwing.read_row, waxwing.row_changed, '
    'waxwing.realtime_send, waxwing.enqueue_batch, waxwing.add_to_batch, waxwing.progress TO %I',
    grantee);
  PERFORM waxwing._audit(NULL, 'allow',
    json_build_object('role', grantee, 'namespaces', patterns::json));
  RETURN '{}';
END $$;

-- The latest audit records, oldest first. Those without a namespace concern all namespaces.
CREATE OR REPLACE FUNCTION waxwing.audit_list(in_namespace text, most text)
RETURNS json LANGUAGE sql STABLE AS $$
  SELECT coalesce(json_agg(latest ORDER BY id), '[]') FROM (
    SELECT id, waxwing._time(at) AS at, role, author AS by, namespace, action, details
    FROM waxwing.audit WHERE waxwing._matches(in_namespace, namespace) IS NOT FALSE
    ORDER BY id DESC LIMIT most::bigint
  ) latest
$$;

-- For nodes of version 4: the queue of each job, or NULL if the job has another ticket.
CREATE OR REPLACE FUNCTION waxwing._queues_of(ids bigint[], tickets uuid[])
RETURNS text[] LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp
SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
BEGIN
  RETURN array(SELECT (SELECT queue FROM waxwing.jobs WHERE id = r.id AND ticket = r.ticket)
    FROM unnest(ids, tickets) r (id, ticket));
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
    'queue_totals', array(
      SELECT json_build_object('name', q->>'name',
        'oldest_seconds', max(oldest) FILTER (WHERE q->>'paused' = 'false'),
        'jobs', json_build_object(
          'scheduled', sum((q->>'scheduled')::bigint), 'ready', sum((q->>'ready')::bigint),
          'running', sum((q->>'running')::bigint), 'failed', sum((q->>'failed')::bigint)))
      FROM queues GROUP BY q->>'name'),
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
    'unknown_kinds', array(
      SELECT json_build_object('namespace', q->>'namespace', 'queue', q->>'name', 'kind', kind)
      FROM (SELECT q FROM queues WHERE q->>'pull' = 'true' AND q->>'paused' = 'false' AND oldest > 15
        ORDER BY oldest DESC LIMIT 20) late,
        unnest(waxwing._unknown_kinds(q->>'namespace', q->>'name')) kind LIMIT 20),
    'unsafe_watches', waxwing._unsafe_watches(in_namespace),
    'restore_steps', CASE WHEN in_namespace IS NULL THEN waxwing.restore_steps() ELSE '[]' END,
    'oldest_transaction', (
      SELECT json_build_object('pid', pid, 'seconds', round(extract(epoch FROM now() - xact_start)))
      FROM pg_stat_activity
      WHERE in_namespace IS NULL AND datname = current_database() AND pid <> pg_backend_pid()
        AND backend_type = 'client backend' AND coalesce(backend_xmin, backend_xid) IS NOT NULL
      ORDER BY xact_start LIMIT 1))
  FROM waxwing.meta m
$$;

-- Finds, retries, cancels and deletes the jobs that match a filter. These functions are for
-- operators, like those in operators.sql.
--
-- Invariant: an unknown or null member of a filter is an error, so a mistake never selects more.

-- The first line of an error, with `#` for each number, id and mail address.
CREATE OR REPLACE FUNCTION waxwing._cause(error text) RETURNS text LANGUAGE sql IMMUTABLE AS $$
  SELECT regexp_replace(left(split_part(coalesce(error, ''), E'\n', 1), 200),
    '[[:alnum:]._+-]+@[[:alnum:].-]+|[0-9a-f-]{24,}|\d+', '#', 'g')
$$;

-- A time, or an age such as `2h`.
CREATE OR REPLACE FUNCTION waxwing._past(value text)
RETURNS timestamptz LANGUAGE plpgsql STRICT SET timezone = 'UTC' AS $$
BEGIN
  RETURN CASE WHEN value ~ '^\d{4}-' THEN value::timestamptz ELSE now() - waxwing._after(value) END;
EXCEPTION WHEN data_exception OR SQLSTATE 'WX400' THEN
  PERFORM waxwing._refuse(400, format('%L is not a time', left(value, 40)),
    'give an age such as 30m, 2h or 7d, or a time such as 2027-01-31T12:00:00Z');
END $$;

-- The SQL condition for a filter. Its values are constants, so the planner can choose an index.
CREATE OR REPLACE FUNCTION waxwing._job_condition(in_namespace text, filter json)
RETURNS text LANGUAGE plpgsql AS $$
DECLARE
  statuses text[] := '{scheduled,ready,running,held,done,failed}';
  job_time text := $time$CASE status WHEN 'done' THEN due - interval '24 h'
    WHEN 'failed' THEN due - interval '14 days' ELSE created END$time$;
  condition text := coalesce('namespace = ' || quote_literal(in_namespace), 'true');
  name text;
  value text;
BEGIN
  PERFORM waxwing._check_zero(filter::text), waxwing._check_members('the filter', filter,
    '{queue,kind,group,status,error,cause,since,until,ids,before_id,after_id}');
  FOR name, value IN SELECT * FROM json_each_text(filter) LOOP
    IF value IS NULL OR (name, value) = ('error', '') THEN
      PERFORM waxwing._refuse(400, format('%s has no value', name), 'give one, or leave it out');
    ELSIF name = 'status' AND value <> ALL (statuses) THEN
      PERFORM waxwing._refuse(400, format('the status %L is unknown', left(value, 40)),
        'use one of: ' || array_to_string(statuses, ', '));
    END IF;
    condition := condition || ' AND ' || CASE name
      WHEN 'group' THEN format('grp = %L', value)
      WHEN 'error' THEN format('strpos(lower(error), lower(%L)) > 0', value)
      WHEN 'cause' THEN format('waxwing._cause(error) = %L', value)
      WHEN 'since' THEN format('%s >= %L', job_time, waxwing._time(waxwing._past(value)))
      WHEN 'until' THEN format('%s < %L', job_time, waxwing._time(waxwing._past(value)))
      WHEN 'ids' THEN format('id = ANY (%L)', translate(value, '[]', '{}'))
      WHEN 'before_id' THEN format('id < %L', value)
      WHEN 'after_id' THEN format('id > %L', value)
      ELSE format('%I = %L', name, value) END;
  END LOOP;
  RETURN condition;
END $$;

-- The newest jobs, without their payloads. The last id is the `before_id` of the next page.
CREATE OR REPLACE FUNCTION waxwing.job_search(in_namespace text, filter text, most text DEFAULT '50')
RETURNS json LANGUAGE plpgsql SET jit = off AS $$
DECLARE
  jobs json;
BEGIN
  EXECUTE format($sql$SELECT to_json(array(
    SELECT waxwing._job_json(j, false)::jsonb - '{payload,reply,result,errors}'::text[]
    FROM waxwing.jobs j
    WHERE id = ANY (array(SELECT id FROM waxwing.jobs WHERE %s ORDER BY id DESC LIMIT $1))
    ORDER BY id DESC))$sql$, waxwing._job_condition(nullif(in_namespace, ''), filter::json))
  INTO jobs USING most::bigint;
  RETURN jobs;
EXCEPTION WHEN query_canceled THEN
  PERFORM waxwing._refuse(400, 'the search has taken too long', 'add a queue and a status');
END $$;

-- `job_search` for the status page: with the errors, and perhaps their tracebacks and the start of
-- each result.
CREATE OR REPLACE FUNCTION waxwing.job_search_records(
  in_namespace text, filter text, most text, with_results text
) RETURNS json LANGUAGE sql SET jit = off AS $$
  SELECT to_json(array(
    SELECT job || jsonb_build_object('errors', array(
        SELECT CASE WHEN with_results::boolean THEN error ELSE error || '{"traceback": null}' END
        FROM jsonb_array_elements(errors) error),
      'result_text', CASE WHEN with_results::boolean THEN left(result::text, 2000)
        || CASE WHEN length(result::text) > 2000 THEN '...' ELSE '' END END)
    FROM jsonb_array_elements(waxwing.job_search(in_namespace, filter, most)::jsonb) job
    LEFT JOIN waxwing.job_records ON job_id = (job->>'id')::bigint ORDER BY job->'id' DESC))
$$;

-- The 100 most frequent errors of the `most` latest jobs. The default status is `failed`.
CREATE OR REPLACE FUNCTION waxwing.job_errors(
  in_namespace text, filter text DEFAULT '{}', most text DEFAULT NULL
) RETURNS json LANGUAGE plpgsql SET jit = off AS $$
DECLARE
  errors json;
BEGIN
  EXECUTE format($sql$SELECT coalesce(json_agg(causes), '[]') FROM (
    SELECT sum(count) AS count, queue, kind, waxwing._cause(error) AS cause, max(id) AS id,
      (array_agg(error ORDER BY id DESC))[1] AS error
    FROM (
      SELECT count(*), queue, kind, error, max(id) AS id FROM (
        SELECT id, queue, kind, left(split_part(error, E'\n', 1), 200) AS error FROM waxwing.jobs
        WHERE %s AND status = $1 AND (error IS NOT NULL OR status = 'failed')
        ORDER BY due DESC LIMIT $2) latest
      GROUP BY queue, kind, error) equal
    GROUP BY queue, kind, cause ORDER BY count DESC, id DESC LIMIT 100) causes$sql$,
    waxwing._job_condition(in_namespace, filter::json))
  INTO errors USING coalesce(filter::json->>'status', 'failed'), most::bigint;
  RETURN errors;
END $$;

-- Retries, cancels or deletes the `most` oldest jobs. `rest` is the filter for the next call, or
-- null at the end. It selects neither new jobs nor those that fail again, so the calls end.
-- `locked` counts the jobs that another transaction holds: waiting could deadlock the dispatcher.
CREATE OR REPLACE FUNCTION waxwing.job_change(
  in_namespace text, action text, filter text, most text DEFAULT NULL
) RETURNS json LANGUAGE plpgsql SET enable_seqscan = off SET jit = off AS $$
DECLARE
  condition text := waxwing._job_condition(in_namespace, filter::json);
  given jsonb := filter;
  statuses text[] := CASE action WHEN 'retry' THEN '{failed,scheduled,held}'
    WHEN 'cancel' THEN '{scheduled,ready,running,held}' WHEN 'delete' THEN '{done,failed}' END;
  selected bigint[];
  ids bigint[];
  locked bigint;
  rest jsonb := jsonb_strip_nulls(given || jsonb_build_object(
    'before_id', least((given->>'before_id')::bigint, (SELECT max(id) + 1 FROM waxwing.jobs)),
    'since', waxwing._past(given->>'since'), 'until', waxwing._past(given->>'until')));
BEGIN
  IF statuses IS NULL THEN
    PERFORM waxwing._refuse(400, format('the action %L is unknown', left(action, 40)),
      'use retry, cancel or delete');
  ELSIF given->>'status' <> ALL (statuses) THEN
    PERFORM waxwing._refuse(400, format('cannot %s jobs that are %s', action, given->>'status'),
      'retry failed or scheduled jobs, cancel those that wait or run, and delete done or failed ones');
  ELSIF action = 'retry' AND NOT given ?| '{status,ids}' THEN
    statuses := '{failed}';
  END IF;
  condition := format('%s AND status = ANY (%L)', condition, statuses);
  -- The events of topics with state change only if the filter names them.
  IF NOT given ?| '{queue,ids}' AND given->>'status' IS DISTINCT FROM 'held' THEN
    condition := condition || ' AND NOT waxwing._is_state(queue)';
  END IF;
  EXECUTE format('SELECT array(SELECT id FROM waxwing.jobs WHERE %s ORDER BY id LIMIT $1)', condition)
  INTO selected USING most::bigint;
  EXECUTE format('SELECT array(SELECT id FROM waxwing.jobs WHERE id = ANY ($1) AND %s '
    'ORDER BY id FOR UPDATE SKIP LOCKED)', condition) INTO ids USING selected;
  EXECUTE format('SELECT count(*) FROM waxwing.jobs WHERE id = ANY ($1) AND %s', condition)
  INTO locked USING array(SELECT unnest(selected) EXCEPT SELECT unnest(ids));
  IF action = 'retry' THEN
    UPDATE waxwing.jobs j SET status = 'ready', due = now(),
      turn = CASE status WHEN 'held' THEN j.turn ELSE fresh.turn END,
      attempt = CASE status WHEN 'failed' THEN 0 ELSE attempt END
    FROM (SELECT id, nextval('waxwing.turns') AS turn FROM unnest(ids) id) fresh
    WHERE j.id = fresh.id;
  ELSE
    DELETE FROM waxwing.jobs WHERE id = ANY (ids);
  END IF;
  PERFORM waxwing._wake('jobs');
  PERFORM waxwing._audit(in_namespace, 'job_change',
    json_build_object('action', action, 'count', cardinality(ids), 'filter', given))
  WHERE ids <> '{}';
  RETURN json_build_object('count', cardinality(ids), 'locked', locked,
    'rest', CASE WHEN cardinality(selected) = most::bigint
      THEN rest || jsonb_build_object('after_id', selected[cardinality(selected)]) END);
END $$;

-- The last steps of each migration, which need all functions.

-- No node that can use this schema calls these functions of earlier versions.
DROP FUNCTION IF EXISTS waxwing._lead, waxwing._round, waxwing._send_all, waxwing._isolate,
  waxwing._work(waxwing.scope, waxwing.results, text[], integer, text, waxwing.queue_name, boolean);

-- Nodes call these functions with the owner's rights. A role that may create functions in the schema
-- public could otherwise overload the built-in ones that they use.
DO $$
DECLARE
  entry regprocedure;
BEGIN
  FOR entry IN SELECT oid FROM pg_proc
    WHERE pronamespace = 'waxwing'::regnamespace AND proname <> 'changes_check'
      AND (proname !~ '^_' OR proname IN ('_next_messages', '_resign',
        '_advance_cron', '_run_round', '_check_cluster', '_request_role', '_heartbeat',
        '_next_batch', '_store_removals', '_unlinked', '_read_history', '_write_history'))
  LOOP
    EXECUTE format('ALTER FUNCTION %s SET search_path = pg_catalog, pg_temp', entry);
  END LOOP;
END $$;

DO $$
DECLARE
  last_lost bigint := (SELECT max(id) FROM waxwing._lost_watches());
  step json;
BEGIN
  PERFORM waxwing.repair();
  -- A new watch with the id of a lost one would replace its triggers, and hide the loss.
  PERFORM setval(ids, greatest(last_lost, nextval(ids)))
  FROM unnest('{waxwing.watches_id_seq,waxwing.role_watches_id_seq}'::regclass[]) ids
  WHERE last_lost IS NOT NULL;
  FOR step IN SELECT json_array_elements(waxwing.restore_steps()) LOOP
    RAISE WARNING USING MESSAGE = step->>'message', HINT = step->>'hint';
  END LOOP;
END $$;

SELECT set_config(name, current_setting('waxwing.' || name), true)
FROM unnest('{lock_timeout,search_path}'::text[]) name
WHERE current_setting('waxwing.lock_timeout', true) <> '';
