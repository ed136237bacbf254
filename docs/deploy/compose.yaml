# Three nodes with S3 on one machine. docker.md has the commands.
name: file-replication

x-container: &container
  image: file-replication:3.0.0
  # The image is built from the Dockerfile. No registry has it.
  pull_policy: never
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: [no-new-privileges]

x-node: &node
  <<: *container
  command:
    - node
    - --peer=n1=n1:6001:6002
    - --peer=n2=n2:6001:6002
    - --peer=n3=n3:6001:6002
    # A node that lost its volume joins again.
    - --join
    - --listen=0.0.0.0
    - --http=0.0.0.0:8470
    - --secrets=/secrets/secret
    - -D=node.tls=secret
    # S3 has no TLS here, so its port is published only on loopback.
    - --s3=0.0.0.0:9000
    - -D=node.s3.keys=/secrets/s3-keys
    - -D=node.s3.insecure=true
  environment:
    # When the heap is full, Java exits with 3, and the container restarts.
    JDK_JAVA_OPTIONS: -XX:+ExitOnOutOfMemoryError
  depends_on:
    secrets:
      condition: service_completed_successfully
  restart: unless-stopped
  stop_grace_period: 60s

services:
  # Makes the secret and the key for S3 at the first start, readable only by the image's user.
  secrets:
    <<: *container
    entrypoint:
      - sh
      - -ec
      - |
        [ -e /secrets/secret ] || fr secret generate /secrets/secret
        [ -e /secrets/s3-keys ] || fr secret generate --s3 /secrets/s3-keys
    network_mode: none
    volumes: ["secrets:/secrets"]
  n1:
    <<: *node
    hostname: n1
    ports: ["127.0.0.1:9001:9000", "127.0.0.1:8471:8470"]
    volumes: ["n1:/data", "secrets:/secrets:ro"]
  n2:
    <<: *node
    hostname: n2
    ports: ["127.0.0.1:9002:9000", "127.0.0.1:8472:8470"]
    volumes: ["n2:/data", "secrets:/secrets:ro"]
  n3:
    <<: *node
    hostname: n3
    ports: ["127.0.0.1:9003:9000", "127.0.0.1:8473:8470"]
    volumes: ["n3:/data", "secrets:/secrets:ro"]

volumes:
  secrets:
  n1:
  n2:
  n3:
