#!/bin/sh
# Loads definitions into PostgreSQL, directly and through PhotonDB's dump, and checks that it dumps both alike.
set -eu

load() { psql -Xq -v ON_ERROR_STOP=1 "$@" >/dev/null; }
# Each dump has another key for `\restrict`.
dump() { pg_dump "$@" >whole && grep -v 'restrict ' whole; }

# This PostgreSQL has no pgvector, and the default of a time would differ between the loads.
sed 's/vector(2)/text/; s/(label, shape) VALUES (/(made, label, shape) VALUES ('"'2030-01-01Z'"', /' "$1" >definitions.sql
createdb original
load -d original -f definitions.sql
dump original >ours.sql

createdb -p "$2" direct && createdb -p "$2" copied
load -p "$2" -d direct -f definitions.sql
load -p "$2" -d copied -f ours.sql
dump -p "$2" direct >direct.sql
dump -p "$2" copied | diff direct.sql -
