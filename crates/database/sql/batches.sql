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
  ids bigint[];
  queues text[];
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
  SELECT * INTO ids, queues FROM waxwing._enqueue_list(b.namespace, NULL, jobs, with_budget => -1);
  IF ids IS NULL THEN
    ids := '{}';
    FOR job IN SELECT json_array_elements(jobs) LOOP
      IF job->>'key' IS NOT NULL THEN
        PERFORM waxwing._refuse(400, 'a job of a batch has a key', 'remove the key, or use once');
      END IF;
      job_id := waxwing._enqueue_json(b.namespace, job->>'queue', job, '{queue}');
      -- With a known `once`, the id is that of an older job.
      IF job_id = currval('waxwing.jobs_id_seq') THEN
        ids := ids || job_id;
      END IF;
    END LOOP;
    UPDATE waxwing.jobs j SET budget = -1 WHERE j.id = ANY (ids);
    queues := array(SELECT DISTINCT json_array_elements(jobs)->>'queue');
  END IF;
  INSERT INTO waxwing.tracked_jobs (job, batch) SELECT unnest(ids), b.id;
  INSERT INTO waxwing.batch_changes (batch, total, queues) VALUES (b.id, cardinality(ids), queues);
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
  PERFORM waxwing._check_text('value of once', once, 0, 1024), waxwing._warn_without_dispatcher();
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
