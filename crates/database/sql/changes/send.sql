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
