-- A trigger records each stored state. A record commits with its state, so a crash keeps both or
-- none.

CREATE TABLE changes (
  place bigint GENERATED ALWAYS AS IDENTITY,
  at float8 DEFAULT extract(epoch FROM clock_timestamp()),
  topic text, version bigint, state json
);

CREATE FUNCTION record_state() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  INSERT INTO public.changes (topic, version, state) VALUES (NEW.topic, NEW.version, NEW.state);
  RETURN NULL;
END $$;
CREATE TRIGGER record AFTER INSERT OR UPDATE OF state, version ON waxwing.states
FOR EACH ROW EXECUTE FUNCTION record_state();

-- No worker takes these jobs, so the checker finds them all.
SELECT waxwing.queue_set('default', 'invoices', '{"pull":true}');
