-- Settings and their canonical forms. settings.out is what PostgreSQL 15 prints for `psql -XAt < settings.sql 2>&1`.
\set VERBOSITY sqlstate
set statement_timeout = 120000; show statement_timeout;
set statement_timeout to '1.5 min'; show statement_timeout;
set work_mem = '2048kB'; show work_mem;
set search_path = "My Schema", Public, '$user'; show search_path;
select set_config('search_path', 'a,"B"', false);
set search_path = ''; show search_path;
set time zone 'europe/berlin'; show timezone;
set time zone -7; select timestamptz '2024-01-01 00:00Z';
set datestyle = iso, us; show DateStyle;
select interval '1 year -2 days 00:03:04.5', interval '90 min'::text, to_json(interval '0');
set intervalstyle = iso_8601;
select interval '1 year -2 days 00:03:04.5', interval '90 min'::text, to_json(interval '0');
set client_encoding = 'utf-8'; show client_encoding;
set application_name = 'Zoë'; show application_name;
set enable_seqscan = false; show enable_seqscan;
set App.Tenant = 7; show app.tenant;
begin isolation level repeatable read; set local app.tenant = 8; show transaction_isolation; commit;
show app.tenant; show transaction_isolation;
reset all; show app.tenant; show search_path; show application_name;
set nonsense = 1;
show app.unknown;
set server_version = '9';
set statement_timeout = -1;
set statement_timeout = '5 parsecs';
set time zone 'Nowhere/Town';
set application_name = a, b;
select set_config('search_path', 'a,"b', false);
