-- Finds, retries, cancels and deletes the jobs that match a filter. These functions are for
-- operators, like those in operators.sql.
--
-- Invariant: an unknown or null member of a filter is an error, so a mistake never selects more.

-- The first line of an error, with `#` for each number, id and mail address.
CREATE OR REPLACE FUNCTION waxwing._cause(error text) RETURNS text LANGUAGE sql IMMUTABLE AS $$
  SELECT regexp_replace(left(split_part(coalesce(error, ''), E'\n', 1), 200),
    '[[:alnum:]._+-]+@[[:alnum:].-]+|[0-9a-f-]{24,}|\d+', '#', 'g')
$$;

-- A time, or an age such as `2h`.
CREATE OR REPLACE FUNCTION waxwing._past(value text)
RETURNS timestamptz LANGUAGE plpgsql STRICT SET timezone = 'UTC' AS $$
BEGIN
  RETURN CASE WHEN value ~ '^\d{4}-' THEN value::timestamptz ELSE now() - waxwing._after(value) END;
EXCEPTION WHEN data_exception OR SQLSTATE 'WX400' THEN
  PERFORM waxwing._refuse(400, format('%L is not a time', left(value, 40)),
    'give an age such as 30m, 2h or 7d, or a time such as 2027-01-31T12:00:00Z');
END $$;

-- The SQL condition for a filter. Its values are constants, so the planner can choose an index.
CREATE OR REPLACE FUNCTION waxwing._job_condition(in_namespace text, filter json)
RETURNS text LANGUAGE plpgsql AS $$
DECLARE
  statuses text[] := '{scheduled,ready,running,held,done,failed}';
  job_time text := $time$CASE status WHEN 'done' THEN due - interval '24 h'
    WHEN 'failed' THEN due - interval '14 days' ELSE created END$time$;
  condition text := coalesce('namespace = ' || quote_literal(in_namespace), 'true');
  name text;
  value text;
BEGIN
  PERFORM waxwing._check_zero(filter::text), waxwing._check_members('the filter', filter,
    '{queue,kind,group,status,error,cause,since,until,ids,before_id,after_id}');
  FOR name, value IN SELECT * FROM json_each_text(filter) LOOP
    IF value IS NULL OR (name, value) = ('error', '') THEN
      PERFORM waxwing._refuse(400, format('%s has no value', name), 'give one, or leave it out');
    ELSIF name = 'status' AND value <> ALL (statuses) THEN
      PERFORM waxwing._refuse(400, format('the status %L is unknown', left(value, 40)),
        'use one of: ' || array_to_string(statuses, ', '));
    END IF;
    condition := condition || ' AND ' || CASE name
      WHEN 'group' THEN format('grp = %L', value)
      WHEN 'error' THEN format('strpos(lower(error), lower(%L)) > 0', value)
      WHEN 'cause' THEN format('waxwing._cause(error) = %L', value)
      WHEN 'since' THEN format('%s >= %L', job_time, waxwing._time(waxwing._past(value)))
      WHEN 'until' THEN format('%s < %L', job_time, waxwing._time(waxwing._past(value)))
      WHEN 'ids' THEN format('id = ANY (%L)', translate(value, '[]', '{}'))
      WHEN 'before_id' THEN format('id < %L', value)
      WHEN 'after_id' THEN format('id > %L', value)
      ELSE format('%I = %L', name, value) END;
  END LOOP;
  RETURN condition;
END $$;

-- The newest jobs, without their payloads. The last id is the `before_id` of the next page.
CREATE OR REPLACE FUNCTION waxwing.job_search(in_namespace text, filter text, most text DEFAULT '50')
RETURNS json LANGUAGE plpgsql SET jit = off AS $$
DECLARE
  jobs json;
BEGIN
  EXECUTE format($sql$SELECT to_json(array(
    SELECT waxwing._job_json(j, false)::jsonb - '{payload,reply,result,errors}'::text[]
    FROM waxwing.jobs j
    WHERE id = ANY (array(SELECT id FROM waxwing.jobs WHERE %s ORDER BY id DESC LIMIT $1))
    ORDER BY id DESC))$sql$, waxwing._job_condition(nullif(in_namespace, ''), filter::json))
  INTO jobs USING most::bigint;
  RETURN jobs;
EXCEPTION WHEN query_canceled THEN
  PERFORM waxwing._refuse(400, 'the search has taken too long', 'add a queue and a status');
END $$;

-- `job_search` for the status page: with the errors, and perhaps their tracebacks and the start of
-- each result.
CREATE OR REPLACE FUNCTION waxwing.job_search_records(
  in_namespace text, filter text, most text, with_results text
) RETURNS json LANGUAGE sql SET jit = off AS $$
  SELECT to_json(array(
    SELECT job || jsonb_build_object('errors', array(
        SELECT CASE WHEN with_results::boolean THEN error ELSE error || '{"traceback": null}' END
        FROM jsonb_array_elements(errors) error),
      'result_text', CASE WHEN with_results::boolean THEN left(result::text, 2000)
        || CASE WHEN length(result::text) > 2000 THEN '...' ELSE '' END END)
    FROM jsonb_array_elements(waxwing.job_search(in_namespace, filter, most)::jsonb) job
    LEFT JOIN waxwing.job_records ON job_id = (job->>'id')::bigint ORDER BY job->'id' DESC))
$$;

-- The 100 most frequent errors of the `most` latest jobs. The default status is `failed`.
CREATE OR REPLACE FUNCTION waxwing.job_errors(
  in_namespace text, filter text DEFAULT '{}', most text DEFAULT NULL
) RETURNS json LANGUAGE plpgsql SET jit = off AS $$
DECLARE
  errors json;
BEGIN
  EXECUTE format($sql$SELECT coalesce(json_agg(causes), '[]') FROM (
    SELECT sum(count) AS count, queue, kind, waxwing._cause(error) AS cause, max(id) AS id,
      (array_agg(error ORDER BY id DESC))[1] AS error
    FROM (
      SELECT count(*), queue, kind, error, max(id) AS id FROM (
        SELECT id, queue, kind, left(split_part(error, E'\n', 1), 200) AS error FROM waxwing.jobs
        WHERE %s AND status = $1 AND (error IS NOT NULL OR status = 'failed')
        ORDER BY due DESC LIMIT $2) latest
      GROUP BY queue, kind, error) equal
    GROUP BY queue, kind, cause ORDER BY count DESC, id DESC LIMIT 100) causes$sql$,
    waxwing._job_condition(in_namespace, filter::json))
  INTO errors USING coalesce(filter::json->>'status', 'failed'), most::bigint;
  RETURN errors;
END $$;

-- Retries, cancels or deletes the `most` oldest jobs. `rest` is the filter for the next call, or
-- null at the end. It selects neither new jobs nor those that fail again, so the calls end.
-- `locked` counts the jobs that another transaction holds: waiting could deadlock the dispatcher.
CREATE OR REPLACE FUNCTION waxwing.job_change(
  in_namespace text, action text, filter text, most text DEFAULT NULL
) RETURNS json LANGUAGE plpgsql SET enable_seqscan = off SET jit = off AS $$
DECLARE
  condition text := waxwing._job_condition(in_namespace, filter::json);
  given jsonb := filter;
  statuses text[] := CASE action WHEN 'retry' THEN '{failed,scheduled,held}'
    WHEN 'cancel' THEN '{scheduled,ready,running,held}' WHEN 'delete' THEN '{done,failed}' END;
  selected bigint[];
  ids bigint[];
  locked bigint;
  rest jsonb := jsonb_strip_nulls(given || jsonb_build_object(
    'before_id', least((given->>'before_id')::bigint, (SELECT max(id) + 1 FROM waxwing.jobs)),
    'since', waxwing._past(given->>'since'), 'until', waxwing._past(given->>'until')));
BEGIN
  IF statuses IS NULL THEN
    PERFORM waxwing._refuse(400, format('the action %L is unknown', left(action, 40)),
      'use retry, cancel or delete');
  ELSIF given->>'status' <> ALL (statuses) THEN
    PERFORM waxwing._refuse(400, format('cannot %s jobs that are %s', action, given->>'status'),
      'retry failed or scheduled jobs, cancel those that wait or run, and delete done or failed ones');
  ELSIF action = 'retry' AND NOT given ?| '{status,ids}' THEN
    statuses := '{failed}';
  END IF;
  condition := format('%s AND status = ANY (%L)', condition, statuses);
  -- The events of topics with state change only if the filter names them.
  IF NOT given ?| '{queue,ids}' AND given->>'status' IS DISTINCT FROM 'held' THEN
    condition := condition || ' AND NOT waxwing._is_state(queue)';
  END IF;
  EXECUTE format('SELECT array(SELECT id FROM waxwing.jobs WHERE %s ORDER BY id LIMIT $1)', condition)
  INTO selected USING most::bigint;
  EXECUTE format('SELECT array(SELECT id FROM waxwing.jobs WHERE id = ANY ($1) AND %s '
    'ORDER BY id FOR UPDATE SKIP LOCKED)', condition) INTO ids USING selected;
  EXECUTE format('SELECT count(*) FROM waxwing.jobs WHERE id = ANY ($1) AND %s', condition)
  INTO locked USING array(SELECT unnest(selected) EXCEPT SELECT unnest(ids));
  IF action = 'retry' THEN
    UPDATE waxwing.jobs j SET status = 'ready', due = now(),
      turn = CASE status WHEN 'held' THEN j.turn ELSE fresh.turn END,
      attempt = CASE status WHEN 'failed' THEN 0 ELSE attempt END
    FROM (SELECT id, nextval('waxwing.turns') AS turn FROM unnest(ids) id) fresh
    WHERE j.id = fresh.id;
  ELSE
    DELETE FROM waxwing.jobs WHERE id = ANY (ids);
  END IF;
  PERFORM waxwing._wake('jobs');
  PERFORM waxwing._audit(in_namespace, 'job_change',
    json_build_object('action', action, 'count', cardinality(ids), 'filter', given))
  WHERE ids <> '{}';
  RETURN json_build_object('count', cardinality(ids), 'locked', locked,
    'rest', CASE WHEN cardinality(selected) = most::bigint
      THEN rest || jsonb_build_object('after_id', selected[cardinality(selected)]) END);
END $$;
