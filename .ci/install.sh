# shellcheck shell=bash
# Installs the programs that tests need, from conda-forge (with micromamba) and Debian (as root). Read by `.ci/run`.

LAST_RELEASE=7b9be18f

# from_conda FOLDER PROGRAM PACKAGE...: tests look in the build folder, and then in PATH.
from_conda() {
  local folder="$tools/$1" program=$2
  shift 2
  if [ "$(cat "$folder/complete" 2>/dev/null)" = "$*" ]; then return; fi
  rm -rf "$folder"
  if command -v micromamba >/dev/null &&
    micromamba create --quiet --yes --prefix "$folder" --override-channels --channel conda-forge "$@"; then
    echo "$*" >"$folder/complete"
  else
    rm -rf "$folder"
    command -v "$program" >/dev/null
  fi
}

# from_debian PROGRAM_OR_PATH PACKAGE
from_debian() {
  if [[ $1 == /* && -e $1 ]] || command -v "$1" >/dev/null; then return; fi
  [ "$(id -u)" = 0 ] && apt-get update -qq &&
    DEBIAN_FRONTEND=noninteractive apt-get install -qq --no-install-recommends "$2" >/dev/null
}

# install_cargo_tool NAME VERSION
install_cargo_tool() {
  PATH="$PATH:$tools/$1/bin"
  command -v "$1" >/dev/null || from_conda "$1" "$1" "$1=$2" || cargo install --locked --root "$tools/$1" "$1@$2"
}

install_java() {
  from_debian javac default-jdk-headless && from_debian /usr/share/java/postgresql.jar libpostgresql-jdbc-java
}

install_ruby() {
  local package
  from_debian ruby ruby || return
  for package in ruby-activerecord ruby-pg; do from_debian "/usr/share/doc/$package" "$package" || return; done
}

# provide NAME COMMAND...: if the command fails, the tests that are ignored because they need NAME stay skipped.
provide() {
  local name=$1
  shift
  "$@" && return
  missing+=("$name")
  record NOTRUN 0 "tests that need $name"
}

install_programs() {
  provide actionlint from_conda actionlint actionlint actionlint=1.7
  provide Helm from_conda helm helm kubernetes-helm=4.1.3
  provide Kubernetes from_conda kubernetes kube-apiserver kubernetes-server=1.34 kubernetes-client=1.34 etcd rclone
  provide Redis from_conda redis redis-server redis-server=7.2
  provide SeaweedFS from_conda seaweedfs weed seaweedfs=4.18
  provide capnp from_debian capnp capnproto
  provide Chromium from_debian "${PHOTONDB_CHROMIUM:-chromium}" chromium
  provide Java install_java
  provide LibreOffice from_debian soffice libreoffice-calc-nogui
  provide OpenSSL from_debian openssl openssl
  provide PostgreSQL from_debian "${PHOTONDB_POSTGRES_BIN:-/usr/lib/postgresql/15/bin}/initdb" postgresql-15
  provide snowball-data from_debian /usr/share/snowball/data snowball-data
  provide "user namespaces" unshare --map-root-user --mount true
  if [ "${PHOTONDB_LONG:-0}" = 1 ]; then
    provide PgBouncer from_debian /usr/sbin/pgbouncer pgbouncer
    provide Ruby install_ruby
  fi
  install_cargo_tool cargo-nextest 0.9.132
}

# Builds the program of the last release from its commit, and keeps it for later runs.
build_last_release() {
  if [ -n "${PHOTONDB_EARLIER_BIN:-}" ]; then return; fi
  export PHOTONDB_EARLIER_BIN="$tools/photondb-$LAST_RELEASE"
  if [ -x "$PHOTONDB_EARLIER_BIN" ]; then return; fi
  local sources="$PHOTONDB_EARLIER_BIN-sources"
  mkdir -p "$sources" && git archive "$LAST_RELEASE" | tar -x -C "$sources" &&
    CARGO_INCREMENTAL=0 CARGO_PROFILE_DEV_DEBUG=false cargo build --locked --profile test -p photondb --features sql \
      --manifest-path "$sources/Cargo.toml" --target-dir "$sources/target" &&
    mv "$sources/target/debug/photondb" "$PHOTONDB_EARLIER_BIN" && rm -rf "$sources"
}
