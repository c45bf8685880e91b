-- The tables of changes.mjs. A user sees the rows of the organization in the token.
CREATE ROLE anon;
CREATE ROLE authenticated;

CREATE TABLE todos (
  id bigint PRIMARY KEY, org text, list text, done boolean DEFAULT false, secret text DEFAULT 'x');
ALTER TABLE todos ENABLE ROW LEVEL SECURITY;
CREATE POLICY own ON todos FOR SELECT TO authenticated
  USING (org = (SELECT current_setting('request.jwt.claims')::jsonb ->> 'org'));
CREATE POLICY shared ON todos FOR SELECT TO anon USING (org = 'public');
GRANT SELECT (id, org, list, done) ON todos TO anon, authenticated;
SELECT waxwing.watch('todos', roles => '{anon,authenticated}');

CREATE TYPE mood AS ENUM ('glad');
CREATE TABLE samples (
  id bigint PRIMARY KEY, nothing text, words text DEFAULT E'é "a"\n', yes boolean DEFAULT true,
  price numeric DEFAULT 12.50, ratio float8 DEFAULT 0.25, mood mood DEFAULT 'glad',
  uid uuid DEFAULT '00000000-0000-4000-8000-000000000001', day date DEFAULT '2026-01-02',
  local timestamp DEFAULT '2026-01-02 03:04:05', at timestamptz DEFAULT '2026-01-02 03:04:05.678Z',
  tags text[] DEFAULT '{a,"b,c",NULL}', grid int[] DEFAULT '{{1,2},{3,4}}',
  doc jsonb DEFAULT '{"a":[1,null]}', plain json DEFAULT '[{"b": true}]',
  span int4range DEFAULT '[1,5)', bytes bytea DEFAULT '\x01ff');
ALTER TABLE samples REPLICA IDENTITY FULL;
GRANT SELECT ON samples TO authenticated;
SELECT waxwing.watch('samples', roles => '{authenticated}');

CREATE TABLE unwatched (id bigint PRIMARY KEY);
