-- Finds and repairs what a dump without data, owners or rights has left out, and watches that no
-- longer fit their tables.
--
-- Invariant: the owner of `meta` owns all objects, except the functions that `_as_role` names.

CREATE OR REPLACE FUNCTION waxwing._owner() RETURNS regrole LANGUAGE sql STABLE AS $$
  SELECT relowner::regrole FROM pg_class WHERE oid = 'waxwing.meta'::regclass
$$;

-- The roles of all watches. A role is usable if it exists, and the owner has its rights.
CREATE OR REPLACE FUNCTION waxwing._watch_roles()
RETURNS TABLE (role text, id oid, is_usable boolean) LANGUAGE sql STABLE AS $$
  SELECT DISTINCT listed, r.oid, coalesce(pg_has_role(waxwing._owner(), r.oid, 'USAGE'), false)
  FROM waxwing.role_watches w JOIN pg_class c ON c.oid = w.relation
  CROSS JOIN unnest(w.roles) listed LEFT JOIN pg_roles r ON r.rolname::text = listed
$$;

-- The statements that correct the owners and the rights, in their order.
CREATE OR REPLACE FUNCTION waxwing._repairs() RETURNS SETOF text LANGUAGE plpgsql STABLE AS $$
DECLARE
  home oid := 'waxwing'::regnamespace;
  owner regrole := waxwing._owner();
BEGIN
  -- A table takes the sequence of its id along, so the tables come before the sequences.
  RETURN QUERY SELECT format('ALTER %s %s OWNER TO %s',
    CASE relkind WHEN 'c' THEN 'TYPE' ELSE 'TABLE' END, oid::regclass, owner)
  FROM pg_class WHERE relnamespace = home AND relkind IN ('r', 'S', 'c') AND relowner <> owner
  ORDER BY relkind = 'S';
  RETURN QUERY SELECT format('ALTER FUNCTION %s OWNER TO %s', oid::regprocedure, owner)
  FROM pg_proc WHERE pronamespace = home AND proowner <> owner AND proname !~ '^_as_[0-9a-f]{32}$';
  RETURN QUERY SELECT format('REVOKE ALL ON FUNCTION %s FROM PUBLIC', oid::regprocedure)
  FROM pg_proc WHERE pronamespace = home AND has_function_privilege('public', oid, 'EXECUTE');
  -- Only new and restored functions are open to all. At other times, an operator's REVOKE stays.
  IF FOUND THEN
    RETURN QUERY SELECT format('SELECT waxwing.allow(%L, %L)', g.role, to_json(g.namespaces))
    FROM waxwing.grants g JOIN pg_roles r ON r.rolname = g.role;
    RETURN QUERY SELECT format('GRANT EXECUTE ON FUNCTION %s TO %s',
      waxwing._check_functions(), proowner::regrole)
    FROM pg_proc WHERE pronamespace = home AND proname = waxwing._as_role(pg_get_userbyid(proowner));
  END IF;
  RETURN QUERY SELECT format('DROP FUNCTION %s', oid::regprocedure)
  FROM pg_proc WHERE pronamespace = home AND proname ~ '^_as_[0-9a-f]{32}$'
    AND proname <> waxwing._as_role(pg_get_userbyid(proowner));
  RETURN QUERY SELECT format('SELECT waxwing._update_roles(%L)', ARRAY[role])
  FROM waxwing._watch_roles() WHERE is_usable AND NOT EXISTS (
    SELECT FROM pg_proc
    WHERE pronamespace = home AND proname = waxwing._as_role(role)::name AND proowner = id);
END $$;

-- The tables whose watches have triggers without the `!` of `watch`. `is_late` is set if another
-- trigger runs before them, after a row is written.
CREATE OR REPLACE FUNCTION waxwing._unordered_watches()
RETURNS TABLE (relation regclass, is_late boolean) LANGUAGE sql STABLE AS $$
  SELECT t.tgrelid::regclass, bool_or(EXISTS (
    SELECT FROM pg_trigger other JOIN pg_proc p ON p.oid = other.tgfoid
    WHERE other.tgrelid = ANY (
        t.tgrelid || array(SELECT relid::oid FROM pg_partition_tree(t.tgrelid)))
      AND other.tgname < t.tgname AND other.tgtype & 3 = 1
      AND p.pronamespace NOT IN ('waxwing'::regnamespace, 'pg_catalog'::regnamespace)))
  FROM pg_trigger t
  WHERE t.tgfoid IN ('waxwing.changed'::regproc, 'waxwing.row_changed'::regproc)
    AND t.tgparentid = 0 AND t.tgname ~ '^waxwing_(roles_)?[0-9]+_store$'
  GROUP BY t.tgrelid
$$;

-- Adds the `!` on the tables that the caller owns and can lock. Returns whether it has added one.
CREATE OR REPLACE FUNCTION waxwing._order_triggers() RETURNS boolean LANGUAGE plpgsql AS $$
DECLARE
  -- Writers wait for a migration's locks, so its own wait for them would be a deadlock.
  may_wait boolean := coalesce(current_setting('waxwing.lock_timeout', true), '') = '';
  watched record;
  statement text;
  has_renamed boolean := false;
BEGIN
  FOR watched IN SELECT u.* FROM waxwing._unordered_watches() u
    JOIN pg_class c ON c.oid = u.relation WHERE pg_has_role(c.relowner, 'USAGE') ORDER BY u.is_late DESC
  LOOP
    BEGIN
      EXECUTE format('LOCK %s %s %s',
        (SELECT 'ONLY' FROM pg_class WHERE oid = watched.relation AND relkind = 'r'),
        watched.relation, CASE WHEN NOT (may_wait AND watched.is_late) THEN 'NOWAIT' END);
      -- PostgreSQL 14 does not rename the triggers of partitions along with their table's.
      LOOP
        SELECT format('ALTER TRIGGER %I ON %s RENAME TO %I',
          tgname, tgrelid::regclass, '!' || tgname)
        INTO statement FROM pg_trigger
        WHERE tgname ~ '^waxwing_(roles_)?[0-9]+_(read|store)$' AND (tgrelid = watched.relation
          OR tgrelid IN (SELECT relid FROM pg_partition_tree(watched.relation)))
        ORDER BY (SELECT count(*) FROM pg_partition_ancestors(tgrelid)) LIMIT 1;
        EXIT WHEN NOT FOUND;
        EXECUTE statement;
      END LOOP;
      has_renamed := true;
    EXCEPTION WHEN OTHERS THEN
      -- The triggers work with either name, and `restore_steps` lists the late ones.
    END;
  END LOOP;
  RETURN has_renamed;
END $$;

-- Returns whether anything was wrong.
CREATE OR REPLACE FUNCTION waxwing.repair()
RETURNS json LANGUAGE plpgsql SET lock_timeout = '800ms' AS $$
DECLARE
  statement text;
BEGIN
  PERFORM pg_advisory_xact_lock(7400);
  FOREACH statement IN ARRAY array(SELECT waxwing._repairs()) LOOP
    EXECUTE statement;
  END LOOP;
  INSERT INTO waxwing.numbered_watches SELECT * FROM waxwing.watches
  WHERE id NOT IN (SELECT id FROM waxwing.numbered_watches);
  PERFORM waxwing._number_columns(w)
  FROM waxwing.numbered_watches w JOIN pg_class c ON c.oid = w.relation;
  RETURN to_json(waxwing._order_triggers() OR statement IS NOT NULL);
EXCEPTION WHEN lock_not_available THEN
  PERFORM waxwing._refuse(409, 'an open transaction uses the tables of the schema waxwing',
    'try again when it has ended');
END $$;

CREATE OR REPLACE FUNCTION waxwing.set_owner(role text) RETURNS json LANGUAGE plpgsql
SET lock_timeout = '800ms' AS $$
BEGIN
  PERFORM waxwing._check_role(role);
  PERFORM waxwing._audit(NULL, 'set_owner', json_build_object('role', role));
  EXECUTE format(
    'ALTER SCHEMA waxwing OWNER TO %1$I; ALTER TABLE waxwing.meta OWNER TO %1$I', role);
  RETURN waxwing.repair();
END $$;

-- The triggers whose watch is missing. A dump without data has only the triggers.
CREATE OR REPLACE FUNCTION waxwing._lost_watches()
RETURNS TABLE (relation regclass, id bigint) LANGUAGE sql STABLE AS $$
  SELECT tgrelid::regclass, substring(tgname FROM '[0-9]{1,9}')::bigint FROM pg_trigger
  WHERE tgfoid IN ('waxwing.changed'::regproc, 'waxwing.row_changed'::regproc) AND tgparentid = 0
    AND (tgrelid, ltrim(tgname, '!')) NOT IN (
      SELECT w.relation::oid, format('waxwing_%s_store', w.id) FROM waxwing.watches w
      UNION ALL
      SELECT w.relation::oid, format('waxwing_roles_%s_store', w.id) FROM waxwing.role_watches w)
$$;

CREATE OR REPLACE FUNCTION waxwing._warn_of_lost_watch(written regclass)
RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  IF EXISTS (SELECT FROM waxwing._lost_watches()
    WHERE relation = written OR relation IN (SELECT pg_partition_ancestors(written)))
  THEN
    RAISE WARNING 'a watch of % is lost, and has not published this change', written
      USING HINT = 'for the next step, run: waxwing database migrate';
  END IF;
END $$;

-- What an operator has yet to run.
CREATE OR REPLACE FUNCTION waxwing.restore_steps() RETURNS json LANGUAGE sql STABLE AS $$
  SELECT coalesce(json_agg(steps ORDER BY subject), '[]') FROM (
    SELECT '', 'the schema waxwing has wrong rights or owners', 'run: waxwing database migrate'
    WHERE EXISTS (SELECT FROM waxwing._repairs())
    UNION
    SELECT relation::text,
      format('a watch of %s is lost, as after a dump without data, and publishes nothing',
        relation),
      format('run SELECT waxwing.unwatch(%L), and then your calls of waxwing.watch for this table',
        relation)
    FROM waxwing._lost_watches()
    UNION
    SELECT relation::text,
      format('the changes of a row of %s may arrive in reverse, because another trigger runs '
        'before its watch', relation),
      'repeat your calls of waxwing.watch for this table; or, as its owner, run: '
        'waxwing database migrate'
    FROM waxwing._unordered_watches() WHERE is_late
    UNION
    SELECT w.relation::text,
      format('the column %I of %s is gone or virtual, so the watch for %s publishes %s', n.name,
        w.relation, w.topic, CASE WHEN strpos(w.namespace || w.topic, '{' || n.name || '}') > 0
          THEN 'nothing' ELSE 'rows without it' END),
      format('run SELECT waxwing.unwatch(%L, %L), and then waxwing.watch with the current columns',
        w.relation, w.topic)
    FROM waxwing.numbered_watches w JOIN pg_class c ON c.oid = w.relation,
      waxwing._follow_columns(w) f, unnest(f.names, f.numbers) n (name, number)
    WHERE n.number IS NULL
    UNION
    SELECT role, format('the watches for the role %I publish nothing', role),
      concat('run ', CASE WHEN id IS NULL THEN format('CREATE ROLE %I; ', role) END,
        format('GRANT %I TO %s, and then: waxwing database migrate', role, waxwing._owner()))
    FROM waxwing._watch_roles() WHERE NOT is_usable
    UNION
    SELECT role::text, format('the role %I has a grant, and does not exist', role),
      format('create it, and run: waxwing database migrate --grant %s --namespaces %L; or run: '
        'DELETE FROM waxwing.grants WHERE role = %L', role, array_to_string(namespaces, ','), role)
    FROM waxwing.grants WHERE role NOT IN (SELECT rolname FROM pg_roles)
  ) steps (subject, message, hint)
$$;
