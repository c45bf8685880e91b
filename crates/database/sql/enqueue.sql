-- Adds jobs: from SQL, from requests and effects, and from cron entries.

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
