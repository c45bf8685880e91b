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
  prefix text := 'waxwing_roles_' || w.id;
  names name[] := ARRAY['!' || prefix || '_read', '!' || prefix || '_store',
    prefix || '_read', prefix || '_store'];
  looks_up boolean := waxwing._looks_up(w.id, w.relation);
BEGIN
  RETURN (
    SELECT json_build_object('id', w.id, 'schema', n.nspname, 'name', c.relname,
      'triggers', t.versions, 'has_policies', c.relrowsecurity, 'looks_up', looks_up,
      'has_old_rows', c.relreplident = 'f' AND NOT looks_up,
      'is_partitioned', c.relkind = 'p', 'columns', array(
        SELECT json_build_object('name', a.attname, 'number', a.attnum, 'type', y.typname,
          -- A trigger does not receive the value of a virtual column.
          'is_readable', may_select AND a.attgenerated <> 'v',
          'is_virtual', may_select AND a.attgenerated = 'v',
          'is_key', EXISTS (SELECT FROM pg_constraint
            WHERE conrelid = c.oid AND contype = 'p' AND a.attnum = ANY (conkey)),
          'is_plain', y.typnamespace = 'pg_catalog'::regnamespace AND NOT EXISTS (
            SELECT FROM pg_collation WHERE oid = a.attcollation AND NOT collisdeterministic))
        FROM pg_attribute a JOIN pg_type y ON y.oid = a.atttypid, LATERAL (
          SELECT has_schema_privilege(r.oid, n.oid, 'USAGE')
            AND has_column_privilege(r.oid, c.oid, a.attnum, 'SELECT')) rights (may_select)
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
      AND t.count = 2 AND t.are_enabled);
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
