#!/usr/bin/env bash
# Times `migrate` against `dump` and `restore`, each into a new server on this machine.
#
#   PHOTONDB_BIN=target/release/photondb benches/migrate.sh [DOCUMENTS] [ROUNDS]
set -euo pipefail

program=${PHOTONDB_BIN:-target/release/photondb}
documents=${1:-1000000}
rounds=${2:-3}
folder=$(mktemp -d)

# Starts a server, and prints its address.
start() {
  "$program" serve -d "$folder/$1" --daemon --pid-file "$folder/$1.pid" --driver-port 0 --no-http-admin --log-level error |
    sed -n 's/^Listening for client driver connections on port /127.0.0.1:/p'
}

stop() {
  if [[ -e $folder/$1.pid ]] && kill "$(<"$folder/$1.pid")"; then
    while [[ -e $folder/$1.pid ]]; do sleep 0.1; done
  fi
  rm -rf "${folder:?}/$1"
}
trap 'stop old; stop new; rm -rf "$folder"' EXIT

timed() {
  local TIMEFORMAT="$1: %1R s"
  time "${@:2}"
}

dump_and_restore() {
  "$program" dump -q -c "$old" -f "$folder/$round.tar.gz"
  "$program" restore -q -c "$new" "$folder/$round.tar.gz"
}

old=$(start old)
"$program" query -c "$old" "r.tableCreate('orders');
  r.table('orders').insert(r.range($documents).map(n => ({id: r.uuid(), customer: n.mod(9973), at: r.epochTime(n),
    note: r.uuid(), items: [{name: 'book', price: r.random(100)}, {name: 'pen', price: r.random(10)}]})));
  r.table('orders').indexCreate('customer');
  r.table('orders').indexWait()" >/dev/null

for round in $(seq "$rounds"); do
  new=$(start new)
  timed "dump and restore" dump_and_restore
  stop new

  new=$(start new)
  "$program" migrate --from "$old" -c "$new" --check | grep 'disk space'
  timed "migrate, with its comparison" "$program" migrate -q --from "$old" -c "$new"
  timed "migrate --verify" "$program" migrate -q --from "$old" -c "$new" --verify
  echo "The copy takes $(du -sm "$folder/new" | cut -f1) MiB."
  stop new
done
