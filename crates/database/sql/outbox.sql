-- Messages that commit with the application's transaction, and watches of tables.
--
-- Invariant: the dispatcher deletes exactly the rows that it has published. A cursor would skip
-- the rows of transactions that commit late.

CREATE OR REPLACE FUNCTION waxwing._publish(namespace text, topic text, event text, payload json)
RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  payload := coalesce(payload, 'null');
  -- This test is faster than the checks, which decide about all other arguments.
  IF (octet_length(topic) BETWEEN 1 AND 1024 AND waxwing._is_valid_event(event)
    AND octet_length(payload::text) <= 262144 AND strpos(payload::text, '\u0000') = 0) IS NOT TRUE
  THEN
    PERFORM waxwing._check_text('topic', topic, 1, 1024), waxwing._check_event(event),
      waxwing._check_payload(payload);
  END IF;
  INSERT INTO waxwing.outbox (namespace, topic, event, payload, size, old)
  VALUES (namespace, topic, event, payload, octet_length(payload::text),
    to_json(waxwing._traceparent()));
  PERFORM waxwing._wake('outbox');
END $$;

CREATE OR REPLACE FUNCTION waxwing.publish(
  topic text, event text, payload json DEFAULT '{}', namespace text DEFAULT NULL
) RETURNS void LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
  PERFORM waxwing._publish(waxwing._granted(namespace), topic, event, payload);
END $$;

-- A copy of each watch for its trigger, with the results of changes/columns.sql. It is a table of
-- its own, because a migration can't lock `watches` while the application writes.
--
-- | names           | the columns of the namespace, the topic, `columns` and `keys`       |
-- | numbers, latest | the number and the latest name of each; a lost column has no number |
-- | numbered_*      | where the numbers are valid; a restore does not adjust these values |
-- | checked, labels | the watch applies as written while these numbers have these labels  |
CREATE TABLE IF NOT EXISTS waxwing.numbered_watches (
  LIKE waxwing.watches,
  names text[],
  numbers smallint[],
  latest text[],
  numbered_table oid,
  numbered_server bigint,
  checked integer[],
  labels text,
  PRIMARY KEY (id),
  FOREIGN KEY (id) REFERENCES waxwing.watches ON DELETE CASCADE
);

CREATE OR REPLACE FUNCTION waxwing._topic_columns(topic text)
RETURNS text[] LANGUAGE sql IMMUTABLE AS $$
  SELECT array(SELECT found[1] FROM regexp_matches(topic, '\{([^{}]*)\}', 'g') found)
$$;

-- The first trigger of a watch. It has only the writer's rights, because `to_json` runs the casts
-- of the table's owner. It reads no JSON, so no value of a row can make the write fail. The
-- argument names the columns of the topic and the namespace. changes/formats.sql adds the settings
-- for the format of values.
CREATE OR REPLACE FUNCTION waxwing.read_change()
RETURNS trigger LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
  currency text := set_config('lc_monetary', NULL, true);
  new_row text := to_json(NEW);
  old_row text := to_json(OLD);
  too_large boolean := greatest(octet_length(new_row), octet_length(old_row)) > 1048576;
  reduce text;
BEGIN
  IF too_large THEN
    -- Any short value may be that of a renamed column of the topic. `_follow_columns` explains
    -- the look-up of the names.
    SELECT format('SELECT to_json(r.*) FROM (SELECT %s) r', string_agg(format(
      CASE WHEN strpos(TG_ARGV[0], '{' || name || '}') > 0 OR attnum IN (
        SELECT unnest(indkey) FROM pg_index WHERE indrelid = TG_RELID AND indisprimary)
      THEN '($1).%I'
      ELSE 'CASE WHEN octet_length(concat(($1).%1$I)) <= 1024 THEN ($1).%1$I END AS %1$I' END,
      name), ','))
    INTO reduce FROM pg_attribute,
      pg_identify_object_as_address('pg_class'::regclass, TG_RELID, attnum) address,
      concat(address.object_names[3]) name
    WHERE attrelid = TG_RELID AND attnum > 0
      AND has_column_privilege(TG_RELID, attnum, 'SELECT') IS NOT NULL;
    IF new_row IS NOT NULL THEN EXECUTE reduce INTO new_row USING NEW; END IF;
    IF old_row IS NOT NULL THEN EXECUTE reduce INTO old_row USING OLD; END IF;
  END IF;
  -- JSON contains no unescaped control character. An assignment is faster than PERFORM.
  reduce := set_config('waxwing.change', concat(new_row, chr(1), old_row, chr(1), too_large), true);
  RETURN NULL;
END $$;

-- The second trigger of a watch. It clears the setting, because a writer may lack the right to read
-- the row. The argument counts only for the table that the watch was stored for.
CREATE OR REPLACE FUNCTION waxwing.changed()
RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
  parts text[] := string_to_array(current_setting('waxwing.change', true), chr(1), '');
  cleared text := set_config('waxwing.change', '', true);
  w waxwing.numbered_watches;
  number integer;
  labels text := '';
BEGIN
  SELECT * INTO w FROM waxwing.numbered_watches WHERE id = TG_ARGV[0]::bigint;
  -- The writer's snapshot can be older than the copy.
  IF NOT FOUND THEN
    SELECT * INTO w FROM waxwing.watches WHERE id = TG_ARGV[0]::bigint;
  END IF;
  IF NOT FOUND THEN
    PERFORM waxwing._warn_of_lost_watch(TG_RELID);
    RETURN NULL;
  ELSIF parts[3] IS NULL THEN
    RETURN NULL;
  ELSIF w.relation <> TG_RELID THEN
    IF w.relation NOT IN (SELECT pg_partition_ancestors(TG_RELID)) THEN
      PERFORM waxwing._warn_of_lost_watch(TG_RELID);
      RETURN NULL;
    END IF;
  END IF;
  FOREACH number IN ARRAY coalesce(w.checked, '{}') LOOP
    labels := concat(labels, waxwing._label(w.relation, number));
  END LOOP;
  IF (labels = w.labels AND w.numbered_table = w.relation) IS NOT TRUE THEN
    -- With a stricter isolation, an update of the watch could fail the write.
    w := CASE current_setting('transaction_isolation') WHEN 'read committed'
      THEN waxwing._number_columns(w) ELSE waxwing._follow_columns(w) END;
  END IF;
  INSERT INTO waxwing.outbox (namespace, topic, event, payload, old, columns, keys, too_large, size)
  VALUES (w.namespace, w.topic, lower(TG_OP), parts[1]::json, parts[2]::json, w.columns, w.keys,
    parts[3]::boolean, coalesce(octet_length(parts[1]), 0) + coalesce(octet_length(parts[2]), 0));
  cleared := waxwing._wake('outbox');
  RETURN NULL;
END $$;

CREATE OR REPLACE FUNCTION waxwing._check_owner(relation regclass)
RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  IF NOT EXISTS (
    SELECT FROM pg_class WHERE oid = relation AND relkind IN ('r', 'p')
      AND relnamespace <> 'waxwing'::regnamespace
      AND pg_has_role(waxwing._caller(), relowner, 'USAGE')
  ) THEN
    PERFORM waxwing._refuse(403, format('%s is not a table of the role %I', relation,
      waxwing._caller()), 'name a table of the application, not a view, and run this as its owner');
  END IF;
END $$;

-- Like `_granted`, for a namespace with `{column}`. The caller needs every name that it can give.
CREATE OR REPLACE FUNCTION waxwing._granted_template(template text)
RETURNS text LANGUAGE plpgsql AS $$
DECLARE
  caller name := waxwing._caller();
  wanted text := regexp_replace(template, '\{[^{}]*\}', '*', 'g');
BEGIN
  PERFORM waxwing._check_name('namespace', regexp_replace(template, '\{[^{}]*\}', 'x', 'g'));
  IF NOT pg_has_role(caller, current_user, 'USAGE') AND NOT EXISTS (
    SELECT FROM waxwing.grants g JOIN pg_roles r ON r.rolname = g.role, unnest(g.namespaces) pattern
    WHERE pg_has_role(caller, r.oid, 'USAGE') AND waxwing._matches(wanted, pattern)
  ) THEN
    PERFORM waxwing._refuse(403, format('the role %I may not use all of %s', caller, wanted),
      waxwing._grant_hint(caller, wanted));
  END IF;
  RETURN template;
END $$;

-- The half of `watch` that needs the rights of the schema's owner.
CREATE OR REPLACE FUNCTION waxwing.store_watch(
  relation regclass, topic text, columns text[], namespace text
) RETURNS bigint LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
#variable_conflict use_variable
DECLARE
  named text[] := waxwing._topic_columns(topic) || waxwing._topic_columns(namespace);
  missing text;
  watch waxwing.numbered_watches;
BEGIN
  namespace := CASE WHEN namespace LIKE '%{%}%' THEN waxwing._granted_template(namespace)
    ELSE waxwing._granted(namespace) END;
  PERFORM waxwing._check_owner(relation), waxwing._check_text('topic', topic, 1, 1024);
  -- The other watch would continue to send the rows of all tenants.
  SELECT min(f.namespace) INTO missing
  FROM waxwing.numbered_watches w, waxwing._follow_columns(w) f
  WHERE w.relation = relation AND f.topic = topic AND namespace LIKE '%{%}%'
  HAVING NOT bool_or(f.namespace = namespace);
  IF FOUND THEN
    PERFORM waxwing._refuse(409, format('%s has a watch for this topic in %s', relation, missing),
      format('end it first: SELECT waxwing.unwatch(%L, %L)', relation, topic));
  END IF;
  SELECT c INTO missing FROM unnest(named || columns) c
  WHERE NOT EXISTS (SELECT FROM pg_attribute WHERE attrelid = relation AND attname = c AND attnum > 0);
  IF FOUND THEN
    PERFORM waxwing._refuse(400, format('the table %s has no column %L', relation, missing),
      'correct the topic, the namespace or the list of columns; for postgres_changes, write roles => ''{ROLE}''');
  END IF;
  -- A trigger does not receive the value of a virtual column.
  SELECT attname INTO missing FROM pg_attribute
  WHERE attrelid = relation AND attgenerated = 'v' AND attname = ANY (named || columns);
  IF FOUND THEN
    PERFORM waxwing._refuse(400, format('the column %I of %s is virtual', missing, relation),
      'generate it as STORED, or give a topic and a list of columns without it');
  END IF;
  DELETE FROM waxwing.watches w WHERE NOT EXISTS (SELECT FROM pg_class WHERE oid = w.relation);
  -- The call may repeat a watch with the new names of its columns.
  UPDATE waxwing.watches SET namespace = namespace, topic = topic WHERE id = (
    SELECT w.id FROM waxwing.numbered_watches w, waxwing._follow_columns(w) f
    WHERE w.relation = relation AND f.namespace = namespace AND f.topic = topic
    ORDER BY w.namespace = namespace AND w.topic = topic DESC LIMIT 1);
  INSERT INTO waxwing.watches AS w (relation, namespace, topic, columns, keys)
  VALUES (relation, namespace, topic, columns, array(
    SELECT a.attname::text FROM pg_index i
    JOIN pg_attribute a ON a.attrelid = i.indrelid AND a.attnum = ANY (i.indkey)
    WHERE i.indrelid = relation AND i.indisprimary))
  ON CONFLICT ON CONSTRAINT watches_relation_namespace_topic_key
  DO UPDATE SET columns = excluded.columns, keys = excluded.keys
  RETURNING w.* INTO watch;
  DELETE FROM waxwing.numbered_watches WHERE id = watch.id;
  INSERT INTO waxwing.numbered_watches SELECT (watch).*;
  RETURN (waxwing._number_columns(watch)).id;
END $$;

DROP FUNCTION IF EXISTS waxwing.watch(regclass, text, text[], text),
  waxwing.watch(regclass, text, text[], text, text[]);

-- With `topic`, rows go to topics. With `roles`, they go to `postgres_changes`; see changes/.
CREATE OR REPLACE FUNCTION waxwing.watch(
  relation regclass, topic text DEFAULT NULL, columns text[] DEFAULT NULL,
  namespace text DEFAULT NULL, roles text[] DEFAULT NULL, leak_hidden_versions boolean DEFAULT false
) RETURNS void LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
  watch bigint;
  prefixes text[];
  unordered name;
  command text := 'CREATE OR REPLACE TRIGGER %I AFTER INSERT OR UPDATE OR DELETE ON %s '
    'FOR EACH ROW EXECUTE FUNCTION waxwing.%I(%L)';
BEGIN
  IF topic IS NULL AND (roles IS NULL OR columns IS NOT NULL) THEN
    RAISE EXCEPTION USING ERRCODE = 'WX400', MESSAGE = 'the watch has no topic',
      HINT = 'give it a topic, or only roles; GRANT SELECT limits the columns of a role';
  ELSIF leak_hidden_versions AND roles IS NULL THEN
    RAISE EXCEPTION USING ERRCODE = 'WX400', MESSAGE = 'leak_hidden_versions needs roles',
      HINT = 'give the watch roles, or remove the option; a topic receives every version of a row';
  END IF;
  -- The triggers of a row run in the order of their names. With `!`, they store a change before
  -- another trigger can change the row again.
  IF topic IS NOT NULL THEN
    watch := waxwing.store_watch(relation, topic, columns, namespace);
    prefixes := ARRAY['waxwing_' || watch];
    EXECUTE format(command, '!waxwing_' || watch || '_read', relation, 'read_change',
      concat(topic, substring(namespace FROM '\{.*\}')));
    EXECUTE format(command, '!waxwing_' || watch || '_store', relation, 'changed', watch);
  END IF;
  IF roles IS NOT NULL THEN
    SELECT waxwing.store_roles(relation, roles, namespace, leak_hidden_versions) INTO watch;
    IF roles = '{}' THEN
      command := 'DROP TRIGGER IF EXISTS %I ON %s';
    END IF;
    IF watch IS NOT NULL THEN
      prefixes := prefixes || ('waxwing_roles_' || watch);
      EXECUTE format(command, '!waxwing_roles_' || watch || '_read', relation, 'read_row', watch);
      EXECUTE format(command, '!waxwing_roles_' || watch || '_store', relation, 'row_changed',
        watch);
    END IF;
  END IF;
  -- Before version 6, the names had no `!`.
  FOR unordered IN SELECT tgname FROM pg_trigger
    WHERE tgrelid = relation AND substring(tgname FROM '^(.*)_(?:read|store)$') = ANY (prefixes)
  LOOP
    EXECUTE format('DROP TRIGGER %I ON %s', unordered, relation);
  END LOOP;
END $$;

-- The half of `unwatch` that needs the rights of the schema's owner.
CREATE OR REPLACE FUNCTION waxwing.delete_watches(relation regclass, topic text)
RETURNS SETOF bigint LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
#variable_conflict use_variable
BEGIN
  PERFORM waxwing._check_owner(relation);
  RETURN QUERY DELETE FROM waxwing.watches w
  WHERE w.relation = relation AND (topic IS NULL OR topic IN (w.topic,
    (SELECT (waxwing._follow_columns(n)).topic FROM waxwing.numbered_watches n WHERE n.id = w.id)))
  RETURNING w.id;
END $$;

CREATE OR REPLACE FUNCTION waxwing.unwatch(relation regclass, topic text DEFAULT NULL)
RETURNS void LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
  ended text[] := array(SELECT waxwing.delete_watches(relation, topic)::text);
  name name;
BEGIN
  PERFORM waxwing.delete_roles(relation) WHERE topic IS NULL;
  -- A dump without data has the triggers, and not their watches.
  FOR name IN SELECT tgname FROM pg_trigger t JOIN pg_proc p ON p.oid = t.tgfoid
    WHERE tgrelid = relation AND tgparentid = 0 AND p.pronamespace = 'waxwing'::regnamespace
      AND (topic IS NULL OR substring(tgname FROM '^!?waxwing_([0-9]+)_') = ANY (ended))
  LOOP
    EXECUTE format('DROP TRIGGER %I ON %s', name, relation);
  END LOOP;
END $$;
