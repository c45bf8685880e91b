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

-- The id of the trigger `!waxwing_roles_ID_read`, and of the internal topic `changes:ID`.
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
