-- Changes of tables for the `postgres_changes` channels of Supabase clients. Triggers write each
-- row to the outbox, and each node checks which of its clients may see the row.
--
-- Invariants:
--
-- - A policy or a filter runs only as the client's role, read-only, and can't leave this role.
-- - No statement runs for two tokens. It would evaluate `(SELECT auth.uid())` only once.
-- - The check for a token leaves no setting behind.
-- - A filter runs only on rows that the policies allow.
-- - A look-up returns only what a SELECT with the client's role and claims returns.

-- The id of the trigger `waxwing_roles_ID_read`, and of the internal topic `changes:ID`.
CREATE TABLE IF NOT EXISTS waxwing.role_watches (
  id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  relation regclass NOT NULL,
  namespace text NOT NULL,
  roles text[] NOT NULL,
  UNIQUE (namespace, relation)
);

CREATE OR REPLACE FUNCTION waxwing._has_key(relation regclass) RETURNS boolean LANGUAGE sql STABLE
RETURN EXISTS (SELECT FROM pg_index WHERE indrelid = relation AND indisprimary);

-- The watches that send rows as they were written, in spite of row security. The reasons:
--
-- | leak_hidden_versions | the option of `watch`                                      |
-- | no_primary_key       | a watch from version 2, until its table gets a primary key |
DO $$
BEGIN
  IF to_regclass('waxwing.unsafe_watches') IS NULL THEN
    CREATE TABLE waxwing.unsafe_watches (
      id bigint PRIMARY KEY REFERENCES waxwing.role_watches ON DELETE CASCADE,
      reason text NOT NULL
    );
    INSERT INTO waxwing.unsafe_watches
    SELECT id, 'no_primary_key' FROM waxwing.role_watches WHERE NOT waxwing._has_key(relation);
  END IF;
END $$;

-- Whether nodes read each changed row again, by its primary key and as the user.
CREATE OR REPLACE FUNCTION waxwing._looks_up(watch bigint, relation regclass)
RETURNS boolean LANGUAGE plpgsql STABLE AS $$
BEGIN
  RETURN (SELECT relrowsecurity FROM pg_class WHERE oid = relation) AND NOT EXISTS (
    SELECT FROM waxwing.unsafe_watches
    WHERE id = watch AND (reason = 'leak_hidden_versions' OR NOT waxwing._has_key(relation)));
END $$;

-- The member `unsafe_watches` of `overview`. Those that no owner has chosen come first.
CREATE OR REPLACE FUNCTION waxwing._unsafe_watches(in_namespace text)
RETURNS json[] LANGUAGE sql STABLE AS $$
  SELECT array(
    SELECT json_build_object('namespace', w.namespace, 'table', w.relation, 'reason', u.reason)
    FROM waxwing.unsafe_watches u JOIN waxwing.role_watches w USING (id)
    JOIN pg_class c ON c.oid = w.relation
    WHERE w.namespace = coalesce(in_namespace, w.namespace) AND c.relrowsecurity
      AND NOT waxwing._looks_up(w.id, w.relation)
    ORDER BY u.reason = 'leak_hidden_versions', w.id LIMIT 20)
$$;

-- Like `read_change`. Clients receive the JSON. Policies read the text of the record, because JSON
-- loses differences, such as that between a JSON null and NULL.
CREATE OR REPLACE FUNCTION waxwing.read_row()
RETURNS trigger LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
  currency text := set_config('lc_monetary', NULL, true);
  new_row text := to_json(NEW);
  old_row text := to_json(OLD);
  message text;
BEGIN
  IF greatest(octet_length(new_row), octet_length(old_row)) <= 1048576 THEN
    message := concat('{"type":"', TG_OP, '","time":"',
      to_char(clock_timestamp(), 'YYYY-MM-DD"T"HH24:MI:SS.MS"Z"'), '"',
      ',"new":{"json":' || new_row || ',"text":' || to_json(concat(NEW)) || '}',
      ',"old":{"json":' || old_row || ',"text":' || to_json(concat(OLD)) || '}', '}');
  END IF;
  message := set_config('waxwing.change',
    CASE WHEN octet_length(message) <= 5242880 THEN message ELSE '"too_large"' END, true);
  RETURN NULL;
END $$;

-- Like `changed`.
CREATE OR REPLACE FUNCTION waxwing.row_changed()
RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
  message text := current_setting('waxwing.change', true);
  cleared text := set_config('waxwing.change', '', true);
  w waxwing.role_watches;
BEGIN
  SELECT * INTO w FROM waxwing.role_watches WHERE id = TG_ARGV[0]::bigint;
  IF NOT FOUND THEN
    IF current_setting('transaction_isolation') = 'read committed' THEN
      PERFORM waxwing._warn_of_lost_watch(TG_RELID);
      RETURN NULL;
    END IF;
    -- The watch is newer than the writer's snapshot. Its channels receive a gap.
    w.id := TG_ARGV[0];
    message := '';
  ELSIF w.relation <> TG_RELID THEN
    IF w.relation NOT IN (SELECT pg_partition_ancestors(TG_RELID)) THEN
      PERFORM waxwing._warn_of_lost_watch(TG_RELID);
      RETURN NULL;
    END IF;
  END IF;
  message := coalesce(nullif(message, ''), 'null');
  INSERT INTO waxwing.outbox (namespace, topic, event, payload, size)
  VALUES ('_waxwing', 'changes:' || w.id, 'change', message::json, octet_length(message));
  PERFORM waxwing._wake('outbox');
  RETURN NULL;
END $$;

-- The functions from here to `_check_rows` run as the client's role, with the settings of
-- `_check_rows`. The role can't look up names in this schema. So only `_check_rows` calls the
-- others: PostgreSQL looks up the names in a RETURN body when it creates the function.

-- Returns true if the caller is this role and can't leave it. Raises an error otherwise.
CREATE OR REPLACE FUNCTION waxwing._check_confined(role name) RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN
  BEGIN
    PERFORM set_config('role', 'none', true);
  EXCEPTION WHEN insufficient_privilege THEN
    IF current_user = role THEN
      RETURN true;
    END IF;
  END;
  RAISE 'the function for the role % was changed; run: waxwing database migrate', role;
END $$;

-- An expression for the numbers of the rows that meet all conditions of a filter. No other function
-- puts a client's text into SQL. It quotes columns and values, and takes all other words from its
-- own lists.
CREATE OR REPLACE FUNCTION waxwing._filter_sql(conditions json) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
  signs jsonb := '{"eq": "=", "neq": "<>", "lt": "<", "lte": "<=", "gt": ">", "gte": ">=",
    "isdistinct": "IS DISTINCT FROM", "like": "LIKE", "ilike": "ILIKE",
    "match": "~", "imatch": "~*"}';
  tests jsonb := '{"null": "IS NULL", "true": "IS TRUE", "false": "IS FALSE",
    "unknown": "IS UNKNOWN"}';
  condition json;
  test text;
  clause text := 'true';
BEGIN
  FOR condition IN SELECT json_array_elements(conditions) LOOP
    CASE condition->>'operator'
    WHEN 'is' THEN
      test := tests->>(condition->'values'->>0);
    WHEN 'in' THEN
      SELECT 'IN (' || string_agg(quote_nullable(value), ',') || ')' INTO test
      FROM json_array_elements_text(condition->'values');
    ELSE
      test := (signs->>(condition->>'operator')) || ' ' || quote_nullable(condition->'values'->>0);
    END CASE;
    clause := format('%s AND %s((w.r).%I %s)', clause,
      CASE WHEN (condition->>'negated')::boolean THEN 'NOT ' END, condition->>'column', test);
  END LOOP;
  RETURN format('pg_catalog.to_json(ARRAY(SELECT n FROM w WHERE %s))', clause);
END $$;

-- The query for all filters of a viewer. It reads only those of the records $1 whose numbers are in
-- $2. So the error of a filter can't reveal a hidden row.
CREATE OR REPLACE FUNCTION waxwing._filters_query(relation regclass, filters text[])
RETURNS text LANGUAGE plpgsql AS $$
BEGIN
  RETURN format('WITH w AS MATERIALIZED (SELECT n, $1[n]::%s AS r FROM pg_catalog.unnest($2) n) '
    'SELECT pg_catalog.to_json(ARRAY[%s])', relation, array_to_string(filters, ','));
END $$;

-- The caller's SELECT policies as one condition: any permissive one, and all restrictive ones. Its
-- names are valid for the `search_path` in `path`.
CREATE OR REPLACE FUNCTION waxwing._policies_sql(relation regclass, path text)
RETURNS text LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
  policies oid[] := array(SELECT oid FROM pg_policy
    WHERE polrelid = relation AND polcmd IN ('r', '*') AND polqual IS NOT NULL AND EXISTS (
      SELECT FROM unnest(polroles) r
      WHERE CASE r WHEN 0 THEN true ELSE pg_has_role(r, 'USAGE') END));
BEGIN
  -- Other schemas could overload the functions below that take any type.
  path := set_config('search_path', path, true);
  RETURN (
    SELECT pg_catalog.format('(%s) AND %s',
      coalesce(string_agg(e.qual, ' OR ') FILTER (WHERE p.polpermissive), 'false'),
      coalesce(string_agg(e.qual, ' AND ') FILTER (WHERE NOT p.polpermissive), 'true'))
    FROM pg_catalog.pg_policy p,
      pg_catalog.format('(%s)', pg_get_expr(p.polqual, p.polrelid)) e (qual)
    WHERE p.oid = ANY (policies));
END $$;

-- The query for those of the numbers $1 whose records the policies allow. Each record gets the name
-- of its table, which the policies use.
CREATE OR REPLACE FUNCTION waxwing._policies_query(relation regclass, records text[], policies text)
RETURNS text LANGUAGE plpgsql AS $$
BEGIN
  RETURN format('SELECT ARRAY(
    SELECT w.n FROM (
      SELECT pg_catalog.unnest(%L::%s[]) AS r, pg_catalog.generate_series(1, %s) AS n OFFSET 0) w
    WHERE CASE WHEN w.n = ANY ($1)
      THEN EXISTS (SELECT FROM pg_catalog.unnest(ARRAY[w.r]) %I WHERE %s) END)',
    records, relation, cardinality(records), (SELECT relname FROM pg_class WHERE oid = relation),
    policies);
END $$;

-- The query that selects the rows with the primary keys of the records $1. It returns the numbers
-- of the unchanged records, those of the changed ones, and their newer versions. A column that the
-- caller may not read keeps its written value, which no client receives.
CREATE OR REPLACE FUNCTION waxwing._look_up_query(relation regclass, records text[])
RETURNS text LANGUAGE plpgsql AS $$
DECLARE
  columns text;
  same_key text;
BEGIN
  SELECT string_agg(format(CASE WHEN has_column_privilege(relation, attnum, 'SELECT')
    THEN 't.%I' ELSE '(w.r).%I' END, attname), ',' ORDER BY attnum)
  INTO columns FROM pg_attribute WHERE attrelid = relation AND attnum > 0 AND NOT attisdropped;
  -- The equality of a type from an extension may be outside the `search_path`.
  SELECT string_agg(
    format('t.%1$I OPERATOR(%2$s.=) (w.r).%1$I', a.attname, c.opcnamespace::regnamespace), ' AND ')
  INTO same_key FROM pg_index i, unnest(i.indkey, i.indclass) k (number, class),
    pg_attribute a, pg_opclass c
  WHERE i.indrelid = relation AND i.indisprimary AND c.oid = k.class
    AND a.attrelid = relation AND a.attnum = k.number;
  RETURN format('SELECT pg_catalog.array_agg(n) FILTER (WHERE is_same),
      pg_catalog.array_agg(n) FILTER (WHERE NOT is_same),
      pg_catalog.array_agg(pg_catalog.concat(r)) FILTER (WHERE NOT is_same)
    FROM (
      SELECT w.n, selected.r, pg_catalog.record_image_eq(selected.r, w.r) AS is_same
      FROM (SELECT pg_catalog.unnest(%1$L::%2$s[]) AS r, pg_catalog.generate_series(1, %3$s) AS n
          OFFSET 0) w,
        LATERAL (SELECT ROW(%4$s)::%2$s AS r FROM %5$s %2$s t WHERE %6$s OFFSET 0) selected
      WHERE w.n = ANY ($1) OFFSET 0) compared',
    records, relation, cardinality(records), columns,
    (SELECT 'ONLY' FROM pg_class WHERE oid = relation AND relkind = 'r'), same_key);
END $$;

-- The JSON of each record, as `read_row` writes it. It is a text, because the operators for JSON
-- fail on some values.
CREATE OR REPLACE FUNCTION waxwing._records_json(relation regclass, records text[], OUT texts text[])
LANGUAGE plpgsql AS $$
DECLARE
  currency text := set_config('lc_monetary', NULL, true);
BEGIN
  EXECUTE format('SELECT ARRAY(SELECT to_json(r::%s)::text FROM unnest($1) r)', relation)
  INTO texts USING records;
END $$;

-- Whether one plan of the policies may serve all viewers. A plan keeps the result of a function
-- that reads the claims and is wrongly IMMUTABLE. That can be any function that is not built in or
-- written in C.
CREATE OR REPLACE FUNCTION waxwing._may_share_plan(viewers json)
RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN
  RETURN json_array_length(viewers) <= 1 OR NOT EXISTS (
    SELECT FROM pg_proc WHERE oid >= 16384 AND provolatile = 'i' AND prolang >= 14
      AND pronamespace <> (SELECT oid FROM pg_namespace WHERE nspname = 'waxwing'));
END $$;

-- Runs the policies, the look-ups and then the filters for each viewer, until the time `stops`.
-- `filters_queries` has one place for each viewer, which is empty if the viewer has no filters.
-- `versions` are the newer records that the look-ups have found. The settings keep their text exact.
CREATE OR REPLACE FUNCTION waxwing._check_viewers(
  stops timestamptz, path text, records text[], viewers json, has_policies boolean,
  policies_query text, looks_up boolean, look_up_query text, shares_plan boolean,
  filters_queries text[], OUT results text[], OUT versions text[]
) LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET plan_cache_mode = force_generic_plan
SET DateStyle = 'ISO' SET IntervalStyle = 'postgres' SET extra_float_digits = 1 AS $$
DECLARE
  -- A join has no records, and checks that its filters are valid.
  is_join boolean := records = '{}';
  first_version integer := cardinality(records) + 1;
  claims text[];
  candidates text[];
  keys text[];
  prepared text;
  began timestamptz;
  step text;
  setting text;
  seen integer[];
  matched text;
  unchanged integer[];
  changed integer[];
  selected text[];
  version text;
  newer integer[];
BEGIN
  SELECT array_agg(v->>'claims' ORDER BY place),
    array_agg(translate(v->>'rows', '[]', '{}')::integer[]::text ORDER BY place),
    array_agg(translate(v->>'keys', '[]', '{}')::integer[]::text ORDER BY place)
  INTO claims, candidates, keys FROM json_array_elements(viewers) WITH ORDINALITY viewer (v, place);
  FOR prepared IN SELECT name FROM pg_prepared_statements
    WHERE name IN ('waxwing_visible', 'waxwing_look_up')
  LOOP
    EXECUTE 'DEALLOCATE ' || prepared;
  END LOOP;
  IF NOT shares_plan THEN
    SET LOCAL plan_cache_mode = force_custom_plan;
  END IF;
  -- Other schemas could overload the functions below that take any type.
  setting := set_config('search_path', path, true);
  IF has_policies THEN
    EXECUTE 'PREPARE waxwing_visible (integer[]) AS ' || policies_query;
  END IF;
  IF looks_up THEN
    EXECUTE 'PREPARE waxwing_look_up (integer[]) AS ' || look_up_query;
  END IF;
  FOR i IN 1..pg_catalog.cardinality(filters_queries) LOOP
    began := clock_timestamp();
    EXIT WHEN i > 1 AND began > stops;
    BEGIN
      step := 'policies';
      setting := set_config('request.jwt.claims', claims[i], true);
      IF has_policies AND (is_join OR candidates[i] <> '{}') THEN
        EXECUTE 'EXECUTE waxwing_visible(''' || candidates[i] || ''')' INTO seen;
      ELSE
        seen := candidates[i];
      END IF;
      IF looks_up THEN
        EXECUTE 'EXECUTE waxwing_look_up(''' || keys[i] || ''')' INTO unchanged, changed, selected;
        newer := '{}';
        FOREACH version IN ARRAY coalesce(selected, '{}') LOOP
          IF pg_catalog.array_position(records, version, first_version) IS NULL THEN
            records := pg_catalog.array_append(records, version);
          END IF;
          newer := pg_catalog.array_append(
            newer, pg_catalog.array_position(records, version, first_version));
        END LOOP;
        seen := pg_catalog.array_cat(seen, pg_catalog.array_cat(unchanged, newer));
      END IF;
      step := 'filters';
      matched := '[]';
      IF filters_queries[i] IS NOT NULL AND (is_join OR pg_catalog.cardinality(seen) > 0) THEN
        EXECUTE filters_queries[i] INTO matched USING records, seen;
      END IF;
      IF clock_timestamp() - began > interval '1 s' THEN
        RAISE query_canceled;
      END IF;
      results[i] := pg_catalog.format('{"rows":%s,"filters":%s%s}', pg_catalog.to_json(seen), matched,
        ',"changed":' || pg_catalog.to_json(changed)::text
          || ',"newer":' || pg_catalog.to_json(newer)::text);
      -- A policy may keep the user in a setting. The rollback removes it before the next token.
      step := 'rollback';
      RAISE SQLSTATE 'WX200';
    EXCEPTION WHEN query_canceled THEN
      results[i] := '{"reason":"policy_slow","error":"the check took more than 1 s"}';
    WHEN OTHERS OR assert_failure THEN
      -- The step decides, because a policy can raise any SQLSTATE.
      CONTINUE WHEN step = 'rollback';
      results[i] := pg_catalog.json_build_object(
        'reason', CASE step WHEN 'policies' THEN 'policy_failed' ELSE 'invalid_filter' END,
        'error', left(SQLERRM, 300));
    END;
  END LOOP;
  IF has_policies THEN
    DEALLOCATE waxwing_visible;
  END IF;
  IF looks_up THEN
    DEALLOCATE waxwing_look_up;
  END IF;
  versions := records[first_version:];
END $$;

-- Returns the results for the first viewers, which take half a second at most.
--
-- | request  | {"rows": [record], "looks_up", "viewers": [viewer]}                                |
-- | a viewer | {"claims", "rows": [number], "keys": [number], "filters": [filter]}                |
-- | a filter | [{"column", "operator", "negated", "values"}]                                      |
-- | response | {"viewers": [result], "versions": [JSON of a record]}                              |
-- | a result | {"rows": [number], "filters": [[number]], "changed": [number], "newer": [number]}, |
-- |          | or {"reason", "error"}                                                             |
--
-- The policies check a viewer's `rows` as they were written, and its `keys` are looked up. Each
-- record in `changed` is replaced by the version at the same place of `newer`. The numbers of the
-- versions follow those of the records. Nodes of version 2 request no look-ups.
--
-- `path` is the `search_path` for the policies' functions and the filters' operators.
CREATE OR REPLACE FUNCTION waxwing._check_rows(
  relation regclass, role name, path text, request json
) RETURNS text LANGUAGE sql SET search_path = pg_catalog, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan
RETURN CASE WHEN waxwing._check_confined(role) THEN (
  SELECT format('{"viewers":[%s],"versions":%s}', array_to_string(checked.results, ','),
    CASE checked.versions WHEN '{}' THEN '[]'
      ELSE to_json(waxwing._records_json(relation, checked.versions)) END)
  FROM json_to_record(request) r (rows text[], looks_up boolean, viewers json),
  row_security_active(relation) has_policies,
  waxwing._check_viewers(
    clock_timestamp() + '500 ms', path, r.rows, r.viewers, has_policies,
    policies_query => CASE WHEN has_policies
      THEN waxwing._policies_query(relation, r.rows, waxwing._policies_sql(relation, path)) END,
    looks_up => r.looks_up IS TRUE,
    look_up_query => CASE WHEN r.looks_up THEN waxwing._look_up_query(relation, r.rows) END,
    shares_plan => NOT has_policies OR waxwing._may_share_plan(r.viewers),
    filters_queries => array(
      SELECT CASE WHEN json_array_length(v.filters) > 0 THEN waxwing._filters_query(
        relation, array(SELECT waxwing._filter_sql(json_array_elements(v.filters)))) END
      FROM json_to_recordset(r.viewers) v (filters json))) checked
) END;

-- The functions that the role of a watch may run, as a list for GRANT.
CREATE OR REPLACE FUNCTION waxwing._check_functions() RETURNS text LANGUAGE sql IMMUTABLE
RETURN 'waxwing._check_confined, waxwing._filter_sql, waxwing._filters_query, '
  'waxwing._policies_sql, waxwing._policies_query, waxwing._may_share_plan, '
  'waxwing._look_up_query, waxwing._records_json, waxwing._check_viewers, waxwing._check_rows';

-- The name of the function that calls `_check_rows` as a role. It is SECURITY DEFINER, because
-- PostgreSQL refuses RESET ROLE only there.
CREATE OR REPLACE FUNCTION waxwing._as_role(role text) RETURNS text LANGUAGE sql IMMUTABLE AS $$
  SELECT '_as_' || left(encode(sha256(convert_to(role, 'UTF8')), 'hex'), 32)
$$;

-- Creates these functions for the roles of all watches, and drops the others.
CREATE OR REPLACE FUNCTION waxwing._update_roles(wanted text[]) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
  stale record;
  role text;
  may_create boolean;
BEGIN
  FOR stale IN SELECT p.proname, r.rolname FROM pg_proc p JOIN pg_roles r ON r.oid = p.proowner
    WHERE p.pronamespace = 'waxwing'::regnamespace AND p.proname ~ '^_as_[0-9a-f]{32}$'
      AND NOT (p.prosecdef AND p.proname = waxwing._as_role(r.rolname)
        AND EXISTS (SELECT FROM waxwing.role_watches w WHERE r.rolname::text = ANY (w.roles)))
  LOOP
    EXECUTE format('DROP FUNCTION waxwing.%I', stale.proname);
    IF stale.rolname <> current_user THEN
      EXECUTE format('REVOKE EXECUTE ON FUNCTION %s FROM %I',
        waxwing._check_functions(), stale.rolname);
    END IF;
  END LOOP;
  FOREACH role IN ARRAY wanted LOOP
    CONTINUE WHEN to_regproc('waxwing.' || waxwing._as_role(role)) IS NOT NULL;
    may_create := has_schema_privilege(role, 'waxwing', 'CREATE');
    EXECUTE format('CREATE FUNCTION waxwing.%I(regclass, text, json) RETURNS text LANGUAGE sql '
      'SECURITY DEFINER RETURN waxwing._check_rows($1, %L, $2, $3)', waxwing._as_role(role), role);
    -- A new owner needs the right CREATE.
    EXECUTE format('REVOKE ALL ON FUNCTION waxwing.%1$I FROM PUBLIC;'
      'GRANT EXECUTE ON FUNCTION %3$s TO %2$I;'
      || CASE WHEN may_create THEN '' ELSE 'GRANT CREATE ON SCHEMA waxwing TO %2$I;' END
      || 'ALTER FUNCTION waxwing.%1$I OWNER TO %2$I;'
      || CASE WHEN may_create THEN '' ELSE 'REVOKE CREATE ON SCHEMA waxwing FROM %2$I' END,
      waxwing._as_role(role), role, waxwing._check_functions());
  END LOOP;
END $$;

DROP FUNCTION IF EXISTS waxwing.store_roles(regclass, text[], text);

-- The half of `watch` that needs the rights of the schema's owner. Returns the id of the watch. An
-- empty list of roles deletes the watch.
CREATE OR REPLACE FUNCTION waxwing.store_roles(
  relation regclass, roles text[], namespace text, leak_hidden_versions boolean DEFAULT false
) RETURNS SETOF bigint LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
#variable_conflict use_variable
DECLARE
  role text;
  member name;
  watch bigint;
BEGIN
  PERFORM waxwing._check_owner(relation);
  namespace := waxwing._granted(namespace);
  FOREACH role IN ARRAY roles LOOP
    IF NOT EXISTS (SELECT FROM pg_roles WHERE rolname::text = role) THEN
      PERFORM waxwing._refuse(404, format('there is no role %L', role),
        'check the name, or create it with CREATE ROLE');
    END IF;
    FOREACH member IN ARRAY ARRAY[waxwing._caller(), current_user] LOOP
      IF NOT pg_has_role(member, role, 'USAGE') THEN
        PERFORM waxwing._refuse(403, format('the role %I lacks the rights of %I', member, role),
          format('run: GRANT %I TO %I; the role also needs INHERIT', role, member));
      END IF;
    END LOOP;
  END LOOP;
  IF roles <> '{}' AND NOT (SELECT relrowsecurity FROM pg_class WHERE oid = relation) THEN
    RAISE WARNING 'the table % has no row security, so these roles receive all its rows', relation
      USING HINT = format('to limit them, run: ALTER TABLE %s ENABLE ROW LEVEL SECURITY', relation);
  END IF;
  PERFORM pg_advisory_xact_lock(7400, 1);
  DELETE FROM waxwing.role_watches w WHERE NOT EXISTS (SELECT FROM pg_class WHERE oid = w.relation);
  IF roles = '{}' THEN
    RETURN QUERY DELETE FROM waxwing.role_watches w
    WHERE w.relation = relation AND w.namespace = namespace RETURNING w.id;
  ELSE
    INSERT INTO waxwing.role_watches AS w (relation, namespace, roles)
    VALUES (relation, namespace, roles)
    ON CONFLICT ON CONSTRAINT role_watches_namespace_relation_key
    DO UPDATE SET roles = excluded.roles RETURNING w.id INTO watch;
    IF leak_hidden_versions THEN
      INSERT INTO waxwing.unsafe_watches VALUES (watch, 'leak_hidden_versions')
      ON CONFLICT (id) DO UPDATE SET reason = excluded.reason;
    ELSE
      DELETE FROM waxwing.unsafe_watches
      WHERE id = watch AND (reason = 'leak_hidden_versions' OR waxwing._has_key(relation));
    END IF;
    IF waxwing._looks_up(watch, relation) AND NOT waxwing._has_key(relation) THEN
      PERFORM waxwing._refuse(400,
        format('the table %s has row security, but no primary key to read a row by', relation),
        'add a primary key; or add leak_hidden_versions => true, if users may receive values '
        'that were removed before they got access');
    END IF;
    RETURN NEXT watch;
  END IF;
  PERFORM waxwing._update_roles(roles);
END $$;

-- Like `delete_watches`, for the watches with roles in all namespaces.
CREATE OR REPLACE FUNCTION waxwing.delete_roles(relation regclass)
RETURNS SETOF bigint LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
#variable_conflict use_variable
BEGIN
  PERFORM waxwing._check_owner(relation);
  PERFORM pg_advisory_xact_lock(7400, 1);
  DELETE FROM waxwing.role_watches w WHERE NOT EXISTS (SELECT FROM pg_class WHERE oid = w.relation);
  RETURN QUERY DELETE FROM waxwing.role_watches w WHERE w.relation = relation RETURNING w.id;
  PERFORM waxwing._update_roles('{}');
END $$;

-- The description of a table for a role. NULL if the watch does not work for this role. Channels
-- end when it changes, so it has all that their rights and rows depend on, except the policies.
CREATE OR REPLACE FUNCTION waxwing._describe(w waxwing.role_watches, role text)
RETURNS json LANGUAGE plpgsql STABLE AS $$
DECLARE
  names name[] := ARRAY['waxwing_roles_' || w.id || '_read', 'waxwing_roles_' || w.id || '_store'];
  looks_up boolean := waxwing._looks_up(w.id, w.relation);
BEGIN
  RETURN (
    SELECT json_build_object('id', w.id, 'schema', n.nspname, 'name', c.relname,
      'triggers', t.versions, 'has_policies', c.relrowsecurity, 'looks_up', looks_up,
      'has_old_rows', c.relreplident = 'f' AND NOT looks_up,
      'is_partitioned', c.relkind = 'p', 'columns', array(
        SELECT json_build_object('name', a.attname, 'number', a.attnum, 'type', y.typname,
          'is_readable', has_schema_privilege(r.oid, n.oid, 'USAGE')
            AND has_column_privilege(r.oid, c.oid, a.attnum, 'SELECT'),
          'is_key', EXISTS (SELECT FROM pg_constraint
            WHERE conrelid = c.oid AND contype = 'p' AND a.attnum = ANY (conkey)),
          'is_plain', y.typnamespace = 'pg_catalog'::regnamespace AND NOT EXISTS (
            SELECT FROM pg_collation WHERE oid = a.attcollation AND NOT collisdeterministic))
        FROM pg_attribute a JOIN pg_type y ON y.oid = a.atttypid
        WHERE a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped ORDER BY a.attnum))
    FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace, pg_roles r, LATERAL (
      SELECT count(*) FILTER (WHERE tgparentid = 0) AS count, sum(version)::text AS versions,
        bool_and(tgenabled IN ('O', 'A')) AS are_enabled
      FROM (
        SELECT 0::oid AS tgparentid, tgenabled, xmin::text::bigint AS version FROM pg_trigger
        WHERE tgrelid = c.oid AND tgname = ANY (names)
        UNION ALL
        SELECT tgparentid, tgenabled, xmin::text::bigint FROM pg_trigger
        WHERE c.relkind = 'p' AND tgname = ANY (names) AND tgparentid <> 0
      ) of_all_partitions
    ) t
    WHERE c.oid = w.relation AND r.rolname = role::name AND role = ANY (w.roles)
      AND t.count = 2 AND t.are_enabled
      -- A trigger does not receive the value of a virtual column.
      AND NOT EXISTS (SELECT FROM pg_attribute WHERE attrelid = c.oid AND attgenerated = 'v'));
END $$;

-- Describes the tables that match a list of [schema, table]. null matches all names.
CREATE OR REPLACE FUNCTION waxwing.changes_tables(in_namespace text, role text, names text)
RETURNS json LANGUAGE plpgsql STABLE SET jit = off AS $$
BEGIN
  RETURN to_json(array(
    SELECT described FROM (
      SELECT waxwing._describe(w, role) AS described FROM waxwing.role_watches w
      JOIN pg_class c ON c.oid = w.relation JOIN pg_namespace n ON n.oid = c.relnamespace
      WHERE w.namespace = in_namespace AND EXISTS (
        SELECT FROM json_array_elements(names::json) name
        WHERE coalesce(name->>0 = n.nspname, true) AND coalesce(name->>1 = c.relname, true))
      ORDER BY w.id OFFSET 0
    ) watched WHERE described IS NOT NULL));
END $$;

CREATE OR REPLACE FUNCTION waxwing._check_as(
  in_namespace text, role text, watch bigint, request json, path text
) RETURNS json LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
  w waxwing.role_watches;
  results text;
  error text;
BEGIN
  SELECT * INTO w FROM waxwing.role_watches
  WHERE id = watch AND namespace = in_namespace AND role = ANY (roles);
  IF FOUND THEN
    BEGIN
      SET LOCAL transaction_read_only = on;
      EXECUTE format('SELECT CASE WHEN set_config(''role'', $1, true) IS NOT NULL '
        'THEN waxwing.%I($2, $3, $4) END', waxwing._as_role(role))
      INTO results USING role, w.relation, path, request;
      -- The rollback of this block undoes the role, and all settings that a policy has made.
      RAISE SQLSTATE 'WX200';
    EXCEPTION WHEN OTHERS OR query_canceled OR assert_failure THEN
      error := CASE WHEN results IS NULL THEN left(SQLERRM, 300) END;
    END;
  END IF;
  -- The description comes last, so it shows each change that has affected the check.
  RETURN json_build_object('table', waxwing._describe(w, role), 'error', error,
    'viewers', results::json->'viewers', 'versions', results::json->'versions');
END $$;

-- Runs `_check_rows` as a role. Unlike the other functions, it keeps the node's `search_path`.
CREATE OR REPLACE FUNCTION waxwing.changes_check(
  namespace text, role text, watch text, request text
) RETURNS json LANGUAGE sql
RETURN waxwing._check_as(namespace, role, watch::bigint, request::json,
  pg_catalog.current_setting('search_path'));

-- Has the arguments of Supabase's `realtime.send`, and like it, never fails the caller's write.
-- Its triggers run as the schema's owner, while the session has the role of a user.
CREATE OR REPLACE FUNCTION waxwing.realtime_send(
  payload jsonb, event text, topic text, private boolean DEFAULT true, namespace text DEFAULT NULL
) RETURNS void LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
  hint text;
BEGIN
  IF has_table_privilege('waxwing.outbox', 'INSERT') THEN
    namespace := coalesce(namespace, waxwing._default_namespace());
    PERFORM waxwing._check_name('namespace', namespace);
    PERFORM waxwing._publish(namespace, topic, event, payload::json);
  ELSE
    PERFORM waxwing.publish(topic, event, payload::json, namespace);
  END IF;
EXCEPTION WHEN OTHERS THEN
  GET STACKED DIAGNOSTICS hint = PG_EXCEPTION_HINT;
  RAISE WARNING 'waxwing.realtime_send has sent nothing: %',
    concat_ws('; ', SQLERRM, nullif(hint, ''));
END $$;

-- No setting of a session changes the JSON of a row. `lc_monetary` also decides what an amount of
-- `money` means. So these functions reset it to its default, and the clause here restores it.
DO $$
DECLARE
  name text;
BEGIN
  FOREACH name IN ARRAY '{read_change,read_row,_records_json}'::text[] LOOP
    EXECUTE format('ALTER FUNCTION waxwing.%I SET TimeZone = ''UTC'' SET DateStyle = ISO '
      'SET IntervalStyle = postgres SET extra_float_digits = 1 SET bytea_output = hex '
      'SET quote_all_identifiers = off SET lc_monetary = ''C''', name);
  END LOOP;
END $$;
