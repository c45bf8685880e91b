-- The application's tables, and triggers that record each step of a job and of a cron entry. A
-- record commits with its step, so a crash keeps both or none.

-- One row for each message and each job of a committed transaction.
CREATE TABLE ledger (token text PRIMARY KEY, writer integer, number bigint, job bigint, key text,
  once text, is_cancelled boolean);

CREATE TABLE counters (id integer PRIMARY KEY, version integer NOT NULL, token text);
INSERT INTO counters SELECT generate_series(0, 2), 0;
SELECT waxwing.watch('counters', 'kept:counters');

CREATE TABLE steps (
  place bigint GENERATED ALWAYS AS IDENTITY,
  xact text DEFAULT pg_current_xact_id(),
  began float8 DEFAULT extract(epoch FROM now()),
  at float8 DEFAULT extract(epoch FROM clock_timestamp()),
  job bigint, queue text, grp text, priority integer, key text, payload json, error text,
  old_status text, status text, old_attempt integer, attempt integer, old_due float8, due float8
);

CREATE FUNCTION record_job() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  IF TG_OP = 'DELETE' THEN
    INSERT INTO public.steps (job, queue, status) VALUES (OLD.id, OLD.queue, 'cancelled');
    RETURN NULL;
  -- A new `budget` only marks a job that has a batch or a progress.
  ELSIF TG_OP = 'UPDATE' AND OLD.budget IS DISTINCT FROM NEW.budget
    OR OLD.status = NEW.status AND NEW.status IN ('running', 'scheduled')
    AND OLD.ticket IS NOT DISTINCT FROM NEW.ticket
  THEN
    RETURN NULL;
  END IF;
  INSERT INTO public.steps (job, queue, grp, priority, key, payload, error, old_status, status,
    old_attempt, attempt, old_due, due)
  VALUES (NEW.id, NEW.queue, NEW.grp, NEW.priority, NEW.key, NEW.payload, NEW.error, OLD.status,
    NEW.status, OLD.attempt, NEW.attempt, extract(epoch FROM OLD.due), extract(epoch FROM NEW.due));
  RETURN NULL;
END $$;
CREATE TRIGGER record AFTER INSERT OR UPDATE OR DELETE ON waxwing.jobs
FOR EACH ROW EXECUTE FUNCTION record_job();

-- The entry begins as after an outage of an hour.
SELECT waxwing.cron_set('default', 'tick', '{"pattern":"* * * * *","queue":"cron","kind":"tick"}');
UPDATE waxwing.crons SET next_at = date_trunc('minute', now()) - interval '1 h';

CREATE TABLE ticks (
  xact text DEFAULT pg_current_xact_id(),
  at float8 DEFAULT extract(epoch FROM clock_timestamp()),
  due float8, following float8
);

CREATE FUNCTION record_tick() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  INSERT INTO public.ticks (due, following)
  VALUES (extract(epoch FROM OLD.next_at), extract(epoch FROM NEW.next_at));
  RETURN NULL;
END $$;
CREATE TRIGGER record AFTER UPDATE ON waxwing.crons FOR EACH ROW EXECUTE FUNCTION record_tick();

-- For a planted bug.
CREATE SEQUENCE last_published;
