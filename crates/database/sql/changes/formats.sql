-- No setting of a session changes the JSON of a row. `lc_monetary` also decides what an amount of
-- `money` means. So these functions reset it to its default, and the clause here restores it.
DO $$
DECLARE
  name text;
BEGIN
  FOREACH name IN ARRAY '{read_change,read_row,_records_json}'::text[] LOOP
    EXECUTE format('ALTER FUNCTION waxwing.%I SET TimeZone = ''UTC'' SET DateStyle = ISO '
      'SET IntervalStyle = postgres SET extra_float_digits = 1 SET bytea_output = hex '
      'SET quote_all_identifiers = off SET lc_monetary = ''C''', name);
  END LOOP;
END $$;
