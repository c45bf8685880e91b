-- Topics with state. An event is a job whose group is its topic. Its payload has the members of its
-- call. A timer is a scheduled event with its name as `key`. runs.sql stores the answers.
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

-- A pattern with a group or a limit would take ten times as long.
CREATE OR REPLACE FUNCTION waxwing._queue_of(topic text) RETURNS text LANGUAGE sql IMMUTABLE AS $$
  SELECT '_state:' || CASE WHEN topic COLLATE "C" ~ '^[A-Za-z0-9._-]+:' AND strpos(topic, ':') <= 58
    THEN split_part(topic, ':', 1) ELSE '' END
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

-- Stores the events with one statement, and returns their ids. Returns NULL, or raises an error, if
-- one of them needs the checks of `_store_events`.
CREATE OR REPLACE FUNCTION waxwing._store_plain_events(
  namespaces text[], topics text[], bodies text[], sources text[], onces text[],
  replies_to text[], seconds float8[]
) RETURNS bigint[] LANGUAGE plpgsql AS $$
DECLARE
  ids bigint[];
BEGIN
  IF 'page' = ANY (sources) THEN
    PERFORM FROM (SELECT DISTINCT * FROM unnest(namespaces, topics)) t (name, topic), LATERAL (
      SELECT FROM waxwing.jobs WHERE namespace = t.name COLLATE "C" AND status = 'ready'
        AND queue = waxwing._queue_of(t.topic) COLLATE "C" AND grp = t.topic COLLATE "C"
      ORDER BY priority, turn OFFSET greatest(0, 1000 - cardinality(topics)) LIMIT 1) crowded;
    IF FOUND THEN
      RETURN NULL;
    END IF;
  END IF;
  WITH given AS MATERIALIZED (
    SELECT e.*, coalesce(r.event, r.type) AS kind,
      CASE WHEN source = 'request' THEN r.once ELSE e.leave END AS once,
      CASE WHEN source = 'request' THEN format('{%s"type":"event","event":%s,"payload":%s%s}',
        '"traceparent":"' || r.traceparent || '",', to_json(r.event),
        coalesce(body::json->'payload', '{}'), ',"user":' || to_json(r."user")) ELSE body END AS call,
      octet_length(topic) BETWEEN 1 AND 1024 AND octet_length(body) <= 262144
        AND strpos(body, '\u0000') = 0 AND (source <> 'request' OR
          waxwing._is_name(namespace) AND waxwing._is_valid_event(r.event)
          AND octet_length(concat(r."user", r.once)) <= 1024
          AND (r.traceparent IS NULL OR waxwing._is_traceparent(r.traceparent))
          AND array(SELECT json_object_keys(body::json)) <@ '{event,payload,user,once,traceparent}'
        ) AS is_plain
    FROM unnest(namespaces, topics, bodies, sources, onces, replies_to, seconds)
        e (namespace, topic, body, source, leave, reply_to, within),
      json_to_record(body::json) r (type text, event text, "user" text, once text, traceparent text)
  ), added AS (
    INSERT INTO waxwing.jobs (namespace, queue, grp, status, kind, payload, once, reply_to, expires)
    SELECT namespace, waxwing._queue_of(topic), topic, 'ready', kind, call::json, once, reply_to,
      CASE WHEN source = 'page' THEN clock_timestamp() + within * interval '1 s' END
    FROM given WHERE NOT EXISTS (SELECT FROM given WHERE is_plain IS NOT TRUE)
    RETURNING id
  )
  SELECT array_agg(id) INTO ids FROM added;
  RETURN ids;
END $$;

-- Lets the dispatcher store its own events in the statement of a round. Returns no row if they need
-- `_store_events`.
CREATE OR REPLACE FUNCTION waxwing._store_for_round(
  namespaces text[], topics text[], bodies text[], sources text[], onces text[],
  replies_to text[], seconds float8[]
) RETURNS SETOF waxwing.round_row LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_sort = off SET lock_timeout = '5ms' AS $$
DECLARE
  stored waxwing.round_row;
  ids bigint[];
  id bigint;
BEGIN
  ids := waxwing._store_plain_events(namespaces, topics, bodies, sources, onces, replies_to, seconds);
  stored.type := 'stored';
  FOREACH id IN ARRAY coalesce(ids, '{}') LOOP
    stored.id := id;
    RETURN NEXT stored;
  END LOOP;
EXCEPTION WHEN OTHERS THEN
  RETURN;
END $$;

DROP FUNCTION IF EXISTS
  waxwing._store_events(text[], text[], text[], text[], text[], text[], float8[]);

-- Stores the events that a node has received, and returns one row for each. The dispatcher needs no
-- notification of its own events.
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
  replies_to text[], seconds float8[], notifies boolean DEFAULT true
) RETURNS TABLE (
  outcome text, event_id bigint, earlier_reply text, error_state text, error_text text,
  error_hint text
) LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_sort = off SET lock_timeout = '3s' AS $$
DECLARE
  row_wait text := '200ms';
  job waxwing.jobs;
  ids bigint[];
BEGIN
  BEGIN
    row_wait := set_config('lock_timeout', row_wait, true);
    ids := waxwing._store_plain_events(namespaces, topics, bodies, sources, onces, replies_to, seconds);
  EXCEPTION WHEN OTHERS THEN
    row_wait := CASE SQLSTATE WHEN '55P03' THEN '2ms' ELSE row_wait END;
  END;
  IF ids IS NOT NULL THEN
    IF notifies THEN
      PERFORM waxwing._wake('jobs');
    END IF;
    FOR i IN 1..cardinality(ids) LOOP
      outcome := CASE WHEN replies_to[i] IS NULL THEN 'stored' ELSE 'awaited' END;
      event_id := ids[i];
      RETURN NEXT;
    END LOOP;
    RETURN;
  END IF;
  -- The events wait for the upkeep of the table, but not for the `once` of one of them.
  SET LOCAL lock_timeout = '3s';
  LOCK waxwing.jobs IN ROW EXCLUSIVE MODE;
  PERFORM set_config('lock_timeout', row_wait, true);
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

-- The `reply` of an event that is sent to the handler. It is `true` if it may have been sent before.
CREATE OR REPLACE FUNCTION waxwing._seen_mark(job waxwing.jobs) RETURNS json LANGUAGE sql IMMUTABLE AS $$
  SELECT CASE WHEN job.ready_since IS NOT NULL THEN json 'true' END
$$;

DROP FUNCTION IF EXISTS waxwing._is_blocked, waxwing._lock_events;

-- Like `_take`, for events. It goes around the topics from `last_group`, and starts the first event
-- of those without a running or held one. A topic starts none if another transaction has locked its
-- first event. A timer keeps its key, so that an answer can still cancel it.
CREATE OR REPLACE FUNCTION waxwing._take_events(q waxwing.queues, wanted integer)
RETURNS waxwing.jobs[] LANGUAGE plpgsql AS $$
DECLARE
  running text[] := array(SELECT grp FROM waxwing.jobs
    WHERE queue = q.name AND namespace = q.namespace AND status = 'running');
  ids bigint[];
  served text;
  started waxwing.jobs[];
BEGIN
  wanted := least(wanted, q.concurrency - cardinality(running));
  IF q.rate IS NOT NULL THEN
    q := waxwing._refill(q);
    wanted := least(wanted, floor(q.tokens));
  END IF;
  IF q.paused OR wanted <= 0 THEN
    RETURN '{}';
  END IF;
  -- After 200 topics with a held event, the next round continues behind them.
  WITH RECURSIVE ring (topic, has_wrapped, id, chosen, held) AS (
    SELECT q.last_group, false, NULL::bigint, 0, 0
    UNION ALL
    SELECT n.grp, n.has_wrapped, CASE WHEN s.is_held = false THEN n.id END,
      r.chosen + (s.is_held IS FALSE)::integer, r.held + (s.is_held IS TRUE)::integer
    FROM ring r, LATERAL (
      (SELECT grp, id, r.has_wrapped FROM waxwing.jobs WHERE namespace = q.namespace
        AND queue = q.name AND status = 'ready' AND grp > r.topic ORDER BY grp, priority, turn LIMIT 1)
      UNION ALL
      (SELECT grp, id, true FROM waxwing.jobs WHERE namespace = q.namespace AND queue = q.name
        AND status = 'ready' AND NOT r.has_wrapped ORDER BY grp, priority, turn LIMIT 1)
      LIMIT 1
    ) n, LATERAL (
      SELECT CASE WHEN n.grp <> ALL (running) THEN (SELECT true FROM waxwing.jobs
        WHERE namespace = q.namespace AND grp = n.grp AND status || '' = 'held' LIMIT 1) IS TRUE END
      OFFSET 0
    ) s (is_held)
    WHERE r.chosen < wanted AND r.held < 200 AND NOT (n.has_wrapped AND n.grp > q.last_group)
  )
  SELECT array_agg(id), (array_agg(topic) FILTER (WHERE id IS NOT NULL OR held = 200))[
    count(*) FILTER (WHERE id IS NOT NULL OR held = 200)]
  INTO ids, served FROM ring;
  WITH taken AS (
    UPDATE waxwing.jobs j SET status = 'running', attempt = attempt + 1, ready_since = due,
      due = clock_timestamp() + waxwing._ticket_time(q.name), ticket = gen_random_uuid(),
      reply = waxwing._seen_mark(j)
    WHERE id = ANY (array(
      SELECT id FROM waxwing.jobs WHERE id = ANY (ids) AND status || '' = 'ready'
      FOR UPDATE SKIP LOCKED))
    RETURNING j
  ) SELECT coalesce(array_agg(j), '{}') INTO started FROM taken;
  IF q.rate IS NOT NULL AND cardinality(started) > 0 OR served <> q.last_group THEN
    UPDATE waxwing.queues SET last_group = served, tokens_at = q.tokens_at,
      tokens = greatest(0, q.tokens - cardinality(started))
    WHERE namespace = q.namespace AND name = q.name;
  END IF;
  RETURN started;
END $$;

-- `reply_to` has the topic of the node that waits for an event, and its number for the event.
CREATE OR REPLACE FUNCTION waxwing._reply_json(reply_to text, member text, value text)
RETURNS json LANGUAGE sql STABLE AS $$
  SELECT format('{"number":%s,"%s":%s}', split_part(reply_to, ' ', 2), member, value)::json
$$;

-- Sends a reply through the outbox, behind the messages of the answer. `columns` has its tenant.
CREATE OR REPLACE FUNCTION waxwing._reply(job waxwing.jobs, member text, value text)
RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  IF job.reply_to IS NOT NULL THEN
    INSERT INTO waxwing.outbox (namespace, topic, event, payload, size, columns)
    VALUES ('_waxwing', split_part(job.reply_to, ' ', 1), 'reply',
      waxwing._reply_json(job.reply_to, member, value), octet_length(value), ARRAY[job.namespace]);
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

-- Carries out the effects of an event's answer, and returns those that are for its page.
CREATE OR REPLACE FUNCTION waxwing._apply_effects(
  job waxwing.jobs, list json, OUT for_page json, OUT publishes boolean
) LANGUAGE plpgsql AS $$
DECLARE
  effects json[];
  immediate integer;
  effect json;
  others json[] := '{}';
  share integer;
  trace text;
BEGIN
  SELECT coalesce(array_agg(e), '{}'), count(*) FILTER (WHERE waxwing._is_immediate(e))
  INTO effects, immediate FROM json_array_elements(list) e;
  share := coalesce(job.budget, 1000) / nullif(immediate, 0) - 1;
  IF share < 0 THEN
    PERFORM waxwing._refuse(508, 'events cause further events without end, and the limit is 1,000',
      'end the chain of send and timer effects, or continue it with a timer of 100 ms or more');
  END IF;
  publishes := false;
  trace := waxwing._swap_trace(waxwing._trace_in(job.payload::text));
  FOREACH effect IN ARRAY effects LOOP
    CASE effect->>'type'
    WHEN 'publish' THEN
      PERFORM waxwing._publish_effect(job, effect, own_topic => job.grp);
      publishes := true;
    WHEN 'job' THEN
      PERFORM waxwing._enqueue_json(job.namespace, effect->>'queue', effect, '{type,queue}');
    WHEN 'send' THEN
      PERFORM waxwing._send_effect(job, effect, share);
    WHEN 'timer' THEN
      PERFORM waxwing._set_timer(job, effect,
        CASE WHEN waxwing._is_immediate(effect) THEN coalesce(share, 0) END);
    ELSE
      others := others || effect;
    END CASE;
  END LOOP;
  trace := waxwing._swap_trace(trace);
  for_page := to_json(others);
END $$;

-- Makes held events ready, which keep their turn. Drops the events of pages that are too late.
CREATE OR REPLACE FUNCTION waxwing._sweep_events() RETURNS void LANGUAGE plpgsql AS $$
DECLARE
  job waxwing.jobs;
BEGIN
  UPDATE waxwing.jobs SET status = 'ready' WHERE id = ANY (array(
    SELECT id FROM waxwing.jobs WHERE status = 'held' AND due <= now()
    ORDER BY due LIMIT 1000 FOR UPDATE SKIP LOCKED));
  -- A follower may be at the handler while an event of its topic runs.
  FOR job IN SELECT * FROM waxwing.jobs j WHERE status || '' = 'ready' AND expires <= now()
    AND (ready_since IS NULL OR NOT EXISTS (SELECT FROM waxwing.jobs WHERE queue = j.queue
      AND namespace = j.namespace AND status = 'running' AND grp = j.grp))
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
