# The recipe site as a cluster of three nodes, behind a proxy at https://localhost:8443. `./create-cluster` starts it for the first time.
name: recipes

x-node: &node
  build:
    context: ../..
    dockerfile: examples/recipes/Dockerfile
  environment:
    # The nodes accept passwords without TLS only from the proxy.
    BONSAIDB_BEHIND_PROXY: 172.29.56.2
  restart: unless-stopped
  # Requests get 30 seconds to finish.
  stop_grace_period: 40s

services:
  one:
    <<: *node
    hostname: one
    volumes: ["recipes-one:/data"]
  two:
    <<: *node
    hostname: two
    volumes: ["recipes-two:/data"]
  three:
    <<: *node
    hostname: three
    volumes: ["recipes-three:/data"]
  proxy:
    image: caddy:2.11
    ports: ["127.0.0.1:8443:8443"]
    volumes: ["./Caddyfile:/etc/caddy/Caddyfile:ro", "proxy:/data"]
    networks:
      default:
        ipv4_address: 172.29.56.2
    restart: unless-stopped

networks:
  default:
    ipam:
      config:
        # The range keeps other containers off the proxy's address.
        - { subnet: 172.29.56.0/24, ip_range: 172.29.56.128/25 }

# The nodes' volumes are external, so that `up` fails before `create-cluster`. It would start three unrelated servers.
volumes:
  recipes-one: { external: true }
  recipes-two: { external: true }
  recipes-three: { external: true }
  proxy:
