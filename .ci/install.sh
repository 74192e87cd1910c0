# shellcheck shell=bash
# Installs the programs that tests need, from conda-forge (with micromamba) and Debian (as root). Read by `.ci/run`.

LAST_RELEASE=a4f853d0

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

GO_DRIVER=gopkg.in/rethinkdb/rethinkdb-go.v6
GO_DRIVER_PACKAGE=golang-gopkg-rethinkdb-rethinkdb-go.v6

install_go() {
  from_debian go golang-go && from_debian "/usr/share/gocode/src/$GO_DRIVER" "$GO_DRIVER_PACKAGE-dev"
}

# The driver's tests that need a server are only in Debian's source package. This leaves apt's own lists as they are.
install_go_suite() (
  local folder=$tools/rethinkdb-go
  local driver=$folder/src/$GO_DRIVER
  local apt=(apt-get -qq -o "Dir::Etc::SourceList=$folder/sources.list" -o Dir::Etc::SourceParts=-
    -o "Dir::State::Lists=$folder/lists" -o "Dir::Cache=$folder" -o "APT::Sandbox::User=$(id -un)")
  install_go || return
  if [ -e "$folder/complete" ]; then return; fi
  rm -rf "$folder" && mkdir -p "$folder/lists/partial" "$driver" && cd "$folder" || return
  # shellcheck disable=SC2016
  apt-get indextargets --format 'deb-src $(REPO_URI) $(RELEASE) main' 'Label: Debian' | sort -u >sources.list &&
    "${apt[@]}" update && "${apt[@]}" source --download-only --tar-only "$GO_DRIVER_PACKAGE" >/dev/null &&
    cp -RL "/usr/share/gocode/src/$GO_DRIVER/." "$driver" &&
    tar -xf ./*.orig.tar.* -C "$driver" --strip-components 1 --wildcards '*/internal' && rm -r lists && touch complete
)

install_java() {
  from_debian javac default-jdk-headless && from_debian /usr/share/java/postgresql.jar libpostgresql-jdbc-java
}

install_ruby() {
  local package
  from_debian ruby ruby || return
  for package in ruby-activerecord ruby-pg; do from_debian "/usr/share/doc/$package" "$package" || return; done
}

# The package is only unpacked, because installing it would set up a mail service. Postfix runs only as root.
unpack_postfix() (
  local folder=$tools/postfix package
  [ "$(id -u)" = 0 ] || return
  for package in libdb5.3 libnsl2 libsasl2-2; do from_debian "/usr/share/doc/$package" "$package" || return; done
  if [ ! -e "$folder/bin/postconf" ]; then
    rm -rf "$folder" && mkdir -p "$folder" && cd "$folder" && apt-get update -qq &&
      apt-get download -qq -o APT::Sandbox::User=root postfix && dpkg -x postfix_*.deb . && ln -s usr/sbin bin || return
  fi
  LD_LIBRARY_PATH=$folder/usr/lib/postfix "$folder/bin/postconf" -d mail_version
)

# The packages are only unpacked: one would start containerd as a service, and the other replace the machine's BusyBox.
unpack_containerd() (
  local folder=$tools/containerd package
  if [ -e "$folder/complete" ]; then return; fi
  rm -rf "$folder" && mkdir -p "$folder/bin" && cd "$folder" && apt-get update -qq &&
    apt-get download -qq -o APT::Sandbox::User=root containerd busybox-static || return
  for package in ./*.deb; do dpkg -x "$package" . && rm "$package" || return; done
  mv usr/bin/* bin && touch complete
)

# What `tests/kubernetes/cluster` needs to run a node of Kubernetes, and the tests on it.
install_kubernetes_node() {
  local python=$tools/pods-python package
  for package in conntrack containernetworking-plugins iproute2 nftables procps runc; do
    from_debian "/usr/share/doc/$package" "$package" || return
  done
  unpack_containerd &&
    from_conda pods kubelet kubernetes-{server,node,client}=1.34 kubernetes-helm=4.2 etcd coredns &&
    python3 -m venv "$python" && "$python/bin/pip" install --quiet --requirement tests/kubernetes/requirements.txt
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
  provide mdBook from_conda mdbook mdbook mdbook=0.5.2
  provide Prometheus from_debian promtool prometheus
  provide Redis from_conda redis redis-server redis-server=7.2
  provide capnp from_debian capnp capnproto
  provide Chromium from_debian "${PHOTONDB_CHROMIUM:-chromium}" chromium
  provide Java install_java
  provide LibreOffice from_debian soffice libreoffice-calc-nogui
  provide OpenSSL from_debian openssl openssl
  provide PostgreSQL from_debian "${PHOTONDB_POSTGRES_BIN:-/usr/lib/postgresql/15/bin}/initdb" postgresql-15
  provide tmux from_debian tmux tmux
  provide "user namespaces" unshare --map-root-user --mount true
  if [ "${PHOTONDB_LONG:-0}" = 1 ]; then
    provide faketime from_debian faketime faketime
    provide Golang install_go
    provide Kubernetes from_conda kubernetes kube-apiserver kubernetes-server=1.34 kubernetes-client=1.34 etcd rclone
    provide PgBouncer from_debian /usr/sbin/pgbouncer pgbouncer
    provide Postfix unpack_postfix
    provide rethinkdb-go install_go_suite
    provide Ruby install_ruby
    provide SeaweedFS from_conda seaweedfs weed seaweedfs=4.18
    provide snowball-data from_debian /usr/share/snowball/data snowball-data
  fi
  install_cargo_tool cargo-nextest 0.9.132
}

# Lints and builds the module of `@photondb/wasm`. It has its own build folder, because its compiler may be another one.
build_wasm() {
  local triple=wasm32-unknown-unknown path=$PATH
  if [ ! -d "$(rustc --print target-libdir --target "$triple")" ]; then
    if command -v micromamba >/dev/null; then
      from_conda rust-wasm "$tools/rust-wasm/bin/cargo" rust=1.96.0 "rust-std-$triple=1.96.0" || return "$NOT_RUN"
      path=$tools/rust-wasm/bin:$PATH
    else
      rustup target add "$triple" || return "$NOT_RUN"
    fi
  fi
  local cargo=(env "PATH=$path" "CARGO_TARGET_DIR=$target/webassembly" cargo)
  export PHOTONDB_WASM=$target/webassembly/$triple/wasm/photondb_wasm.wasm
  (cd bindings/wasm && "${cargo[@]}" clippy --profile wasm --target "$triple" --no-deps -- -D warnings && "${cargo[@]}" wasm)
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
