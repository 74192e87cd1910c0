-- psql's \copy, in an empty folder. copy.out is what PostgreSQL 15 prints for `psql -XAt < copy.sql 2>&1`.
\set VERBOSITY sqlstate
create table sources (id int primary key, name text, tags text[], seen date default '2024-02-29');
create table targets (id int primary key, name text, tags text[], seen date);
\copy sources (id, name, tags) from stdin
1	tab\there\\ \101\x42\q	{a,"b c"}
2	\N	\N
3		{}
4	"Zoë", two\nlines	{NULL}
5	\\.	\N
\.
\copy sources to stdout
\copy sources to stdout with csv header
\copy sources (name) to stdout csv
\copy sources to stdout (format csv, delimiter ';', quote '''', escape '\', null 'nil', force_quote (name))
\copy sources (id, name) to stdout (header, delimiter ',', null '')
\copy sources to 'latin.csv' (format csv, header, encoding 'latin1', force_quote *)
\copy targets from 'latin.csv' (format csv, header match)
\copy targets from 'latin.csv' (format csv, header match, encoding 'win1252')
select count(*) from (select * from sources intersect select * from targets) common;
\copy targets (id, name, seen) from stdin (format csv, force_not_null (name), force_null (seen))
6,,""
7,a"b,c"d,2001-02-03
\.
\copy (select id, name, seen from targets where id > 5 order by id) to stdout
-- A bad row undoes the whole file.
\copy targets (id, name) from stdin csv
8,a
x,b
\.
\copy targets (id, name) from stdin csv
8,a,b
\.
\copy targets (id, name) from stdin csv
8
\.
\copy targets (id, name) from stdin csv
8,a
1,b
\.
select count(*) from targets;
\copy targets to stdout (quote '"')
\copy targets to stdout (delimiter 'n')
\copy targets to stdout (header, header)
\copy targets (missing) to stdout
drop table sources, targets;
