-- Version 6 of the schema: the tables, and the checks that all functions share.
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

-- Transactions use these tables in any order, so no order of locks is safe. A try waits long only
-- for its first lock, and the next try begins with the table that was busy. A current schema needs
-- only the first table.
DO $$
DECLARE
  tables text[] := array(SELECT name
    FROM unnest('{waxwing.jobs,waxwing.meta,waxwing.outbox}'::text[]) name
    WHERE to_regclass(name) IS NOT NULL
      AND (name = 'waxwing.jobs' OR to_regclass('waxwing.outbox_replies') IS NULL));
  name text;
BEGIN
  FOR try IN 1..40 LOOP
    BEGIN
      FOREACH name IN ARRAY tables LOOP
        EXECUTE 'LOCK ' || name;
        SET LOCAL lock_timeout = '30ms';
      END LOOP;
      SET LOCAL lock_timeout = '800ms';
      EXIT;
    EXCEPTION WHEN lock_not_available THEN
      IF name = tables[1] OR try = 40 THEN
        RAISE;
      END IF;
      tables := name || array_remove(tables, name);
    END;
  END LOOP;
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
INSERT INTO waxwing.meta (version, lowest) VALUES (6, 4)
ON CONFLICT (one) DO UPDATE SET version = 6, lowest = 4;
-- The namespaces and templates of the app that has the default namespace.
DO $$
BEGIN
  IF NOT EXISTS (
    SELECT FROM pg_attribute WHERE attrelid = 'waxwing.meta'::regclass AND attname = 'app_namespaces'
  ) THEN
    ALTER TABLE waxwing.meta ADD app_namespaces text[] NOT NULL DEFAULT '{*}';
  END IF;
END $$;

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
-- The namespaces and templates that a pause has named, and `(app)` for a pause of the app. `paused`
-- is true while there are any.
ALTER TABLE waxwing.queues ADD COLUMN IF NOT EXISTS pauses text[] NOT NULL DEFAULT '{}';
UPDATE waxwing.queues q SET pauses = ARRAY[(
  SELECT t.namespace FROM waxwing.queues t WHERE t.name = q.name AND t.paused
    AND q.namespace LIKE replace(replace(t.namespace, '_', '\_'), '*', '%')
  ORDER BY t.namespace = q.namespace, length(t.namespace) LIMIT 1)]
WHERE paused AND pauses = '{}';
CREATE INDEX IF NOT EXISTS queues_templates ON waxwing.queues (name) WHERE namespace LIKE '%*%';

-- The namespaces and templates of the apps with `pull_jobs`. Their new queues are pull queues.
CREATE TABLE IF NOT EXISTS waxwing.pulled (app text, namespace text, PRIMARY KEY (app, namespace));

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
-- | reply    | the reply to a done event with `once`; until then, see `_seen_mark` |
--
-- Other jobs use `budget` as a mark, and `reply` for their start; see progress.sql and records.sql.
ALTER TABLE waxwing.jobs ADD IF NOT EXISTS budget integer, ADD IF NOT EXISTS reply_to text,
  ADD IF NOT EXISTS expires timestamptz, ADD IF NOT EXISTS reply json;
-- The most jobs of its group that run in its queue, while this job is the group's next one.
ALTER TABLE waxwing.jobs ADD IF NOT EXISTS group_limit smallint;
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
-- `IF NOT EXISTS` would lock the table.
DO $$
BEGIN
  IF to_regclass('waxwing.outbox_replies') IS NULL THEN
    CREATE INDEX outbox_tenants ON waxwing.outbox (namespace COLLATE "C", id);
    CREATE INDEX outbox_replies ON waxwing.outbox (id)
      WHERE namespace = '_waxwing' AND event = 'reply';
  END IF;
END $$;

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

CREATE OR REPLACE FUNCTION waxwing._is_name(name text) RETURNS boolean LANGUAGE sql IMMUTABLE AS $$
  SELECT octet_length(name) <= 64 AND name COLLATE "C" ~ '^[A-Za-z0-9.-][A-Za-z0-9._-]*$'
$$;

CREATE OR REPLACE FUNCTION waxwing._check_name(what text, name text)
RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  IF waxwing._is_name(name) IS NOT TRUE THEN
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

CREATE OR REPLACE FUNCTION waxwing._is_valid_event(event text)
RETURNS boolean LANGUAGE sql IMMUTABLE AS $$
  SELECT octet_length(event) BETWEEN 1 AND 255 AND event !~ '^\s*(phx_|presence_|chan_reply_|gap\s*$)'
$$;

CREATE OR REPLACE FUNCTION waxwing._check_event(event text) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  IF waxwing._is_valid_event(event) IS NOT TRUE THEN
    PERFORM waxwing._check_text('event', event, 1, 255);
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

-- A grant replaces the role's patterns, so the command in this hint repeats them.
CREATE OR REPLACE FUNCTION waxwing._grant_hint(caller name, wanted text) RETURNS text
LANGUAGE sql STABLE AS $$
  SELECT format(
    'name another namespace, or run: waxwing database migrate --grant %s --namespaces %L', caller,
    array_to_string((SELECT namespaces FROM waxwing.grants WHERE role = caller) || wanted, ','))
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
      waxwing._grant_hint(caller, wanted));
  END IF;
  RETURN wanted;
END $$;

-- A NOTIFY in each transaction would serialize all commits, so only one at a time sends it. The
-- dispatcher polls for the others. All of them send it while a node is idle.
CREATE OR REPLACE FUNCTION waxwing._wake(channel text) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
  -- An assignment is faster than PERFORM.
  sent text;
BEGIN
  IF current_setting('waxwing.notify', true) IS DISTINCT FROM 'off'
    AND (pg_try_advisory_xact_lock(7400, hashtext(channel)) OR NOT waxwing._is_polled())
  THEN
    sent := pg_notify('waxwing', channel);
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
