-- Runs: the events of one topic that share a commit. src/runs.rs has the node's rules.
--
-- Invariants:
--
-- - Only the first event of a run is `running`. Its *followers* stay `ready` until the commit, so a
--   crash leaves nothing to undo.
-- - A run is stored completely or not at all, and only on the version that its first event has seen.
-- - A reply leaves after the commit, and follows the messages of its run so far. That of a page also
--   follows the earlier rows of its namespace in the outbox.

DROP FUNCTION IF EXISTS waxwing._answer_event;

DO $$
BEGIN
  IF to_regtype('waxwing.event_answer') IS NULL THEN
    -- `before` and `after` are versions. `summary` is the reply without its closing brace.
    CREATE TYPE waxwing.event_answer AS (
      job waxwing.jobs, ticket uuid, follows boolean, next bigint, before bigint, after bigint,
      state json, summary text, effects json);
  END IF;
END $$;

-- Returns up to `wanted` followers for each event that has started and has no `error`, with that
-- event's ticket. They have 256 KiB at most, and end before:
--
-- - a payload that is stored in over 16 KiB, which is slow to read;
-- - a timer, because an earlier answer may cancel it;
-- - an event that has failed before, and may fail again;
-- - the event of a page that is about to expire.
CREATE OR REPLACE FUNCTION waxwing._followers(events waxwing.jobs[], wanted integer)
RETURNS SETOF waxwing.round_row LANGUAGE plpgsql AS $$
DECLARE
  soon timestamptz := clock_timestamp() + '1 s';
  followers waxwing.round_row[];
  of_pages bigint[];
  marked integer;
BEGIN
  SELECT array_agg(ROW('follower', NULL, NULL, f.id, e.ticket, f.kind, NULL, f.attempt + 1, f.payload,
      NULL, NULL, NULL, NULL, NULL, f.expires IS NOT NULL, NULL, NULL, NULL)::waxwing.round_row),
    array_agg(f.id) FILTER (WHERE f.expires IS NOT NULL)
  INTO followers, of_pages
  FROM unnest(events) e, LATERAL (
    SELECT id, kind, attempt, payload, expires, sum(CASE
      WHEN key IS NOT NULL OR error IS NOT NULL OR expires < soon OR pg_column_size(payload) > 16384
      THEN 262145 ELSE octet_length(payload::text) END
    ) OVER (ORDER BY priority, turn ROWS UNBOUNDED PRECEDING) AS bytes
    FROM waxwing.jobs
    WHERE namespace = e.namespace AND queue = e.queue AND grp = e.grp AND status = 'ready'
    ORDER BY priority, turn LIMIT wanted
  ) f WHERE e.error IS NULL AND f.bytes <= 262144;
  IF of_pages IS NOT NULL THEN
    -- With `ready_since`, an event that expires is not reported as unseen by the handler.
    UPDATE waxwing.jobs j SET ready_since = due, reply = waxwing._seen_mark(j) WHERE id = ANY (array(
      SELECT id FROM waxwing.jobs WHERE id = ANY (of_pages) FOR NO KEY UPDATE SKIP LOCKED));
    GET DIAGNOSTICS marked = ROW_COUNT;
  END IF;
  IF followers IS NOT NULL AND marked IS NOT DISTINCT FROM cardinality(of_pages) THEN
    RETURN QUERY SELECT * FROM unnest(followers);
  END IF;
END $$;

-- Deletes the events of some runs, or keeps their replies for `once`. Returns their answers in
-- order. Each detail is a JSON object:
--
-- | version | the version of the state in the call                                             |
-- | answer  | the answer, whose status, response and effects for pages the node has checked    |
-- | after   | the new version, if the answer lacks its state because a later one replaces it   |
-- | next    | in the last detail of a run: a follower that becomes `running`, with this ticket |
CREATE OR REPLACE FUNCTION waxwing._end_events(results waxwing.results)
RETURNS waxwing.event_answer[] LANGUAGE plpgsql AS $$
DECLARE
  answers waxwing.event_answer[];
  without_once bigint[];
  largest integer;
BEGIN
  WITH given AS MATERIALIZED (
    SELECT r.id, r.ticket, r.outcome = 'follower' AS follows, d.next, d.version AS before,
      v.after, v.state, CASE WHEN a.effects::text <> '[]' THEN a.effects END AS effects,
      format('{"status":"%s","response":%s,"version":%s',
        coalesce(a.status, 'ok'), coalesce(a.response, '{}'), v.after) AS summary
    FROM unnest(results.ids, results.tickets, results.outcomes, results.details)
        r (id, ticket, outcome, detail),
      json_to_record(waxwing._readable(r.detail::json))
        d (version bigint, answer json, after bigint, next bigint),
      json_to_record(d.answer) a (status text, response json, effects json),
      LATERAL (
        SELECT state, coalesce(d.after, CASE json_typeof(state) WHEN 'null' THEN 0
          ELSE d.version + (state IS NOT NULL)::integer END) AS after
        FROM json_object_field(d.answer, 'state') state) v
    WHERE r.outcome IN ('event', 'follower')
  )
  SELECT CASE WHEN count(l.id) = count(*) THEN array_agg(ROW(l.j, g.ticket, g.follows, g.next,
      g.before, g.after, g.state, g.summary, g.effects)::waxwing.event_answer) END,
    array_agg(l.id) FILTER (WHERE (l.j).once IS NULL), max(octet_length(g.state::text))
  INTO answers, without_once, largest
  FROM given g LEFT JOIN LATERAL (
    SELECT id, j FROM waxwing.jobs j
    WHERE id = g.id AND CASE WHEN g.follows THEN status = 'ready' ELSE ticket = g.ticket END
    FOR UPDATE) l ON true;
  IF answers IS NULL THEN
    RAISE EXCEPTION USING ERRCODE = 'WXOLD', MESSAGE = 'an event of the run has ended meanwhile';
  ELSIF largest > 262144 THEN
    PERFORM waxwing._refuse(413, format('the state has %s bytes, and the limit is 256 KiB', largest),
      'store the data in a table, or divide it among several topics');
  END IF;
  DELETE FROM waxwing.jobs WHERE id = ANY (without_once);
  IF cardinality(without_once) IS DISTINCT FROM cardinality(answers) THEN
    UPDATE waxwing.jobs j SET status = 'done', ticket = NULL, error = NULL, due = now() + '24 h',
      attempt = attempt + a.follows::integer, reply_to = NULL, reply = (a.summary || '}')::json
    FROM (SELECT (job).id, follows, summary FROM unnest(answers) WHERE (job).once IS NOT NULL) a
    WHERE j.id = a.id;
  END IF;
  RETURN answers;
END $$;

-- Writes the states. At most one answer of a run has a state.
CREATE OR REPLACE FUNCTION waxwing._save_states(answers waxwing.event_answer[])
RETURNS void LANGUAGE plpgsql AS $$
DECLARE
  is_current boolean;
  deletes boolean;
BEGIN
  SELECT bool_and(CASE WHEN a.follows THEN true ELSE a.before = coalesce((
      SELECT version FROM waxwing.states
      WHERE namespace = (a.job).namespace AND topic = (a.job).grp FOR UPDATE), 0) END),
    bool_or(json_typeof(a.state) = 'null')
  INTO is_current, deletes FROM unnest(answers) a;
  IF NOT is_current THEN
    RAISE EXCEPTION USING ERRCODE = 'WXOLD', MESSAGE = 'an operator has deleted the state meanwhile';
  ELSIF deletes THEN
    DELETE FROM waxwing.states s USING unnest(answers) a
    WHERE s.namespace = (a.job).namespace AND s.topic = (a.job).grp AND json_typeof(a.state) = 'null';
  END IF;
  INSERT INTO waxwing.states
  SELECT (a.job).namespace, (a.job).grp, a.after, a.state, clock_timestamp()
  FROM unnest(answers) a WHERE json_typeof(a.state) <> 'null'
  ON CONFLICT (namespace, topic) DO UPDATE
  SET version = excluded.version, state = excluded.state, changed = excluded.changed;
END $$;

-- Stores runs, or raises an error. Returns the replies that need no outbox, if `returns_replies`,
-- and perhaps the notice `effects`.
CREATE OR REPLACE FUNCTION waxwing._answer_events(results waxwing.results, returns_replies boolean)
RETURNS SETOF waxwing.round_row LANGUAGE plpgsql SET lock_timeout = '5ms' AS $$
DECLARE
  answers waxwing.event_answer[] := waxwing._end_events(results);
  a waxwing.event_answer;
  job waxwing.jobs;
  applied record;
  for_page text;
  uses_outbox boolean;
  -- The last namespace that had no row in the outbox.
  quiet text;
  has_effects boolean := false;
  reply waxwing.round_row := waxwing._notice('reply');
BEGIN
  PERFORM waxwing._save_states(answers);
  FOREACH a IN ARRAY answers LOOP
    job := a.job;
    for_page := '[]';
    uses_outbox := NOT returns_replies OR a.follows AND uses_outbox;
    IF a.effects IS NOT NULL THEN
      applied := waxwing._apply_effects(job, a.effects);
      for_page := applied.for_page;
      uses_outbox := uses_outbox OR applied.publishes;
      quiet := CASE WHEN NOT applied.publishes THEN quiet END;
      has_effects := true;
    END IF;
    IF a.next IS NOT NULL THEN
      UPDATE waxwing.jobs SET status = 'running', attempt = attempt + 1, ready_since = due,
        due = clock_timestamp() + waxwing._ticket_time(queue), ticket = a.ticket
      WHERE id = a.next AND status || '' = 'ready';
    END IF;
    CONTINUE WHEN job.reply_to IS NULL;
    IF waxwing._is_of_page(job) THEN
      a.summary := a.summary || ',"effects":' || for_page;
      IF NOT uses_outbox AND job.namespace IS DISTINCT FROM quiet THEN
        uses_outbox := EXISTS (SELECT FROM waxwing.outbox WHERE namespace COLLATE "C" = job.namespace);
        quiet := CASE WHEN NOT uses_outbox THEN job.namespace END;
      END IF;
    END IF;
    IF uses_outbox THEN
      PERFORM waxwing._reply(job, 'answer', a.summary || '}');
      has_effects := true;
    ELSE
      reply.grp := split_part(job.reply_to, ' ', 1);
      reply.payload := waxwing._reply_json(job.reply_to, 'answer', a.summary || '}');
      RETURN NEXT reply;
    END IF;
  END LOOP;
  IF has_effects THEN
    RETURN NEXT waxwing._notice('effects');
  END IF;
END $$;

-- Stores the runs among the results: each outcome `event`, with the outcomes `follower` behind it.
-- If they can't be stored together, it tries each one alone.
CREATE OR REPLACE FUNCTION waxwing._store_runs(me text, results waxwing.results)
RETURNS SETOF waxwing.round_row LANGUAGE plpgsql AS $$
DECLARE
  -- Only the outbox reaches another instance.
  returns_replies boolean := NOT EXISTS (SELECT FROM waxwing.nodes own, waxwing.nodes other
    WHERE own.id = me AND waxwing._are_unlinked(own.tags, other.tags));
  first integer;
  last integer;
  run waxwing.results;
  notice waxwing.round_row;
BEGIN
  BEGIN
    RETURN QUERY SELECT * FROM waxwing._answer_events(results, returns_replies);
    RETURN;
  EXCEPTION WHEN OTHERS THEN
    RETURN NEXT waxwing._notice('effects');
  END;
  FOREACH first IN ARRAY array_positions(results.outcomes, 'event') LOOP
    last := first;
    WHILE results.outcomes[last + 1] = 'follower' LOOP
      last := last + 1;
    END LOOP;
    run := (results.ids[first:last], results.tickets[first:last], results.outcomes[first:last],
      results.details[first:last]);
    SELECT namespace, queue, grp, id, ticket
    INTO notice.namespace, notice.queue, notice.grp, notice.id, notice.ticket
    FROM waxwing.jobs WHERE id = run.ids[1] AND ticket = run.tickets[1];
    CONTINUE WHEN NOT FOUND;
    BEGIN
      RETURN QUERY SELECT * FROM waxwing._answer_events(run, returns_replies);
      CONTINUE;
    EXCEPTION WHEN lock_not_available OR deadlock_detected THEN
      notice.type := 'postponed';
    WHEN OTHERS THEN
      notice.type := 'refused';
    END;
    IF notice.type = 'refused' AND first = last THEN
      RETURN QUERY SELECT n.* FROM waxwing._store(run.ids, run.tickets, '{answer}', run.details) t,
        waxwing._notice('postponed', ticket => t) n;
    ELSE
      PERFORM waxwing._store(run.ids[:1], run.tickets[:1], '{running}', '{NULL}');
      RETURN NEXT notice;
    END IF;
  END LOOP;
END $$;
