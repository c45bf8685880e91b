-- The last steps of each migration, which need all functions.

-- No node that can use this schema calls these functions of earlier versions.
DROP FUNCTION IF EXISTS waxwing._lead, waxwing._round, waxwing._send_all, waxwing._isolate,
  waxwing._work(waxwing.scope, waxwing.results, text[], integer, text, waxwing.queue_name, boolean);

-- Nodes call these functions with the owner's rights. A role that may create functions in the schema
-- public could otherwise overload the built-in ones that they use.
DO $$
DECLARE
  entry regprocedure;
BEGIN
  FOR entry IN SELECT oid FROM pg_proc
    WHERE pronamespace = 'waxwing'::regnamespace AND proname <> 'changes_check'
      AND (proname !~ '^_' OR proname IN ('_next_messages', '_resign',
        '_advance_cron', '_run_round', '_check_cluster', '_request_role', '_heartbeat',
        '_next_batch', '_store_removals', '_unlinked', '_read_history', '_write_history'))
  LOOP
    EXECUTE format('ALTER FUNCTION %s SET search_path = pg_catalog, pg_temp', entry);
  END LOOP;
END $$;

DO $$
DECLARE
  last_lost bigint := (SELECT max(id) FROM waxwing._lost_watches());
  step json;
BEGIN
  PERFORM waxwing.repair();
  -- A new watch with the id of a lost one would replace its triggers, and hide the loss.
  PERFORM setval(ids, greatest(last_lost, nextval(ids)))
  FROM unnest('{waxwing.watches_id_seq,waxwing.role_watches_id_seq}'::regclass[]) ids
  WHERE last_lost IS NOT NULL;
  FOR step IN SELECT json_array_elements(waxwing.restore_steps()) LOOP
    RAISE WARNING USING MESSAGE = step->>'message', HINT = step->>'hint';
  END LOOP;
END $$;

SELECT set_config(name, current_setting('waxwing.' || name), true)
FROM unnest('{lock_timeout,search_path}'::text[]) name
WHERE current_setting('waxwing.lock_timeout', true) <> '';
