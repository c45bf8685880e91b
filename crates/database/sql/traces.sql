-- Passes a W3C traceparent from the setting `waxwing.traceparent` on to the receiver.
--
-- | of a                    | it waits in                                            |
-- | job                     | `job_traces`                                           |
-- | event, or a batch's end | the first member of `payload` or `then_job`            |
-- | message                 | `outbox.old`, which only changes of rows use otherwise |
--
-- Invariant: a function that serves several traces in one transaction restores the setting.

CREATE TABLE IF NOT EXISTS waxwing.job_traces (job bigint PRIMARY KEY, traceparent text NOT NULL);

CREATE OR REPLACE FUNCTION waxwing._is_traceparent(value text)
RETURNS boolean LANGUAGE sql IMMUTABLE AS $$
  SELECT value COLLATE "C" ~ '^00-(?!0{32})[0-9a-f]{32}-(?!0{16})[0-9a-f]{16}-[0-9a-f]{2}$'
$$;

-- An invalid value must not fail the application's transaction.
CREATE OR REPLACE FUNCTION waxwing._traceparent() RETURNS text LANGUAGE plpgsql AS $$
DECLARE
  value text := nullif(current_setting('waxwing.traceparent', true), '');
BEGIN
  IF NOT waxwing._is_traceparent(value) THEN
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
