-- Finds the job that crashes its process. All jobs that ran there become suspects. The dispatcher
-- and the workers run a suspect alone, so that its next crash harms no other job.
--
-- Invariant: a crash uses a job's last attempt only if the job was a suspect, or no other job ran.

-- | runs_alone  | the job was running in a process that died                                   |
-- | needs_probe | a proxy has failed for the job, so a probe must precede its calls            |
-- | retry_at    | the `due` after the crash; a job that waits for another time has had an answer |
CREATE TABLE IF NOT EXISTS waxwing.suspects (
  job_id bigint PRIMARY KEY,
  runs_alone boolean NOT NULL DEFAULT false,
  needs_probe boolean NOT NULL DEFAULT false,
  retry_at timestamptz
);
ALTER TABLE waxwing.suspects ADD IF NOT EXISTS crashes integer NOT NULL DEFAULT 0;

-- Counts a crash of a job whose attempt has just failed.
CREATE OR REPLACE FUNCTION waxwing._suspect(job waxwing.jobs) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  INSERT INTO waxwing.suspects AS s (job_id, runs_alone, retry_at, crashes)
  SELECT id, NOT waxwing._is_state(queue), due, 1 FROM waxwing.jobs WHERE id = job.id
  ON CONFLICT (job_id) DO UPDATE
  SET runs_alone = excluded.runs_alone, retry_at = excluded.retry_at, crashes = s.crashes + 1;
END $$;

-- Ends the attempt of a locked job whose process has died.
CREATE OR REPLACE FUNCTION waxwing._crash(job waxwing.jobs, reason text)
RETURNS void LANGUAGE plpgsql AS $$
DECLARE
  is_job boolean := NOT waxwing._is_state(job.queue);
BEGIN
  IF is_job AND job.attempt >= (waxwing._settings(job.namespace, job.queue)).attempts
    AND NOT EXISTS (SELECT FROM waxwing.suspects WHERE job_id = job.id AND runs_alone)
    AND (EXISTS (SELECT FROM waxwing.jobs WHERE status = 'running' AND id <> job.id)
      OR EXISTS (SELECT FROM waxwing.suspects WHERE job_id <> job.id))
  THEN
    UPDATE waxwing.jobs SET attempt = attempt - 1 WHERE id = job.id RETURNING * INTO job;
  END IF;
  PERFORM waxwing._fail_attempt(job, reason);
  PERFORM waxwing._suspect(job);
END $$;

-- Forgets the suspects that have ended, or whose latest attempt had an answer.
CREATE OR REPLACE FUNCTION waxwing._clear_suspects() RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  DELETE FROM waxwing.suspects WHERE job_id = ANY (array(
    SELECT job_id FROM waxwing.suspects s WHERE (
      SELECT status IN ('ready', 'running') OR status IN ('scheduled', 'held') AND due = s.retry_at
      FROM waxwing.jobs WHERE id = s.job_id) IS NOT TRUE
    FOR UPDATE SKIP LOCKED));
END $$;
