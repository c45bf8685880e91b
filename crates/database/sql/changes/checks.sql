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
DECLARE
  complete text := 'w.r';
BEGIN
  -- A record has NULL for a virtual column, so the query computes its value.
  IF EXISTS (SELECT FROM pg_attribute WHERE attrelid = relation AND attgenerated = 'v') THEN
    SELECT format('(SELECT ROW(%s)::%s FROM pg_catalog.unnest(ARRAY[w.r]))', string_agg(
      coalesce(pg_get_expr(adbin, adrelid), quote_ident(attname)), ',' ORDER BY attnum), relation)
    INTO complete FROM pg_attribute
    LEFT JOIN pg_attrdef ON attgenerated = 'v' AND adrelid = attrelid AND adnum = attnum
    WHERE attrelid = relation AND attnum > 0 AND NOT attisdropped;
  END IF;
  RETURN format('SELECT ARRAY(
    SELECT w.n FROM (
      SELECT pg_catalog.unnest(%L::%s[]) AS r, pg_catalog.generate_series(1, %s) AS n OFFSET 0) w
    WHERE CASE WHEN w.n = ANY ($1)
      THEN EXISTS (SELECT FROM pg_catalog.unnest(ARRAY[%s]) %I WHERE %s) END)',
    records, relation, cardinality(records), complete,
    (SELECT relname FROM pg_class WHERE oid = relation), policies);
END $$;

-- The query that selects the rows with the primary keys of the records $1. It returns the numbers
-- of the unchanged records, those of the changed ones, and their newer versions. A column that is
-- virtual, or that the caller may not read, keeps its written value, which no client receives.
CREATE OR REPLACE FUNCTION waxwing._look_up_query(relation regclass, records text[])
RETURNS text LANGUAGE plpgsql AS $$
DECLARE
  columns text;
  same_key text;
BEGIN
  SELECT string_agg(format(
    CASE WHEN attgenerated <> 'v' AND has_column_privilege(relation, attnum, 'SELECT')
    THEN 't.%I' ELSE '(w.r).%I' END, attname), ',' ORDER BY attnum)
  INTO columns FROM pg_attribute WHERE attrelid = relation AND attnum > 0 AND NOT attisdropped;
  -- The equality of a type from an extension may be outside the `search_path`. A key WITHOUT
  -- OVERLAPS names its operators. Its range must be equal too, because other keys can overlap it.
  SELECT string_agg(format('t.%1$I OPERATOR(%2$s.=) (w.r).%1$I', a.attname,
    coalesce(o.oprnamespace, c.opcnamespace)::regnamespace), ' AND ')
  INTO same_key FROM pg_constraint p JOIN pg_index i ON i.indexrelid = p.conindid
  CROSS JOIN unnest(i.indkey, i.indclass, p.conexclop) k (number, class, operator)
  JOIN pg_attribute a ON a.attrelid = relation AND a.attnum = k.number
  JOIN pg_opclass c ON c.oid = k.class LEFT JOIN pg_operator o ON o.oid = k.operator
  WHERE p.conrelid = relation AND p.contype = 'p';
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
-- versions follow those of the records.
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
