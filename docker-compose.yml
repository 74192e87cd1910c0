# One server with its data in a volume:
#   PHOTONDB_INITIAL_PASSWORD=secret docker compose up -d
# Drivers connect to localhost:28015 as `admin`; the admin pages are at http://localhost:8080/.
services:
  photondb:
    build: .
    image: photondb
    restart: unless-stopped
    environment:
      # Only used while `admin` has no password; `photondb user passwd admin` changes the password later.
      PHOTONDB_INITIAL_PASSWORD: ${PHOTONDB_INITIAL_PASSWORD:?choose a password for admin}
    ports:
      - "127.0.0.1:28015:28015"
      - "127.0.0.1:8080:8080"
    volumes:
      - data:/data
    # The server writes a checkpoint before it stops.
    stop_grace_period: 60s
    read_only: true
    tmpfs: [/tmp]
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
volumes:
  data:
