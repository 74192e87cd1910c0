# Builds the server and copies only the binary and its licences into a small image.
#   docker build -t photondb .
#   docker run -p 28015:28015 -p 8080:8080 -v photondb:/data -e PHOTONDB_INITIAL_PASSWORD=secret photondb
# For a secret that is mounted as a file, set PHOTONDB_INITIAL_PASSWORD_FILE instead.
FROM rust:1.95.0-slim-bookworm AS build
# Versions are not pinned, because Debian removes old ones.
# hadolint ignore=DL3008
RUN apt-get update \
 && apt-get install -y --no-install-recommends g++ make python3 \
 && rm -rf /var/lib/apt/lists/*
WORKDIR /build
COPY . .
RUN --mount=type=cache,target=/usr/local/cargo/registry \
    --mount=type=cache,target=/build/target \
    cargo build --profile published --locked -p photondb --features sql \
 && install -D --strip target/published/photondb /out/photondb \
 && install -D -m 644 LICENSE /out/doc/copyright \
 && python3 packaging/release/notices.py > /out/doc/THIRD-PARTY-NOTICES

FROM debian:bookworm-slim
# hadolint ignore=DL3008
RUN apt-get update \
 && apt-get install -y --no-install-recommends ca-certificates \
 && rm -rf /var/lib/apt/lists/* \
 && useradd --uid 10001 --no-create-home --shell /usr/sbin/nologin photondb \
 && install -d -o photondb -g photondb /data
COPY --from=build /out/photondb /usr/local/bin/photondb
COPY --from=build /out/doc /usr/share/doc/photondb
USER 10001
WORKDIR /data
VOLUME /data
# Listen on all addresses; published ports determine who can connect. Without a password, the server does not start.
ENV PHOTONDB_DIRECTORY=/data \
    PHOTONDB_BIND=all
EXPOSE 28015 8080
STOPSIGNAL SIGTERM
# With TLS, the port responds to plain HTTP with status 400, which also shows that the server is ready.
# If HTTP is disabled, the driver port is checked.
HEALTHCHECK --start-period=60s --interval=10s --timeout=3s CMD ["bash", "-c", \
  "offset=${PHOTONDB_PORT_OFFSET:-0}; \
   if [ -n \"$PHOTONDB_NO_HTTP_ADMIN\" ]; then exec 3<>/dev/tcp/127.0.0.1/$((${PHOTONDB_DRIVER_PORT:-28015} + offset)); exit; fi; \
   exec 3<>/dev/tcp/127.0.0.1/$((${PHOTONDB_HTTP_PORT:-8080} + offset)) \
   && printf 'GET /health/ready HTTP/1.0\\r\\n\\r\\n' >&3 && read -r _ status _ <&3 && [[ $status == 200 || $status == 400 ]]"]
ENTRYPOINT ["photondb"]
CMD ["serve"]
