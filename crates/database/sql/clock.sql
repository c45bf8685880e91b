-- Repairs stored times after the database's clock was set back, or the database was unusable.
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

-- When a sweep has last committed, to half a second. Sweeps are at most 1 s apart while jobs run.
CREATE TABLE IF NOT EXISTS waxwing.last_sweep (
  one boolean PRIMARY KEY DEFAULT true CHECK (one),
  at timestamptz NOT NULL
) WITH (fillfactor = 20, vacuum_truncate = false);

-- Precedes a sweep. Whatever has stopped the sweeps, such as a lock, may also have kept the holders
-- of tickets from extending them. The pause begins with the last sweep or extension.
--
-- | holder | pause    | the ticket                                       |
-- | worker | over 1 s | loses only 1 s                                   |
-- | worker | over 5 s | lasts at least 15 s more, as retries are slower  |
-- | node   | over 3 s | lasts at least 1 s more, as the node may be dead |
CREATE OR REPLACE FUNCTION waxwing._excuse_pause() RETURNS void LANGUAGE plpgsql AS $$
DECLARE
  swept timestamptz := (SELECT at FROM waxwing.last_sweep WHERE one);
  resumed timestamptz;
BEGIN
  IF now() BETWEEN swept AND swept + interval '500 ms' THEN
    RETURN;
  END IF;
  -- The time counts only once workers can use these tables.
  LOCK waxwing.jobs, waxwing.queues IN ROW EXCLUSIVE MODE;
  resumed := clock_timestamp();
  IF resumed - swept > interval '1 s' THEN
    UPDATE waxwing.jobs j SET due = renewed.due FROM (
      SELECT r.id, r.ticket, CASE
        WHEN NOT q.pull THEN CASE WHEN pause > '3 s' THEN resumed + interval '1 s' END
        WHEN pause > '5 s' THEN resumed + waxwing._ticket_time(r.queue)
        ELSE r.due + pause - interval '1 s' END AS due
      FROM waxwing.jobs r JOIN waxwing.queues q ON q.namespace = r.namespace AND q.name = r.queue,
        LATERAL (SELECT resumed - greatest(swept,
          CASE WHEN q.pull THEN r.due - q.timeout * interval '1 s' END)) p (pause)
      WHERE r.status = 'running' AND r.due < resumed + interval '15 s'
    ) renewed WHERE j.id = (SELECT id FROM waxwing.jobs
      WHERE id = renewed.id AND ticket = renewed.ticket AND due < renewed.due FOR UPDATE SKIP LOCKED);
  END IF;
  INSERT INTO waxwing.last_sweep (at) VALUES (resumed) ON CONFLICT (one) DO UPDATE SET at = resumed;
END $$;
