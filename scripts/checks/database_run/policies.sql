-- Roles, types and functions for the tables that policies.py generates.
CREATE ROLE anon;
CREATE ROLE authenticated;
CREATE ROLE staff;
CREATE ROLE "Team ""Lead""" IN ROLE authenticated, staff;
CREATE ROLE guest NOINHERIT IN ROLE staff;
CREATE ROLE service_role BYPASSRLS;
CREATE ROLE keeper;
CREATE ROLE node LOGIN
  IN ROLE anon, authenticated, staff, "Team ""Lead""", guest, service_role, keeper;
GRANT CREATE ON DATABASE postgres TO node;

CREATE TYPE mood AS ENUM ('sad', 'so, so', 'happy');
CREATE TYPE pair AS (number int, word text);
CREATE DOMAIN amount AS int CHECK (VALUE >= 0);

CREATE SCHEMA auth;
CREATE SCHEMA "Other Schema";
GRANT USAGE ON SCHEMA auth, "Other Schema" TO PUBLIC;
CREATE FUNCTION auth.jwt() RETURNS jsonb LANGUAGE sql STABLE
  AS $$ SELECT nullif(current_setting('request.jwt.claims', true), '')::jsonb $$;
CREATE FUNCTION auth.uid() RETURNS uuid LANGUAGE sql STABLE
  AS $$ SELECT (auth.jwt()->>'sub')::uuid $$;

CREATE TABLE auth.members (org int, member uuid, active bool);
ALTER TABLE auth.members ENABLE ROW LEVEL SECURITY;
CREATE POLICY own ON auth.members USING (member = auth.uid() AND active);
CREATE POLICY staff ON auth.members TO staff USING (org = 1);
GRANT SELECT ON auth.members TO PUBLIC;

CREATE FUNCTION auth.was_member(wanted int) RETURNS bool LANGUAGE sql STABLE SECURITY DEFINER
  AS $$ SELECT EXISTS (SELECT FROM auth.members WHERE org = wanted AND member = auth.uid()) $$;
CREATE FUNCTION auth.owns(item anyelement) RETURNS bool LANGUAGE plpgsql STABLE
  AS $$ BEGIN RETURN item.owner = auth.uid(); END $$;

-- A row in this table follows each transaction.
CREATE TABLE auth.finish (n int);
GRANT SELECT ON auth.finish TO PUBLIC;
