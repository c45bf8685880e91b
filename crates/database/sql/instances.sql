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
RETURNS SETOF waxwing.nodes LANGUAGE plpgsql STABLE AS $$
DECLARE
  my_tags text[] := (SELECT tags FROM waxwing.nodes WHERE id = me);
BEGIN
  RETURN QUERY SELECT * FROM waxwing.nodes WHERE waxwing._are_unlinked(my_tags, tags);
END $$;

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

-- The rows that pass a backlog: replies, and the earlier messages of their tenants. No message passes
-- a change whose watch has a template that fits its tenant.
CREATE OR REPLACE FUNCTION waxwing._urgent_messages() RETURNS bigint[] LANGUAGE plpgsql AS $$
DECLARE
  first_change bigint;
  tenant record;
  ids bigint[] := '{}';
BEGIN
  FOR tenant IN SELECT columns[1] AS name, array_agg(id) AS replies, max(id) AS last FROM (
      SELECT id, columns FROM waxwing.outbox WHERE namespace = '_waxwing' AND event = 'reply'
      ORDER BY id LIMIT 10000) own
    WHERE columns IS NOT NULL GROUP BY 1 ORDER BY count(*)
  LOOP
    SELECT min((SELECT id FROM waxwing.outbox WHERE namespace COLLATE "C" = w.namespace
      ORDER BY id LIMIT 1)) INTO first_change
    FROM waxwing.watches w WHERE w.namespace LIKE '%{%'
      AND tenant.name LIKE regexp_replace(w.namespace, '\{[^{}]*\}', '%', 'g');
    ids := ids || array(
      WITH messages AS (
        SELECT id, id > first_change OR row_number() OVER (ORDER BY id) > 500 AS stays
        FROM waxwing.outbox WHERE namespace COLLATE "C" = tenant.name AND id < tenant.last
        ORDER BY id LIMIT 501)
      SELECT id FROM (SELECT id FROM messages UNION ALL SELECT unnest(tenant.replies)) line
      WHERE id < ALL (SELECT id FROM messages WHERE stays));
    EXIT WHEN cardinality(ids) >= 1000;
  END LOOP;
  RETURN ids;
END $$;

-- The first of these rows: 1,000 at most, with about 4 MiB.
CREATE OR REPLACE FUNCTION waxwing._first_messages(ids bigint[])
RETURNS bigint[] LANGUAGE plpgsql AS $$
BEGIN
  RETURN array(SELECT id FROM (
    SELECT id, sum(size) OVER (ORDER BY id) - size AS before FROM waxwing.outbox
    WHERE id = ANY (ids) ORDER BY id LIMIT 1000) first WHERE before < 4194304);
END $$;

-- Deletes the published rows, and returns the next ones. A lost deletion would repeat its messages,
-- so the commit waits for the disk.
CREATE OR REPLACE FUNCTION waxwing._next_messages(me text, published bigint[])
RETURNS SETOF waxwing.outbox LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
  ids bigint[];
BEGIN
  DELETE FROM waxwing.outbox WHERE id = ANY (published);
  IF waxwing._leads(me) THEN
    ids := waxwing._first_messages(array(SELECT id FROM waxwing.outbox ORDER BY id LIMIT 1000));
    IF EXISTS (
      SELECT FROM waxwing.outbox
      WHERE namespace = '_waxwing' AND event = 'reply' AND id > ids[cardinality(ids)]
    ) THEN
      ids := ids || waxwing._first_messages(waxwing._urgent_messages());
    END IF;
    RETURN QUERY SELECT * FROM waxwing.outbox WHERE id = ANY (ids) ORDER BY id;
  END IF;
END $$;

-- Like `_next_messages`, but the relayed rows come first. Their ids are negative.
CREATE OR REPLACE FUNCTION waxwing._next_batch(
  me text, my_epoch text, dispatches boolean, published bigint[]
) RETURNS SETOF waxwing.outbox LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
  leads boolean;
  my_tags text[];
  last_ids int8multirange;
BEGIN
  IF published = '{}' AND NOT EXISTS (TABLE waxwing.outbox)
    AND NOT EXISTS (SELECT FROM waxwing.relayed WHERE reader = me)
  THEN
    RETURN;
  END IF;
  -- Read first, so that the previous dispatcher has made all its copies.
  leads := dispatches AND waxwing._leads(me);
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
    RETURN QUERY SELECT o.* FROM unnest(last_ids) span, LATERAL (
      SELECT * FROM waxwing.outbox WHERE id >= lower(span) AND id < upper(span) OFFSET 0) o
    ORDER BY o.id;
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
