-- Lets a busy queue skip the index entries of its past jobs. PostgreSQL keeps those until a vacuum,
-- and reads the row of each one while an old transaction is open.
--
-- Invariants:
--
-- - `running` includes all running jobs of the queue, because each take that starts jobs replaces or
--   deletes the bookmark. So the limits are exact.
-- - A bookmark hides only earlier turns of its group and priority, such as a late commit. Those jobs
--   start when it ends, or when too few jobs follow it.

-- The last job of a take that has filled all slots from one group. Each take writes a new `number`,
-- so that the index has the current row in front of the dead ones.
CREATE TABLE IF NOT EXISTS waxwing.bookmarks (
  namespace text COLLATE "C" NOT NULL,
  queue text COLLATE "C" NOT NULL,
  number bigint GENERATED ALWAYS AS IDENTITY (INCREMENT -1),
  grp text COLLATE "C" NOT NULL,
  priority integer NOT NULL,
  turn bigint NOT NULL,
  running bigint[] NOT NULL,
  since timestamptz NOT NULL,
  until timestamptz NOT NULL,
  PRIMARY KEY (namespace, queue, number)
) WITH (vacuum_truncate = false);

CREATE OR REPLACE FUNCTION waxwing._is_current(mark waxwing.bookmarks)
RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN
  RETURN (clock_timestamp() BETWEEN mark.since AND mark.until) IS TRUE;
END $$;

-- Locks the `count` jobs behind a bookmark, in their order. Returns NULL if there are fewer, or if
-- another group or a lower number of priority has a ready job.
CREATE OR REPLACE FUNCTION waxwing._lock_following(
  mark waxwing.bookmarks, count integer, kinds text[]
) RETURNS bigint[] LANGUAGE plpgsql AS $$
DECLARE
  ids bigint[];
BEGIN
  WITH ready AS NOT MATERIALIZED (
    SELECT * FROM waxwing.jobs
    WHERE namespace = mark.namespace AND queue = mark.queue AND status = 'ready')
  SELECT array(
    SELECT id FROM waxwing.jobs
    WHERE namespace = mark.namespace AND queue = mark.queue AND status = 'ready'
      AND grp = mark.grp AND priority = mark.priority AND turn > mark.turn
      AND coalesce(kind = ANY (kinds), true)
    ORDER BY turn LIMIT count FOR UPDATE SKIP LOCKED)
  INTO ids WHERE coalesce(
    (SELECT grp FROM ready WHERE grp < mark.grp ORDER BY grp LIMIT 1),
    (SELECT grp FROM ready WHERE grp > mark.grp ORDER BY grp LIMIT 1),
    (SELECT grp FROM ready WHERE grp = mark.grp AND priority < mark.priority
      ORDER BY priority LIMIT 1)) IS NULL;
  RETURN CASE WHEN cardinality(ids) = count THEN ids END;
END $$;

-- The first queue behind a given one that has ready jobs or a bookmark. Both are NULL at the end.
CREATE OR REPLACE FUNCTION waxwing._next_ready(INOUT in_namespace text, INOUT in_queue text)
LANGUAGE plpgsql AS $$
DECLARE
  mark waxwing.bookmarks;
  -- This sorts behind all names.
  last text := chr(1114111);
  following record;
BEGIN
  SELECT * INTO mark FROM waxwing.bookmarks WHERE (namespace, queue) > (in_namespace, in_queue)
  ORDER BY namespace, queue, number LIMIT 1;
  IF NOT waxwing._is_current(mark) THEN
    mark := NULL;
  END IF;
  LOOP
    SELECT * INTO following FROM (
      (SELECT namespace, queue FROM waxwing.jobs
        WHERE status = 'ready' AND namespace = in_namespace AND queue > in_queue
          AND queue < CASE WHEN in_namespace = mark.namespace THEN mark.queue ELSE last END
        ORDER BY queue, grp LIMIT 1)
      UNION ALL
      (SELECT namespace, queue FROM waxwing.jobs
        WHERE status = 'ready' AND in_namespace IS DISTINCT FROM mark.namespace
          AND namespace > in_namespace AND namespace < coalesce(mark.namespace, last)
        ORDER BY namespace, queue LIMIT 1)) queues LIMIT 1;
    EXIT WHEN FOUND OR mark.namespace IS NULL OR in_namespace = mark.namespace;
    in_namespace := mark.namespace;
    in_queue := '';
  END LOOP;
  in_namespace := coalesce(following.namespace, mark.namespace);
  in_queue := coalesce(following.queue, mark.queue);
END $$;

CREATE OR REPLACE FUNCTION waxwing._may_have_ready(in_namespace text, in_queue text)
RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN
  RETURN waxwing._is_current((SELECT b FROM waxwing.bookmarks b
      WHERE namespace = in_namespace AND queue = in_queue ORDER BY number LIMIT 1))
    OR (SELECT grp FROM waxwing.jobs WHERE namespace = in_namespace AND queue = in_queue
      AND status = 'ready' ORDER BY grp LIMIT 1) IS NOT NULL;
END $$;
