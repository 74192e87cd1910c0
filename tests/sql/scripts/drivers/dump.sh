#!/bin/sh
# Loads a script, copies its database with pg_dump in both formats, and checks that the copies have the same dumps.
set -eu

load() { psql -Xq -v ON_ERROR_STOP=1 "$@" >/dev/null; }
# Each dump has another key for `\restrict`.
dump() { pg_dump "$1" >whole && grep -v 'restrict ' whole; }

createdb original && createdb plain && createdb archive
load -d original -f "$1"
dump original >original.sql
load --single-transaction -d plain -f original.sql
pg_dump -Fc -f original.dump original
pg_restore -d archive original.dump
pg_restore --clean --single-transaction -d archive original.dump
for copy in plain archive; do
  dump "$copy" | diff original.sql -
  added=$(psql -XAtq -d "$copy" -c "INSERT INTO shelf (label) VALUES ('next') RETURNING id, ticket, size" -c 'TABLE app.prices')
  [ "$(echo "$added" | tr '\n' ' ')" = '2|110|small Poems|2.50 ' ] || { echo "$copy: $added" && exit 1; }
done
