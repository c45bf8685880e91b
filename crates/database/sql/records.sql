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

CREATE OR REPLACE TRIGGER job_deleted AFTER DELETE ON waxwing.jobs FOR EACH ROW
WHEN (NOT starts_with(OLD.queue, '_state:')
  AND current_setting('waxwing.expires', true) IS DISTINCT FROM 'on')
EXECUTE FUNCTION waxwing._job_deleted();

-- Deletes old jobs with one statement, without that trigger. Returns whether more of them may wait.
CREATE OR REPLACE FUNCTION waxwing._expire_jobs() RETURNS boolean LANGUAGE plpgsql AS $$
DECLARE
  ids bigint[] := array(
    SELECT old.id FROM unnest('{done,failed}'::text[]) s, LATERAL (
      SELECT id FROM waxwing.jobs
      WHERE status = s COLLATE "C" AND status <> 'ready' AND due <= now()
      ORDER BY due LIMIT 1000 FOR UPDATE SKIP LOCKED) old);
  setting text;
BEGIN
  IF ids <> '{}' THEN
    setting := set_config('waxwing.expires', 'on', true);
    WITH traces AS (DELETE FROM waxwing.job_traces WHERE job = ANY (ids)),
    records AS (DELETE FROM waxwing.job_records WHERE job_id = ANY (ids))
    DELETE FROM waxwing.jobs WHERE id = ANY (ids);
    setting := set_config('waxwing.expires', '', true);
  END IF;
  RETURN cardinality(ids) >= 1000;
END $$;
