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
