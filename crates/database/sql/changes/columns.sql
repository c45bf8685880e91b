-- Finds the columns of a watch with a topic after its table has changed.
--
-- Invariants:
--
-- - A name means the column that has it. If none has, it means the column that had it last.
-- - A number is valid only for the table and the server that gave it. A restore changes numbers.

-- A text that changes when the column is added, renamed or dropped. It is faster than a query.
CREATE OR REPLACE FUNCTION waxwing._label(relation oid, number integer)
RETURNS text LANGUAGE sql STABLE RETURN pg_describe_object('pg_class'::regclass, relation, number);

-- Returns the watch with the names and numbers that its columns have now. It leaves out virtual
-- columns, because a trigger receives NULL for them.
CREATE OR REPLACE FUNCTION waxwing._follow_columns(w waxwing.numbered_watches)
RETURNS waxwing.numbered_watches LANGUAGE plpgsql STABLE
SET plan_cache_mode = force_generic_plan AS $$
DECLARE
  server bigint := (pg_control_system()).system_identifier;
  has_numbers boolean := w.numbered_table = w.relation AND w.numbered_server = server;
  numbers smallint[];
  names text[];
  has_virtual boolean;
  last_number integer;
  place integer;
BEGIN
  -- `attname` and `attisdropped` can be older than the row, because they are from the snapshot.
  SELECT array_agg(attnum) FILTER (WHERE is_stored),
    array_agg(
      (pg_identify_object_as_address('pg_class'::regclass, attrelid, attnum)).object_names[3]
    ) FILTER (WHERE is_stored),
    bool_or(attgenerated = 'v'), coalesce(max(attnum), 0)
  INTO numbers, names, has_virtual, last_number FROM pg_attribute, LATERAL (
    SELECT attgenerated <> 'v' AND has_column_privilege(attrelid, attnum, 'SELECT') IS NOT NULL
  ) kind (is_stored) WHERE attrelid = w.relation AND attnum > 0;
  IF w.names IS NULL THEN
    w.names := array(SELECT DISTINCT unnest(waxwing._topic_columns(w.namespace)
      || waxwing._topic_columns(w.topic) || w.columns || w.keys));
    w.latest := w.names;
  END IF;
  w.checked := '{}';
  w.labels := '';
  FOR i IN 1..cardinality(w.names) LOOP
    place := coalesce(array_position(names, w.names[i]), array_position(names, w.latest[i]),
      CASE WHEN has_numbers THEN array_position(numbers, w.numbers[i]) END);
    w.numbers[i] := numbers[place];
    w.latest[i] := coalesce(names[place], w.latest[i]);
    IF names[place] = w.names[i] THEN
      w.checked := w.checked || w.numbers[i];
      w.labels := w.labels || waxwing._label(w.relation, w.numbers[i]);
    ELSIF place IS NULL THEN
      w.labels := NULL;
      w.columns := array_remove(w.columns, w.names[i]);
    ELSE
      w.labels := NULL;
      w.namespace := replace(w.namespace, '{' || w.names[i] || '}', '{' || w.latest[i] || '}');
      w.topic := replace(w.topic, '{' || w.names[i] || '}', '{' || w.latest[i] || '}');
      w.columns := array_replace(w.columns, w.names[i], w.latest[i]);
      w.keys := array_replace(w.keys, w.names[i], w.latest[i]);
    END IF;
  END LOOP;
  IF w.columns IS NULL AND has_virtual THEN
    w.labels := NULL;
    w.columns := names;
  ELSIF w.columns IS NULL AND current_setting('server_version_num')::integer >= 180000 THEN
    -- The next column may be virtual. It has no label yet.
    w.checked := w.checked || last_number + 1;
  END IF;
  w.numbered_table := w.relation;
  w.numbered_server := server;
  RETURN w;
END $$;

-- Like `_follow_columns`, and stores the result for the next rename or dump. It waits for no lock.
CREATE OR REPLACE FUNCTION waxwing._number_columns(w waxwing.numbered_watches)
RETURNS waxwing.numbered_watches LANGUAGE plpgsql AS $$
DECLARE
  f waxwing.numbered_watches := waxwing._follow_columns(w);
BEGIN
  IF (f.names, f.numbers, f.latest, f.numbered_table, f.numbered_server, f.checked, f.labels)
    IS DISTINCT FROM
    (w.names, w.numbers, w.latest, w.numbered_table, w.numbered_server, w.checked, w.labels)
  THEN
    UPDATE waxwing.numbered_watches
    SET (names, numbers, latest, numbered_table, numbered_server, checked, labels) =
      (f.names, f.numbers, f.latest, f.numbered_table, f.numbered_server, f.checked, f.labels)
    WHERE id = (SELECT id FROM waxwing.numbered_watches stored WHERE id = w.id AND stored = w
      FOR UPDATE SKIP LOCKED);
  END IF;
  RETURN f;
END $$;
