-- A trigger records the steps that have led to each stored state: one for each new version. They
-- commit with their state, so a crash keeps both or none. `shared` is the number of these steps.

CREATE TABLE changes (
  place bigint GENERATED ALWAYS AS IDENTITY,
  at float8 DEFAULT extract(epoch FROM clock_timestamp()),
  topic text, version bigint, state jsonb, shared bigint
);

CREATE FUNCTION record_state() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  INSERT INTO public.changes (topic, version, state, shared)
  SELECT NEW.topic, number, jsonb_set(
      stored->'steps'->(number - NEW.version - 1)::integer, '{winners}', stored->'winners'),
    NEW.version - coalesce(OLD.version, 0)
  FROM CAST(NEW.state AS jsonb) stored, generate_series(
    greatest(least(coalesce(OLD.version, 0) + 1, NEW.version),
      NEW.version + 1 - jsonb_array_length(stored->'steps')), NEW.version) number;
  RETURN NULL;
END $$;
CREATE TRIGGER record AFTER INSERT OR UPDATE OF state, version ON waxwing.states
FOR EACH ROW EXECUTE FUNCTION record_state();

-- No worker takes these jobs, so the checker finds them all.
SELECT waxwing.queue_set('default', 'invoices', '{"pull":true}');
