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

-- Adds or lifts a pause in the queues that match. Resuming a namespace or template also lifts
-- wider pauses there, but keeps narrower ones. Resuming the app lifts only the app's pause.
CREATE OR REPLACE FUNCTION waxwing._pause(in_namespace text, queue text, pause text, is_on boolean)
RETURNS void LANGUAGE sql AS $$
  UPDATE waxwing.queues SET (pauses, paused) = (
    SELECT coalesce(array_agg(p), '{}'), count(p) > 0 FROM (
      SELECT unnest(pauses) UNION SELECT pause) all_pauses (p)
    WHERE is_on OR p <> '(app)' AND (pause = '(app)' OR NOT waxwing._matches(pause, p)))
  WHERE name = queue AND waxwing._matches(namespace, in_namespace)
$$;

-- Pauses or resumes a queue in all namespaces of the app, also in future ones. Returns these, and
-- the namespaces and templates among them that have a pause of their own.
CREATE OR REPLACE FUNCTION waxwing.queue_pause(queue text, is_on text)
RETURNS json LANGUAGE plpgsql AS $$
DECLARE
  patterns text[] := (SELECT app_namespaces FROM waxwing.meta);
  pattern text;
BEGIN
  PERFORM waxwing._check_name('queue', regexp_replace(queue, '^_state:', 'x'));
  FOREACH pattern IN ARRAY patterns LOOP
    PERFORM waxwing._lock_queue(pattern, queue);
    PERFORM waxwing._pause(pattern, queue, '(app)', is_on::boolean);
    PERFORM waxwing._audit(pattern, 'queue_set',
      json_build_object('queue', queue, 'settings', json_build_object('paused', is_on::boolean)));
  END LOOP;
  PERFORM waxwing._wake('jobs');
  RETURN json_build_object('namespaces', patterns, 'other_pauses', array(
    SELECT DISTINCT p FROM waxwing.queues q, unnest(q.pauses) p
    WHERE q.name = queue AND p <> '(app)'
      AND EXISTS (SELECT FROM unnest(patterns) own WHERE waxwing._matches(q.namespace, own))
    ORDER BY p));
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
    pull = CASE WHEN s->'pull' IS NULL THEN pull ELSE (s->>'pull')::boolean IS TRUE END
  WHERE name = queue AND waxwing._matches(namespace, in_namespace);
  IF s->'paused' IS NOT NULL THEN
    PERFORM waxwing._pause(in_namespace, queue, in_namespace, (s->>'paused')::boolean IS TRUE);
  END IF;
  PERFORM waxwing._wake('jobs');
  IF EXISTS (SELECT FROM json_object_keys(s)) THEN
    PERFORM waxwing._audit(in_namespace, 'queue_set',
      json_build_object('queue', queue, 'settings', s));
  END IF;
  RETURN (SELECT q FROM json_array_elements(waxwing.queue_list(in_namespace)) q
    WHERE q->>'name' = queue);
END $$;

CREATE OR REPLACE FUNCTION waxwing.job_add(namespace text, queue text, jobs text)
RETURNS json LANGUAGE plpgsql SET lock_timeout = '1s' AS $$
DECLARE
  list json;
  count integer;
  ids bigint[];
BEGIN
  PERFORM waxwing._check_name('namespace', namespace), waxwing._check_name('queue', queue),
    waxwing._check_zero(jobs);
  list := jobs;
  count := json_array_length(list);
  IF count > 1000 THEN
    PERFORM waxwing._refuse(413, 'the list has more than 1,000 jobs', 'send several lists');
  ELSIF count > 1 THEN
    ids := (waxwing._enqueue_list(namespace, queue, list, with_budget => NULL)).ids;
  END IF;
  RETURN to_json(coalesce(ids, array(
    SELECT waxwing._enqueue_json(namespace, queue, job, '{}') FROM json_array_elements(list) job)));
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
      overlap, app, error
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
    waxwing._check_members('the entry', s, '{namespace,name,pattern,zone,queue,kind,payload,overlap}'),
    waxwing._check_name('queue', s->>'queue'), waxwing._check_text('kind', s->>'kind', 1, 255),
    waxwing._check_text('pattern', s->>'pattern', 1, 255), waxwing._check_payload(s->'payload');
  INSERT INTO waxwing.crons AS c (namespace, name, pattern, zone, queue, kind, payload, overlap)
  VALUES (in_namespace, entry, s->>'pattern', coalesce(s->>'zone', 'UTC'), s->>'queue', s->>'kind',
    coalesce(s->'payload', '{}'), (s->>'overlap')::boolean IS NOT FALSE)
  ON CONFLICT (namespace, name) DO UPDATE
  SET pattern = excluded.pattern, zone = excluded.zone, queue = excluded.queue,
    kind = excluded.kind, payload = excluded.payload, overlap = excluded.overlap, error = NULL,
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

-- Makes the app's queues pull queues, except those of the file, or undoes that. The namespaces may
-- have belonged to an app with another name.
CREATE OR REPLACE FUNCTION waxwing._pull_jobs(
  of_app text, patterns text[], is_on boolean, listed text[]
) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
  changed text[];
BEGIN
  WITH earlier AS (
    DELETE FROM waxwing.pulled WHERE app = of_app OR namespace = ANY (patterns) RETURNING namespace)
  SELECT array(TABLE earlier) || CASE WHEN is_on THEN patterns END INTO changed;
  INSERT INTO waxwing.pulled SELECT of_app, unnest(patterns) WHERE is_on ON CONFLICT DO NOTHING;
  UPDATE waxwing.queues q SET pull = NOT pull
  WHERE name <> ALL (listed) AND NOT waxwing._is_state(name)
    AND EXISTS (SELECT FROM unnest(changed) p WHERE waxwing._matches(q.namespace, p))
    AND pull <> EXISTS (
      SELECT FROM waxwing.pulled p WHERE waxwing._matches(q.namespace, p.namespace));
  PERFORM waxwing._wake('jobs') WHERE FOUND;
END $$;

DROP FUNCTION IF EXISTS waxwing.apply_app(text, text, text, text, text);

-- Applies an app of the application's file. A listed queue gets the defaults for the settings
-- that it leaves out, and stays paused. Cron entries that have left the file are deleted.
CREATE OR REPLACE FUNCTION waxwing.apply_app(
  of_app text, namespaces text, default_namespace text, queues text, crons text,
  pull_jobs text DEFAULT 'false'
) RETURNS json LANGUAGE plpgsql AS $$
DECLARE
  entry json;
  entry_namespace text;
BEGIN
  UPDATE waxwing.meta SET app_namespaces = array(SELECT json_array_elements_text(namespaces::json))
  WHERE EXISTS (SELECT FROM json_array_elements_text(namespaces::json) n
    WHERE waxwing._matches(meta.namespace, n));
  PERFORM waxwing._pull_jobs(of_app, array(SELECT json_array_elements_text(namespaces::json)),
    pull_jobs::boolean, array(SELECT json_array_elements(queues::json)->>'name'));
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

-- Lets a role use these namespaces, and no others. Fails if a table of the role would continue to
-- publish into a namespace that the role loses.
CREATE OR REPLACE FUNCTION waxwing.allow(grantee text, patterns text)
RETURNS json LANGUAGE plpgsql AS $$
DECLARE
  lost record;
BEGIN
  PERFORM waxwing._check_role(grantee);
  PERFORM waxwing._check_name('namespace', replace(p, '*', 'x'))
  FROM json_array_elements_text(patterns::json) p;
  SELECT w.relation, w.namespace INTO lost FROM (
    SELECT relation, namespace FROM waxwing.watches
    UNION SELECT relation, namespace FROM waxwing.role_watches) w
  JOIN pg_class c ON c.oid = w.relation, regexp_replace(w.namespace, '\{[^{}]*\}', '*', 'g') used
  WHERE pg_has_role(grantee, c.relowner, 'USAGE')
    AND EXISTS (SELECT FROM waxwing.grants g, unnest(g.namespaces) p
      WHERE g.role = grantee AND waxwing._matches(used, p))
    AND NOT EXISTS (SELECT FROM json_array_elements_text(patterns::json) p
      WHERE waxwing._matches(used, p))
  LIMIT 1;
  IF FOUND THEN
    PERFORM waxwing._refuse(409,
      format('the table %s of the role %I publishes into %s', lost.relation, grantee, lost.namespace),
      'end this watch first with waxwing.unwatch, or keep the namespace in the grant');
  END IF;
  INSERT INTO waxwing.grants VALUES (grantee, array(SELECT json_array_elements_text(patterns::json)))
  ON CONFLICT (role) DO UPDATE SET namespaces = excluded.namespaces;
  EXECUTE format('GRANT USAGE ON SCHEMA waxwing TO %I', grantee);
  EXECUTE format('GRANT EXECUTE ON FUNCTION waxwing.publish, waxwing.enqueue, waxwing.take, '
    'waxwing.extend, waxwing.finish, waxwing.watch, waxwing.unwatch, waxwing.store_watch, '
    'waxwing.delete_watches, waxwing.read_change, waxwing.changed, waxwing.send, '
    'waxwing.store_roles, waxwing.delete_roles, waxwing.read_row, waxwing.row_changed, '
    'waxwing.realtime_send, waxwing.enqueue_batch, waxwing.add_to_batch, waxwing.progress, '
    'waxwing.enqueue_all TO %I',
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
    -- The limit may be that of the queue, of a group, of the handler or of the workers.
    'full_queues', array(
      SELECT json_build_object('namespace', j.namespace, 'queue', j.queue, 'id', j.id, 'kind', j.kind,
        'running_seconds', round(extract(epoch FROM now() - j.started)))
      FROM queues, LATERAL (
        SELECT namespace, queue, id, kind, (reply->>'at')::timestamptz AS started FROM waxwing.jobs
        WHERE queue = q->>'name' COLLATE "C" AND namespace = q->>'namespace' COLLATE "C"
          AND status = 'running' ORDER BY started, id LIMIT 1) j
      WHERE oldest >= 60 AND q->>'paused' = 'false' AND NOT waxwing._is_state(q->>'name')
        AND (q->>'rate' IS NULL OR (q->>'running')::bigint >= (q->>'concurrency')::bigint)
        AND j.started <= now() - interval '1 min'
      ORDER BY oldest DESC LIMIT 20),
    'failed_timers', array(
      SELECT json_build_object('namespace', j.namespace, 'topic', j.grp, 'id', j.id, 'event', j.kind,
        'error', j.error)
      FROM queues, LATERAL (
        SELECT namespace, grp, id, kind, error, key, due FROM waxwing.jobs
        WHERE queue = q->>'name' COLLATE "C" AND namespace = q->>'namespace' COLLATE "C"
          AND status = 'failed' ORDER BY due DESC LIMIT 10000) j
      WHERE waxwing._is_state(q->>'name') AND q->>'failed' <> '0' AND j.key IS NOT NULL
      ORDER BY j.due DESC LIMIT 20),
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
