#!/bin/sh
# Loads definitions into PostgreSQL, directly and through PhotonDB's dump, and checks that it dumps both alike.
set -eu

load() { psql -Xq -v ON_ERROR_STOP=1 "$@" >/dev/null; }
# Each dump has another key for `\restrict`, and the owner of `public` differs.
dump() { pg_dump --no-owner "$@" >whole && grep -v -e 'restrict ' -e '^--' -e '^$' whole; }

# This PostgreSQL has no pgvector, and the default of a time would differ between the loads.
sed 's/vector(2)/text/; s/(label, shape) VALUES (/(made, label, shape) VALUES ('"'2030-01-01Z'"', /' "$1" >definitions.sql
createdb original
load -d original -f definitions.sql
dump original >ours.sql

for name in direct reloaded copied; do createdb -p "$2" "$name"; done
load -p "$2" -d direct -f definitions.sql
load -p "$2" -d copied -f ours.sql

# PostgreSQL respells some casts when it reads its own dump, so that is loaded once, too.
dump -p "$2" direct >direct.sql
load -p "$2" -d reloaded -f direct.sql
dump -p "$2" reloaded >reloaded.sql
dump -p "$2" copied | diff reloaded.sql -
